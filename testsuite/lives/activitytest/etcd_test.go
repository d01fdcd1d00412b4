package activitytest

import (
	"context"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ichor-project/ichor/activities/etcdact"
	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/internal/secrets"
	"github.com/ichor-project/ichor/testsuite/lives/world"
)

func TestWaitEtcdGate(t *testing.T) {
	type input = etcdact.EtcdGateInput
	whole, first, second := input{Nodes: planes}, input{Nodes: planes, Leaving: "demo-cp-1"}, input{Nodes: planes, Leaving: "demo-cp-2"}
	broken, back := input{Nodes: planes, Leaving: "demo-cp-1", Broken: true}, input{Nodes: planes, Leaving: "demo-cp-1", RollsBack: true}
	unready := facts(func(f *live.NodeFacts) { f.Ready = false }, cp3)
	stores := func(version string) change {
		return both(func(c *scene) { c.SetTalos("v1.14.1") }, etcd(func(h *live.EtcdHealth) { h.Storage = version }))
	}
	for name, tc := range map[string]struct {
		in   input
		set  change
		want outcome
	}{
		"all well":                    {whole, asIs, ok},
		"the leader leaves":           {first, asIs, ok},
		"another leaves":              {second, asIs, ok},
		"a silent one leaves":         {first, killed(cp1), ok},
		"a stopped one leaves":        {second, etcd(down, cp2), ok},
		"its own errors do not count": {first, etcd(withErrors, cp1), ok},
		"a silent peer":               {first, killed(cp3), notYet("demo-cp-3: dial machine API")},
		"a peer without etcd":         {first, etcd(down, cp3), notYet("demo-cp-3: etcd does not run there")},
		"a peer with errors":          {first, etcd(withErrors, cp3), notYet("errors: demo-cp-3: corrupt")},
		"a peer that is not ready":    {first, unready, notYet("demo-cp-3: stage running, not ready")},
		"a learner":                   {input{Nodes: targets{cp1, cp2, cp3, cp4}, Leaving: "demo-cp-1"}, learner, notYet("do not vote yet: demo-cp-4")},
		"an alarm":                    {whole, func(c *scene) { c.FillEtcd("demo-cp-1") }, notYet("NOSPACE on", "(demo-cp-1)", "-n 192.0.2.103 etcd defrag")},
		"no leader":                   {whole, etcd(leaderless), notYet("no leader")},
		"two leaders":                 {whole, etcd(func(h *live.EtcdHealth) { h.Leader = h.MemberID }), notYet("do not agree on a leader")},
		"another member":              {whole, func(c *scene) { c.add(cp4) }, notYet("not control planes of this cluster: demo-cp-4")},
		"no member":                   {whole, etcd(withoutLast), notYet("not etcd members: demo-cp-3")},
		"they disagree":               {whole, etcd(withoutLast, cp3), notYet("demo-cp-3 sees voters demo-cp-1, demo-cp-2")},
		"wrong credentials":           {whole, refusing(cp2), unauthorized()},

		"one of two stopped ones is repaired":   {broken, both(etcd(down, cp1, cp3), unready), ok},
		"one that is cut off is repaired":       {broken, etcd(leaderless, cp1), ok},
		"one that quorum needs is not repaired": {broken, etcd(down, cp3), notYet("demo-cp-3: etcd does not run there")},
		"a silent one may be needed":            {broken, killed(cp1, cp3), notYet("demo-cp-3: dial machine API")},

		"single without consent": {input{Nodes: planes[:1], Leaving: "demo-cp-1"}, asIs, unsafe("only control plane", "singleControlPlane")},
		"single with consent":    {input{Nodes: planes[:1], Leaving: "demo-cp-1", Single: true}, both(left(cp3), left(cp2)), ok},

		"rolled back to an older etcd":  {back, stores("3.7.0"), unsafe("demo-cp-1 would lose its etcd", "ichor replace demo demo-cp-1", "--other-slot")},
		"while its own is stopped":      {back, both(stores("3.7.0"), etcd(down, cp1)), unsafe("version 3.7")},
		"while the data is still older": {back, stores("3.6.0"), ok},
		"to a patch release":            {input{Nodes: planes, Leaving: "demo-cp-1", RollsBack: true, Other: "v1.14.0"}, stores("3.7.0"), ok},
	} {
		running.run(t, name, func(c *scene) {
			tc.set(c)
			tc.in.Ref = ref
			out := act(c, c.WaitEtcdGate, tc.in, tc.want)
			c.want(!tc.want.succeeds() || len(out.Voters) == len(tc.in.Nodes) && (out.Leader != "" || tc.in.Broken), out)
		})
	}
}

