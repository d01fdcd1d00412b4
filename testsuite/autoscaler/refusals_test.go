//go:build systems

package autoscaler

import (
	"fmt"
	"slices"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/autoscaler/wire"
	"github.com/ichor-project/ichor/workflows/api"
)

// refusals are scenarios with groups that refuse requests or have no workflow, which must not affect
// the other groups, and with pods that do not tolerate a group's taint.
var refusals = []scenario{
	{name: "taints change while a group is empty", groups: []cluster.NodeGroup{newGroup("tainted", 0, 5)}, both: true, alone: true, run: func(s *system) {
		taintFromZero(s, "tainted")
	}},
	{
		name:   "trouble stays in its group",
		groups: []cluster.NodeGroup{newGroup("held", 0, 5), newGroup("ended", 0, 5), newGroup("barren", 0, 5), newGroup("well", 0, 5)},
		both:   true, waits: true, run: func(s *system) { troubleStays(s, "held", "ended", "barren", "well") },
	},
}

// troubleStays has a paused group with two little used nodes and a failed member, a group whose
// workflow was terminated, and one that gets no machine. All stay so for longer than the autoscaler
// waits for a node. Then a fourth group must scale in the first loop, and no pod may have moved.
func troubleStays(s *system, held, ended, barren, well string) {
	large := s.pods(held, 2)
	lone := s.pods(ended, 1)
	large.running(2)
	// A node with a large pod has room for one of these.
	s.deploy(held+"-small", 2, "600m", map[string]string{poolLabel: held})
	load{s, held + "-small"}.running(2)
	lone.running(1)
	before := s.podNodes(held+"-small", ended)

	s.fault(barren, "quota", nil)
	s.pods(barren, 1)
	s.must(s.temporal.TerminateWorkflow(s.ctx(), cluster.GroupID(s.name, ended), "", "by mistake"))

	waiting := s.fault(held, "status", map[string]any{"status": 503})
	large.scale(3)
	s.until("a third machine is asked for", func() bool { return s.target(held) == 3 })
	s.ichor("pause", s.id(held), "--reason", "cloud incident")
	s.fault(held, "quota", nil)
	waiting()
	s.until("the third place has failed", func() bool {
		for _, m := range s.group(held).Members {
			if m.Phase == api.MemberFailed {
				return true
			}
		}
		return false
	})
	large.scale(0)
	// The autoscaler corrects the target after this time, which begins when it next reads the group's
	// instances.
	failed, mark := time.Now(), s.proxy.Mark()
	seen := s.first(mark, mNodes, held, nil).Start
	s.until("the autoscaler has lost its patience", func() bool { return time.Since(seen) > caProvision+5*time.Second })
	s.loops(s.proxy.Mark(), 2)

	mark = s.proxy.Mark()
	s.pods(well, 1).running(1)
	if calls := s.calls(mark, mIncrease, well); len(calls) != 1 {
		s.t.Errorf("asked for one machine: %v", calls)
	}
	if after := s.podNodes(held+"-small", ended); !slices.Equal(before, after) {
		s.t.Errorf("pods were moved: before %v, after %v", before, after)
	}
	for _, c := range s.proxy.Calls() {
		if c.Start.After(failed) && (c.Method == mDelete || c.Method == mDecrease || c.Method == mIncrease) &&
			(groupOf(c) == s.id(held) || groupOf(c) == s.id(ended)) {
			s.t.Errorf("asked of a group that refuses: %v", c)
		}
	}
	if n := len(s.servers(ended)); n != 1 {
		s.t.Errorf("%d machines of the group without a workflow", n)
	}
}

// taintFromZero adds a taint to a group that had a node and is empty. The autoscaler requests no
// machine for a pod without the toleration, and requests one after the taint is removed.
func taintFromZero(s *system, g string) {
	l := s.pods(g, 1)
	l.running(1)
	s.remembered(g)
	l.scale(0)
	s.cleaned(g)

	without := s.spec
	with := s.spec
	with.Spec.NodeGroups = slices.Clone(with.Spec.NodeGroups)
	i := slices.IndexFunc(with.Spec.NodeGroups, func(n cluster.NodeGroup) bool { return n.Name == g })
	with.Spec.NodeGroups[i].Taints = []cluster.Taint{{Key: "example.com/new", Effect: "NoSchedule"}}
	s.upgrade(with)
	s.until("the provider tells of the taint", func() bool { return s.tainted(g) })
	mark := s.proxy.Mark()
	s.loops(mark, 2) // the autoscaler has read the taint
	mark = s.proxy.Mark()
	l.scale(1)
	s.loops(mark, 10)
	if asked := s.calls(mark, mIncrease, g); len(asked) != 0 {
		s.t.Errorf("asked for machines on which the pod does not fit: %v", asked)
	}

	s.upgrade(without)
	l.running(1)
	if asked := s.calls(mark, mIncrease, g); len(asked) != 1 {
		s.t.Errorf("asked: %v", asked)
	}
	if b := s.bill(g); b != (bill{2, 1}) {
		s.t.Errorf("machines: %+v", b)
	}
	l.scale(0)
	s.cleaned(g)
}

// remembered waits until the autoscaler has cached a group's node, which it does after the node was
// ready for a minute.
func (s *system) remembered(g string) {
	s.t.Helper()
	patch := fmt.Appendf(nil, `{"status":{"conditions":[{"type":"Ready","lastTransitionTime":%q}]}}`, time.Now().Add(-time.Hour).UTC().Format(time.RFC3339))
	for _, n := range s.nodes(g) {
		_, err := s.kube.CoreV1().Nodes().Patch(s.ctx(), n.Name, types.StrategicMergePatchType, patch, metav1.PatchOptions{}, "status")
		s.must(err)
	}
	s.loops(s.proxy.Mark(), 2)
}

// upgrade gives the cluster another spec.
func (s *system) upgrade(spec cluster.Cluster) {
	s.t.Helper()
	file, err := s.WriteSpec(spec)
	s.must(err)
	s.ichor("upgrade", s.name, "-f", file)
}

// tainted reports whether the next node of a group will refuse pods.
func (s *system) tainted(g string) bool {
	s.t.Helper()
	r, err := s.dial().NodeGroupTemplateNodeInfo(s.ctx(), &wire.NodeGroupTemplateNodeInfoRequest{Id: s.id(g)})
	if status.Code(err) == codes.Unimplemented {
		return false // the group has no template yet
	}
	s.must(err)
	var node corev1.Node
	s.must(node.Unmarshal(r.GetNodeBytes()))
	return slices.ContainsFunc(node.Spec.Taints, func(t corev1.Taint) bool { return t.Key == "example.com/new" })
}

// podNodes are the nodes of the pods of deployments.
func (s *system) podNodes(deployments ...string) (nodes []string) {
	s.t.Helper()
	for _, name := range deployments {
		list, err := s.kube.CoreV1().Pods("default").List(s.ctx(), metav1.ListOptions{LabelSelector: "app=" + name})
		s.must(err)
		for _, p := range list.Items {
			if p.DeletionTimestamp == nil {
				nodes = append(nodes, p.Spec.NodeName)
			}
		}
	}
	slices.Sort(nodes)
	return nodes
}
