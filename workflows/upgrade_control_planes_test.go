package workflows

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"go.temporal.io/sdk/activity"
	"go.temporal.io/sdk/temporal"
	"go.temporal.io/sdk/testsuite"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/activities/cloudact"
	"github.com/ichor-project/ichor/activities/etcdact"
	"github.com/ichor-project/ichor/activities/temporalact"
	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/workflows/api"
	"github.com/ichor-project/ichor/workflows/runbook"
)

// planesFleet is a fleet whose control planes come and go. It checks each change of etcd, of the endpoint, of the
// record and of the group.
type planesFleet struct {
	*fakeFleet
	t *testing.T
	// etcd and forwards have the machine ids of the members and of those behind the endpoint.
	etcd, forwards []string
	asked          map[string]string // machines by the key of their request
	// lost says whether each activity loses its worker once, "before" or "after" it has done its work.
	lost  string
	tries map[string]int
	// soldOut makes the cloud refuse new machines. refused is the member of which there is no machine.
	soldOut bool
	refused string
	// missing is how many of the recorded control planes there were not at the start.
	missing int
}

func newPlanes(t *testing.T, had int, want func(*cluster.ControlPlane)) *planesFleet {
	t.Helper()
	p := &planesFleet{fakeFleet: newFleet(had, 1, v13, v13), t: t, asked: map[string]string{}, tries: map[string]int{}}
	p.record.Spec.ControlPlane = cluster.ControlPlane{Replicas: had, Flavor: "flex-4-2"}
	p.record.BootstrapMachine = "cp00"
	for _, n := range p.planes() {
		p.etcd = append(p.etcd, n.Machine)
		p.record.ControlPlanes = append(p.record.ControlPlanes, cluster.NodeAddress{MachineID: n.Machine, Name: n.Name, Address: "192.0.2.1"})
	}
	p.forwards = slices.Clone(p.etcd)
	p.record.Spec = p.spec(p.to)
	p.record.SpecDigest = fakeDigest(p.record.Spec)
	p.tellAll()
	p.wanted = func(s *cluster.Spec) { want(&s.ControlPlane) }
	p.trouble = func(r *api.GroupReport) {
		if r.Group == cluster.ControlPlaneGroup && p.refused != "" {
			r.Members = append(r.Members, api.MemberStatus{
				ID: p.refused, Name: "demo-cp-" + p.refused, Group: r.Group, Role: cluster.RoleControlPlane, Phase: api.MemberFailed,
				Note: "the cloud has none left",
			})
			r.Failure = &api.Failure{Kind: fault.Capacity, Machine: "demo-cp-" + p.refused, Message: "the cloud has none left"}
		}
	}
	p.more = func(env *testsuite.TestWorkflowEnvironment) {
		for name, fn := range map[string]any{
			"JoinControlPlane": p.JoinControlPlane, "LeaveControlPlane": p.LeaveControlPlane, "RemoveEtcdMember": p.RemoveEtcdMember,
			"SyncEndpoint": p.SyncEndpoint, "UpdateRecord": p.UpdateRecord, "WaitMachineAPI": p.WaitMachineAPI, "WaitEtcdGate": p.WaitEtcdGate,
		} {
			env.RegisterActivityWithOptions(fn, activity.RegisterOptions{Name: name})
		}
	}
	return p
}

// run runs the upgrade. What the test wants is its file.
func (p *planesFleet) run(t *testing.T, in api.UpgradeInput, acts map[time.Duration]act) (api.UpgradeResult, error) {
	t.Helper()
	if p.wanted != nil {
		in.Spec = new(p.spec(p.to))
	}
	return p.fakeFleet.run(t, in, acts)
}

func (p *planesFleet) planes() []*fakeNode {
	return slices.DeleteFunc(slices.Clone(p.nodes), func(n *fakeNode) bool { return n.Group != cluster.ControlPlaneGroup })
}

// nameOf is the name of a control plane with a machine id.
func nameOf(id string) string { return "demo-cp-" + strings.TrimPrefix(id, "cp") }

// do does the work of an activity. Its worker may be lost once, before or after that.
func (p *planesFleet) do(what string, work func() error) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.tries[what]++
	gone := fault.New(fault.Unavailable, what, "the worker was lost")
	if p.lost == "before" && p.tries[what] == 1 {
		return gone
	}
	if err := work(); err != nil {
		return err
	}
	if n := len(p.planes()); n+p.missing < p.record.Spec.ControlPlane.Replicas {
		p.t.Errorf("%s: the record says %d, so a group that starts again would create more than the %d", what, p.record.Spec.ControlPlane.Replicas, n)
	}
	if p.lost == "after" && p.tries[what] == 1 {
		return gone
	}
	return nil
}

