package workflows

import (
	"context"
	"slices"
	"strings"
	"testing"
	"time"

	"go.temporal.io/sdk/activity"
	"go.temporal.io/sdk/testsuite"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/activities/cloudact"
	"github.com/ichor-project/ichor/activities/drift"
	"github.com/ichor-project/ichor/activities/etcdact"
	"github.com/ichor-project/ichor/activities/kubeact"
	"github.com/ichor-project/ichor/activities/temporalact"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/workflows/api"
	"github.com/ichor-project/ichor/workflows/nodegroup"
	"github.com/ichor-project/ichor/workflows/repair"
	"github.com/ichor-project/ichor/workflows/runbook"
)

// replacing is a fleet that records the calls to etcd, to the endpoint and to the control planes' group.
type replacing struct {
	*fakeFleet
	etcd, forwards, objects []string
	replacements            map[string]string
	// breaks fails one call by its name.
	breaks string
	// returns is the name that the new machine has of its own, if it has one.
	returns string
	// alarm names a member whose alarm lasts until it is removed. refuses keeps all members in etcd.
	alarm   string
	refuses bool
}

func newReplacing(planes int) *replacing {
	r := &replacing{fakeFleet: newFleet(planes, 1, v14, v14), replacements: map[string]string{}}
	for _, n := range r.nodes {
		r.objects = append(r.objects, n.Name)
		if n.Group == "cp" {
			r.etcd = append(r.etcd, n.Name)
			r.forwards = append(r.forwards, n.Machine)
			r.record.ControlPlanes = append(r.record.ControlPlanes, cluster.NodeAddress{MachineID: n.Machine, Name: n.Name, Address: "192.0.2.1"})
		}
	}
	r.record.BootstrapMachine = "cp00"
	return r
}

func (r *replacing) did(what string) error {
	r.log = append(r.log, what)
	if verb, _, _ := strings.Cut(what, " "); r.breaks == verb {
		r.breaks = ""
		return fault.New(fault.Invalid, verb, "broken for once")
	}
	return nil
}

func (r *replacing) PrepareEtcdRemoval(_ context.Context, in etcdact.RemoveEtcdMemberInput) (out etcdact.EtcdRemoval, err error) {
	if len(in.Nodes) < 3 {
		return out, fault.New(fault.Unsafe, "remove", "etcd has no quorum; run: ichor restore %s", in.Ref.Name)
	}
	return etcdact.EtcdRemoval{ReadOnly: slices.Contains(r.etcd, r.alarm)}, nil
}

func (r *replacing) RemoveEtcdMember(_ context.Context, in etcdact.RemoveEtcdMemberInput) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.refuses {
		return fault.New(fault.Unsafe, "remove", "etcd has lost its quorum meanwhile")
	}
	r.etcd = slices.DeleteFunc(r.etcd, func(n string) bool { return n == in.Name })
	return r.did("remove " + in.Name)
}

func (r *replacing) ReplaceMember(_ context.Context, in temporalact.ReplaceInput) (temporalact.ReplaceResult, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	i := slices.IndexFunc(r.nodes, func(n *fakeNode) bool { return n.Machine == in.Machine || n.Name == in.Machine })
	id := in.Machine
	if i >= 0 {
		id = r.nodes[i].Machine
	}
	id = strings.TrimPrefix(id, "demo-cp-")
	if len(id) == 2 {
		id = "cp" + id
	}
	if by := r.replacements[id]; by != "" {
		return temporalact.ReplaceResult{By: by}, nil
	}
	switch {
	case i < 0 && !in.Lost:
		return temporalact.ReplaceResult{}, fault.New(fault.NotFound, "replace", "no member %s", in.Machine)
	case !in.OutOfEtcd:
		return temporalact.ReplaceResult{}, fault.New(fault.Unsafe, "replace", "etcd")
	}
	if i >= 0 {
		if slices.Contains(r.etcd, r.nodes[i].Name) {
			return temporalact.ReplaceResult{}, fault.New(fault.Internal, "replace", "%s is in etcd still", in.Machine)
		}
		r.nodes = slices.Delete(r.nodes, i, i+1)
	}
	r.add("cp", cluster.RoleControlPlane, 10+len(r.replacements), v14)
	by := r.nodes[len(r.nodes)-1].Name
	name := by
	if n := r.nodes[len(r.nodes)-1]; r.returns != "" {
		by, name, n.Name = cluster.MachineName("demo", "cp", n.Machine), r.returns, r.returns
	}
	r.replacements[id] = by
	r.etcd, r.objects = append(r.etcd, name), append(r.objects, name)
	return temporalact.ReplaceResult{By: by}, r.did("replace " + id)
}

