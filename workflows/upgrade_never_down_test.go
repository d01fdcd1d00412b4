package workflows

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"go.temporal.io/sdk/testsuite"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/internal/model/plan/upgradeplan"
	"github.com/ichor-project/ichor/workflows/api"
)

// versionsOf lists Talos, kubelet, API server, controller manager and scheduler of each node.
func (f *fakeFleet) versionsOf() []string {
	var out []string
	for _, n := range f.nodes {
		out = append(out, n.Talos, n.Kubelet, n.APIServer, n.ControllerManager, n.Scheduler)
	}
	return out
}

func (f *fakeFleet) commits() []string {
	return slices.DeleteFunc(slices.Clone(f.log), func(entry string) bool { return !strings.HasPrefix(entry, "commit ") })
}

// An upgrade begins with a cluster that earlier ones have left in a mixed state. Nothing goes down at any moment, and
// the groups always have an image.
func TestUpgradeNeverGoesDown(t *testing.T) {
	at := func(talos, kubernetes string) plan.Versions {
		return plan.Versions{Talos: talos, Schematic: "s1", Kubernetes: kubernetes}
	}
	for name, tc := range map[string]struct {
		record, nodes, to plan.Versions
		change            func(plane, worker *fakeNode)
		commits           []string
	}{
		"a worker was skipped for two minors": {
			record: at("v1.14.1", "v1.36.3"), nodes: at("v1.14.1", "v1.36.3"), to: at("v1.14.1", "v1.36.3"),
			change:  func(_, w *fakeNode) { w.Talos, w.Kubelet = "v1.12.8", "v1.35.2" },
			commits: []string{"commit v1.14.1 v1.36.3", "commit v1.14.1 v1.36.3"},
		},
		"the kubelet of a control plane is two minors behind": {
			record: at("v1.13.9", "v1.36.3"), nodes: at("v1.13.9", "v1.36.3"), to: at("v1.13.9", "v1.36.3"),
			change:  func(p, _ *fakeNode) { p.Kubelet, p.Scheduler = "v1.34.1", "v1.34.1" },
			commits: []string{"commit v1.13.9 v1.36.3", "commit v1.13.9 v1.36.3"},
		},
		"all API servers are ahead of the record": {
			record: at("v1.13.9", "v1.35.2"), nodes: at("v1.13.9", "v1.36.3"), to: at("v1.14.1", "v1.36.3"),
			change:  func(_, w *fakeNode) { w.Kubelet = "v1.35.2" },
			commits: []string{"commit v1.14.1 v1.36.3", "commit v1.14.1 v1.36.3"},
		},
		"all nodes are ahead of the record": {
			record: at("v1.13.9", "v1.36.3"), nodes: at("v1.14.1", "v1.36.3"), to: at("v1.14.1", "v1.36.3"),
			commits: []string{"commit v1.14.1 v1.36.3"},
		},
		"no node runs the recorded Talos": {
			record: at("v1.14.1", "v1.36.3"), nodes: at("v1.13.9", "v1.36.3"), to: at("v1.13.9", "v1.36.3"),
			commits: []string{"commit v1.13.9 v1.36.3"},
		},
	} {
		t.Run(name, func(t *testing.T) {
			f := newFleet(3, 1, tc.nodes, tc.to)
			f.record.Pinned = cluster.Pinned{
				TalosVersion: tc.record.Talos, Schematic: "s1", KubernetesVersion: tc.record.Kubernetes, Image: "img-" + tc.record.Talos, ImageID: "image-old",
			}
			if tc.change != nil {
				tc.change(f.nodes[0], f.nodes[3])
			}
			before := f.versionsOf()
			f.refuse = func(action, node string, _ int) error {
				now := f.versionsOf()
				for i := range now {
					if plan.Newer(before[i], now[i]) {
						t.Errorf("before %s %s: %v, and earlier %v", action, node, now, before)
					}
				}
				before = now
				return nil
			}
			out, err := f.run(t, api.UpgradeInput{Cluster: "demo"}, nil)
			if err != nil || out.To != tc.to || f.told["worker"].ImageID == "" {
				t.Fatalf("%v at %v, with the image %q", err, out.To, f.told["worker"].ImageID)
			}
			if diff := cmp.Diff(tc.commits, f.commits()); diff != "" {
				t.Error(diff)
			}
			if diff := cmp.Diff(newFleet(3, 1, tc.to, tc.to).versionsOf(), f.versionsOf()); diff != "" {
				t.Error(diff)
			}
		})
	}
}

// A node gets a newer Talos by hand, after the plan and before its turn.
func TestUpgradeLeavesANewerTalos(t *testing.T) {
	f := newFleet(1, 1, v13, plan.Versions{Talos: "v1.14.1", Schematic: "s1", Kubernetes: v13.Kubernetes})
	f.refuse = func(action, node string, _ int) error {
		if action == "boot" && node == "demo-cp-00" {
			f.nodes[1].Talos = "v1.14.5"
		}
		return nil
	}
	_, _ = f.run(t, api.UpgradeInput{Cluster: "demo"}, map[time.Duration]act{time.Hour: (*testsuite.TestWorkflowEnvironment).CancelWorkflow})
	if f.nodes[0].Talos != "v1.14.1" || f.nodes[1].Talos != "v1.14.5" {
		t.Errorf("%v after %v", f.versionsOf(), f.log)
	}
}