func TestForfeitLeadership(t *testing.T) {
	for name, tc := range map[string]struct {
		leaving  string
		nodes    targets
		set      change
		want     outcome
		forfeits int
	}{
		"the leader":      {"demo-cp-1", planes, asIs, ok, 1},
		"another leads":   {"demo-cp-2", planes, asIs, ok, 0},
		"it runs no etcd": {"demo-cp-1", planes, etcd(down, cp1), ok, 0},
		"the only member": {"demo-cp-1", planes[:1], both(left(cp3), left(cp2)), ok, 0},
		"a silent peer":   {"demo-cp-1", planes, killed(cp3), notYet(), 0},
		"it is silent":    {"demo-cp-1", planes, func(c *scene) { c.Unroute(cp1.Node.Address) }, notYet(), 0},
		"a lost answer":   {"demo-cp-1", planes, func(c *scene) { c.lose("Forfeit", fault.Unavailable) }, ok, 1},
	} {
		running.run(t, name, func(c *scene) {
			tc.set(c)
			do(c, c.ForfeitLeadership, etcdact.EtcdGateInput{Ref: ref, Nodes: tc.nodes, Leaving: tc.leaving}, tc.want)
			equal(c, tc.forfeits, c.sent("Forfeit"))
		})
	}
}

func TestBootstrapEtcd(t *testing.T) {
	started := func(t wire.UpgradeTarget) change { return func(c *scene) { c.bootstrap(t) } }
	peers := []cluster.NodeAddress{cp2.Node, cp3.Node}
	for name, tc := range map[string]struct {
		set   change
		peers []cluster.NodeAddress
		want  outcome
		sent  int
	}{
		"the recorded one":              {asIs, peers, ok, 1},
		"alone":                         {asIs, nil, ok, 1},
		"another than the recorded one": {record(func(r *cluster.Record) { r.BootstrapMachine = "2" }), peers, unsafe("not the recorded"), 0},
		"a peer runs etcd":              {both(started(cp3), etcd(down, cp1, cp2)), peers, unsafe("demo-cp-3, it is not true that"), 0},
		"a peer's etcd has no leader":   {etcd(leaderless, cp3), peers, unavailable("its member has no leader"), 0},
		"a network split hides a peer":  {killed(cp3), peers, unavailable("demo-cp-3 (192.0.2.103:50000) is unreachable, so Ichor cannot verify"), 0},
		"wrong credentials":             {refusing(cp3), peers, unauthorized(), 0},
		"another node has its address":  {func(c *scene) { c.SwapAddresses("demo-cp-1", "demo-cp-2") }, peers, unavailable("demo-cp-2 answers at"), 0},
		"it runs already":               {started(cp1), peers, ok, 0},
		"it runs without a leader":      {etcd(leaderless, cp1), peers, unavailable("its member has no leader"), 0},
	} {
		Setup{Planes: 3, WithoutEtcd: true}.run(t, name, func(c *scene) {
			tc.set(c)
			do(c, c.BootstrapEtcd, etcdact.BootstrapEtcdInput{Ref: ref, Node: cp1.Node, Peers: tc.peers}, tc.want)
			equal(c, tc.sent, c.sent("Bootstrap"))
		})
	}
}

// A control plane that booted long before the bootstrap has stopped trying to join etcd.
func TestWaitEtcdOfLatecomers(t *testing.T) {
	running.test(t, func(c *scene) {
		c.lose("Reboot", fault.Ambiguous)
		etcd(func(h *live.EtcdHealth) {
			if c.machine(cp3).Boots == 1 {
				*h = live.EtcdHealth{Service: etcdact.EtcdFailed}
			}
		}, cp3)(c)
		out := act(c, c.WaitEtcd, etcdact.WaitEtcdInput{Ref: ref, Nodes: c.Record().ControlPlanes})
		equal(c, etcdact.EtcdView{Running: true, Service: "Running", Leader: "demo-cp-1", Voters: names(planes)}, out)
		c.want(c.sent("Reboot") == 1 && c.sent("Reboot", cp3) == 1, c.asked("Reboot"))
	})
}

