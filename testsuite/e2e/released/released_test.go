//go:build systems

package released

import (
	"maps"
	"path/filepath"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/e2e"
	"github.com/ichor-project/ichor/testsuite/promise"
	"github.com/ichor-project/ichor/testsuite/stack"
	"github.com/ichor-project/ichor/workflows/api"
	"github.com/ichor-project/ichor/workflows/runbook"
)

// changed is the cluster of the tests.
const changed = e2e.EditedName

// TestReleased creates a cluster with the programs of the last release, and lets them begin and pause an upgrade. The current worker
// then continues all running workflows, ends the upgrade, and changes the cluster by ichor apply. Addons keep their Helm releases.
func TestReleased(t *testing.T) {
	t.Parallel()
	e := createdByRelease(t, true)
	began, was := firstRuns(e), objectsOf(e.System, "till")
	update(e)
	e.Run(t, "release-goes-on", func(e *e2e.Edited) { releaseGoesOn(e, was) })
	e.Run(t, "same-file", sameFile)
	e.Run(t, "another-office", (*e2e.Edited).AnotherOffice)
	e.Run(t, "group-added", groupBesideReleased)
	e.Run(t, "flavor", releasedGroupOfAnotherFlavor)
	e.Run(t, "one-to-three", (*e2e.Edited).OneToThree)
	e.Run(t, "talos", newerTalos)
	if now := firstRuns(e); !maps.Equal(now, began) {
		t.Errorf("the workflows of the groups began with the runs %v, now with %v", began, now)
	}
	e.Run(t, "group-removed", releasedGroupRemoved)
	e.Ichor(e2e.OK, nil, "delete", "--yes", changed)
	e.WantEmpty()
}

// startRelease runs a system with the programs of the last release.
func startRelease(t *testing.T, o e2e.Options) *e2e.Edited {
	t.Helper()
	folder := filepath.Dir(stack.Released(t, e2e.Bin, "ichor-worker"))
	e := e2e.NewEdited(e2e.StartWithoutWorker(t, o))
	e.Use(folder)
	e.StartWorker()
	return e
}

// createdByRelease lets those programs create a cluster.
func createdByRelease(t *testing.T, withAddon bool) *e2e.Edited {
	t.Helper()
	e := startRelease(t, e2e.Options{Settings: e2e.UpgradeSettings})
	e.OpenEndpoint = e.Provider.Name == "aws"
	spec := e.Upgradable(changed, 1)
	spec.Spec.Cloud.ShareCredentials = false // the release does not know it
	spec.Spec.Network.AdminCIDRs = []string{"127.0.0.1/32", e2e.OldOffice + "/32"}
	if withAddon {
		spec.Spec.Addons = []cluster.Addon{addonOf(e.System, till)}
	}
	e.Save(spec)
	e.Ichor(e2e.OK, nil, "provision", "-f", e.Path)
	return e
}

// firstRuns are the ids of the runs with which the workflows of the first groups began.
func firstRuns(e *e2e.Edited) map[string]string {
	e.T.Helper()
	out := map[string]string{}
	for _, group := range []string{cluster.ControlPlaneGroup, "general"} {
		out[group] = infoOf(e, cluster.GroupID(changed, group)).GetFirstRunId()
	}
	return out
}

// update has the released programs begin an upgrade of Kubernetes to the edited file, upgrade the control plane, and pause. The
// current ones do the rest. The released command still watches.
func update(e *e2e.Edited) {
	e.T.Helper()
	machines := e.MachinesOf(changed)
	before := e.AllBoots(changed)
	e.Edit(func(s *cluster.Spec) { s.Kubernetes.Version = e2e.NewKubernetes })
	run := e.Begin("upgrade", changed, "-f", e.Path, "--strategy", e.Strategy, "--single-control-plane", "--approve", "node")
	approveUntil(e, changed+"-general-")
	e.Ichor(e2e.OK, nil, "pause", changed, "--reason", "for the update")

	e.StopWorker()
	e.Use("")
	e.StartWorker()
	groupsFollowThisRelease(e)
	e.UntilUpgrade(changed, "it has a plan, and is still paused", func(st api.UpgradeStatus) bool { return st.Paused && len(st.Plan.Stages) > 0 })
	e.Ichor(e2e.OK, []string{"paused"}, "status", changed)
	e.Ichor(e2e.OK, nil, "resume", changed)
	e.UntilAsked(changed, changed+"-general-")
	e.Ichor(e2e.OK, []string{"approved", changed + "-general-"}, "approve", changed)
	e.CheckResult(<-run, e2e.OK, nil, "ichor upgrade of the release")
	if err := e.RunError(cluster.LifecycleID(changed), ""); err != nil {
		e.T.Fatal(err)
	}
	e.WantKept(machines, before)
	e.WantReleased(changed)
	e.WantVersions(changed, e2e.OldTalos, e2e.NewKubernetes)
	isolatesPods(e)
}

