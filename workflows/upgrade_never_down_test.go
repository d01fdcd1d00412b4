package workflows

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"go.temporal.io/sdk/testsuite"
	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/internal/cluster"
	"github.com/ichor-project/ichor/internal/plan"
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
	for marker, want := range map[workflow.Version]string{1: "v1.14.5", workflow.DefaultVersion: "v1.14.1"} {
		f := newFleet(1, 1, v13, plan.Versions{Talos: "v1.14.1", Schematic: "s1", Kubernetes: v13.Kubernetes})
		f.versions = map[string]workflow.Version{"versions-never-down": marker}
		f.refuse = func(action, node string, _ int) error {
			if action == "boot" && node == "demo-cp-00" {
				f.nodes[1].Talos = "v1.14.5"
			}
			return nil
		}
		_, _ = f.run(t, api.UpgradeInput{Cluster: "demo"}, map[time.Duration]act{time.Hour: (*testsuite.TestWorkflowEnvironment).CancelWorkflow})
		if f.nodes[0].Talos != "v1.14.1" || f.nodes[1].Talos != want {
			t.Errorf("with the marker %d: %v after %v", marker, f.versionsOf(), f.log)
		}
	}
}

// The record learns of a newer API server before the first change, which may be a new control plane.
func TestUpgradeRecordsWhatIsAhead(t *testing.T) {
	f := newFleet(3, 1, v13, v14)
	f.nodes[1].APIServer = v14.Kubernetes
	in := api.UpgradeInput{Cluster: "demo", Strategy: plan.UpgradeStrategy{Approve: plan.ApproveStage}}
	_, _ = f.run(t, in, map[time.Duration]act{time.Hour: (*testsuite.TestWorkflowEnvironment).CancelWorkflow})
	if want := (cluster.Components{APIServer: v14.Kubernetes}); f.record.Ahead != want || len(f.log) > 0 {
		t.Errorf("%+v after %v", f.record.Ahead, f.log)
	}
}
