//go:build systems

package autoscaler

import (
	"fmt"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/status"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/autoscaler/certs"
	"github.com/ichor-project/ichor/testsuite/autoscaler/wire"
	"github.com/ichor-project/ichor/testsuite/promise"
	"github.com/ichor-project/ichor/testsuite/stack"
)

// requests are scenarios in which the test calls the provider itself, mostly with sequences that only
// releases from 1.35 send.
var requests = []scenario{
	{name: "bounds", groups: []cluster.NodeGroup{keeping(newGroup("bounds", 0, 5))}, run: func(s *system) { bounds(s, "bounds") }},
	{name: "decrease while the cloud works", groups: []cluster.NodeGroup{newGroup("less", 0, 5)}, run: func(s *system) { decrease(s, "less") }},
	{name: "batch", groups: []cluster.NodeGroup{newGroup("batch", 0, 5), newGroup("single", 0, 5)}, run: func(s *system) { batch(s, "batch", "single") }},
	{name: "nodes without a group", run: foreign},
	{name: "burst of deletions", groups: []cluster.NodeGroup{newGroup("burst", 0, 5)}, run: func(s *system) { burst(s, "burst") }},
	{name: "revert of a half successful request", groups: []cluster.NodeGroup{newGroup("revert", 0, 5)}, run: func(s *system) { revert(s, "revert") }},
	{name: "options and templates", groups: []cluster.NodeGroup{withOptions("options")}, both: true, run: func(s *system) { options(s, "options") }},
}

// dial connects straight to the provider.
func (s *system) dial() wire.CloudProviderClient {
	s.t.Helper()
	return s.dialAs(s.trust)
}

func (s *system) dialAs(trust *certs.Authority) wire.CloudProviderClient {
	s.t.Helper()
	pair, err := trust.Issue("judge")
	s.must(err)
	config, err := s.trust.Config(pair)
	s.must(err)
	conn, err := grpc.NewClient("passthrough:///"+s.listen, grpc.WithTransportCredentials(credentials.NewTLS(config)))
	s.must(err)
	s.t.Cleanup(func() { s.noError(conn.Close()) })
	return wire.NewCloudProviderClient(conn)
}

func (s *system) target(g string) int {
	s.t.Helper()
	r, err := s.dial().NodeGroupTargetSize(s.ctx(), &wire.NodeGroupTargetSizeRequest{Id: s.id(g)})
	s.must(err)
	return int(r.GetTargetSize())
}

func (s *system) instances(g string) []*wire.Instance {
	s.t.Helper()
	r, err := s.dial().NodeGroupNodes(s.ctx(), &wire.NodeGroupNodesRequest{Id: s.id(g)})
	s.must(err)
	return r.GetInstances()
}

// answer makes a request again while the provider says that Temporal did not answer in time, as the autoscaler does.
func (s *system) answer(request func() error) (refusals int, err error) {
	for end := time.Now().Add(stack.Patience); ; time.Sleep(200 * time.Millisecond) {
		if err = request(); status.Code(err) != codes.Unavailable || time.Now().After(end) {
			return refusals, err
		}
		s.t.Logf("asked again after: %v", err)
		refusals++
	}
}

func (s *system) increase(c wire.CloudProviderClient, g string, delta int32) error {
	refusals, err := s.answer(func() error {
		_, err := c.NodeGroupIncreaseSize(s.ctx(), &wire.NodeGroupIncreaseSizeRequest{Id: s.id(g), Delta: delta})
		return err
	})
	s.vain(g).Add(int64(refusals) * int64(delta))
	return err
}

// vain counts the machines of the test's refused increases. The group may have created them before it got the cancellation.
func (s *system) vain(g string) *atomic.Int64 {
	n, _ := s.inVain.LoadOrStore(g, new(atomic.Int64))
	return n.(*atomic.Int64)
}

