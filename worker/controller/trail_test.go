package controller

import (
	"fmt"
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/ichor-project/ichor/activities/source"
	"github.com/ichor-project/ichor/internal/model/gitops"
	"github.com/ichor-project/ichor/internal/people/audit"
)

func (w *objectWorld) wantsTrail(want ...string) {
	w.t.Helper()
	page, err := w.sources.trail().Read(w.t.Context(), audit.Query{})
	var got []string
	for _, e := range page.Entries {
		got = append(got, fmt.Sprint(e.Action, " ", e.Cluster, " ", e.Origin, " ", e.Outcome, " ", e.Run.Started))
	}
	slices.Sort(got)
	if diff := cmp.Diff(want, got); err != nil || diff != "" {
		w.t.Error(err, diff)
	}
}

func TestObjectsAreInTheTrail(t *testing.T) {
	w := newObjectWorld(t, allowed)
	w.sources.settings.Namespace = "fleet"
	w.created()
	w.apply(w.spec(), deleteCluster+"=demo")
	w.follow()
	w.remove()
	w.follow()
	w.wantsTrail("apply demo {   fleet/demo} done true", "delete demo {   fleet/demo} done true")
}

func TestALateRunHasTheAuthorOfItsCommit(t *testing.T) {
	w, ctx := newObjectWorld(t, allowed), t.Context()
	for range 2 {
		for _, err := range []error{
			w.sources.RecordCommit(ctx, "git", gitops.GitCommit{ID: "c1", Author: "Ann"}, "SHA256:a"),
			w.sources.RecordCommit(ctx, "git", gitops.GitCommit{ID: "c2", Author: "Bob"}, ""),
			w.sources.RecordRun(ctx, "git", source.StartedRun{Cluster: gitops.FollowedCluster{Name: "late", Commit: "c1"}, RunID: "r1"}),
			w.sources.RecordRun(ctx, "git", source.StartedRun{Cluster: gitops.FollowedCluster{Name: "new", Commit: "c2"}, RunID: "r2", Corrects: true}),
		} {
			if err != nil {
				t.Fatal(err)
			}
		}
	}
	w.wantsTrail("apply late {c1 Ann SHA256:a } done true", "commit  {c1 Ann SHA256:a } done false", "commit  {c2 Bob  } done false",
		"correct-drift new {c2 Bob  } done true")
}