// isolatesPods applies the file that the release has applied, which adds the protections that its clusters lack.
func isolatesPods(e *e2e.Edited) {
	e.T.Helper()
	machines, boots := e.MachinesOf(changed), e.AllBoots(changed)
	pod := &corev1.Pod{ObjectMeta: metav1.ObjectMeta{Name: "curious"}}
	pod.Spec = corev1.PodSpec{NodeName: e.NodesOf(changed, cluster.ControlPlaneGroup)[0], Containers: []corev1.Container{{Name: "c", Image: "example.com/c:1"}}}
	place := func() error {
		_, err := e.Kube(changed).CoreV1().Pods(metav1.NamespaceDefault).Create(e.T.Context(), pod, metav1.CreateOptions{DryRun: []string{metav1.DryRunAll}})
		return err
	}
	if err := place(); err != nil {
		e.T.Fatalf("before an apply: %v", err)
	}
	changes := []string{"spec.network.podMetadata", "lose the node's cloud role", "spec.controlPlane.namespaces", "other DaemonSets leave them"}
	if e.Provider.Name == "aws" {
		changes = append(changes, "spec.iam.roles", "lose the policies that you gave the worker's instance profile")
	}
	e.T.Log(e.Ichor(e2e.OK, changes, append([]string{"plan", "-f", e.Path}, consent(e)...)...).Stdout)
	e.Apply([]string{"2 nodes got a new machine config"}, consent(e)...)
	e.WantKept(machines, boots)
	e.Until("the control plane refuses the pod", func() bool { return apierrors.IsForbidden(place()) })
	if a := e.Account(); e.Provider.Name == "aws" && (len(a.Kind(stack.InstanceProfiles)) != 2 || len(a.Kind(stack.OIDCProviders)) != 1) {
		e.T.Errorf("the cluster lacks its profiles or its issuer: %s", a)
	}
}

// consent returns the flags that the first apply needs: on AWS, the only API server restarts for its new issuer.
func consent(e *e2e.Edited) []string {
	if e.Provider.Name == "aws" {
		return []string{"--single-control-plane"}
	}
	return nil
}

// approveUntil approves the work on the control plane, until the upgrade asks for a worker node.
func approveUntil(e *e2e.Edited, worker string) {
	e.T.Helper()
	e.UntilUpgrade(changed, "the control plane is done, and it asks for the worker", func(st api.UpgradeStatus) bool {
		if strings.Contains(st.PendingApproval, changed+"-cp-") {
			if _, err := e.Stack.Ichor(e.T.Context(), "approve", changed); err != nil {
				e.T.Fatal(err)
			}
		}
		return strings.Contains(st.PendingApproval, worker)
	})
}

// groupsFollowThisRelease waits until the groups have new runs on the current worker, without a request.
func groupsFollowThisRelease(e *e2e.Edited) {
	e.T.Helper()
	for _, group := range []string{cluster.ControlPlaneGroup, "general"} {
		e.Until("group "+group+" follows this release", func() bool {
			d, err := e.Temporal.DescribeWorkflowExecution(e.T.Context(), cluster.GroupID(changed, group), "")
			return err == nil && !runbook.FollowsOlderRelease(d.GetWorkflowExecutionInfo().GetSearchAttributes())
		})
	}
}

// sameFile applies the file that the release has applied.
func sameFile(e *e2e.Edited) {
	before, boots := e.MachinesOf(changed), e.AllBoots(changed)
	e.WantNothingToDo()
	e.WantKept(before, boots)
	e.WantReady(changed, map[string]int{cluster.ControlPlaneGroup: 1, "general": 1})
	e.WantNodes(changed, 2)
}

// groupBesideReleased adds a group to those that the release has created.
func groupBesideReleased(e *e2e.Edited) {
	before, boots := e.MachinesOf(changed), e.AllBoots(changed)
	e.Edit(func(s *cluster.Spec) { e2e.AddGroup(s, "db") })
	e.Apply([]string{"spec.nodeGroups[db] is new", "creates 1 machine"})
	e.WantKept(before, boots)
	e.WantReady(changed, map[string]int{cluster.ControlPlaneGroup: 1, "general": 1, "db": 1})
	e.WantNodes(changed, 3)
	e.WantNothingToDo()
}

// releasedGroupOfAnotherFlavor replaces the machine that the release has created.
func releasedGroupOfAnotherFlavor(e *e2e.Edited) {
	old := e.NodesOf(changed, "general")
	e.Edit(func(s *cluster.Spec) { s.NodeGroups[0].Flavor = s.ControlPlane.Flavor })
	e.Apply([]string{"spec.nodeGroups[general].flavor: ", "replaces 1 machine"})
	e.WantMachines(1, old)
	e.WantNothingToDo()
}

func newerTalos(e *e2e.Edited) {
	before := e.MachinesOf(changed)
	e.Edit(func(s *cluster.Spec) { s.Talos.Version = e2e.NewTalos })
	e.Apply([]string{"spec.talos.version: ", " -> " + e2e.NewTalos})
	e.WantVersions(changed, e2e.NewTalos, e2e.NewKubernetes)
	for name, m := range e.MachinesOf(changed) {
		if before[name].ID != m.ID {
			e.T.Errorf("%s was %s, now it is %s", name, before[name].ID, m.ID)
		}
	}
	e.WantNothingToDo()
}

// releasedGroupRemoved removes the group that the release has created.
func releasedGroupRemoved(e *e2e.Edited) {
	nodes := len(e.MachinesOf(changed)) - len(e.NodesOf(changed, "general"))
	e.Edit(func(s *cluster.Spec) { e2e.RemoveGroup(s, "general") })
	e.Apply([]string{"spec.nodeGroups[general] is removed"})
	for _, r := range e.Account().Resources {
		if r.Tags[cluster.TagGroup] == "general" || strings.HasPrefix(r.Name, changed+"-general-") {
			promise.NoLeak.Errorf(e.T, "of the removed group there is %s", r)
		}
	}
	e.WantNodes(changed, nodes)
	e.WantReleased(changed)
	e.WantNothingToDo()
}
