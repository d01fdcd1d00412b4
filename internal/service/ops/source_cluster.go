package ops

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"go.temporal.io/sdk/client"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/base/phrase"
	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/gitops"
	"github.com/ichor-project/ichor/internal/process/connect"
	"github.com/ichor-project/ichor/internal/secrets/store"
	"github.com/ichor-project/ichor/internal/service/ops/report"
	"github.com/ichor-project/ichor/internal/service/ops/runs"
	"github.com/ichor-project/ichor/internal/service/ops/sourceview"
)

// SourceRequest is a request for a source, or for one of its clusters.
type SourceRequest struct {
	Request
	Source  string `json:"source"`
	Cluster string `json:"cluster,omitempty"`
	// Commit resumes a source after a force push, and accepts the history that contains it.
	Commit string `json:"commit,omitempty"`
}

func (r *SourceRequest) subject() Subject {
	return Subject{Source: r.Source, Cluster: r.Cluster, Request: &r.Request, Detail: Part("commit", r.Commit)}
}

// SourceReply says what a request for a source has done.
type SourceReply struct {
	Message string `json:"message"`
	Source  string `json:"source"`
	report.Warned
}

func (r *SourceReply) say(source, format string, args ...any) {
	r.Source, r.Message = source, fmt.Sprintf(format, args...)
}

// withSource returns a source that exists, its store and Temporal.
func (a sources) withSource(ctx context.Context, name string) (t client.Client, st *store.Store, src gitops.GitSource, err error) {
	if st, err = runs.StoreOf(ctx, a.in); err != nil {
		return nil, nil, src, err
	}
	if src, err = NamedSource(ctx, st, name); err != nil {
		return nil, nil, src, err
	}
	t, err = a.in.Temporal(ctx)
	return t, st, src, err
}

// PauseSource lets a source begin nothing, at all or for one cluster.
func (a sources) PauseSource(ctx context.Context, r SourceRequest) (out SourceReply, err error) {
	t, st, src, err := a.withSource(ctx, r.Source)
	if err != nil {
		return out, err
	}
	if r.Cluster != "" {
		if err := a.checkUID(ctx, r.Cluster, r.Seen); err != nil {
			return out, err
		}
		out.say(r.Source, "Cluster %s of source %s is paused. A change in progress continues; to stop it: %s", r.Cluster, r.Source, remedy.Cancel(r.Cluster))
		return out, setPaused(ctx, st, src, r.Cluster, true)
	}
	note := strings.TrimSpace("paused by " + a.by + " " + r.Reason)
	err = t.ScheduleClient().GetHandle(ctx, cluster.GitSourceID(r.Source)).Pause(ctx, client.SchedulePauseOptions{Note: note})
	if err != nil && !runs.Ended(err) {
		return out, connect.CLI.Fault("pause source "+r.Source, err)
	}
	out.say(r.Source, "Source %s is paused.", r.Source)
	return out, storePause(ctx, st, src, note)
}

// ResumeSource ends a pause, and lets the source try again what has failed or was stopped.
func (a sources) ResumeSource(ctx context.Context, r SourceRequest) (out SourceReply, err error) {
	switch {
	case r.Commit != "" && r.Cluster != "":
		return out, report.BadRequest{Err: errors.New("--commit is for the whole source; give it without --cluster")}
	case r.Commit != "" && !commitID.MatchString(r.Commit):
		return out, errCommitID
	}
	name := r.Source
	t, st, src, err := a.withSource(ctx, name)
	if err != nil {
		return out, err
	}
	if r.Cluster != "" {
		return a.resumeCluster(ctx, t, st, src, r)
	}
	if err := checkSchedule(ctx, r.Seen.Pause, t, name); err != nil {
		return out, err
	}
	err = t.ScheduleClient().GetHandle(ctx, cluster.GitSourceID(name)).Unpause(ctx, client.ScheduleUnpauseOptions{Note: "resumed by " + a.by})
	if err != nil && !runs.Ended(err) {
		return out, connect.CLI.Fault("resume source "+name, err)
	}
	if err := storePause(ctx, st, src, ""); err != nil {
		return out, err
	}
	if err := a.request(ctx, t, st, src, gitops.SourceRequest{Retry: true, Commit: r.Commit}); err != nil {
		return out, err
	}
	tellHeld(ctx, st, name, &out.Warned)
	out.say(name, "Source %s is syncing; check it with: %s", name, remedy.ShowSource(name))
	return out, nil
}

func (a sources) resumeCluster(ctx context.Context, t client.Client, st *store.Store, src gitops.GitSource, r SourceRequest) (out SourceReply, err error) {
	source, name := r.Source, r.Cluster
	if err := a.checkUID(ctx, name, r.Seen); err != nil {
		return out, err
	}
	if r.Seen.Pause != nil && src.Pauses(name) {
		return out, pausedMeanwhile(source, "cluster "+name)
	}
	if err := setPaused(ctx, st, src, name, false); err != nil {
		return out, err
	}
	if err := a.request(ctx, t, st, src, gitops.SourceRequest{Resume: name}); err != nil {
		return out, err
	}
	out.say(source, "Cluster %s syncs from source %s; check it with: %s", name, source, remedy.ShowSource(source))
	if sourceview.ReadSchedule(ctx, t, source).Paused {
		out.say(source, "Cluster %s is resumed, but all of source %s is paused; resume it with: %s", name, source, remedy.ResumeSource(source))
	}
	return out, nil
}

// setPaused stores whether a cluster of a source is paused. Errors: NotFound for a name that the source does not know.
func setPaused(ctx context.Context, st *store.Store, src gitops.GitSource, name string, paused bool) error {
	if err := runs.ValidName(name); err != nil {
		return err
	}
	status, err := st.Sources().Status(ctx, src)
	switch {
	case err != nil:
		return err
	case !src.Pauses(name) && !slices.ContainsFunc(status.Clusters, func(c gitops.FollowedCluster) bool { return c.Name == name }):
		return fault.New(fault.NotFound, "find cluster "+name, "source %s has no such cluster; %s lists them", src.Name, remedy.ShowSource(src.Name))
	case src.Pauses(name) == paused:
		return nil
	case paused:
		src.Paused = append(src.Paused, name)
	default:
		src.Paused = slices.DeleteFunc(src.Paused, func(n string) bool { return n == name })
	}
	return st.Sources().Put(ctx, src)
}

// tellHeld names the clusters that do not go on with their source, as far as they can be read.
func tellHeld(ctx context.Context, st *store.Store, source string, w *report.Warned) {
	v, err := viewSource(ctx, st, source)
	if err != nil {
		return
	}
	if v.Status.Fleet.Halt.Active() {
		w.Tell("%s", phrase.Printable(phrase.Sentence(sourceview.HaltProblem(source, v.Status.Fleet).String())))
	}
	for _, c := range v.Status.Clusters {
		state := string(c.State)
		if v.Source.Pauses(c.Name) {
			state = "paused"
		} else if c.State != gitops.FollowStopped {
			continue
		}
		w.Tell("%s stays %s; resume it with: %s", c.Name, state, remedy.ResumeSourceCluster(source, c.Name))
	}
}

// CheckCommit refuses what does not identify a commit.
func CheckCommit(commit string) error {
	if !commitID.MatchString(commit) {
		return errCommitID
	}
	return nil
}