func (r *replacing) SyncEndpoint(_ context.Context, in cloudact.SyncEndpointInput) (cloud.MembersStatus, error) {
	r.forwards = nil
	for _, m := range in.Members {
		r.forwards = append(r.forwards, m.MachineID)
	}
	return cloud.MembersStatus{}, r.did("sync endpoint")
}

func (r *replacing) UpdateRecord(_ context.Context, in activities.RecordChange) (cluster.Record, error) {
	r.record.ControlPlanes = in.ControlPlanes
	return r.record, r.did("record planes")
}

func (r *replacing) WaitMachineAPI(_ context.Context, in activities.WaitMachineAPIInput) (live.NodeProbe, error) {
	return live.NodeProbe{}, r.did("answers " + in.Node.Name)
}

func (r *replacing) WaitEtcdGate(_ context.Context, in etcdact.EtcdGateInput) (etcdact.EtcdGateResult, error) {
	for _, t := range in.Nodes {
		if !slices.Contains(r.etcd, t.Node.Name) {
			return etcdact.EtcdGateResult{}, fault.New(fault.NotYet, "gate", "%s is no member", t.Node.Name)
		}
	}
	if len(in.Nodes) != len(r.etcd) {
		return etcdact.EtcdGateResult{}, fault.New(fault.NotYet, "gate", "members %v", r.etcd)
	}
	return etcdact.EtcdGateResult{Voters: r.etcd, Leader: r.etcd[0]}, r.did("votes all")
}

func (r *replacing) DeleteNode(_ context.Context, in kubeact.DeleteNodeInput) error {
	r.objects = slices.DeleteFunc(r.objects, func(n string) bool { return n == in.Name })
	return r.did("object " + in.Name)
}

func (r *replacing) CordonNode(_ context.Context, in kubeact.CordonNodeInput) (kubeact.CordonNodeResult, error) {
	return kubeact.CordonNodeResult{UID: "uid"}, r.did("cordon " + in.Name)
}

func (r *replacing) DrainNode(_ context.Context, in kubeact.DrainNodeInput) (kubeact.DrainResult, error) {
	return kubeact.DrainResult{}, r.did("drain " + in.Name)
}

func (r *replacing) uncordon(_ context.Context, in drift.RestoreNodesInput) (drift.RestoreNodesResult, error) {
	return drift.RestoreNodesResult{}, r.did("uncordon " + strings.Join(in.Uncordon, " "))
}

func (r *replacing) ListOwned(context.Context, cloudact.ListOwnedInput) (activities.ListOwnedResult, error) {
	return activities.ListOwnedResult{}, nil
}

func (r *replacing) run(t *testing.T, node string) (api.ReplaceNodeResult, error) {
	t.Helper()
	env := simulate(t, func() *testsuite.TestWorkflowEnvironment {
		env := repairEnv(t, r.fakeFleet, repair.ReplaceNode)
		s := &slots{fakeFleet: r.fakeFleet}
		for name, fn := range map[string]any{
			"GetRecord": s.GetRecord, "OpenAccount": s.OpenAccount, "RemoveEtcdMember": r.RemoveEtcdMember, "ReplaceMember": r.ReplaceMember,
			"SyncEndpoint": r.SyncEndpoint, "UpdateRecord": r.UpdateRecord, "WaitMachineAPI": r.WaitMachineAPI, "WaitEtcdGate": r.WaitEtcdGate,
			"DeleteNode": r.DeleteNode, "ListOwned": r.ListOwned, "CordonNode": r.CordonNode, "DrainNode": r.DrainNode, "RestoreNodes": r.uncordon,
			"PrepareEtcdRemoval": r.PrepareEtcdRemoval,
		} {
			env.RegisterActivityWithOptions(fn, activity.RegisterOptions{Name: name})
		}
		env.ExecuteWorkflow(repair.ReplaceNode, api.ReplaceNodeInput{Cluster: "demo", Node: node})
		return env
	})
	if !env.IsWorkflowCompleted() {
		t.Fatal("it did not end")
	}
	var out api.ReplaceNodeResult
	err := env.GetWorkflowError()
	if err == nil {
		if gerr := env.GetWorkflowResult(&out); gerr != nil {
			t.Fatal(gerr)
		}
	}
	return out, err
}