// wantCreated requires that the test's accepted increases have led to so many machines.
func (s *system) wantCreated(g string, least, most int) {
	s.t.Helper()
	limit := most + int(s.vain(g).Load())
	if b := s.bill(g); b.Created < least || b.Created > limit {
		// Each machine may have been late and replaced, and a cloud without tokens may have made a duplicate that is gone again.
		broken := chosen.Tokens && b.Created > 2*limit || len(s.servers(g)) > limit
		promise.NoDuplicate.If(broken).Errorf(s.t, "machines: %+v, want %d to %d", b, least, most)
	}
}

// decreaseBy lowers the target, which is then to be want.
func (s *system) decreaseBy(c wire.CloudProviderClient, g string, delta int32, want int) error {
	refusals, err := s.answer(func() error {
		_, err := c.NodeGroupDecreaseTargetSize(s.ctx(), &wire.NodeGroupDecreaseTargetSizeRequest{Id: s.id(g), Delta: -delta})
		return err
	})
	if refusals > 0 && status.Code(err) == codes.FailedPrecondition && s.target(g) == want {
		return nil // an earlier attempt has left nothing to give up
	}
	return err
}

// remove asks for the deletion of nodes by their provider IDs.
func (s *system) remove(c wire.CloudProviderClient, g string, ids ...string) error {
	r := &wire.NodeGroupDeleteNodesRequest{Id: s.id(g)}
	for _, id := range ids {
		r.Nodes = append(r.Nodes, &wire.ExternalGrpcNode{ProviderID: id, Name: id})
	}
	_, err := s.answer(func() error {
		_, err := c.NodeGroupDeleteNodes(s.ctx(), r)
		return err
	})
	return err
}

func (s *system) providerIDs(g string) (ids []string) {
	s.t.Helper()
	for _, n := range s.nodes(g) {
		ids = append(ids, n.Spec.ProviderID)
	}
	return ids
}

func (s *system) wantTarget(g string, n int) {
	s.t.Helper()
	if have := s.target(g); have != n {
		s.t.Errorf("%s: target %d, want %d", g, have, n)
	}
}

// knows reports whether the provider shows an instance for each of these nodes.
func (s *system) knows(g string, providerIDs []string) bool {
	s.t.Helper()
	all := s.instances(g)
	for _, id := range providerIDs {
		if !slices.ContainsFunc(all, func(i *wire.Instance) bool { return i.GetId() == id }) {
			return false
		}
	}
	return true
}

// vacate removes the pods of groups and leaves their nodes for the test to delete. It returns when the autoscaler has seen
// the pods go: it would add a node for a pod whose node is being deleted.
func (s *system) vacate(groups ...string) {
	s.t.Helper()
	for _, g := range groups {
		s.keepNodes(g)
		s.scale(g, 0)
	}
	s.until("the pods are gone", func() bool { return len(s.podNodes(groups...)) == 0 })
	s.loops(s.proxy.Mark(), 1)
}

// cleaned waits until the autoscaler has removed all nodes without pods.
func (s *system) cleaned(g string) {
	s.t.Helper()
	defer func() {
		if s.t.Failed() {
			r, err := s.Ichor(s.whole.Context(), "group", s.name+"/"+g, "-o", "json")
			s.t.Logf("servers %v, nodes %v, the group: %s %v", s.servers(g), s.nodes(g), r, err)
		}
	}()
	s.until("the group "+g+" is empty", func() bool {
		return s.target(g) == 0 && len(s.servers(g)) == 0 && len(s.nodes(g)) == 0
	})
}

// unknownID is the provider ID of a machine that does not exist.
func unknownID(id string) string {
	return chosen.ProviderID(stack.Resource{ID: id, Zone: chosen.Zones[0]})
}