func (p *planesFleet) JoinControlPlane(_ context.Context, in temporalact.JoinInput) (out temporalact.ReplaceResult, err error) {
	err = p.do("join "+in.Key, func() error {
		if p.soldOut {
			p.refused, out.By = "zz", "demo-cp-zz"
			return nil
		}
		if id := cmp.Or(p.asked[in.Key], in.Key); slices.Contains(p.etcd, id) {
			out.By = nameOf(id)
			return nil
		}
		if in.Key == p.refused {
			p.refused = ""
		}
		p.add(cluster.ControlPlaneGroup, cluster.RoleControlPlane, 10+len(p.asked), v13)
		n := p.nodes[len(p.nodes)-1]
		n.made = runbook.MachineSettings(p.told[cluster.ControlPlaneGroup])
		p.asked[in.Key], out.By = n.Machine, n.Name
		p.etcd = append(p.etcd, n.Machine) // Talos joins by itself
		p.log = append(p.log, "join "+n.Name)
		return nil
	})
	return out, err
}

func (p *planesFleet) RemoveEtcdMember(_ context.Context, in etcdact.RemoveEtcdMemberInput) error {
	return p.do("remove "+in.Name, func() error {
		i := slices.IndexFunc(p.etcd, func(id string) bool { return nameOf(id) == in.Name })
		if i < 0 {
			return nil
		}
		if ok, why := plan.QuorumAllowsLeaving(len(p.etcd), len(p.etcd), 0); !ok || !in.Alive {
			p.t.Errorf("%s leaves %v: %s", in.Name, p.etcd, why)
		}
		if slices.Contains(p.forwards, p.etcd[i]) && p.record.Spec.Endpoint.Address == "" {
			p.t.Errorf("%s leaves etcd while it is behind the endpoint", in.Name)
		}
		p.node(wire.UpgradeTarget{Node: cluster.NodeAddress{MachineID: p.etcd[i]}}).LeftEtcd = true
		p.etcd = slices.Delete(p.etcd, i, i+1)
		p.log = append(p.log, "remove "+in.Name)
		return nil
	})
}

func (p *planesFleet) LeaveControlPlane(_ context.Context, in temporalact.LeaveInput) (out temporalact.ReplaceResult, err error) {
	return out, p.do("leave "+in.Machine, func() error {
		if p.refuse != nil {
			if err := p.refuse("leave", in.Machine, 1); err != nil {
				return err
			}
		}
		if slices.Contains(p.etcd, in.Machine) || slices.Contains(p.forwards, in.Machine) || !in.OutOfEtcd {
			p.t.Errorf("%s is deleted while it is in etcd %v or behind the endpoint %v", in.Machine, p.etcd, p.forwards)
		}
		if in.Machine == p.refused {
			p.refused = ""
		}
		p.nodes = slices.DeleteFunc(p.nodes, func(n *fakeNode) bool { return n.Machine == in.Machine })
		return nil
	})
}

func (p *planesFleet) SyncEndpoint(_ context.Context, in cloudact.SyncEndpointInput) (out cloud.MembersStatus, err error) {
	return out, p.do(fmt.Sprint("sync ", len(in.Members)), func() error {
		p.forwards = nil
		for _, m := range in.Members {
			p.forwards = append(p.forwards, m.MachineID)
		}
		return nil
	})
}

func (p *planesFleet) UpdateRecord(ctx context.Context, in activities.RecordChange) (cluster.Record, error) {
	if len(in.ControlPlanes) == 0 {
		return p.fakeFleet.UpdateRecord(ctx, in)
	}
	err := p.do(fmt.Sprint("record ", len(in.ControlPlanes)), func() error {
		p.record.ControlPlanes = in.ControlPlanes
		return nil
	})
	return p.record, err
}

func (p *planesFleet) WaitMachineAPI(_ context.Context, in activities.WaitMachineAPIInput) (out live.NodeProbe, err error) {
	return out, p.do("answers "+in.Node.Name, func() error { return nil })
}