// The wait for the replacement of a worker node is one for its new machine, too.
func TestReplacementOfAWorkerAwaitsItsNewMachine(t *testing.T) {
	f := newFleet(3, 1, v14, v14)
	env := simulate(t, func() *testsuite.TestWorkflowEnvironment {
		env, s := repairEnv(t, f, repair.ReplaceNode), &slots{fakeFleet: f}
		for name, fn := range map[string]any{
			"GetRecord": s.GetRecord, "OpenAccount": s.OpenAccount, "ReplaceMember": f.ReplaceMember,
			"WaitReplaced": func(_ context.Context, in temporalact.ReplaceInput) error {
				return fault.New(fault.NotFound, "wait", "[%s] is deleted", in.By)
			},
		} {
			env.RegisterActivityWithOptions(fn, activity.RegisterOptions{Name: name, DisableAlreadyRegisteredCheck: true})
		}
		env.ExecuteWorkflow(repair.ReplaceNode, api.ReplaceNodeInput{Cluster: "demo", Node: "demo-worker-00"})
		return env
	})
	if err := env.GetWorkflowError(); runbook.KindOf(err) != fault.NotFound || !strings.Contains(err.Error(), "[demo-worker-00n]") {
		t.Errorf("error: %v", err)
	}
}

// want checks the state after a replacement of demo-cp-01 in a cluster of three.
func (r *replacing) want(t *testing.T) {
	t.Helper()
	const by = "demo-cp-10"
	names := []string{"demo-cp-00", "demo-cp-02", by}
	slices.Sort(r.etcd)
	slices.Sort(r.forwards)
	var recorded []string
	for _, n := range r.record.ControlPlanes {
		recorded = append(recorded, n.Name)
	}
	if !slices.Equal(r.etcd, names) || !slices.Equal(recorded, names) || !slices.Equal(r.forwards, []string{"cp00", "cp02", "cp10"}) {
		t.Errorf("etcd %v, endpoint %v, record %v", r.etcd, r.forwards, recorded)
	}
	if slices.Contains(r.objects, "demo-cp-01") || r.record.BootstrapMachine != "cp00" {
		t.Errorf("objects %v, bootstrap %s", r.objects, r.record.BootstrapMachine)
	}
}

// A control plane is removed from etcd before its machine is deleted. The endpoint and the record get the
// new one. A second run changes nothing.
func TestReplaceControlPlane(t *testing.T) {
	r := newReplacing(3)
	out, err := r.run(t, "demo-cp-01")
	if err != nil || out.By != "demo-cp-10" || out.Unchanged || !strings.Contains(out.Message, "votes in etcd") {
		t.Fatalf("%+v, %v", out, err)
	}
	r.want(t)
	if r.index("remove demo-cp-01") > r.index("replace cp01") || r.index("answers demo-cp-10") > r.index("votes all") {
		t.Errorf("the order: %v", r.log)
	}
	before := len(r.replacements)
	r.log = nil
	out, err = r.run(t, "demo-cp-01")
	if err != nil || !out.Unchanged || out.By != "demo-cp-10" || len(r.replacements) != before || r.index("remove demo-cp-01") >= 0 {
		t.Errorf("again: %+v, %v, %v", out, err, r.log)
	}
	r.want(t)
}

// The endpoint stops forwarding before etcd loses the member. With an alarm, the drain can only come after that.
func TestOrderOfAReplacement(t *testing.T) {
	for alarm, want := range map[string][]string{
		"":           {"cordon demo-cp-01", "drain demo-cp-01", "sync endpoint", "remove demo-cp-01", "replace cp01"},
		"demo-cp-01": {"sync endpoint", "remove demo-cp-01", "cordon demo-cp-01", "drain demo-cp-01", "replace cp01"},
	} {
		r := newReplacing(3)
		r.alarm = alarm
		if _, err := r.run(t, "demo-cp-01"); err != nil || !slices.Equal(r.log[:len(want)], want) {
			t.Errorf("with the alarm of %q: %v, %v", alarm, r.log, err)
		}
	}
}

