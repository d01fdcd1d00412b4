package activitytest

import (
	"context"
	"slices"
	"time"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/activities/versionact"
	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/internal/secrets"
	"github.com/ichor-project/ichor/testsuite/lives/world"
)

// A change prepares a scene.
type change = func(*scene)

func asIs(*scene) {}

func both(changes ...change) change {
	return func(c *scene) {
		for _, f := range changes {
			f(c)
		}
	}
}

func each(f func(*world.World, string), nodes targets) change {
	return func(c *scene) {
		for _, t := range nodes {
			f(c.World, t.Node.Name)
		}
	}
}

func killed(nodes ...wire.UpgradeTarget) change   { return each((*world.World).Kill, nodes) }
func off(nodes ...wire.UpgradeTarget) change      { return each((*world.World).SwitchOff, nodes) }
func vanished(nodes ...wire.UpgradeTarget) change { return each((*world.World).Vanish, nodes) }
func set(f world.Fault) change                    { return func(c *scene) { c.Set(f, true) } }
func record(f func(*cluster.Record)) change       { return func(c *scene) { c.Edit(f) } }
func inPhase(p cluster.Phase) change              { return record(func(r *cluster.Record) { r.Phase = p }) }

func fails(method string, kind fault.Kind) change {
	return func(c *scene) { c.Fail(method, "", failure(kind)) }
}

// refusing are nodes that do not accept the worker's certificate.
func refusing(nodes ...wire.UpgradeTarget) change {
	return each(func(w *world.World, name string) { w.Fail("", name, failure(fault.Unauthorized)) }, nodes)
}

func kubeAway(c *scene) {
	c.Intercept(func(_ context.Context, call world.Call) error {
		return map[world.System]error{world.ToKube: failure(fault.Unavailable)}[call.System]
	})
}

// otherAccount is one that has nothing, and that the record does not name.
func otherAccount(c *scene) {
	c.Edit(func(r *cluster.Record) { r.Accounts = []string{"the cluster's"} })
	c.ShowMachines()
}

// left makes a control plane leave etcd, as talosctl does.
func left(t wire.UpgradeTarget) change {
	return func(c *scene) { c.must(c.World.Talos().Leave(c.T.Context(), c.bundle(), t.Node.Address)) }
}

// learner adds the fourth control plane, which never votes.
func learner(c *scene) {
	c.Set(world.LearnersStick, true)
	c.add(cp4)
}

func only[T any](nodes targets, edit func(*T)) func(string, *T) {
	return func(address string, answer *T) {
		if len(nodes) == 0 || slices.ContainsFunc(nodes, func(t wire.UpgradeTarget) bool { return t.Node.Address == address }) {
			edit(answer)
		}
	}
}

// facts and etcd edit the answers of some nodes, or of all.
func facts(edit func(*live.NodeFacts), of ...wire.UpgradeTarget) change {
	return func(c *scene) { c.nodes.facts = append(c.nodes.facts, only(of, edit)) }
}

func etcd(edit func(*live.EtcdHealth), of ...wire.UpgradeTarget) change {
	return func(c *scene) { c.nodes.etcd = append(c.nodes.etcd, only(of, edit)) }
}

func down(h *live.EtcdHealth)        { *h = live.EtcdHealth{} }
func leaderless(h *live.EtcdHealth)  { *h = live.EtcdHealth{Running: true, MemberID: h.MemberID} }
func withErrors(h *live.EtcdHealth)  { h.Errors = []string{"corrupt"} }
func withoutLast(h *live.EtcdHealth) { h.Members = h.Members[:2] }
func maintenance(f *live.NodeFacts)  { *f = live.NodeFacts{Stage: activities.StageMaintenance} }

func wrapKube(wrap func(activities.KubeAPI) activities.KubeAPI) change {
	return func(c *scene) { c.apis.wrappers = append(c.apis.wrappers, wrap) }
}

// nodeObjects edits the Node objects in the answers of Kubernetes.
func nodeObjects(edit func([]live.KubeNode) []live.KubeNode) change {
	return wrapKube(func(api activities.KubeAPI) activities.KubeAPI { return editedNodes{api, edit} })
}

func onlyNodes(nodes ...live.KubeNode) change {
	return nodeObjects(func([]live.KubeNode) []live.KubeNode { return nodes })
}

func moreNodes(nodes ...live.KubeNode) change {
	return nodeObjects(func(all []live.KubeNode) []live.KubeNode { return append(all, nodes...) })
}

func withoutNode(t wire.UpgradeTarget) change {
	return nodeObjects(func(all []live.KubeNode) []live.KubeNode {
		return slices.DeleteFunc(all, func(n live.KubeNode) bool { return n.Name == t.Node.Name })
	})
}

