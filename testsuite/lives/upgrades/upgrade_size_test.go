package upgrades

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

	"github.com/ichor-project/ichor/testsuite/lives"
	"github.com/ichor-project/ichor/testsuite/lives/world"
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
`, lives.TalosVersions[1], lives.KubernetesVersions[0], controlPlanes)
	for i := 0; nodes > 0; i, nodes = i+1, nodes-500 {
		text += fmt.Sprintf("    - {name: pool%d, flavor: flex-8-4, min: 1, max: %[2]d, count: %[2]d}\n", i, min(nodes, 500))
	}
	text += "  manifests:\n"
	for i := range manifests {
		text += fmt.Sprintf("    - {name: settings-%d, inline: '{apiVersion: v1, kind: ConfigMap, metadata: {name: s%[1]d, namespace: default}}'}\n", i)
	}
	return text
}

// withSize creates a cluster for a story.
func withSize(t *testing.T, spec string, story func(*lives.Life)) {
	synctest.Test(t, func(t *testing.T) {
		l := lives.NewLife(t, nil)
		if a := l.RunWith(spec, "apply", "-f", "-", "--yes"); a.Code != 0 {
			t.Fatalf("the creation exits with %d:\n%s", a.Code, a.ErrOut)
		}
		story(l)
	})
}

func workerNodes(l *lives.Life) []world.Machine {
	return slices.DeleteFunc(l.World.Machines(), func(m world.Machine) bool { return m.ControlPlane })
}

// upgradeSized fills the groups, and upgrades "kubernetes" or "talos". The autoscaler removes some outdated nodes: the first as soon
// as the snapshot is stored, the others evenly over the rollout. A blocked upgrade is resumed.
func upgradeSized(l *lives.Life, what string, removals int) lives.Sized {
	version, has := lives.KubernetesVersions[1], func(m world.Machine) string { return m.Kubelet }
	if what == "talos" {
		version, has = lives.TalosVersions[2], func(m world.Machine) string { return m.Talos }
	}
	for _, g := range l.Record().Spec.NodeGroups {
		l.Ichor("scale", lives.Demo+"/"+g.Name, "--to", strconv.Itoa(g.Max), "--wait")
	}
	spec, err := json.Marshal(l.Record().Spec)
	l.Must(err)
	out := lives.Sized{Upgrade: what, Nodes: len(workerNodes(l)), SpecBytes: len(spec)}
	began, first := time.Now(), len(l.Operations())
	l.Ichor("upgrade", lives.Demo, "--"+what, version, "--yes", "--detach")
	var removed []string
	for ; l.Busy(); time.Sleep(10 * time.Second) {
		if time.Since(began) > 4*lives.Patience {
			l.T.Fatalf("the upgrade has not ended after %d runs", len(l.Operations())-first)
		}
		p := l.UpgradeStatus()
		if p.Blocked != "" {
			out.Blocked++
			l.Ichor("resume", lives.Demo)
		}
		left := slices.DeleteFunc(workerNodes(l), func(m world.Machine) bool { return has(m) == version || slices.Contains(removed, m.Name) })
		for len(p.State.Snapshots) > 0 && len(removed) < removals && len(left) > 0 && len(left)*removals <= out.Nodes*(removals-len(removed)) {
			last := slices.MaxFunc(left, func(a, b world.Machine) int { return strings.Compare(a.Name, b.Name) })
			if left = slices.DeleteFunc(left, func(m world.Machine) bool { return m.Name == last.Name }); last.Holder == "" {
				removed = append(removed, last.Name)
				l.AutoscalerRemoves(last.Name)
			}
		}
	}
	l.Succeeds()
	for _, m := range l.World.Machines() {
		if has(m) != version && !slices.Contains(removed, m.Name) {
			l.T.Fatalf("%s has %s %s", m.Name, what, has(m))
		}
	}
	out.Removed, out.History = len(removed), l.Operations()[first:]
	l.Weigh(&out, began)
	return out
}

func mostOfANode(s lives.Sized) (most int) {
	for _, bytes := range s.OfNode {
		most = max(most, bytes)
	}
	return most
}

// largeInputs are the activities that get the spec or its manifests, to plan or record a change, and those that get the members of one group.
var largeInputs = []string{
	"ResolveUpgrade", "FreezeLeg", "ObserveNodes", "CheckUpgrade", "DiffUpgradeManifests", "CommitLeg", "ApplyUpgradeManifests",
	"InspectGroup", "WatchNodes", "AwaitChange", "VerifyNodes",
}

// TestUpgradeAtSize upgrades a cluster with a spec of 20 KB while the autoscaler removes nodes. The history of a node is as long as in
// the smallest cluster. For testsuite/bench, WORKERS is another number of worker nodes, and FIGURES a file for the costs.
func TestUpgradeAtSize(t *testing.T) {
	controlPlanes, nodes := 1, lives.SizeFrom(t, "WORKERS", 3)
	if os.Getenv("WORKERS") != "" {
		controlPlanes = 3
	}
	measure := func(spec string, removals int) (out []lives.Sized) {
		withSize(t, spec, func(l *lives.Life) {
			out = []lives.Sized{upgradeSized(l, "kubernetes", removals), upgradeSized(l, "talos", removals)}
		})
		return out
	}
	small, large := measure(sizedSpec(1, 1, 1), 0), measure(sizedSpec(controlPlanes, nodes, largeManifests), max(1, nodes/20))
	if t.Failed() {
		return
	}
	lives.WriteFigures(t, large)
	for i, s := range large {
		if s.SpecBytes < 20_000 || s.Removed == 0 || s.Blocked > 0 {
			t.Errorf("%s: the spec has %d bytes, %d nodes were removed, and it was blocked %d times", s.Upgrade, s.SpecBytes, s.Removed, s.Blocked)
		}
		if got, least := mostOfANode(s), mostOfANode(small[i]); least == 0 || got > least*11/10 {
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
	withSize(t, sizedSpec(1, nodes, 1), func(l *lives.Life) {
		l.Worker.Stop()
		l.WorkerFlags = []string{"--group-history", "50"}
		l.StartWorker()
		s := upgradeSized(l, "kubernetes", 0)
		if s.Runs < 2 || s.Calls["SnapshotEtcd"] != 1 || s.Calls["PullComponentImages"] != nodes+1 {
			t.Errorf("%d runs have made %d snapshots and %d pulls", s.Runs, s.Calls["SnapshotEtcd"], s.Calls["PullComponentImages"])
		}
	})
}
