package source

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"go.temporal.io/sdk/activity"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/gitops"
)

// noteWavesSetting forgets the waves of a source that names another file now, or none. Nothing begins until that has been read.
func noteWavesSetting(src gitops.GitSource, status *gitops.SourceStatus) {
	f := &status.Fleet
	switch src.Waves {
	case f.File:
	case "":
		*f = gitops.Fleet{Posted: f.Posted, Published: f.Published} // their ends are still to be told
	default:
		f.File, f.Waves, f.Problem, status.Head = src.Waves, gitops.Waves{}, src.Waves+" has not been read yet", ""
	}
}

// noteWaves notes the waves of a commit. The last valid ones stay, so that clusters which soak are still watched.
func noteWaves(f *gitops.Fleet, found SourceFiles) {
	switch {
	case f.File == "":
	case found.Waves == nil:
		f.Problem = cmp.Or(found.WavesProblem, f.File+" was not read")
	default:
		f.Waves, f.Problem = *found.Waves, ""
	}
}

// grantFleet grants the requests for the waves, each once and in the order in which they were made. It returns the other requests.
func grantFleet(status *gitops.SourceStatus, requests map[string]gitops.SourceRequest, now time.Time) map[string]gitops.SourceRequest {
	others := maps.Clone(requests)
	maps.DeleteFunc(others, func(_ string, r gitops.SourceRequest) bool { return r.Fleet.Action != "" })
	if status.Fleet.File == "" {
		return others
	}
	keys := slices.DeleteFunc(slices.Sorted(maps.Keys(requests)), func(key string) bool { return requests[key].Fleet.Action == "" })
	slices.SortStableFunc(keys, func(a, b string) int { return requests[a].Fleet.At.Compare(requests[b].Fleet.At) })
	for _, key := range keys {
		if !slices.Contains(status.Fleet.Granted, key) {
			gitops.GrantFleetRequest(status, requests[key].Fleet, now)
		}
	}
	status.Fleet.Granted = keys
	return others
}

// isDue reports whether a run of its source has to look at a cluster. It does not for one that is only held.
func isDue(f gitops.Fleet, c gitops.FollowedCluster, now time.Time) bool {
	t := c.Rollout
	pauses := t.Pause == gitops.HaltPauseDue || t.Pause != "" && !f.Pauses(c)
	return isUnderway(c) || DriftDue(c, now) || t.CheckDue || t.Busy || pauses || gitops.HealthDue(c, now)
}

// isUnderway reports whether a cluster is on its way to its spec, or may be so after the next look.
func isUnderway(c gitops.FollowedCluster) bool {
	if c.State == gitops.FollowHeld {
		return c.Rollout.CheckDue
	}
	return !c.State.Settled() || AsksForSize(c)
}

// statuses has the status that each source had in its latest run, so that a worker reads it once for all clusters. It does not change
// between ReadSource and ReportSource.
type statuses struct {
	mu       sync.Mutex
	bySource map[string]*statusOfRun
}

type statusOfRun struct {
	run string
	// mu is held while the status is read.
	mu     sync.Mutex
	status gitops.SourceStatus
}

// of returns the status of a source in the run that calls this activity. The caller must not change what it refers to.
func (s *statuses) of(ctx context.Context, store SourceStore, src gitops.GitSource) (gitops.SourceStatus, error) {
	if _, object := (cluster.Owner{Source: src.Name}).Object(); object || !activity.IsActivity(ctx) {
		return store.SourceStatus(ctx, src)
	}
	known := s.entry(src.Name, activity.GetInfo(ctx).WorkflowExecution.RunID)
	known.mu.Lock()
	defer known.mu.Unlock()
	var err error
	if len(known.status.Clusters) == 0 {
		known.status, err = store.SourceStatus(ctx, src)
	}
	return known.status, err
}

func (s *statuses) entry(source, run string) *statusOfRun {
	s.mu.Lock()
	defer s.mu.Unlock()
	if known := s.bySource[source]; known != nil && known.run == run {
		return known
	}
	if s.bySource == nil {
		s.bySource = map[string]*statusOfRun{}
	}
	s.bySource[source] = &statusOfRun{run: run}
	return s.bySource[source]
}

// forget frees the status of a source.
func (s *statuses) forget(source string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.bySource, source)
}