// Of two members one may leave for good while both are healthy. For a while it may not, since etcd needs both.
func TestOneOfTwoMembersLeaves(t *testing.T) {
	gate := etcdact.EtcdGateInput{Ref: ref, Nodes: planes[:2], Leaving: "demo-cp-1"}
	remove := etcdact.RemoveEtcdMemberInput{Ref: ref, Nodes: planes[:2], Name: "demo-cp-1"}
	Setup{Planes: 2}.test(t, func(c *scene) {
		c.serve(cp2)
		act(c, c.WaitEtcdGate, gate, unsafe("two members and needs both"))
		do(c, c.RemoveEtcdMember, remove, unsafe())
		gate.Permanently, remove.Alive = true, true
		c.Unroute(cp2.Node.Address)
		do(c, c.RemoveEtcdMember, remove, unsafe())
		equal(c, 0, c.sent(""))

		c.Unroute("")
		act(c, c.WaitEtcdGate, gate)
		do(c, c.ForfeitLeadership, gate)
		for range 2 {
			do(c, c.RemoveEtcdMember, remove)
		}
		c.want(c.sent("Forfeit") == 1 && c.sent("Leave") == 1, c.asked(""))
		equal(c, []string{"demo-cp-2"}, c.where(isMember))
	})
}

// A control plane was added to etcd and failed before its member started, which therefore has no name.
func TestRemoveMemberThatNeverStarted(t *testing.T) {
	for name, tc := range map[string]struct {
		own, first string
		want       outcome
		left       int
	}{
		"with the node's address":   {cp4.Node.Private, cp1.Node.Private, ok, 3},
		"with another address":      {"10.0.0.5", cp1.Node.Private, unsafe(), 4},
		"with that of a second one": {cp4.Node.Private, cp4.Node.Private, unsafe(), 4},
	} {
		running.run(t, name, func(c *scene) {
			both(learner, killed(cp4), etcd(func(h *live.EtcdHealth) {
				if len(h.Members) == 4 {
					h.Members[3].Name = ""
				}
			}))(c)
			nodes := targets{cp1, cp2, cp3, cp4}
			nodes[3].Node.Private, nodes[0].Node.Private = tc.own, tc.first
			do(c, c.RemoveEtcdMember, etcdact.RemoveEtcdMemberInput{Ref: ref, Nodes: nodes, Name: "demo-cp-4"}, tc.want)
			equal(c, tc.left, len(c.where(isMember)))
		})
	}
}

func TestRemoveEtcdMemberAtEveryMoment(t *testing.T) {
	for _, state := range []change{asIs, off(cp1)} {
		running.everyMoment(t, moments{
			both(func(c *scene) { c.serve(cp2, cp3) }, state),
			func(ctx context.Context, c *scene) error {
				return c.RemoveEtcdMember(ctx, etcdact.RemoveEtcdMemberInput{Ref: ref, Nodes: planes, Name: "demo-cp-1"})
			},
			func(c *scene) { equal(c, names(planes[1:]), c.where(isMember)) },
		})
	}
}

// behindNAT makes the worker know the address 192.168.178.20 as its own.
func behindNAT(c *scene) { c.MoveWorker("127.0.0.9") }