// The record learns of a newer API server before the first change, which may be a new control plane.
func TestUpgradeRecordsWhatIsAhead(t *testing.T) {
	f := newFleet(3, 1, v13, v14)
	f.nodes[1].APIServer = v14.Kubernetes
	in := api.UpgradeInput{Cluster: "demo", Strategy: upgradeplan.UpgradeStrategy{Approve: upgradeplan.ApproveStage}}
	_, _ = f.run(t, in, map[time.Duration]act{time.Hour: (*testsuite.TestWorkflowEnvironment).CancelWorkflow})
	if want := (cluster.Components{APIServer: v14.Kubernetes}); f.record.VersionsAhead != want || len(f.log) > 0 {
		t.Errorf("%+v after %v", f.record.VersionsAhead, f.log)
	}
}

// No control plane is made of a recorded Talos that is older than the others run, or is being given up.
func TestControlPlanesWaitForTheRightTalos(t *testing.T) {
	for _, recorded := range []string{"v1.12.8", "v1.14.1"} {
		for _, change := range []func(*cluster.ControlPlane){
			func(cp *cluster.ControlPlane) { cp.Replicas = 5 }, func(cp *cluster.ControlPlane) { cp.Flavor = "flex-8-4" },
		} {
			p := newPlanes(t, 3, change)
			p.record.Pinned.TalosVersion = recorded
			_, err := p.run(t, api.UpgradeInput{Cluster: "demo"}, nil)
			if err == nil || !strings.Contains(err.Error(), "ichor upgrade demo --talos "+v13.Talos) || len(p.log) > 0 {
				t.Errorf("with %s: %v after %v", recorded, err, p.log)
			}
		}
	}
}

// The remedy is not refused for a control plane that is missing: it records the version first.
func TestMissingControlPlaneFollowsTheRecord(t *testing.T) {
	p := newPlanes(t, 2, nil)
	p.wanted, p.record.Pinned.TalosVersion, p.record.Spec.Talos.Version = nil, "v1.12.8", "v1.12.8"
	p.record.Spec.ControlPlane.Replicas, p.missing = 3, 1
	p.record.SpecDigest = fakeDigest(p.record.Spec)
	_, err := p.run(t, api.UpgradeInput{Cluster: "demo"}, nil)
	if commit := slices.Index(p.log, "commit "+v13.Talos+" "+v13.Kubernetes); err != nil || commit < 0 || commit > slices.Index(p.log, "join demo-cp-10") {
		t.Errorf("%v after %v", err, p.log)
	}
}

// The same holds for the control planes that a cancelled change of the flavor has left.
func TestFormerControlPlanesFollowTheRecord(t *testing.T) {
	p := newPlanes(t, 3, func(cp *cluster.ControlPlane) { cp.Flavor = "flex-8-4" })
	_, err := p.run(t, api.UpgradeInput{Cluster: "demo"}, map[time.Duration]act{time.Minute: (*testsuite.TestWorkflowEnvironment).CancelWorkflow})
	if err == nil {
		t.Fatal("it was not cancelled")
	}
	p.log, p.record.Pinned.TalosVersion, p.record.Spec.Talos.Version = nil, "v1.12.8", "v1.12.8"
	p.record.SpecDigest = fakeDigest(p.record.Spec)
	_, err = p.fakeFleet.run(t, api.UpgradeInput{Cluster: "demo"}, nil)
	join := slices.IndexFunc(p.log, func(line string) bool { return strings.HasPrefix(line, "join ") })
	if commit := slices.Index(p.log, "commit "+v13.Talos+" "+v13.Kubernetes); err != nil || commit < 0 || commit > join {
		t.Errorf("%v after %v", err, p.log)
	}
}

// Pre-flight refuses every stage with two members of etcd, so the third one does not wait for the record.
func TestThirdControlPlaneDoesNotWaitForAStage(t *testing.T) {
	p := newPlanes(t, 2, nil)
	p.wanted, p.record.Pinned.TalosVersion, p.record.Spec.Talos.Version = nil, "v1.12.8", "v1.12.8"
	p.record.Spec.ControlPlane.Replicas, p.missing, p.nodes[2].Talos = 3, 1, "v1.12.8"
	p.record.SpecDigest = fakeDigest(p.record.Spec)
	_, err := p.run(t, api.UpgradeInput{Cluster: "demo"}, nil)
	if join := slices.Index(p.log, "join demo-cp-10"); err != nil || join < 0 || join > slices.Index(p.log, "commit "+v13.Talos+" "+v13.Kubernetes) {
		t.Errorf("%v after %v", err, p.log)
	}
}

// A node has the recorded Talos by the time that the stage which gives it up is approved.
func TestTalosThatGotUsedIsNotGivenUp(t *testing.T) {
	f := newFleet(3, 1, v13, v13)
	f.record.Pinned.TalosVersion, f.nodes[3].Talos = v14.Talos, "v1.13.0"
	in := api.UpgradeInput{Cluster: "demo", Strategy: upgradeplan.UpgradeStrategy{Approve: upgradeplan.ApproveStage}}
	_, _ = f.run(t, in, map[time.Duration]act{
		time.Hour: func(env *testsuite.TestWorkflowEnvironment) {
			f.nodes[3].Talos = v14.Talos
			env.SignalWorkflow(api.SignalApprove, api.UpgradeRequest{})
		},
		2 * time.Hour: (*testsuite.TestWorkflowEnvironment).CancelWorkflow,
	})
	if f.record.Pinned.TalosVersion != v14.Talos || !slices.Contains(f.log, "snapshot demo-cp-00") {
		t.Errorf("%s after %v", f.record.Pinned.TalosVersion, f.log)
	}
}
