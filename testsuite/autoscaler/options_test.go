//go:build systems

package autoscaler

import (
	"context"
	"encoding/json"
	"slices"
	"strings"
	"time"

	"github.com/google/go-cmp/cmp"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/autoscaler/wire"
	"github.com/ichor-project/ichor/testsuite/stack"
)

// The options of the group that has some.
var optionsOf = cluster.Autoscaling{
	ScaleDownUtilizationThreshold: 0.4, ScaleDownGPUUtilizationThreshold: 0.3,
	ScaleDownUnneededTime: cluster.Duration(7 * time.Second), ScaleDownUnreadyTime: cluster.Duration(31 * time.Second),
	MaxNodeProvisionTime: cluster.Duration(caProvision + time.Second), IgnoreDaemonSetsUtilization: true,
}

func withOptions(name string) cluster.NodeGroup {
	g := newGroup(name, 0, 3)
	g.Autoscaling = &optionsOf
	g.Taints = []cluster.Taint{{Key: "example.com/only", Value: "this", Effect: "NoSchedule"}}
	return g
}

// options requires that the group with options answers with all of them in both forms, and groups
// without options with none. Both generations of the contract read the template that the provider has sent, and a real node
// of the group has everything that it shows.
func options(s *system, g string) {
	// Each Refresh begins a loop, and the provider may leave an empty group out of one: always out of the first. So
	// these calls go to another provider than the autoscaler's, after its first loop.
	other := s.otherProvider()
	other.startProxy()
	_, err := s.answer(func() error {
		_, err := other.dial().Refresh(s.ctx(), &wire.RefreshRequest{})
		return err
	})
	s.must(err)
	var template *corev1.Node
	for _, w := range wires {
		template = other.described(w, g)
	}
	s.wantBothForms(g)
	// Releases from 1.35 on read the node's startup time as zero in every answer with options.
	s.until("the log warns of it", func() bool {
		return slices.ContainsFunc(strings.Split(s.log("provider"), "\n"), func(line string) bool {
			return strings.Contains(line, "level=WARN") && strings.Contains(line, "1.35") && strings.Contains(line, s.id(g))
		})
	})
	s.wantTrue(template, s.newNode(g))
	s.cleaned(g)
}

// described checks all groups as a client of one generation reads them, and returns the template of g. Templates change
// with the nodes of other scenarios, so each is compared with the answer that this client got.
func (s *system) described(w Wire, g string) (template *corev1.Node) {
	s.t.Helper()
	var mark int
	var list []description
	_, err := s.answer(func() (err error) {
		mark = s.proxy.Mark()
		list, err = describe(s.ctx(), w, s.describeConfig("options", s.proxy.Address))
		if calls := s.calls(mark, mRefresh, ""); len(calls) > 0 && calls[0].Code != codes.OK {
			return status.Error(calls[0].Code, calls[0].Message) // the program's exit code does not say it
		}
		return err
	})
	s.must(err)
	sent := map[string]*corev1.Node{}
	for _, c := range s.calls(mark, mTemplate, "") {
		sent[groupOf(c)] = &corev1.Node{}
		s.must(sent[groupOf(c)].Unmarshal(c.Response.(*wire.NodeGroupTemplateNodeInfoResponse).GetNodeBytes()))
	}
	for _, d := range list {
		switch diff := cmp.Diff(sent[d.ID], d.Template); {
		case d.Template == nil:
			s.t.Errorf("%s: %s has no template", w, d.ID)
		case diff != "":
			s.t.Errorf("%s: the template of %s (-sent +read):\n%s", w, d.ID, diff)
		}
		if d.ID == s.id(g) {
			s.wantOptions(w, d)
			template = d.Template
		} else if (string(d.Options) != "null") != s.hasOptions(d.ID) {
			s.t.Errorf("%s: %s has the options %s", w, d.ID, d.Options)
		}
	}
	if template == nil {
		s.t.Fatalf("%s: no template of %s among %d groups", w, g, len(list))
	}
	return template
}

// hasOptions reports whether the spec has options for the group with this id.
func (s *system) hasOptions(id string) bool {
	return slices.ContainsFunc(s.spec.Spec.NodeGroups, func(g cluster.NodeGroup) bool { return s.id(g.Name) == id && g.Autoscaling != nil })
}

// newNode asks for a machine and returns its node as it was when it became ready. It has no pod, so the autoscaler deletes it soon.
func (s *system) newNode(g string) corev1.Node {
	s.t.Helper()
	ctx, cancel := context.WithTimeout(s.ctx(), stack.Patience)
	defer cancel()
	changes, err := s.kube.CoreV1().Nodes().Watch(ctx, metav1.ListOptions{LabelSelector: poolLabel + "=" + g})
	s.must(err)
	defer changes.Stop()
	s.must(s.increase(s.dial(), g, 1))
	for change := range changes.ResultChan() {
		node, ok := change.Object.(*corev1.Node)
		if !ok {
			s.t.Fatalf("watch the nodes: %v", change.Object)
		}
		node.Spec.Taints = slices.DeleteFunc(node.Spec.Taints, func(t corev1.Taint) bool { return t.Key == unneededTaint })
		if ready(*node) {
			return *node
		}
	}
	s.t.Fatalf("no node of %s became ready: %v", g, ctx.Err())
	return corev1.Node{}
}