// WaitEtcdGate demands that the control planes and the members of etcd are the same, apart from the leaving one.
func (p *planesFleet) WaitEtcdGate(_ context.Context, in etcdact.EtcdGateInput) (out etcdact.EtcdGateResult, err error) {
	return out, p.do(fmt.Sprint("gate ", len(in.Nodes), in.Leaving), func() error {
		var nodes []string
		for _, t := range in.Nodes {
			if t.Node.Name != in.Leaving {
				nodes = append(nodes, t.Node.MachineID)
			}
		}
		members := slices.DeleteFunc(slices.Clone(p.etcd), func(id string) bool { return nameOf(id) == in.Leaving })
		if !slices.Equal(slices.Sorted(slices.Values(nodes)), slices.Sorted(slices.Values(members))) {
			return fault.New(fault.Internal, "gate", "control planes %v, members of etcd %v", nodes, p.etcd)
		}
		return nil
	})
}

// want checks that the control planes are as the spec says, everywhere.
func (p *planesFleet) want(t *testing.T) {
	t.Helper()
	var machines, recorded []string
	for _, n := range p.planes() {
		machines = append(machines, n.Machine)
		if n.made != "" && n.made != runbook.MachineSettings(p.told[cluster.ControlPlaneGroup]) {
			t.Errorf("%s is made of %s", n.Name, n.made)
		}
	}
	for _, n := range p.record.ControlPlanes {
		recorded = append(recorded, n.MachineID)
	}
	for what, list := range map[string][]string{"etcd": p.etcd, "the endpoint": p.forwards, "the record": recorded} {
		if !slices.Equal(slices.Sorted(slices.Values(machines)), slices.Sorted(slices.Values(list))) {
			t.Errorf("%s has %v, the machines are %v", what, list, machines)
		}
	}
	cp := p.record.Spec.ControlPlane
	if want := p.spec(p.to).ControlPlane; cp.Replicas != want.Replicas || cp.Flavor != want.Flavor || len(machines) != want.Replicas || p.refused != "" {
		t.Errorf("%d machines, recorded %+v, want %+v", len(machines), cp, want)
	}
	if p.record.BootstrapMachine != "cp00" {
		t.Errorf("the bootstrap machine is %s", p.record.BootstrapMachine)
	}
}

// Whatever the number and the flavor were, an upgrade brings the control planes to the wanted ones, without a loss
// of quorum and without an extra machine, even if the worker is lost in each step.
func TestUpgradeChangesControlPlanes(t *testing.T) {
	for _, tc := range []struct {
		had, want int
		flavor    string
		created   int
	}{
		{1, 3, "flex-4-2", 2},
		{3, 5, "flex-4-2", 2},
		{3, 1, "flex-4-2", 0},
		{5, 1, "flex-4-2", 0},
		{1, 1, "flex-8-2", 1},
		{3, 3, "flex-8-2", 3},
		{1, 3, "flex-8-2", 3},
		{3, 1, "flex-8-2", 1},
	} {
		for _, lost := range []string{"", "before", "after"} {
			t.Run(fmt.Sprintf("%d to %d %s, worker lost %s", tc.had, tc.want, tc.flavor, lost), func(t *testing.T) {
				p := newPlanes(t, tc.had, func(cp *cluster.ControlPlane) { cp.Replicas, cp.Flavor = tc.want, tc.flavor })
				p.lost = lost
				out, err := p.run(t, api.UpgradeInput{Cluster: "demo"}, nil)
				if err != nil {
					t.Fatal(err)
				}
				p.want(t)
				if len(p.asked) != tc.created || !strings.Contains(out.Message, "spec.controlPlane.") {
					t.Errorf("%d machines were created, want %d: %s", len(p.asked), tc.created, out.Message)
				}
				p.log = nil
				if out, err := p.run(t, api.UpgradeInput{Cluster: "demo"}, nil); err != nil || len(p.log) != 0 {
					t.Errorf("a second upgrade did something: %+v, %v, %v", out, err, p.log)
				}
			})
		}
	}
}

// Control planes are added before nodes are upgraded, which then causes no outage.
func TestUpgradeGrowsFirst(t *testing.T) {
	p := newPlanes(t, 1, func(cp *cluster.ControlPlane) { cp.Replicas = 3 })
	p.to, p.asksConsent = v14, true
	if _, err := p.run(t, api.UpgradeInput{Cluster: "demo"}, nil); err != nil {
		t.Fatal(err)
	}
	p.want(t)
	if p.index("snapshot demo-cp-00") > p.index("join demo-cp-10") || p.index("join demo-cp-11") > p.index("reboot demo-cp-00") {
		t.Errorf("the order: %v", p.log)
	}
}