func TestEndpointKeepsAControlPlaneThatEtcdCannotSpare(t *testing.T) {
	r := newReplacing(3)
	r.refuses = true
	if _, err := r.run(t, "demo-cp-01"); runbook.KindOf(err) != fault.Unsafe || len(r.forwards) != 3 || r.index("uncordon demo-cp-01") < 0 {
		t.Errorf("the endpoint forwards to %v after %v: %v", r.forwards, r.log, err)
	}
}

// The machine that is given back is taken for the replacement, which gets its name after the group has answered.
func TestReplacementHasTheSameName(t *testing.T) {
	for _, at := range []string{"", "sync"} {
		r := newReplacing(3)
		r.returns, r.breaks = "node1", at
		r.nodes[1].Name, r.etcd[1], r.objects[1], r.record.ControlPlanes[1].Name = "node1", "node1", "node1", "node1"
		out, err := r.run(t, "node1")
		if at != "" {
			out, err = r.run(t, "node1")
		}
		if err != nil || out.By != "node1" || len(r.replacements) != 1 || !slices.Contains(r.objects, "node1") {
			t.Errorf("broken at %q: %+v, %v, %v", at, out, err, r.log)
		}
	}
}

// After a failure in any step, the same command continues and creates no second machine.
func TestReplaceContinues(t *testing.T) {
	for _, at := range []string{"cordon", "drain", "remove", "replace", "sync", "record", "answers", "votes", "object"} {
		t.Run(at, func(t *testing.T) {
			r := newReplacing(3)
			r.breaks = at
			if _, err := r.run(t, "demo-cp-01"); err == nil || !strings.Contains(err.Error(), "broken for once") {
				t.Fatalf("it was not broken: %v", err)
			}
			if _, err := r.run(t, "demo-cp-01"); err != nil {
				t.Fatal(err)
			}
			r.want(t)
			if len(r.replacements) != 1 {
				t.Errorf("replacements: %v", r.replacements)
			}
		})
	}
}

// The group may not know a control plane, because its workflow was started again after the machine was
// lost. The record is enough to replace it.
func TestReplaceLostControlPlane(t *testing.T) {
	r := newReplacing(3)
	r.nodes = slices.DeleteFunc(r.nodes, func(n *fakeNode) bool { return n.Name == "demo-cp-01" })
	out, err := r.run(t, "cp01")
	if err != nil || out.Node != "demo-cp-01" {
		t.Fatalf("%+v, %v", out, err)
	}
	r.want(t)
}

func TestReplaceRefused(t *testing.T) {
	for _, c := range []struct {
		planes     int
		node, want string
		kind       fault.Kind
	}{
		{2, "demo-cp-01", "ichor restore demo", fault.Unsafe},
		{3, "other-cp-01", "has no node", fault.NotFound},
		{3, "demo-cp-77", "no member", fault.NotFound},
		{3, "", "node: is required", fault.Invalid},
	} {
		r := newReplacing(c.planes)
		_, err := r.run(t, c.node)
		if err == nil || runbook.KindOf(err) != c.kind || !strings.Contains(err.Error(), c.want) || len(r.replacements) != 0 || r.index("cordon "+c.node) >= 0 {
			t.Errorf("%s of %d: %v", c.node, c.planes, err)
		}
	}
}

