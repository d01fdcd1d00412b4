package sourceview

import (
	"testing"
	"time"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/gitops"
	"github.com/ichor-project/ichor/internal/model/health"
	"github.com/ichor-project/ichor/internal/service/ops/report"
)

func TestStateOfASource(t *testing.T) {
	now := time.Unix(100000, 0)
	file := func(state gitops.FollowState) func(*SourceView) {
		return func(v *SourceView) { v.Status.Clusters[0].State = state }
	}
	for name, tc := range map[string]struct {
		change  func(*SourceView)
		want    report.State
		current bool
		// reason is that of the only condition that is not True.
		reason health.Reason
	}{
		"all is applied":        {file(gitops.FollowApplied), report.Syncing, true, ""},
		"a file is invalid":     {file(gitops.FollowInvalid), report.Troubled, true, health.FileInvalid},
		"a file is gone":        {file(gitops.FollowMissing), report.Troubled, true, health.FileMissing},
		"a file deletes":        {file(gitops.FollowApproval), report.Waiting, true, health.FileNeedsApproval},
		"a cluster is paused":   {func(v *SourceView) { v.Source.Paused = []string{"demo"} }, report.Waiting, true, health.ClusterPaused},
		"a rollout runs":        {func(v *SourceView) { v.Status.Fleet.Since = now }, report.RollingOut, true, ""},
		"Git does not answer":   {func(v *SourceView) { v.Status.Unreachable = "no route" }, report.Unreachable, false, health.RepositoryUnreachable},
		"the commit is refused": {func(v *SourceView) { v.Status.Refused = "not signed" }, report.Refused, false, health.CommitRefused},
		"it is paused":          {func(v *SourceView) { v.Schedule.Paused = true }, report.Paused, false, health.SourcePaused},
		"syncs were missed":     {func(v *SourceView) { v.Schedule.Checked = now.Add(-time.Hour) }, report.Unknown, false, health.SyncsMissing},
	} {
		v := SourceView{
			Source: gitops.GitSource{Name: "fleet"}, Schedule: Schedule{Checked: now, Every: cluster.Duration(time.Minute)},
			Status: gitops.SourceStatus{
				Commit: gitops.GitCommit{ID: "4be81c0"}, Clusters: []gitops.FollowedCluster{{Name: "demo", UID: "u1", State: gitops.FollowApplied}},
			},
		}
		tc.change(&v)
		if v.Conclude(now); v.State != tc.want || v.Current != tc.current {
			t.Errorf("%s: it is %q and current: %t, want %q and %t", name, v.State, v.Current, tc.want, tc.current)
		}
		var reasons health.Reason
		for _, c := range v.Conditions {
			if c.Status != health.True {
				reasons += c.Reason
			}
		}
		if reasons != tc.reason || len(v.Conditions) != 4 {
			t.Errorf("%s: want only %q, not %+v", name, tc.reason, v.Conditions)
		}
		for _, p := range v.FileProblems() {
			if p.Cluster != "demo" {
				t.Errorf("%s: %q names the cluster %q", name, p.What, p.Cluster)
			}
		}
	}
}
