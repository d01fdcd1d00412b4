package controller

import (
	"context"
	"strings"
	"time"

	"github.com/ichor-project/ichor/activities/source"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/gitops"
	"github.com/ichor-project/ichor/internal/people/access"
	"github.com/ichor-project/ichor/internal/people/audit"
)

// The actions that only sources have. The trail stores their texts.
const (
	actionCommit       access.Action = "commit"
	actionApply        access.Action = "apply"
	actionCorrectDrift access.Action = "correct-drift"
)

func (s Sources) trail() *audit.Trail { return audit.New(s.Store.Store, nil, time.Now) }

// RecordCommit implements source.Trail. Cluster objects have no commits.
func (s Sources) RecordCommit(ctx context.Context, name string, commit gitops.GitCommit, signer string) error {
	if isObject(name) {
		return nil
	}
	_, err := s.commitEntry(ctx, name, audit.Origin{Commit: commit.ID, Author: commit.Author, Signer: signer})
	return err
}

// commitEntry returns the first entry of a commit, and writes it if there is none.
func (s Sources) commitEntry(ctx context.Context, name string, o audit.Origin) (audit.Entry, error) {
	e := audit.Entry{Actor: audit.FromSource(name), Action: actionCommit, Source: name, Origin: o, RequestID: o.Commit}
	return s.trail().Do(ctx, e, func(audit.Entry) (audit.Run, error) { return audit.Run{}, nil })
}

// RecordRun implements source.Trail.
func (s Sources) RecordRun(ctx context.Context, name string, run source.StartedRun) error {
	c := run.Cluster
	e := audit.Entry{Action: actionApply, Cluster: c.Name, UID: c.UID, Labels: c.Labels}
	if run.Corrects {
		e.Action = actionCorrectDrift
	}
	if !isObject(name) {
		commit, err := s.commitEntry(ctx, name, audit.Origin{Commit: c.Commit})
		if err != nil {
			return err
		}
		e.Origin, e.Detail = commit.Origin, c.File
	}
	return s.recordStart(ctx, name, e, run.RunID)
}

// PutRecord implements source.SourceStore. A change of access is in the trail as that of the source, with its commit or its object.
func (s Sources) PutRecord(ctx context.Context, rec cluster.Record, expect int64) (int64, error) {
	return s.PutRecordAs(ctx, rec, expect, func(e *audit.Entry) error {
		c := source.CauseOf(ctx)
		if s.attribute(e, c.Source); isObject(c.Source) {
			return nil
		}
		commit, err := s.commitEntry(ctx, c.Source, audit.Origin{Commit: c.Commit.ID, Author: c.Commit.Author, Signer: c.Signer})
		e.Origin = commit.Origin
		return err
	})
}

// attribute makes a source the actor of an entry.
func (s Sources) attribute(e *audit.Entry, name string) {
	e.Actor, e.Source = audit.FromSource(name), name
	if object, ok := strings.CutPrefix(name, objectSource); ok {
		e.Origin.Object = s.settings.Namespace + "/" + object
	}
}

// recordStart writes the entry of a run that a source has started. The run is its key.
func (s Sources) recordStart(ctx context.Context, name string, e audit.Entry, runID string) error {
	s.attribute(&e, name)
	e.RequestID = runID
	trail := s.trail()
	e, err := trail.Begin(ctx, e)
	if err != nil {
		return err
	}
	return trail.Finish(ctx, e, audit.Run{WorkflowID: cluster.LifecycleID(e.Cluster), RunID: runID, Started: true}, nil)
}
