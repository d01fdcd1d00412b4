package activities

import (
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/ichor-project/ichor/internal/cluster"
	"github.com/ichor-project/ichor/internal/fault"
)

const proxySet = "DaemonSet kube-system/kube-proxy"

// servingFixture has a first control plane with a scheduler and a proxy that work. The pods are in this order.
func servingFixture() (*clusterFixture, []cluster.SystemPod) {
	s := newFixture()
	versions := map[string]string{"talos.dev/config-version": "2"}
	s.nodes[planes[0].Node.Address].components = map[string]map[string]string{"kube-scheduler": versions}
	pods := []cluster.SystemPod{
		{Of: "kube-scheduler", Static: true, Started: bootedAt, Annotations: versions},
		{Of: proxySet, Started: bootedAt.Add(time.Minute)},
		{Of: "of-the-operator", Static: true, Lacks: "is not ready (Pending)"},
	}
	s.system = map[string][]cluster.SystemPod{planes[0].Node.Name: pods}
	return s, pods
}

// Talos and Kubernetes call the node ready in all these cases.
func TestGatesWaitForWhatANodeServes(t *testing.T) {
	node, earlier := planes[0].Node.Name, bootedAt.Add(-time.Second)
	type pods = []cluster.SystemPod
	for _, tc := range []struct {
		name    string
		set     func(*clusterFixture, pods)
		broken  bool // the proxy, before the change
		missing string
	}{
		{name: "all works", set: func(*clusterFixture, pods) {}},
		{
			name: "the node's status is old", set: func(s *clusterFixture, _ pods) { s.objectsOf[node].BootID = "before" },
			missing: "its kubelet has not reported since the reboot",
		},
		{
			name: "the pods' statuses are old", set: func(_ *clusterFixture, p pods) { p[0].Started, p[1].Started = earlier, earlier },
			missing: proxySet + " has not started since the reboot, kube-scheduler has not started since the reboot",
		},
		{name: "no static pod", set: func(s *clusterFixture, p pods) { s.system[node] = p[1:] }, missing: "kube-scheduler has no pod"},
		{
			name: "the static pod of the former config", set: func(_ *clusterFixture, p pods) { p[0].Annotations = nil },
			missing: "kube-scheduler has not started with its current config and secrets",
		},
		{name: "a pod fails", set: func(_ *clusterFixture, p pods) { p[1].Lacks = "is not ready (Error)" }, missing: proxySet + " is not ready (Error)"},
		{name: "it failed before", set: func(_ *clusterFixture, p pods) { p[1].Lacks = "is not ready (Error)" }, broken: true},
		{name: "its ended predecessor remains", set: func(_ *clusterFixture, p pods) {
			p[2] = cluster.SystemPod{Of: proxySet, Lacks: "is not ready (Terminated)"}
		}},
	} {
		t.Run(tc.name, func(t *testing.T) {
			t.Parallel()
			s, p := servingFixture()
			tc.set(s, p)
			in := GatesInput{Ref: testRef, Node: node, Target: planes[0]}
			if !tc.broken {
				in.Working = []string{proxySet}
			}
			err := do(t, s.upgrades().WaitGates, in)
			if tc.missing == "" {
				wantType(t, err, "")
			} else {
				wantType(t, err, fault.NotYet, node+": "+tc.missing)
			}
		})
	}
}

func TestObserveWorkingDaemonSets(t *testing.T) {
	s, pods := servingFixture()
	pods[2] = cluster.SystemPod{Of: "DaemonSet kube-system/broken", Lacks: "is not ready (Error)"}
	out, err := act(t, s.upgrades().ObserveNodes, ObserveNodesInput{Ref: testRef, Nodes: planes[:1], Pods: true})
	wantType(t, err, "")
	if diff := cmp.Diff([]string{proxySet}, out.Nodes[0].Working); diff != "" {
		t.Error(diff)
	}
}

// A control plane is not removed while the components of another one, which may be new, do not work.
func TestRemovalWaitsForTheComponentsOfOthers(t *testing.T) {
	s, pods := servingFixture()
	in := EtcdGateInput{Ref: testRef, Nodes: planes, Leaving: planes[2].Node.Name, ForGood: true}
	pods[1].Lacks = "is not ready (Error)"
	_, err := act(t, s.upgrades().WaitEtcdGate, in)
	wantType(t, err, "")
	s.system = nil
	_, err = act(t, s.upgrades().WaitEtcdGate, in)
	wantType(t, err, fault.NotYet, planes[0].Node.Name+": kube-scheduler has no pod")
}
