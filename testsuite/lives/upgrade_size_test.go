package lives

import (
	"encoding/json"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	historypb "go.temporal.io/api/history/v1"
	"google.golang.org/protobuf/proto"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/lives/temporal"
	"github.com/ichor-project/ichor/testsuite/lives/world"
	"github.com/ichor-project/ichor/workflows/api"
)

// largeManifests is how many manifests make a recorded spec of 20 KB.
const largeManifests = 101

// sizedSpec has groups of at most 500 worker nodes, of which a tenth is upgraded at once.
func sizedSpec(controlPlanes, nodes, manifests int) string {
	text := fmt.Sprintf(`apiVersion: ichor.dev/v1alpha1
kind: Cluster
metadata: {name: demo}
spec:
  cloud: {provider: cloudscale, zone: lpg1, credentials: "env:TOKEN"}
  talos: {version: %s, contract: v1.13}
  kubernetes: {version: %s}
  network: {cidr: 10.200.0.0/20, podCIDR: 10.128.0.0/12, adminCIDRs: [127.0.0.0/8]}
  endpoint: {loadBalancer: {}}
  updates: {maxUnavailable: 10%%, singleControlPlane: true}
  cloudControllerManager: none
  controlPlane: {replicas: %d, flavor: flex-4-2}
  nodeGroups:
`, talosVersions[1], kubernetesVersions[0], controlPlanes)
	for i := 0; nodes > 0; i, nodes = i+1, nodes-500 {
		text += fmt.Sprintf("    - {name: pool%d, flavor: flex-8-4, min: 1, max: %[2]d, count: %[2]d}\n", i, min(nodes, 500))
	}
	text += "  manifests:\n"
	for i := range manifests {
		text += fmt.Sprintf("    - {name: settings-%d, inline: '{apiVersion: v1, kind: ConfigMap, metadata: {name: s%[1]d, namespace: default}}'}\n", i)
	}
	return text
}

// sized is an upgrade with what it has cost. testsuite/bench reads the exported fields.
type sized struct {
	Upgrade string
	// Nodes are the worker nodes at its start, Removed those that the autoscaler has removed, and Blocked how often it needed a resume.
	Nodes, Removed, Blocked int
	SpecBytes               int
	// Bytes are those of the histories of all workflows, by their type. Runs and Largest are those of the upgrade itself.
	Bytes         map[string]int
	Runs, Largest int
	// Inputs has the bytes of the largest input, by the type of the activity. Payload are those of the largest event of any workflow.
	Inputs  map[string]int
	Payload int

	runs []temporal.Run
	// ofNode has the bytes of each worker node's own workflow and inputs.
	ofNode map[string]int
	calls  map[string]int
}

// withSize creates a cluster for a story.
func withSize(t *testing.T, spec string, story func(*life)) {
	synctest.Test(t, func(t *testing.T) {
		l := newLife(t, nil)
		if a := l.runWith(spec, "apply", "-f", "-", "--yes"); a.code != 0 {
			t.Fatalf("the creation exits with %d:\n%s", a.code, a.errOut)
		}
		story(l)
	})
}

func (l *life) workerNodes() []world.Machine {
	return slices.DeleteFunc(l.world.Machines(), func(m world.Machine) bool { return m.ControlPlane })
}

// autoscalerRemoves empties a node and asks its group to delete it.
func (l *life) autoscalerRemoves(name string) {
	l.world.EmptyNode(name)
	l.must(l.client.SignalWorkflow(l.t.Context(), cluster.GroupID(demo, groupOf(name)), "", api.SignalDeleteNodes,
		api.ScaleRequest{RequestID: "remove-" + name, Origin: api.OriginAutoscaler, Nodes: []string{name}}))
}

// upgradeSized fills the groups, and upgrades "kubernetes" or "talos". The autoscaler removes some outdated nodes: the first as soon
// as the snapshot is stored, the others evenly over the rollout. A blocked upgrade is resumed.
func (l *life) upgradeSized(what string, removals int) sized {
	version, has := kubernetesVersions[1], func(m world.Machine) string { return m.Kubelet }
	if what == "talos" {
		version, has = talosVersions[2], func(m world.Machine) string { return m.Talos }
	}
	for _, g := range l.record().Spec.NodeGroups {
		l.ichor("scale", demo+"/"+g.Name, "--to", strconv.Itoa(g.Max), "--wait")
	}
	spec, err := json.Marshal(l.record().Spec)
	l.must(err)
	out := sized{Upgrade: what, Nodes: len(l.workerNodes()), SpecBytes: len(spec)}
	began, first := time.Now(), len(l.operations())
	l.ichor("upgrade", demo, "--"+what, version, "--yes", "--detach")
	var removed []string
	for ; l.busy(); time.Sleep(10 * time.Second) {
		if time.Since(began) > 4*patience {
			l.t.Fatalf("the upgrade has not ended after %d runs", len(l.operations())-first)
		}
		p := l.upgradeStatus()
		if p.Blocked != "" {
			out.Blocked++
			l.ichor("resume", demo)
		}
		left := slices.DeleteFunc(l.workerNodes(), func(m world.Machine) bool { return has(m) == version || slices.Contains(removed, m.Name) })
		for len(p.State.Snapshots) > 0 && len(removed) < removals && len(left) > 0 && len(left)*removals <= out.Nodes*(removals-len(removed)) {
			last := slices.MaxFunc(left, func(a, b world.Machine) int { return strings.Compare(a.Name, b.Name) })
			if left = slices.DeleteFunc(left, func(m world.Machine) bool { return m.Name == last.Name }); last.Holder == "" {
				removed = append(removed, last.Name)
				l.autoscalerRemoves(last.Name)
			}
		}
	}
	l.succeeds()
	for _, m := range l.world.Machines() {
		if has(m) != version && !slices.Contains(removed, m.Name) {
			l.t.Fatalf("%s has %s %s", m.Name, what, has(m))
		}
	}
	out.Removed, out.runs = len(removed), l.operations()[first:]
	l.weigh(&out, began)
	return out
}