// bounds requires that requests beyond the limits are refused and create nothing, and that one of two
// concurrent requests is refused if they exceed the maximum together.
func bounds(s *system, g string) {
	c := s.dial()
	for _, delta := range []int32{0, -1} {
		if err := s.increase(c, g, delta); status.Code(err) != codes.InvalidArgument {
			s.t.Errorf("increase by %d: %v", delta, err)
		}
	}
	if err := s.increase(c, g, 6); err == nil {
		s.t.Error("an increase beyond max was accepted")
	}
	s.wantTarget(g, 0)
	var answers [2]error
	var work sync.WaitGroup
	for i := range answers {
		work.Go(func() { answers[i] = s.increase(c, g, 3) })
	}
	work.Wait()
	if (answers[0] == nil) == (answers[1] == nil) {
		s.t.Errorf("two requests for 3 of 5: %v, %v", answers[0], answers[1])
	}
	s.wantTarget(g, 3)
	s.until("three machines", func() bool { return len(s.servers(g)) >= 3 && s.group(g).Target == 3 })
	s.ichor("scale", s.id(g), "--to", "0")
	s.cleaned(g)
	s.wantCreated(g, 3, 3)
}

// decrease lowers the target while the cloud has answered no create. A machine that the
// cloud creates nevertheless is deleted.
func decrease(s *system, g string) {
	release := s.fault(g, "hold-after", nil)
	c := s.dial()
	s.must(s.increase(c, g, 2))
	s.wantTarget(g, 2)
	if all := s.instances(g); len(all) != 2 || !creating(all[0]) || !creating(all[1]) {
		s.t.Errorf("before any machine has been answered for: %v", all)
	}
	s.until("the cloud has made one", func() bool { return len(s.servers(g)) >= 1 })
	s.must(s.decreaseBy(c, g, 2, 0))
	s.wantTarget(g, 0)
	release()
	s.until("nothing is left", func() bool { return len(s.servers(g)) == 0 && len(s.instances(g)) == 0 })
	s.wantCreated(g, 1, 2)
	s.wantTarget(g, 0)
}

// batch requires that a deletion of five nodes and one of another group is refused as a whole, and
// that one call for five nodes has the same result as five concurrent calls.
func batch(s *system, g, other string) {
	l, lo := s.pods(g, 5), s.pods(other, 5)
	l.running(5)
	lo.running(5)
	c := s.dial()
	planes, err := s.kube.CoreV1().Nodes().List(s.ctx(), metav1.ListOptions{LabelSelector: "node-role.kubernetes.io/control-plane"})
	s.must(err)
	ids, others := s.providerIDs(g), s.providerIDs(other)
	// The autoscaler deletes only nodes that the provider has shown, and with a busy Temporal the
	// provider shows them late.
	s.until("the provider knows all of them", func() bool { return s.knows(g, ids) && s.knows(other, others) })
	for _, foreign := range []string{others[0], planes.Items[0].Spec.ProviderID, unknownID("unknown")} {
		if err := s.remove(c, g, append(slices.Clone(ids), foreign)...); err == nil {
			s.t.Errorf("a batch with %s was accepted", foreign)
		}
	}
	s.wantTarget(g, 5)
	s.wantTarget(other, 5)
	s.vacate(g, other)
	s.must(s.remove(c, g, ids...))
	var work sync.WaitGroup
	answers := make([]error, len(others))
	for i, id := range others {
		work.Go(func() { answers[i] = s.remove(c, other, id) })
	}
	work.Wait()
	for _, err := range answers {
		s.noError(err)
	}
	s.wantTarget(g, 0)
	s.wantTarget(other, 0)
	s.cleaned(g)
	s.cleaned(other)
	for _, g := range []string{g, other} {
		if b := s.bill(g); b != (bill{5, 5}) {
			s.t.Errorf("machines of %s: %+v", g, b)
		}
	}
}

