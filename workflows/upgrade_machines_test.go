package workflows

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"go.temporal.io/sdk/temporal"
	"go.temporal.io/sdk/testsuite"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/workflows/api"
)

// largerWorkers gives the group worker another flavor.
func largerWorkers(s *cluster.Spec) { s.NodeGroups[0].Flavor = "flex-8-2" }

// A group with another flavor gets new machines, and a later upgrade replaces those that were left.
func TestUpgradeReplacesMachines(t *testing.T) {
	f := newFleet(3, 2, v13, v13)
	f.tellAll()
	f.wanted = largerWorkers
	out, err := f.run(t, api.UpgradeInput{Cluster: "demo"}, nil)
	if want := "2 nodes were replaced; spec.nodeGroups[worker].flavor is flex-8-2, it was flex-4-2"; err != nil || !strings.Contains(out.Message, want) {
		t.Fatalf("%q, %v", out.Message, err)
	}
	f.wantOrder(t, "commit v1.13.9 v1.35.2", "replace demo-worker-00", "replace demo-worker-01")
	f.log, f.nodes[4].made = nil, "flex-4-2, 50 GiB"
	if _, err := f.run(t, api.UpgradeInput{Cluster: "demo"}, nil); err != nil || f.index("replace demo-worker-00n") >= 0 {
		t.Errorf("%v, %v", f.log, err)
	}
	f.wantOrder(t, "replace demo-worker-01n")
}

// did lists what an upgrade has done to a node, apart from reads.
func (f *fakeFleet) did(node string) []string {
	var out []string
	for _, entry := range f.log {
		if action, at, _ := strings.Cut(entry, " "); at == node {
			out = append(out, action)
		}
	}
	return out
}

// New versions and another flavor in one file: a node whose machine is replaced is neither drained nor rebooted before.
func TestUpgradeDisturbsNoNodeTwice(t *testing.T) {
	f := newFleet(3, 2, v13, v14)
	f.record.Spec.NodeGroups = append(f.record.Spec.NodeGroups, cluster.NodeGroup{Name: "db", Flavor: "flex-4-2", Max: 3})
	f.record.GroupWorkflows = append(f.record.GroupWorkflows, cluster.GroupID("demo", "db"))
	f.add("db", cluster.RoleWorker, 0, v13)
	f.tellAll()
	f.wanted = largerWorkers
	if _, err := f.run(t, api.UpgradeInput{Cluster: "demo"}, nil); err != nil {
		t.Fatal(err)
	}
	for _, node := range []string{"demo-worker-00", "demo-worker-01"} {
		if diff := cmp.Diff([]string{"replace"}, f.did(node)); diff != "" {
			t.Errorf("%s (-want +got):\n%s", node, diff)
		}
	}
	if did := f.did("demo-db-00"); !slices.Contains(did, "reboot") || slices.Contains(did, "replace") {
		t.Errorf("the group that keeps its flavor: %v", did)
	}
	for _, n := range f.nodes {
		if n.Talos != v14.Talos || n.Kubelet != v14.Kubernetes {
			t.Errorf("%s runs Talos %s and Kubernetes %s", n.Name, n.Talos, n.Kubelet)
		}
	}
}

// otherZones is a fleet whose workers leave zone z2. The third is where no spec wanted it.
func otherZones() *fakeFleet {
	f := newFleet(1, 3, v13, v13)
	f.record.Spec.Cloud.Zone, f.record.Spec.NodeGroups[0].Zones = "z1", []string{"z1", "z2"}
	f.nodes[1].zone, f.nodes[2].zone, f.nodes[3].zone = "z1", "z2", "z9"
	f.tellAll()
	f.wanted = func(s *cluster.Spec) { s.NodeGroups[0].Zones = []string{"z1", "z3"} }
	return f
}

// A replacement that was cancelled is continued by the next upgrade, whatever that is for, and then it is done.
func TestUpgradeContinuesToReplaceMachines(t *testing.T) {
	f := otherZones()
	f.refuse = func(action, _ string, _ int) error {
		if action == "replace" {
			return temporal.NewNonRetryableApplicationError("sold out", string(fault.Capacity), nil)
		}
		return nil
	}
	_, err := f.run(t, api.UpgradeInput{Cluster: "demo"},
		map[time.Duration]act{time.Hour: func(env *testsuite.TestWorkflowEnvironment) { env.CancelWorkflow() }})
	if err == nil || len(f.record.Pending) == 0 {
		t.Fatalf("%v, due %v", err, f.record.Pending)
	}
	f.refuse, f.wanted = nil, nil
	for _, want := range [][]string{{"commit v1.13.9 v1.35.2", "replace demo-worker-01"}, nil} {
		f.log = nil
		if _, err := f.run(t, api.UpgradeInput{Cluster: "demo"}, nil); err != nil || len(f.record.Pending) > 0 {
			t.Errorf("%v, due %v", err, f.record.Pending)
		}
		if diff := cmp.Diff(want, f.log); diff != "" {
			t.Errorf("done (-want +got):\n%s", diff)
		}
	}
}