// unneededTaint is what the autoscaler puts on a node without pods, in the first loop in which that is ready.
const unneededTaint = "DeletionCandidateOfClusterAutoscaler"

func (s *system) wantOptions(w Wire, d description) {
	s.t.Helper()
	var o struct {
		ScaleDownUtilizationThreshold, ScaleDownGpuUtilizationThreshold   float64
		ScaleDownUnneededTime, ScaleDownUnreadyTime, MaxNodeProvisionTime time.Duration
		ZeroOrMaxNodeScaling, IgnoreDaemonSetsUtilization                 bool
	}
	s.must(json.Unmarshal(d.Options, &o))
	have := cluster.Autoscaling{
		ScaleDownUtilizationThreshold: o.ScaleDownUtilizationThreshold, ScaleDownGPUUtilizationThreshold: o.ScaleDownGpuUtilizationThreshold,
		ScaleDownUnneededTime: cluster.Duration(o.ScaleDownUnneededTime), ScaleDownUnreadyTime: cluster.Duration(o.ScaleDownUnreadyTime),
		MaxNodeProvisionTime: cluster.Duration(o.MaxNodeProvisionTime), IgnoreDaemonSetsUtilization: o.IgnoreDaemonSetsUtilization,
	}
	if diff := cmp.Diff(optionsOf, have); diff != "" || o.ZeroOrMaxNodeScaling {
		s.t.Errorf("%s: options (-want +have): %s", w, diff)
	}
}

// wantBothForms checks the numbers of the fields. Without a duration, a client of the older contract
// ends, and one of the newer contract uses zero.
func (s *system) wantBothForms(g string) {
	s.t.Helper()
	r, err := s.dial().NodeGroupGetOptions(s.ctx(), &wire.NodeGroupAutoscalingOptionsRequest{Id: s.id(g), Defaults: &wire.NodeGroupAutoscalingOptions{}})
	s.must(err)
	body, err := proto.Marshal(r.GetNodeGroupAutoscalingOptions())
	s.must(err)
	have := map[protowire.Number]bool{}
	for rest := body; len(rest) > 0; {
		number, _, n := protowire.ConsumeField(rest)
		if n < 0 {
			s.t.Fatalf("options cannot be read: %v", protowire.ParseError(n))
		}
		have[number], rest = true, rest[n:]
	}
	// 6 is false and 11 and 12 are of later releases; false is not sent.
	for _, number := range []protowire.Number{1, 2, 3, 4, 5, 7, 8, 9, 10} {
		if !have[number] {
			s.t.Errorf("options lack field %d", number)
		}
	}
}

func ready(n corev1.Node) bool {
	return len(n.Spec.Taints) <= 1 && slices.ContainsFunc(n.Status.Conditions, func(c corev1.NodeCondition) bool {
		return c.Type == corev1.NodeReady && c.Status == corev1.ConditionTrue
	})
}

// wantTrue compares a template with a node.
func (s *system) wantTrue(template *corev1.Node, node corev1.Node) {
	s.t.Helper()
	for key, value := range template.Labels {
		// Labels of the CSI driver come with it, and none runs here.
		if have, ok := node.Labels[key]; key != corev1.LabelHostname && !strings.Contains(key, "csi.") && (!ok || have != value) {
			s.t.Errorf("the template has label %s=%s, the node %q", key, value, have)
		}
	}
	if node.Labels[poolLabel] != template.Labels[poolLabel] || template.Labels[poolLabel] == "" {
		s.t.Errorf("labels of the template: %v", template.Labels)
	}
	if diff := cmp.Diff(node.Spec.Taints, template.Spec.Taints); diff != "" {
		s.t.Errorf("taints (-node +template):\n%s", diff)
	}
	for _, kind := range []corev1.ResourceName{corev1.ResourceCPU, corev1.ResourceMemory, corev1.ResourceEphemeralStorage, corev1.ResourcePods} {
		promised, real := template.Status.Allocatable[kind], node.Status.Allocatable[kind]
		if promised.IsZero() || promised.Cmp(real) > 0 {
			s.t.Errorf("%s: the template has %v, the node has %v", kind, promised.String(), real.String())
		}
	}
}

// wantGPUCallsOnce requires one call of each method, since the autoscaler keeps answers that are no
// errors.
func (s *system) wantGPUCallsOnce() {
	s.t.Helper()
	for _, method := range []string{"GPULabel", "GetAvailableGPUTypes"} {
		if calls := s.calls(0, method, ""); len(calls) != 1 || calls[0].Code != codes.OK {
			s.t.Errorf("%s: %v", method, calls)
		}
	}
}
