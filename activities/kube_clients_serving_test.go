package activities_test

import (
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/ichor-project/ichor/activities/etcdact"
	"github.com/ichor-project/ichor/activities/kubeact"
	"github.com/ichor-project/ichor/activities/talosact"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/testsuite/fixture"
)

const proxySet = "DaemonSet kube-system/kube-proxy"

// servingFixture has a first control plane with a scheduler and a proxy that work. The pods are in this order.
func servingFixture() (*fixture.Cluster, []live.SystemPod) {
	s := fixture.New()
	versions := map[string]string{"talos.dev/config-version": "2"}
	s.Nodes[fixture.Planes[0].Node.Address].Components = map[string]map[string]string{"kube-scheduler": versions}
	pods := []live.SystemPod{
		{Of: "kube-scheduler", Static: true, Started: fixture.BootedAt, Annotations: versions},
		{Of: proxySet, Started: fixture.BootedAt.Add(time.Minute)},
		{Of: "of-the-operator", Static: true, Lacks: "is not ready (Pending)"},
	}
	s.System = map[string][]live.SystemPod{fixture.Planes[0].Node.Name: pods}
	return s, pods
}

// Talos and Kubernetes call the node ready in all these cases.
func TestGatesWaitForWhatANodeServes(t *testing.T) {
	node, earlier := fixture.Planes[0].Node.Name, fixture.BootedAt.Add(-time.Second)
	type pods = []live.SystemPod
	for _, tc := range []struct {
		name    string
		set     func(*fixture.Cluster, pods)
		broken  bool // the proxy, before the change
		missing string
	}{
		{name: "all works", set: func(*fixture.Cluster, pods) {}},
		{
			name: "the node's status is old", set: func(s *fixture.Cluster, _ pods) { s.ObjectsOf[node].BootID = "before" },
			missing: "its kubelet has not reported since the reboot",
		},
		{
			name: "the pods' statuses are old", set: func(_ *fixture.Cluster, p pods) { p[0].Started, p[1].Started = earlier, earlier },
			missing: proxySet + " has not started since the reboot, kube-scheduler has not started since the reboot",
		},
		{name: "no static pod", set: func(s *fixture.Cluster, p pods) { s.System[node] = p[1:] }, missing: "kube-scheduler has no pod"},
		{
			name: "the static pod of the former config", set: func(_ *fixture.Cluster, p pods) { p[0].Annotations = nil },
			missing: "kube-scheduler has not started with its current config and secrets",
		},
		{name: "a pod fails", set: func(_ *fixture.Cluster, p pods) { p[1].Lacks = "is not ready (Error)" }, missing: proxySet + " is not ready (Error)"},
		{name: "it failed before", set: func(_ *fixture.Cluster, p pods) { p[1].Lacks = "is not ready (Error)" }, broken: true},
		{name: "its ended predecessor remains", set: func(_ *fixture.Cluster, p pods) {
			p[2] = live.SystemPod{Of: proxySet, Lacks: "is not ready (Terminated)"}
		}},
	} {
		t.Run(tc.name, func(t *testing.T) {
			t.Parallel()
			s, p := servingFixture()
			tc.set(s, p)
			in := kubeact.GatesInput{Ref: fixture.Ref, Node: node, Target: fixture.Planes[0]}
			if !tc.broken {
				in.Working = []string{proxySet}
			}
			err := fixture.Do(t, s.Activities().WaitGates, in)
			if tc.missing == "" {
				fixture.WantType(t, err, "")
			} else {
				fixture.WantType(t, err, fault.NotYet, node+": "+tc.missing)
			}
		})
	}
}

func TestObserveWorkingDaemonSets(t *testing.T) {
	s, pods := servingFixture()
	pods[2] = live.SystemPod{Of: "DaemonSet kube-system/broken", Lacks: "is not ready (Error)"}
	out, err := fixture.Act(t, s.Activities().ObserveNodes, talosact.ObserveNodesInput{Ref: fixture.Ref, Nodes: fixture.Planes[:1], Pods: true})
	fixture.WantType(t, err, "")
	if diff := cmp.Diff([]string{proxySet}, out.Nodes[0].Working); diff != "" {
		t.Error(diff)
	}
}

// A control plane is not removed while the components of another one, which may be new, do not work.
func TestRemovalWaitsForTheComponentsOfOthers(t *testing.T) {
	s, pods := servingFixture()
	in := etcdact.EtcdGateInput{Ref: fixture.Ref, Nodes: fixture.Planes, Leaving: fixture.Planes[2].Node.Name, Permanently: true}
	pods[1].Lacks = "is not ready (Error)"
	_, err := fixture.Act(t, s.Activities().WaitEtcdGate, in)
	fixture.WantType(t, err, "")
	s.System = nil
	_, err = fixture.Act(t, s.Activities().WaitEtcdGate, in)
	fixture.WantType(t, err, fault.NotYet, fixture.Planes[0].Node.Name+": kube-scheduler has no pod")
}