func TestRemoveEtcdMember(t *testing.T) {
	four, busy, away := targets{cp1, cp2, cp3, cp4}, failure(fault.Unsafe), failure(fault.Unavailable)
	unaware := func(c *scene) { // for the time of an election
		before, err := c.World.Talos().EtcdHealth(c.T.Context(), c.bundle(), cp3.Node.Address)
		c.must(err)
		etcd(func(h *live.EtcdHealth) { *h = before }, cp3)(c)
	}
	for name, tc := range map[string]struct {
		nodes           targets // the first is removed
		set             change
		want            outcome
		removes, leaves int
	}{
		"dead":                   {planes, killed(cp1), ok, 1, 0},
		"stopped":                {planes, etcd(down, cp1), ok, 1, 0},
		"alive":                  {planes, asIs, ok, 0, 1},
		"a lost answer":          {planes, both(killed(cp1), func(c *scene) { c.lose("RemoveMember", fault.Ambiguous) }), ok, 1, 0},
		"it has just connected":  {planes, both(killed(cp1), func(c *scene) { c.answer("RemoveMember", busy, busy) }), ok, 3, 0},
		"quorum comes back":      {planes, both(killed(cp1), func(c *scene) { c.answer("EtcdHealth", slices.Repeat([]error{away}, 6)...) }), ok, 1, 0},
		"it has never voted":     {targets{cp4, cp1, cp2, cp3}, both(learner, killed(cp4)), ok, 1, 0},
		"another does not vote":  {four, both(learner, killed(cp1)), unsafe("1 learner", "replace demo demo-cp-4", "!restore"), 0, 0},
		"nor does it answer":     {four, both(learner, killed(cp1, cp4)), unsafe("replace demo demo-cp-4", "!firewall"), 0, 0},
		"no quorum":              {planes, off(cp1, cp2), unsafe("no quorum: 0 of 3", "demo-cp-2 is stopped", "ichor restore demo"), 0, 0},
		"one follows a dead one": {planes, both(unaware, off(cp1, cp2)), unsafe("no quorum: 1 of 3", "wait for them", "!restore"), 0, 0},
		"a network split":        {planes, both(behindNAT, killed(cp1, cp2)), unsafe("102:50000) is unreachable, so", "192.168.178.20", "!restore"), 0, 0},
		"all silent":             {planes, killed(planes...), unsafe("102:50000) and of demo-cp-3", "port 50000", "!restore"), 0, 0},
		"the only one is silent": {planes[:1], killed(cp1), unsafe("demo-cp-1 (192.0.2.101:50000) is unreachable", "!restore"), 0, 0},
		"the only one is well":   {planes[:1], both(left(cp3), left(cp2)), unsafe("the only control plane", "!restore"), 0, 0},
		"all gone":               {planes, vanished(planes...), unsafe("demo-cp-3 is gone", "ichor restore demo"), 0, 0},
		"wrong credentials":      {planes, refusing(planes...), unauthorized(), 0, 0},
		"a peer has its address": {planes, peerAnswers(asIs), ok, 1, 0},
		"and lists no members":   {planes, peerAnswers(etcd(func(h *live.EtcdHealth) { h.Members = nil }, cp1)), ok, 1, 0},
	} {
		running.run(t, name, func(c *scene) {
			c.serve(cp2, cp3)
			tc.set(c)
			in := etcdact.RemoveEtcdMemberInput{Ref: ref, Nodes: tc.nodes, Name: tc.nodes[0].Node.Name}
			if do(c, c.RemoveEtcdMember, in, tc.want); tc.want.succeeds() {
				do(c, c.RemoveEtcdMember, in)
				c.want(!c.machine(tc.nodes[0]).EtcdMember, "a member")
			}
			equal(c, []int{tc.removes, tc.leaves}, []int{c.sent("RemoveMember"), c.sent("Leave")})
		})
	}
}

// peerAnswers lets the third control plane answer at the address of the first, too.
func peerAnswers(more change) change {
	return both(func(c *scene) { c.nodes.Talos = misrouted{c.nodes.Talos} }, more)
}

type misrouted struct{ world.Talos }

func (m misrouted) Facts(ctx context.Context, bundle secrets.Value, address string) (live.NodeFacts, error) {
	return m.Talos.Facts(ctx, bundle, strings.Replace(address, cp1.Node.Address, cp3.Node.Address, 1))
}

func (m misrouted) EtcdHealth(ctx context.Context, bundle secrets.Value, address string) (live.EtcdHealth, error) {
	return m.Talos.EtcdHealth(ctx, bundle, strings.Replace(address, cp1.Node.Address, cp3.Node.Address, 1))
}

