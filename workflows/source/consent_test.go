package source_test

import (
	"slices"
	"testing"

	"github.com/ichor-project/ichor/activities/source"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/gitops"
	"github.com/ichor-project/ichor/workflows/api"
)

func TestExistingClustersNeedConsent(t *testing.T) {
	w := newWorld(t, nil)
	w.record(file("a"), cluster.PhaseReady)
	old := file("a", larger)
	old.New = false
	w.push("c1", old)
	w.pass()
	w.wants("a", gitops.FollowRefused, "--adopt a")
	w.source(gitops.GitSource{Name: "fleet", UID: "u1", Adopt: []string{"a"}})
	w.ask(gitops.SourceRequest{Recheck: true})
	w.pass()
	w.wants("a", gitops.FollowApplying, "", "a")
}

// approve stores the request of ichor approve.
func (w *world) approve(name string) {
	w.t.Helper()
	c := w.followed(name)
	w.ask(gitops.SourceRequest{Cluster: name, Digest: c.Digest, RemoveGroups: c.Removes})
}

func TestApprovalsAreForOneSpec(t *testing.T) {
	w := newWorld(t, nil)
	w.applied(file("a"))
	w.push("c2", file("a", withoutDB))
	w.pass()
	w.wants("a", gitops.FollowApproval, "")
	w.runs["a"] = source.ClusterRun{ID: "by-hand", Type: api.TypeRollingUpgrade, Running: true}
	w.approve("a")
	w.pass()
	w.wants("a", gitops.FollowWaiting, "RollingUpgrade is changing the cluster")
	w.approve("a")
	w.push("c3", file("a"))
	w.pass()
	w.wants("a", gitops.FollowApplied, "")
	w.runs["a"] = source.ClusterRun{}
	w.push("c4", file("a", withoutDB, larger))
	w.pass()
	w.wants("a", gitops.FollowApproval, "db")

	// The file changes after the operator has seen it.
	w.approve("a")
	w.push("c5", file("a", withoutDB, largest))
	w.pass()
	w.wants("a", gitops.FollowApproval, "db")
	stale := w.followed("a")
	w.push("c6", file("a", withoutDB))
	w.pass()
	w.ask(gitops.SourceRequest{Cluster: "a", Digest: stale.Digest, RemoveGroups: stale.Removes})
	w.pass()
	w.wants("a", gitops.FollowApproval, "db")
}

func TestRemovedGroupsWaitForApproval(t *testing.T) {
	w := newWorld(t, nil)
	w.applied(file("a"))
	w.push("c2", file("a", withoutDB))
	w.pass()
	w.wants("a", gitops.FollowApproval, "db; to approve that: ichor approve a")
	w.pass()
	w.wants("a", gitops.FollowApproval, "")
	w.approve("a")
	w.pass()
	w.wants("a", gitops.FollowApplying, "", "a")
	if in := w.started[0]; !slices.Equal(in.RemoveGroups, []string{"db"}) || in.Shrink || in.Prune {
		t.Errorf("the run gets %+v", in)
	}

	w = newWorld(t, func(s *gitops.GitSource) { s.Removals = true })
	w.applied(file("a"))
	w.push("c2", file("a", withoutDB))
	w.pass()
	w.wants("a", gitops.FollowApplying, "", "a")
	if in := w.started[0]; !slices.Equal(in.RemoveGroups, []string{"db"}) || !in.Shrink || !in.Prune {
		t.Errorf("the run gets %+v", in)
	}
}

func TestFewerControlPlanesWaitForApproval(t *testing.T) {
	planes := func(n int) func(*cluster.Spec) { return func(s *cluster.Spec) { s.ControlPlane.Replicas = n } }
	w := newWorld(t, nil)
	w.applied(file("a"))
	w.push("c2", file("a", planes(3)))
	w.pass()
	w.wants("a", gitops.FollowApplying, "", "a")
	w.ends(file("a", planes(3)), source.RunOutcome{})
	w.pass()
	w.push("c3", file("a", planes(1), withoutDB))
	w.pass()
	w.wants("a", gitops.FollowApproval, "db, cp; to approve that: ichor approve a")
	w.approve("a")
	w.pass()
	w.wants("a", gitops.FollowApplying, "", "a")

	w = newWorld(t, func(s *gitops.GitSource) { s.Removals = true })
	w.applied(file("a", planes(3)))
	w.push("c2", file("a", planes(1)))
	w.pass()
	w.wants("a", gitops.FollowApplying, "", "a")
}