func nodeObject(t wire.UpgradeTarget, edit func(*live.KubeNode)) change {
	return nodeObjects(func(all []live.KubeNode) []live.KubeNode {
		for i := range all {
			if all[i].Name == t.Node.Name {
				edit(&all[i])
			}
		}
		return all
	})
}

func notReady(n *live.KubeNode) { n.Ready, n.Reason = false, "no CNI" }

type editedNodes struct {
	activities.KubeAPI
	edit func([]live.KubeNode) []live.KubeNode
}

func (e editedNodes) Nodes(ctx context.Context) ([]live.KubeNode, error) {
	all, err := e.KubeAPI.Nodes(ctx)
	return e.edit(all), err
}

func (e editedNodes) GetNode(ctx context.Context, name string) (live.KubeNode, error) {
	all, err := e.Nodes(ctx)
	if i := slices.IndexFunc(all, func(n live.KubeNode) bool { return n.Name == name }); i >= 0 && err == nil {
		return all[i], nil
	} else if err == nil {
		err = failure(fault.NotFound)
	}
	return live.KubeNode{}, err
}

func names(nodes targets) []string { return activities.NodeNames(nodes) }

func on(t wire.UpgradeTarget) activities.NodeWorkInput {
	return activities.NodeWorkInput{Ref: ref, Target: t, Holder: "cluster/demo/node/" + t.Node.Name}
}

// machine returns the state of one in the world.
func (c *scene) machine(t wire.UpgradeTarget) world.Machine {
	all := c.Machines()
	return all[slices.IndexFunc(all, func(m world.Machine) bool { return m.Name == t.Node.Name })]
}

// where returns the names of the machines that have a property.
func (c *scene) where(is func(world.Machine) bool) (out []string) {
	for _, m := range c.Machines() {
		if is(m) {
			out = append(out, m.Name)
		}
	}
	return out
}

func isMember(m world.Machine) bool { return m.EtcdMember }

// happened counts the events of a kind.
func (c *scene) happened(kind world.Kind) int {
	return len(slices.DeleteFunc(c.Events(), func(e world.Event) bool { return e.Kind != kind }))
}

// api is a client of Kubernetes for the test.
func (c *scene) api() activities.KubeAPI {
	api, err := c.World.Kube().Open(c.T.Context(), c.Record(), c.bundle(), "")
	c.must(err)
	return api
}

// patch gives all nodes a patch in the record.
func (c *scene) patch(body string) {
	c.Edit(func(r *cluster.Record) { r.Spec.Talos.Patches = []cluster.Source{c.put(body)} })
}

// configure gives nodes the config of the record, as talosctl does.
func (c *scene) configure(nodes ...wire.UpgradeTarget) {
	for _, t := range nodes {
		c.must(c.World.Talos().Apply(c.T.Context(), c.bundle(), t.Node.Address, c.configOf(t), false))
	}
	time.Sleep(10 * time.Second)
}

// object reads one of the cluster from the store.
func (c *scene) object(key string) secrets.Value {
	out, err := c.Kept.Object(c.T.Context(), ref, key)
	c.must(err)
	return out
}

// lost refers to a document that the store lacks.
var lost = cluster.Source{Ref: cluster.BodyPrefix(ref.Name) + cluster.Digest(nil), SHA256: cluster.Digest(nil)}

// pinTo is the input for a stage with a spec, which keeps the schematic.
func (c *scene) pinTo(spec cluster.Spec, talos, kubernetes string) versionact.PinStageInput {
	return versionact.PinStageInput{Ref: ref, Spec: spec, To: plan.Versions{Talos: talos, Schematic: c.Record().Pinned.Schematic, Kubernetes: kubernetes}}
}

// stage pins the recorded spec with other versions.
func (c *scene) stage(talos, kubernetes string) wire.PinnedStage {
	c.T.Helper()
	spec := c.Record().Spec
	spec.Talos.Version, spec.Kubernetes.Version = talos, kubernetes
	return act(c, c.FreezeLeg, c.pinTo(spec, talos, kubernetes))
}

// commit is the input that records a stage.
func (c *scene) commit(s wire.PinnedStage) activities.CommitStageInput {
	return activities.CommitStageInput{Ref: ref, From: c.Record().SpecDigest, Spec: s.Spec, SpecDigest: s.SpecDigest, Pinned: s.Pinned}
}

// revision is that of the record.
func (c *scene) revision() int64 {
	_, rev, err := c.Kept.Record(c.T.Context(), ref.Name)
	c.must(err)
	return rev
}