// A node that joins while machines are replaced gets the wanted config, too.
func TestUpgradeConfiguresNodesThatJoinMeanwhile(t *testing.T) {
	f := otherZones()
	f.configured = func() bool { return slices.Contains(f.record.Spec.NodeGroups[0].Zones, "z3") }
	f.refuse = func(action, _ string, _ int) error {
		if action == "replace" && len(f.nodes) == 4 {
			f.add("worker", cluster.RoleWorker, 7, v13)
			f.nodes[4].ConfigSHA256 = "former"
		}
		return nil
	}
	if _, err := f.run(t, api.UpgradeInput{Cluster: "demo"}, nil); err != nil {
		t.Fatal(err)
	}
	f.wantOrder(t, "replace demo-worker-01", "apply demo-worker-07")
}

// Machines in zones that their group leaves are replaced, also one that joined before the group knew the new zones.
func TestUpgradeReplacesMachinesInFormerZones(t *testing.T) {
	f := otherZones()
	f.refuse = func(action, _ string, _ int) error {
		if action == "replace" && len(f.nodes) == 4 {
			f.add("worker", cluster.RoleWorker, 7, v13)
			f.nodes[4].zone = "z2"
		}
		return nil
	}
	if _, err := f.run(t, api.UpgradeInput{Cluster: "demo"}, nil); err != nil {
		t.Fatal(err)
	}
	f.wantOrder(t, "replace demo-worker-01", "replace demo-worker-07")
	for _, node := range []string{"demo-worker-00", "demo-worker-02"} {
		if did := f.did(node); len(did) > 0 {
			t.Errorf("%s is not in a zone that the group leaves: %v", node, did)
		}
	}
}

// If the new flavor is sold out, the old machines stay. After a cancellation the former file leads back without
// replacing any.
func TestUpgradeToASoldOutFlavorLeadsBack(t *testing.T) {
	f := newFleet(3, 2, v13, v13)
	f.tellAll()
	f.wanted = largerWorkers
	f.refuse = func(action, _ string, _ int) error {
		if action == "replace" {
			return temporal.NewNonRetryableApplicationError("flex-8-2 is sold out", string(fault.Capacity), nil)
		}
		return nil
	}
	_, err := f.run(t, api.UpgradeInput{Cluster: "demo"}, map[time.Duration]act{time.Hour: func(env *testsuite.TestWorkflowEnvironment) {
		if s := upgradeStatus(t, env); !strings.Contains(s.Blocked, "sold out") || s.Work != api.WorkReplace {
			t.Errorf("blocked by %q at %s", s.Blocked, s.Work)
		}
		env.CancelWorkflow()
	}})
	if err == nil || f.told["worker"].Flavor != "flex-8-2" {
		t.Fatalf("%v, told %+v", err, f.told["worker"])
	}
	f.wanted = func(s *cluster.Spec) { s.NodeGroups[0].Flavor = "flex-4-2" }
	if _, err := f.run(t, api.UpgradeInput{Cluster: "demo"}, nil); err != nil {
		t.Fatal(err)
	}
	if f.told["worker"].Flavor != "flex-4-2" || len(f.did("demo-worker-00")) > 0 {
		t.Errorf("told %+v after %v", f.told["worker"], f.log)
	}
}

// All groups get another reference for credentials, and no node is changed.
func TestUpgradeChangesCredentials(t *testing.T) {
	f := newFleet(1, 1, v13, v13)
	f.record.Spec.Cloud.Credentials = "env:FORMER"
	f.wanted = func(s *cluster.Spec) { s.Cloud.Credentials = "env:OTHER" }
	if _, err := f.run(t, api.UpgradeInput{Cluster: "demo"}, nil); err != nil {
		t.Fatal(err)
	}
	for _, group := range []string{"cp", "worker"} {
		if got := f.told[group].Cloud.Credentials; got != "env:OTHER" {
			t.Errorf("group %s uses %q", group, got)
		}
	}
	if diff := cmp.Diff([]string{"commit v1.13.9 v1.35.2"}, f.log); diff != "" {
		t.Errorf("done (-want +got):\n%s", diff)
	}
}