// A restore begins only when each control plane is proven to have lost etcd; it is refused when any part of the proof is missing.
func TestProveEtcdLost(t *testing.T) {
	type input = etcdact.EtcdLossInput
	plain, confirmed := input{Nodes: planes}, input{Nodes: planes, UnreachableIsLost: true}
	lost, successor := both(left(cp3), off(cp1)), cp4
	successor.Node.Address = cp1.Node.Address
	restored := func(t wire.UpgradeTarget, machine string) change {
		return both(vanished(planes...), func(c *scene) {
			c.add(t)
			c.bootstrap(t)
			c.serve(t)
			c.Edit(func(r *cluster.Record) { r.BootstrapMachine = machine })
		})
	}
	replaced := both(left(cp1), vanished(cp1), func(c *scene) { c.add(successor) }, kubeAway)
	corrupt := func(c *scene) {
		c.CorruptEtcd("demo-cp-1")
		for _, t := range planes[1:] {
			c.Fail("", t.Node.Name, failure(fault.Unavailable))
		}
		kubeAway(c)
	}
	for name, tc := range map[string]struct {
		in   input
		set  change
		want outcome
	}{
		"one is off, one has no leader, one runs no etcd": {plain, lost, ok},
		"no way to port 50000": {plain, both(behindNAT, killed(planes...)), unsafe(
			"demo-cp-1 (192.0.2.101:50000) and of demo-cp-2 (192.0.2.102:50000) and of demo-cp-3", "192.168.178.20", "adminCIDRs (127.0.0.0/8)",
			"ichor-machine-api", "--unreachable-is-lost")},
		"the Kubernetes API is ready": {confirmed, fails("EtcdHealth", fault.Unavailable), unsafe(
			"the Kubernetes API at https://198.51.100.", "Etcd works", "No answer came from the machine API of demo-cp-1", "port 50000")},
		"all machines are gone":            {plain, vanished(planes...), ok},
		"no node is named":                 {input{}, lost, unsafe("no precondition was verified")},
		"one knows a leader":               {plain, both(off(cp1), kubeAway), unsafe("demo-cp-2, it is not true that", "Etcd works", "replace demo NODE")},
		"only a minority answers":          {plain, both(lost, killed(cp2)), unsafe("demo-cp-2 (192.0.2.102:50000) is unreachable, so Ichor cannot verify")},
		"a person knows better":            {confirmed, both(lost, killed(cp2)), ok},
		"and does not know of a leader":    {confirmed, both(killed(cp2), kubeAway), unsafe("Etcd works")},
		"what was restored answers":        {plain, restored(cp4, "4"), ok},
		"at the address of an old one":     {plain, restored(successor, "4"), ok},
		"a replacement has that address":   {input{Nodes: planes[:1], UnreachableIsLost: true}, replaced, unsafe("Etcd works")},
		"the bootstrap machine is gone":    {plain, restored(cp4, "0"), unsafe("Etcd works")},
		"the cloud is silent, too":         {plain, both(lost, set(world.CloudAway)), unavailable("connection refused")},
		"wrong credential of the cloud":    {plain, both(lost, fails("ListMachines", fault.Unauthorized)), unauthorized()},
		"the account may be another one":   {plain, both(lost, otherAccount), unauthorized("may be another account")},
		"the node is of another cluster":   {plain, both(lost, refusing(cp2)), unauthorized()},
		"a corrupt one has a sound leader": {input{Nodes: planes, UnreachableIsLost: true, MayBeCorrupt: true}, corrupt, unsafe("works", "demo demo-cp-1")},

		// The cloud may still report machines as running that an earlier run has turned off.
		"some were turned off": {input{Nodes: planes, PoweredOff: names(planes[:2])}, killed(planes...), unsafe("103:50000) is unreachable")},
		"all were turned off":  {input{Nodes: planes, PoweredOff: names(planes)}, killed(planes...), ok},
	} {
		running.run(t, name, func(c *scene) {
			tc.set(c)
			tc.in.Ref = ref
			act(c, c.ProveEtcdLost, tc.in, tc.want)
			equal(c, 0, c.sent(""))
		})
	}
}

// The Node objects of a restored cluster are as old as its backup: those of lost machines are deleted when Kubernetes has noticed their silence.
// A ready one stays, and so does one that Ichor has not named, unless the record knows it.
func TestDeleteLostNodes(t *testing.T) {
	small.test(t, func(c *scene) {
		begun := time.Now()
		c.Edit(func(r *cluster.Record) { r.NoteNode("node1", cluster.NodeRecord{Group: "worker"}) })
		nodeObjects(func(all []live.KubeNode) []live.KubeNode {
			all = append(all, live.KubeNode{Name: "own"}, live.KubeNode{Name: "node1"}, live.KubeNode{Name: "demo-cp-7", Ready: true},
				live.KubeNode{Name: "demo-cp-8", Ready: time.Since(begun) < 50*time.Second}, live.KubeNode{Name: "demo-cp-9"})
			return slices.DeleteFunc(all, func(n live.KubeNode) bool {
				return c.sent("DeleteNode", wire.UpgradeTarget{Node: cluster.NodeAddress{Name: n.Name}}) > 0
			})
		})(c)
		nodeObject(w1, notReady)(c)
		equal(c, []string{"node1", "demo-cp-9", "demo-cp-8"}, act(c, c.DeleteLostNodes, etcdact.DeleteLostNodesInput{Ref: ref}).Deleted)
		equal(c, 3, c.sent("DeleteNode"))
	})
}