// Control planes are replaced before other machines, and groups are removed last.
func TestUpgradeReplacesControlPlanesFirst(t *testing.T) {
	p := newPlanes(t, 1, func(*cluster.ControlPlane) {})
	p.record.Spec.NodeGroups = append(p.record.Spec.NodeGroups, cluster.NodeGroup{Name: "batch", Flavor: "flex-4-2", Max: 3})
	p.record.GroupWorkflows = append(p.record.GroupWorkflows, cluster.GroupID("demo", "batch"))
	p.record.SpecDigest = fakeDigest(p.record.Spec)
	p.add("batch", cluster.RoleWorker, 0, v13)
	p.tellAll()
	p.wanted = func(s *cluster.Spec) {
		s.NodeGroups = s.NodeGroups[:1]
		largerWorkers(s)
		s.ControlPlane.Flavor = "flex-8-2"
	}
	if _, err := p.run(t, api.UpgradeInput{Cluster: "demo"}, nil); err != nil {
		t.Fatal(err)
	}
	p.want(t)
	p.wantOrder(t, "join demo-cp-10", "remove demo-cp-00", "replace demo-worker-00", "drain demo-batch-00", "end batch")
}

// If the cloud has no machine left, the upgrade waits. It goes on when there is one. After a cancellation, the former
// file brings the cluster back.
func TestControlPlanesSoldOut(t *testing.T) {
	blocked := func(p *planesFleet, t *testing.T, env *testsuite.TestWorkflowEnvironment) {
		t.Helper()
		if s := upgradeStatus(t, env); !strings.Contains(s.Blocked, "the cloud has none left") || len(p.etcd) != 1 {
			t.Errorf("blocked: %q, etcd %v", s.Blocked, p.etcd)
		}
	}
	t.Run("resumed", func(t *testing.T) {
		p := newPlanes(t, 1, func(cp *cluster.ControlPlane) { cp.Replicas = 3 })
		p.soldOut = true
		_, err := p.run(t, api.UpgradeInput{Cluster: "demo"}, map[time.Duration]act{time.Hour: func(env *testsuite.TestWorkflowEnvironment) {
			blocked(p, t, env)
			p.soldOut = false
			env.SignalWorkflow(api.SignalResume, nil)
		}})
		if err != nil {
			t.Fatal(err)
		}
		p.want(t)
	})
	t.Run("cancelled", func(t *testing.T) {
		p := newPlanes(t, 1, func(cp *cluster.ControlPlane) { cp.Replicas = 3 })
		p.soldOut = true
		_, err := p.run(t, api.UpgradeInput{Cluster: "demo"}, map[time.Duration]act{time.Hour: func(env *testsuite.TestWorkflowEnvironment) {
			blocked(p, t, env)
			env.CancelWorkflow()
		}})
		if report := reportOf(err); !strings.Contains(report, "control planes: 1 instead of 3") {
			t.Errorf("%v: %s", err, report)
		}
		p.wanted = nil // the record still has the former spec
		if _, err := p.run(t, api.UpgradeInput{Cluster: "demo"}, nil); err != nil {
			t.Fatal(err)
		}
		p.want(t)
	})
}

// reportOf is the report in the error of a cancelled upgrade.
func reportOf(err error) string {
	var report string
	if canceled, ok := errors.AsType[*temporal.CanceledError](err); ok && canceled.Details(&report) == nil {
		return report
	}
	return ""
}

// Two members of etcd need each other. A cancelled upgrade does not end before there are three.
func TestCancelledUpgradeLeavesNoTwoControlPlanes(t *testing.T) {
	for _, at := range []time.Duration{time.Minute, 7 * time.Minute} {
		p := newPlanes(t, 1, func(cp *cluster.ControlPlane) { cp.Replicas = 5 })
		_, err := p.run(t, api.UpgradeInput{Cluster: "demo"}, map[time.Duration]act{at: func(env *testsuite.TestWorkflowEnvironment) { env.CancelWorkflow() }})
		if report := reportOf(err); len(p.etcd) != 3 || !strings.Contains(report, "control planes: 3 instead of 5") {
			t.Errorf("cancelled after %s: etcd %v, %v, %s", at, p.etcd, err, report)
		}
		if _, err := p.run(t, api.UpgradeInput{Cluster: "demo"}, nil); err != nil {
			t.Fatal(err)
		}
		p.want(t)
	}
}

