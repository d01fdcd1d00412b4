package server

import (
	"cmp"
	"context"
	"errors"
	"sync"
	"time"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/base/phrase"
	"github.com/ichor-project/ichor/internal/people/access"
	"github.com/ichor-project/ichor/internal/people/audit"
	"github.com/ichor-project/ichor/internal/service/ops"
	"github.com/ichor-project/ichor/workflows/api"
)

const (
	observeEvery = time.Minute
	// observeOverlap covers audit.RunGrace, clocks that differ, and the delay of Temporal's lists.
	observeOverlap = 15 * time.Minute
	upkeepTimeout  = 30 * time.Minute
)

// Run does the upkeep until ctx ends. Requests that only read end with it.
func (s *Server) Run(ctx context.Context) {
	defer s.endReading()
	o := &observer{s: s}
	var all sync.WaitGroup
	all.Go(func() { s.every(ctx, access.ReloadInterval, "put the changed access file into effect", s.reloadAccess) })
	all.Go(func() { s.pages.run(ctx) })
	all.Go(func() { s.every(ctx, probeEvery, "reach Temporal", s.temporal.probe) })
	all.Go(func() { s.every(ctx, time.Minute, "reach the issuer", s.signin.Ready) })
	all.Go(func() { s.every(ctx, observeEvery, "add runs to the audit trail", o.observe) })
	all.Go(func() {
		s.every(ctx, time.Hour, "delete expired sign-ins and answers", func(ctx context.Context) error {
			return errors.Join(s.signin.Expire(ctx), s.expireRequests(ctx))
		})
	})
	all.Go(func() { s.every(ctx, 24*time.Hour, "delete old entries of the audit trail", s.trail.Expire) })
	all.Wait()
}

// every repeats some work. It logs when that begins to fail, and when it works again.
func (s *Server) every(ctx context.Context, pause time.Duration, what string, work func(context.Context) error) {
	for failing := false; ; {
		limited, cancel := context.WithTimeout(ctx, upkeepTimeout)
		err := work(limited)
		cancel()
		switch {
		case ctx.Err() != nil:
			return
		case err != nil && !failing:
			s.log.WarnContext(ctx, "cannot "+what, "error", err)
		case err == nil && failing:
			s.log.InfoContext(ctx, "can "+what+" again")
		}
		failing = err != nil
		select {
		case <-ctx.Done():
			return
		case <-time.After(pause):
		}
	}
}

// observedActions are the names in the trail of the workflows that people start.
var observedActions = map[string]access.Action{
	api.TypeApplyCluster: "apply", api.TypeProvisionCluster: "provision", api.TypeRollingUpgrade: "upgrade", api.TypeImportCluster: "import",
	api.TypeReleaseCluster: "release", api.TypeDeleteCluster: access.Delete, api.TypeReplaceNode: access.Replace, api.TypeRollbackNode: access.Rollback,
	api.TypeRestoreCluster: access.Restore, api.TypeRecoverCluster: access.Recover, api.TypeRotateSecrets: access.Rotate,
	api.TypeBackupCluster: access.Backup, api.TypeSnapshotCluster: access.Backup,
}

// observer adds the runs that no entry has started to the trail.
type observer struct {
	s *Server
	// since is zero at first, for all runs that Temporal has. done are those of the last list that need no second look.
	since time.Time
	done  map[string]bool
}

func (o *observer) observe(ctx context.Context) error {
	began, done := time.Now(), map[string]bool{}
	var types []string
	for kind := range observedActions {
		types = append(types, kind)
	}
	runs, err := o.s.service.StartedRuns(ctx, phrase.Distinct(types), o.since)
	if err != nil {
		return err
	}
	for _, run := range runs {
		if time.Since(run.Started) <= audit.RunGrace {
			continue
		}
		var failure error
		if !o.done[run.RunID] {
			failure = o.add(ctx, run)
		}
		done[run.RunID], err = failure == nil, cmp.Or(err, failure)
	}
	if o.done = done; err == nil {
		o.since = began.Add(-observeOverlap)
	}
	return err
}

func (o *observer) add(ctx context.Context, run ops.StartedRun) error {
	by, continued, err := o.s.service.Starter(ctx, run)
	if err != nil || continued {
		return err
	}
	e := audit.Entry{Time: run.Started, Actor: audit.Actor{User: by}, Action: observedActions[run.Type], Cluster: run.Cluster}
	e.Run = audit.Run{WorkflowID: run.WorkflowID, RunID: run.RunID}
	rec, _, err := o.s.c.Store.Record(ctx, run.Cluster)
	if err != nil && !fault.Is(err, fault.NotFound, fault.Invalid) {
		return err
	}
	if run.Ended.IsZero() || !run.Ended.Before(rec.CreatedAt) { // otherwise it was for an earlier cluster of that name
		e.UID, e.Labels = rec.Ref.UID, rec.Labels
	}
	return o.s.trail.Observe(ctx, e)
}