// The control planes' group replaces a member only after its removal from etcd, and only once. Its target
// does not change. A repeated request retries a failed replacement.
func TestGroupReplacesControlPlane(t *testing.T) {
	w := newFakeWorld()
	w.objects["etcd"] = "runs"
	w.rev, w.record = 1, recordWith(groupInput(0))
	quota := false
	w.inject = func(op string, _ int) (error, error) {
		if op == "create machine" && quota {
			return fault.New(fault.Quota, op, "the quota is reached"), nil
		}
		return nil, nil
	}
	in := groupInput(3)
	in.Group, in.Role = cluster.ControlPlaneGroup, cluster.RoleControlPlane
	var old, kept api.GroupMember
	var by string
	ask := func(env *testsuite.TestWorkflowEnvironment, id, machine string, out bool, check func(temporalact.ReplaceResult, error)) {
		update(env, t, api.UpdateReplace, id, temporalact.ReplaceInput{Ref: demoRef, Group: in.Group, Machine: machine, OutOfEtcd: out}, check)
	}
	env := simulate(t, func() *testsuite.TestWorkflowEnvironment {
		env := newEnv(t, w, cluster.GroupID("demo", in.Group))
		for when, f := range map[time.Duration]act{
			1 * time.Hour: func(env *testsuite.TestWorkflowEnvironment) {
				old = status(t, env).Members[1]
				ask(env, "not-out", old.ID, false, func(_ temporalact.ReplaceResult, err error) {
					if runbook.KindOf(err) != fault.Unsafe {
						t.Errorf("replaced while it is in etcd: %v", err)
					}
				})
				quota = true
				ask(env, "a", old.ID, true, func(r temporalact.ReplaceResult, _ error) { by = r.By })
			},
			2 * time.Hour: func(env *testsuite.TestWorkflowEnvironment) {
				s := expect(t, env, map[api.MemberPhase]int{api.MemberReady: 2, api.MemberFailed: 1})
				if s.Target != 3 || s.Failure == nil || s.Failure.Kind != fault.Quota {
					t.Errorf("target %d, failure %+v", s.Target, s.Failure)
				}
				quota = false
				ask(env, "b", old.Name, true, func(r temporalact.ReplaceResult, err error) {
					if err != nil || r.By != by || by == "" {
						t.Errorf("asked again: %+v, %v, want %s", r, err, by)
					}
				})
			},
			3 * time.Hour: func(env *testsuite.TestWorkflowEnvironment) {
				s := expect(t, env, map[api.MemberPhase]int{api.MemberReady: 3})
				if s.Target != 3 || slices.ContainsFunc(s.Members, func(m api.GroupMember) bool { return m.ID == old.ID }) {
					t.Errorf("%+v", s)
				}
				ask(env, "c", old.ID, true, func(r temporalact.ReplaceResult, err error) {
					if err != nil || r.By != by {
						t.Errorf("long done: %+v, %v", r, err)
					}
				})
				ask(env, "d", "xxxxx", true, func(_ temporalact.ReplaceResult, err error) {
					if runbook.KindOf(err) != fault.NotFound {
						t.Errorf("unknown: %v", err)
					}
				})
			},
			// A restored cluster keeps the old machine until it is ready.
			4 * time.Hour: func(env *testsuite.TestWorkflowEnvironment) {
				kept = status(t, env).Members[0]
				update(env, t, api.UpdateReplace, "keep",
					temporalact.ReplaceInput{Ref: demoRef, Group: in.Group, Machine: kept.ID, OutOfEtcd: true, Keep: true},
					func(r temporalact.ReplaceResult, err error) {
						if by = r.By; err != nil || by == "" {
							t.Errorf("keep: %+v, %v", r, err)
						}
					})
				w.change(func() {
					i := slices.IndexFunc(w.machines, func(m cloud.Machine) bool { return m.Ref.ID == kept.ID })
					w.machines[i].State = cloud.MachineStopped
				})
			},
			5 * time.Hour: func(env *testsuite.TestWorkflowEnvironment) {
				s := expect(t, env, map[api.MemberPhase]int{api.MemberReady: 4})
				i := slices.IndexFunc(s.Members, func(m api.GroupMember) bool { return m.ID == kept.ID })
				if s.Target != 3 || i < 0 || !s.Members[i].Kept || s.Members[i].Counted() || !strings.Contains(s.Members[i].Note, "kept until") {
					t.Errorf("the old machine is not kept: %+v", s)
				}
				ask(env, "let go", kept.ID, true, func(r temporalact.ReplaceResult, err error) {
					if err != nil || r.By != by {
						t.Errorf("let go: %+v, %v, want %s", r, err, by)
					}
				})
			},
			6 * time.Hour: func(env *testsuite.TestWorkflowEnvironment) {
				if s := expect(t, env, map[api.MemberPhase]int{api.MemberReady: 3}); s.Target != 3 ||
					slices.ContainsFunc(s.Members, func(m api.GroupMember) bool { return m.ID == kept.ID }) {
					t.Errorf("it was not deleted: %+v", s)
				}
			},
			7 * time.Hour: end(demoRef),
		} {
			env.RegisterDelayedCallback(func() { f(env) }, when)
		}
		env.ExecuteWorkflow(nodegroup.ScaleNodeGroup, in)
		return env
	})
	if err := env.GetWorkflowError(); err != nil {
		t.Fatal(err)
	}
	if len(w.machines) != 0 || len(w.drained) != 0 {
		t.Errorf("left %v, drained %v", w.machines, w.drained)
	}
}