func TestMachinesAndAddonsWaitForApproval(t *testing.T) {
	small := func(s *cluster.Spec) { s.NodeGroups[0].Max = 2 }
	w := newWorld(t, nil)
	w.applied(file("a", func(s *cluster.Spec) { s.Addons = []cluster.Addon{{Name: "metrics", Namespace: "kube-system"}} }))
	w.sizes["general"] = 3
	w.push("c2", file("a", small))
	w.pass()
	w.wants("a", gitops.FollowApproval, "general/max, addon/metrics; to approve that: ichor approve a")
	w.approve("a")
	w.pass()
	w.wants("a", gitops.FollowApplying, "", "a")
	if in := w.started[0]; !in.Shrink || !slices.Equal(in.ShrinkGroups, []string{"general"}) || in.Prune ||
		!slices.Equal(in.RemoveAddons, []string{"metrics"}) {
		t.Errorf("the run gets %+v", in)
	}

	// The group becomes smaller while the approval is missing.
	w = newWorld(t, nil)
	w.applied(file("a"))
	w.sizes["general"] = 3
	w.push("c2", file("a", small))
	w.pass()
	w.wants("a", gitops.FollowApproval, "general/max; to approve that: ichor approve a")
	w.sizes["general"] = 2
	w.pass()
	w.wants("a", gitops.FollowApplying, "", "a")

	// A lower max that is above the size deletes nothing.
	w = newWorld(t, nil)
	w.applied(file("a"))
	w.sizes["general"] = 2
	w.push("c2", file("a", small))
	w.pass()
	w.wants("a", gitops.FollowApplying, "", "a")
	if in := w.started[0]; in.Shrink {
		t.Errorf("the run gets %+v", in)
	}
}

// A run may record the new spec and end before it has deleted anything. The next commit asks again.
func TestWhatIsLeftWaitsForApproval(t *testing.T) {
	small := func(s *cluster.Spec) { s.NodeGroups[0].Max = 2 }
	w := newWorld(t, nil)
	w.applied(file("a"))
	w.sizes["general"] = 3
	w.push("c2", file("a", small))
	w.pass()
	w.approve("a")
	w.pass()
	w.wants("a", gitops.FollowApplying, "", "a")
	w.record(file("a", small), cluster.PhaseReady)
	rec, rev, err := w.st.Record(t.Context(), "a")
	if err != nil {
		t.Fatal(err)
	}
	rec.Former.Addons = slices.Repeat([]cluster.FormerAddon{{Manifest: cluster.Manifest{Name: "metrics"}}}, 2)
	if _, err := w.st.PutRecord(t.Context(), rec, rev); err != nil {
		t.Fatal(err)
	}
	w.ends(file("a", small), source.RunOutcome{Kind: fault.Unsafe, Stopped: true})
	w.push("c3", file("a", small, func(s *cluster.Spec) { s.NodeGroups[1].Max = 9 }))
	w.pass()
	w.wants("a", gitops.FollowApproval, "cluster: general/max, addon/metrics; to approve that")
	w.approve("a")
	w.pass()
	w.wants("a", gitops.FollowApplying, "", "a")
	if in := w.started[0]; !slices.Equal(in.ShrinkGroups, []string{"general"}) || !slices.Equal(in.RemoveAddons, []string{"metrics"}) {
		t.Errorf("the run gets %+v", in)
	}
}

func TestSilentGroupsAreWaitedFor(t *testing.T) {
	small := func(s *cluster.Spec) { s.NodeGroups[0].Max = 2 }
	w := newWorld(t, nil)
	w.applied(file("a"))
	w.sizeErr = fault.New(fault.Unavailable, "read the state of group general", "no answer")
	w.push("c2", file("a", small))
	w.pass()
	w.wants("a", gitops.FollowWaiting, "no answer")
	w.sizes["general"], w.sizeErr = 3, nil
	w.pass()
	w.wants("a", gitops.FollowApproval, "general/max")

	// A group may be silent because of what the new commit corrects.
	w = newWorld(t, nil)
	w.applied(file("a"))
	w.sizeErr = fault.New(fault.Unavailable, "read the state of group general", "no answer")
	w.push("c2", file("a", func(s *cluster.Spec) { s.NodeGroups[0].Max = 9 }))
	w.pass()
	w.wants("a", gitops.FollowApplying, "", "a")

	// Where no approval is needed, no group has to answer.
	w = newWorld(t, func(s *gitops.GitSource) { s.Removals = true })
	w.applied(file("a"))
	w.sizeErr = fault.New(fault.Unavailable, "read the state of group general", "no answer")
	w.push("c2", file("a", small))
	w.pass()
	w.wants("a", gitops.FollowApplying, "", "a")
	if in := w.started[0]; !in.Shrink || len(in.ShrinkGroups) > 0 {
		t.Errorf("the run gets %+v", in)
	}
}

func TestGroupsThatAreLeftWaitForApproval(t *testing.T) {
	for name, left := range map[string]func(*world){
		"the group answers": func(w *world) { w.sizes[cluster.ControlPlaneGroup] = 3 },
		"the group is silent": func(w *world) {
			w.sizeErr = fault.New(fault.Unavailable, "read", "no answer")
			w.edit(func(r *cluster.Record) { r.ControlPlanes = make([]cluster.NodeAddress, 3) })
		},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t, nil)
			w.applied(file("a", withoutDB))
			w.edit(func(r *cluster.Record) {
				r.GroupWorkflows = []string{cluster.GroupID("a", "cp"), cluster.GroupID("a", "general"), cluster.GroupID("a", "db")}
			})
			left(w)
			w.push("c2", known("a", withoutDB, larger))
			w.pass()
			w.wants("a", gitops.FollowApproval, "cluster: db, cp; to approve that: ichor approve a --commit c2")
		})
	}
}