// foreign requires that nodes without a group get an answer with an empty id, and measures a thousand of
// these calls and of those for templates.
func foreign(s *system) {
	c := s.dial()
	planes, err := s.kube.CoreV1().Nodes().List(s.ctx(), metav1.ListOptions{LabelSelector: "node-role.kubernetes.io/control-plane"})
	s.must(err)
	refs := []*wire.ExternalGrpcNode{{Name: planes.Items[0].Name, ProviderID: planes.Items[0].Spec.ProviderID}, {Name: "by-hand"}, {}}
	for i := range 1000 {
		refs = append(refs, &wire.ExternalGrpcNode{Name: fmt.Sprintf("n%d", i), ProviderID: unknownID(strconv.Itoa(i))})
	}
	began := time.Now()
	for _, ref := range refs {
		r, err := c.NodeGroupForNode(s.ctx(), &wire.NodeGroupForNodeRequest{Node: ref})
		s.must(err)
		if r.GetNodeGroup().GetId() != "" {
			s.t.Errorf("%v is of %v", ref, r)
		}
	}
	s.t.Logf("%d nodes without a group in %v", len(refs), time.Since(began))
	// Releases from 1.35 on ask in their first loop for a template for every node.
	began = time.Now()
	groups := s.spec.Spec.NodeGroups // the provider's list is empty in its first loop
	for i := range 1000 {
		id := s.id(groups[i%len(groups)].Name)
		r, err := c.NodeGroupTemplateNodeInfo(s.ctx(), &wire.NodeGroupTemplateNodeInfoRequest{Id: id})
		s.must(err)
		if len(r.GetNodeBytes()) == 0 {
			s.t.Fatalf("an empty template of %s, which the autoscaler would not survive", id)
		}
	}
	s.t.Logf("1000 templates in %v", time.Since(began))
}

// burst repeats a deletion many times, as releases from 1.35 do when it takes too long. It takes effect
// once, also after the machine is gone.
func burst(s *system, g string) {
	s.pods(g, 2).running(2)
	s.until("the provider knows both", func() bool { return s.knows(g, s.providerIDs(g)) })
	c, id := s.dial(), s.providerIDs(g)[0]
	s.vacate(g)
	for range 50 {
		s.must(s.remove(c, g, id))
		s.wantTarget(g, 1)
	}
	s.until("the machine is gone", func() bool { return len(s.servers(g)) == 1 })
	for range 50 {
		s.must(s.remove(c, g, id))
	}
	s.wantTarget(g, 1)
	s.must(s.remove(c, g, s.providerIDs(g)...))
	s.cleaned(g)
	if b := s.bill(g); b != (bill{2, 2}) {
		s.t.Errorf("machines: %+v", b)
	}
}

// revert lowers the target by two after one of two requested machines runs, as releases from 1.36 do
// after a timeout. The running machine stays.
func revert(s *system, g string) {
	s.defect(g, 1, map[string]any{"neverBoots": true})
	l := s.pods(g, 2)
	s.until("a pod runs", func() bool { return l.count() > 0 })
	runs := slices.Max(s.podNodes(g)) // a pending pod has no node
	// The provider decides by what it has read, which may be older than the node.
	s.until("the autoscaler is told that it runs", func() bool { return slices.ContainsFunc(s.instances(g), isRunning) })
	c := s.dial()
	err := s.decreaseBy(c, g, 2, 1)
	if code := status.Code(err); code != codes.OK && code != codes.FailedPrecondition {
		s.t.Errorf("the revert was answered with %v", err)
	}
	if n := s.target(g); n < 1 {
		s.t.Errorf("target %d although one machine runs", n)
	}
	if n, on := l.count(), s.podNodes(g); n < 1 || !slices.Contains(on, runs) {
		s.t.Errorf("%d pods run after the revert, on %q; one ran on %s", n, on, runs)
	}
	if all := s.instances(g); !slices.ContainsFunc(all, isRunning) {
		s.t.Errorf("no instance runs after the revert: %v", all)
	}
	l.running(2) // the second is replaced or asked for again
	l.scale(0)
	s.cleaned(g)
}