// An upgrade without a file keeps the control planes that a cancelled one has added. The former file removes them.
func TestUpgradeWithoutAFileRemovesNoControlPlane(t *testing.T) {
	p := newPlanes(t, 1, func(cp *cluster.ControlPlane) { cp.Replicas = 5 })
	_, err := p.run(t, api.UpgradeInput{Cluster: "demo"},
		map[time.Duration]act{time.Minute: func(env *testsuite.TestWorkflowEnvironment) { env.CancelWorkflow() }})
	if err == nil || len(p.etcd) != 3 || p.record.Spec.ControlPlane.Replicas != 1 {
		t.Fatalf("%v, etcd %v, recorded %d", err, p.etcd, p.record.Spec.ControlPlane.Replicas)
	}
	p.wanted, p.to = nil, v14
	if _, err := p.run(t, api.UpgradeInput{Cluster: "demo"}, nil); err != nil || len(p.etcd) != 3 || p.planes()[2].Talos != v14.Talos {
		t.Errorf("%v, etcd %v", err, p.etcd)
	}
	p.wanted = func(*cluster.Spec) {}
	if _, err := p.run(t, api.UpgradeInput{Cluster: "demo"}, nil); err != nil {
		t.Fatal(err)
	}
	p.want(t)
}

// The removal of a control plane that has left etcd is finished first, even if another one would go before it by now.
func TestInterruptedRemovalOfAControlPlane(t *testing.T) {
	p := newPlanes(t, 5, func(cp *cluster.ControlPlane) { cp.Replicas = 3 })
	p.refuse = func(action, machine string, _ int) error {
		if action == "leave" {
			return temporal.NewNonRetryableApplicationError(machine+" stays", string(fault.Conflict), nil)
		}
		return nil
	}
	_, err := p.run(t, api.UpgradeInput{Cluster: "demo"}, map[time.Duration]act{time.Hour: func(env *testsuite.TestWorkflowEnvironment) {
		if s := upgradeStatus(t, env); !strings.Contains(s.Blocked, "cp01 stays") || len(p.etcd) != 4 {
			t.Errorf("blocked: %q, etcd %v", s.Blocked, p.etcd)
		}
		env.CancelWorkflow()
	}})
	if err == nil {
		t.Fatal("it was not cancelled")
	}
	p.refuse, p.nodes[0].Leader, p.nodes[4].Leader = nil, false, true // cp00 would be the first by now
	p.log = nil
	if _, err := p.run(t, api.UpgradeInput{Cluster: "demo"}, nil); err != nil {
		t.Fatal(err)
	}
	if slices.Contains(p.etcd, "cp01") || len(p.etcd) != 3 || len(p.planes()) != 3 || p.tries["leave cp01"] < 2 {
		t.Errorf("etcd %v after %v", p.etcd, p.log)
	}
}

// A control plane may vote in etcd though its node does not become ready. The former file removes it all the same.
func TestControlPlaneThatFailedAfterItJoined(t *testing.T) {
	p := newPlanes(t, 2, func(*cluster.ControlPlane) {})
	p.record.Spec.ControlPlane.Replicas = 1
	p.record.SpecDigest = fakeDigest(p.record.Spec)
	p.nodes[1].phase = api.MemberFailed
	if _, err := p.run(t, api.UpgradeInput{Cluster: "demo"}, nil); err != nil {
		t.Fatal(err)
	}
	p.want(t)
}

// People change their own load balancer when the new control planes serve, and before others leave.
func TestOwnLoadBalancer(t *testing.T) {
	for name, tc := range map[string]struct {
		had, want int
		asks      string
	}{
		"more":  {1, 3, "add 192.0.2.1 (demo-cp-10), 192.0.2.1 (demo-cp-11) — then"},
		"fewer": {3, 1, "has to forward port 6443 to 192.0.2.1 (demo-cp-00); remove 192.0.2.1 (demo-cp-01), 192.0.2.1 (demo-cp-02) — then"},
	} {
		t.Run(name, func(t *testing.T) {
			p := newPlanes(t, tc.had, func(cp *cluster.ControlPlane) { cp.Replicas = tc.want })
			p.record.Spec.Endpoint.Address = "api.example.com"
			p.record.SpecDigest, p.forwards = fakeDigest(p.record.Spec), nil
			_, err := p.run(t, api.UpgradeInput{Cluster: "demo"}, map[time.Duration]act{time.Hour: func(env *testsuite.TestWorkflowEnvironment) {
				if s := upgradeStatus(t, env); !strings.Contains(s.Blocked, tc.asks) || len(p.etcd) != 3 {
					t.Errorf("blocked: %q, etcd %v", s.Blocked, p.etcd)
				}
				env.SignalWorkflow(api.SignalResume, nil)
			}})
			if err != nil || len(p.etcd) != tc.want || len(p.forwards) != 0 {
				t.Errorf("%v, etcd %v, endpoint %v", err, p.etcd, p.forwards)
			}
		})
	}
}