// weigh adds up the events since a time.
func (l *life) weigh(out *sized, since time.Time) {
	out.Bytes, out.ofNode, out.calls, out.Runs = map[string]int{}, map[string]int{}, map[string]int{}, len(out.runs)
	out.Inputs = map[string]int{}
	for _, r := range l.temporal.Runs() {
		bytes := 0
		for _, e := range l.temporal.History(r.RunID) {
			if e.GetEventTime().AsTime().Before(since) {
				continue
			}
			bytes, out.Payload = bytes+proto.Size(e), max(out.Payload, proto.Size(e))
			if a := e.GetActivityTaskScheduledEventAttributes(); a != nil {
				name := a.GetActivityType().GetName()
				out.calls[name]++
				out.Inputs[name] = max(out.Inputs[name], proto.Size(a.GetInput()))
			}
			if node := nodeOf(r, e); strings.Contains(node, "-pool") {
				out.ofNode[node] += proto.Size(e)
			}
		}
		out.Bytes[r.Type] += bytes
		if r.Type == api.TypeRollingUpgrade {
			out.Largest = max(out.Largest, bytes)
		}
	}
}

// nodeOf returns the node to whose workflow an event belongs, or for which it starts a workflow or an activity.
func nodeOf(r temporal.Run, e *historypb.HistoryEvent) string {
	id := e.GetStartChildWorkflowExecutionInitiatedEventAttributes().GetWorkflowId()
	if r.Type == api.TypeUpgradeNode {
		id = r.ID
	}
	if node, ok := strings.CutPrefix(id, cluster.NodeWorkID(demo, "")); ok {
		return node
	}
	var in struct {
		Target struct{ Node cluster.NodeAddress }
	}
	for _, p := range e.GetActivityTaskScheduledEventAttributes().GetInput().GetPayloads() {
		_ = json.Unmarshal(p.GetData(), &in) // other inputs name no node
	}
	return in.Target.Node.Name
}

func (s sized) mostOfANode() (most int) {
	for _, bytes := range s.ofNode {
		most = max(most, bytes)
	}
	return most
}

// largeInputs are the activities that get the spec or its manifests, to plan or record a change, and those that get the members of one group.
var largeInputs = []string{
	"ResolveUpgrade", "FreezeLeg", "ObserveNodes", "CheckUpgrade", "DiffUpgradeManifests", "CommitLeg", "ApplyUpgradeManifests",
	"InspectGroup", "WatchNodes", "AwaitChange",
}

// TestUpgradeAtSize upgrades a cluster with a spec of 20 KB while the autoscaler removes nodes. The history of a node is as long as in
// the smallest cluster. For testsuite/bench, WORKERS is another number of worker nodes, and FIGURES a file for the costs.
func TestUpgradeAtSize(t *testing.T) {
	controlPlanes, nodes := 1, sizeFrom(t, "WORKERS", 3)
	if os.Getenv("WORKERS") != "" {
		controlPlanes = 3
	}
	measure := func(spec string, removals int) (out []sized) {
		withSize(t, spec, func(l *life) {
			out = []sized{l.upgradeSized("kubernetes", removals), l.upgradeSized("talos", removals)}
		})
		return out
	}
	small, large := measure(sizedSpec(1, 1, 1), 0), measure(sizedSpec(controlPlanes, nodes, largeManifests), max(1, nodes/20))
	if t.Failed() {
		return
	}
	writeFigures(t, large)
	for i, s := range large {
		if s.SpecBytes < 20_000 || s.Removed == 0 || s.Blocked > 0 {
			t.Errorf("%s: the spec has %d bytes, %d nodes were removed, and it was blocked %d times", s.Upgrade, s.SpecBytes, s.Removed, s.Blocked)
		}
		if got, least := s.mostOfANode(), small[i].mostOfANode(); least == 0 || got > least*11/10 {
			t.Errorf("%s: a node has %d bytes of history, and %d in the smallest cluster", s.Upgrade, got, least)
		}
		for name, got := range s.Inputs {
			if least := small[i].Inputs[name]; got > least+s.SpecBytes/4 && !slices.Contains(largeInputs, name) {
				t.Errorf("%s: an input of %s has %d bytes, and at most %d in the smallest cluster", s.Upgrade, name, got, least)
			}
		}
		if s.Payload > 1<<20 {
			t.Errorf("%s: a payload has %d bytes, more than half of what Temporal takes", s.Upgrade, s.Payload)
		}
	}
}

// With the lowest limit of a history an upgrade takes several runs, which share one snapshot and one pull on each node.
func TestUpgradeWithShortHistories(t *testing.T) {
	const nodes = 14
	withSize(t, sizedSpec(1, nodes, 1), func(l *life) {
		l.worker.Stop()
		l.workerFlags = []string{"--group-history", "50"}
		l.startWorker()
		s := l.upgradeSized("kubernetes", 0)
		if s.Runs < 2 || s.calls["SnapshotEtcd"] != 1 || s.calls["PullComponentImages"] != nodes+1 {
			t.Errorf("%d runs have made %d snapshots and %d pulls", s.Runs, s.calls["SnapshotEtcd"], s.calls["PullComponentImages"])
		}
	})
}
