package workflows

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/stretchr/testify/mock"
	"go.temporal.io/sdk/activity"
	"go.temporal.io/sdk/testsuite"
	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/activities/cloudact"
	"github.com/ichor-project/ichor/activities/kubeact"
	"github.com/ichor-project/ichor/activities/temporalact"
	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/workflows/api"
	"github.com/ichor-project/ichor/workflows/nodegroup"
	"github.com/ichor-project/ichor/workflows/runbook"
)

// settles registers the activities for groups that are added and removed.
func (f *fakeFleet) settles(env *testsuite.TestWorkflowEnvironment) {
	for name, fn := range map[string]any{
		"PlanNetworkChange": f.PlanNetworkChange, "SettleRecord": f.SettleRecord, "ListOwned": f.ListOwned, "EnsureResource": f.EnsureResource,
		"ListMachines": f.ListMachines, "DeleteMachine": f.DeleteMachine, "CordonNode": f.CordonNode, "DrainNode": f.DrainNode, "DeleteNode": f.DeleteNode,
		"FindLocalVolumes": f.FindLocalVolumes,
		"ReplaceMember":    f.ReplaceMember, "WaitReplaced": f.WaitReplaced,
	} {
		env.RegisterActivityWithOptions(fn, activity.RegisterOptions{Name: name})
	}
	env.RegisterWorkflow(nodegroup.ScaleNodeGroup)
	env.OnWorkflow(nodegroup.ScaleNodeGroup, mock.Anything, mock.Anything).Return(func(_ workflow.Context, in api.GroupInput) error {
		f.mu.Lock()
		defer f.mu.Unlock()
		f.log = append(f.log, "start "+in.Group)
		for i := range in.Target {
			f.add(in.Group, in.Role, i,
				plan.Versions{Talos: f.record.Pinned.TalosVersion, Schematic: f.record.Pinned.Schematic, Kubernetes: f.record.Pinned.KubernetesVersion})
		}
		r := f.members(in.Group)
		env.RegisterDelayedCallback(func() { env.SignalWorkflow(api.SignalReport, r) }, time.Second)
		return nil
	}).Maybe()
	answer := func(signal string, report func(group string) *api.GroupReport) {
		env.OnSignalExternalWorkflow(mock.Anything, mock.Anything, mock.Anything, signal, mock.Anything).Return(func(_, id, _, _ string, _ any) error {
			f.mu.Lock()
			defer f.mu.Unlock()
			if runbook.GroupOf(id) == f.lost {
				return fault.New(fault.NotFound, signal, "it does not run")
			}
			f.log = append(f.log, signal+" "+runbook.GroupOf(id))
			if r := report(runbook.GroupOf(id)); r != nil {
				env.RegisterDelayedCallback(func() { env.SignalWorkflow(api.SignalReport, *r) }, 0)
			}
			return nil
		}).Maybe()
	}
	env.OnSignalExternalWorkflow(mock.Anything, mock.Anything, mock.Anything, api.SignalSetTarget, mock.Anything).Return(
		func(_, id, _, _ string, arg any) error {
			f.mu.Lock()
			defer f.mu.Unlock()
			f.setTarget(runbook.GroupOf(id), arg)
			if req, ok := arg.(api.ScaleRequest); ok {
				f.drainsWith(runbook.GroupOf(id), req.Drain.Settings())
			}
			return nil
		}).Maybe()
	answer(api.SignalPause, func(string) *api.GroupReport { return nil })
	answer(api.SignalAttach, func(group string) *api.GroupReport { r := f.members(group); return &r })
	answer(api.SignalEnd, func(group string) *api.GroupReport {
		f.nodes = slices.DeleteFunc(f.nodes, func(n *fakeNode) bool { return n.Group == group })
		return &api.GroupReport{Cluster: demoRef, Group: group, Full: true, Ended: true}
	})
}

func (f *fakeFleet) PlanNetworkChange(_ context.Context, in cloudact.PlanNetworkChangeInput) (cloudact.PlanNetworkChangeResult, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	step := cloud.Step{Kind: "listener", Key: "open"}
	if in.Close {
		step.Key = "close"
	}
	return cloudact.PlanNetworkChangeResult{Record: f.record, Steps: []cloud.Step{step}}, nil
}

func (f *fakeFleet) SettleRecord(_ context.Context, in activities.SettleRecordInput) (cluster.Record, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.record.GroupWorkflows = slices.DeleteFunc(slices.Clone(f.record.GroupWorkflows),
		func(id string) bool { return slices.Contains(in.Groups, runbook.GroupOf(id)) })
	if len(in.Admins) > 0 {
		f.record.Former.Admins = nil
	}
	f.record.Former.Manifests = slices.DeleteFunc(slices.Clone(f.record.Former.Manifests),
		func(m cluster.Manifest) bool { return slices.Contains(in.Pruned, m.SHA256) })
	f.record.Former.Addons = slices.DeleteFunc(slices.Clone(f.record.Former.Addons),
		func(m cluster.FormerAddon) bool { return slices.Contains(in.PrunedAddons, m.SHA256) })
	f.record.Pending = plan.Except(f.record.Pending, in.Done)
	return f.record, nil
}

// tell gives a group its settings. Its machines keep those of which they were made.
func (f *fakeFleet) tell(group string, in api.GroupInput) {
	had, told := f.told[group]
	f.told[group] = in
	for _, n := range f.nodes {
		if n.Group == group && told && n.made == "" {
			n.made = runbook.MachineSettings(had)
		}
	}
}

// tellAll gives all groups their recorded settings.
func (f *fakeFleet) tellAll() {
	for _, in := range (runbook.GroupInputs{Ref: demoRef, Spec: f.record.Spec}).All() {
		f.tell(in.Group, in)
	}
}

// ReplaceMember replaces a machine by one with the settings of the group and the versions of the record.
func (f *fakeFleet) ReplaceMember(_ context.Context, in temporalact.ReplaceInput) (temporalact.ReplaceResult, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.refuse != nil {
		if err := f.refuse("replace", in.Machine, 1); err != nil {
			return temporalact.ReplaceResult{}, err
		}
	}
	for _, n := range f.nodes {
		if n.Machine == in.Machine {
			f.log = append(f.log, "replace "+n.Name)
			f.drainsWith(in.Group, in.Drain)
			n.Machine, n.Name, n.made, n.zone = n.Machine+"n", n.Name+"n", runbook.MachineSettings(f.told[n.Group]), ""
			n.Talos, n.Schematic, n.Kubelet = f.record.Pinned.TalosVersion, f.record.Pinned.Schematic, f.record.Pinned.KubernetesVersion
			return temporalact.ReplaceResult{By: n.Name}, nil
		}
	}
	return temporalact.ReplaceResult{}, fault.New(fault.NotFound, "replace", "no member %s", in.Machine)
}

func (f *fakeFleet) WaitReplaced(_ context.Context, in temporalact.ReplaceInput) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.counts["gone "+in.Machine]++
	if f.refuse != nil {
		return f.refuse("gone", in.Machine, f.counts["gone "+in.Machine])
	}
	return nil
}

// setTarget removes the last machines of a group from its reports, unless the test refuses the request. A
// group ignores requests with a known id.
func (f *fakeFleet) setTarget(group string, arg any) {
	req, ok := arg.(api.ScaleRequest)
	f.counts[req.RequestID]++
	if !ok || f.counts[req.RequestID] > 1 {
		return
	}
	f.counts["size "+group]++
	f.log = append(f.log, fmt.Sprintf("size %s %d", group, *req.Target))
	if f.refuse != nil && f.refuse("size", group, f.counts["size "+group]) != nil {
		return
	}
	left := 0
	f.nodes = slices.DeleteFunc(f.nodes, func(n *fakeNode) bool {
		if n.Group == group {
			left++
		}
		return n.Group == group && left > *req.Target
	})
}

func (f *fakeFleet) ListOwned(context.Context, cloudact.ListOwnedInput) (activities.ListOwnedResult, error) {
	return activities.ListOwnedResult{Resources: []cloud.Resource{{Kind: cloud.KindSubnet, ID: "subnet-1"}}}, nil
}

func (f *fakeFleet) EnsureResource(_ context.Context, in cloudact.EnsureResourceInput) (cloud.ResourceResult, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.log = append(f.log, in.Step.Key+" "+in.Step.Kind)
	return cloud.ResourceResult{Resource: &cloud.Resource{Kind: in.Step.Kind, ID: "listener-1", Ready: true}}, nil
}

func (f *fakeFleet) ListMachines(_ context.Context, in cloudact.ListMachinesInput) ([]cloud.Machine, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	var out []cloud.Machine
	f.lists++
	for _, n := range f.nodes {
		if n.Group == in.Owner.Group && (f.lists > f.late || len(out) == 0 && f.lost == "") {
			out = append(out, cloud.Machine{Name: n.Name, Ref: cloud.MachineRef{ID: n.Machine}})
		}
	}
	return out, nil
}

func (f *fakeFleet) DeleteMachine(_ context.Context, in cloudact.DeleteMachineInput) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	at := slices.IndexFunc(f.nodes, func(n *fakeNode) bool { return n.Machine == in.Ref.ID })
	if at < 0 || f.nodes[at].Group != f.lost {
		return fault.New(fault.Internal, "delete machine", "%s is its group's", in.Ref.ID)
	}
	f.log = append(f.log, "delete "+f.nodes[at].Name)
	f.nodes = slices.Delete(f.nodes, at, at+1)
	return nil
}

func (f *fakeFleet) CordonNode(_ context.Context, in kubeact.CordonNodeInput) (kubeact.CordonNodeResult, error) {
	return kubeact.CordonNodeResult{UID: in.Name}, f.act("cordon", wire.UpgradeTarget{Node: cluster.NodeAddress{Name: in.Name}}, nil)
}

func (f *fakeFleet) FindLocalVolumes(context.Context, kubeact.FindLocalVolumesInput) (kubeact.FindLocalVolumesResult, error) {
	return kubeact.FindLocalVolumesResult{}, nil
}

func (f *fakeFleet) DeleteNode(_ context.Context, in kubeact.DeleteNodeInput) error {
	return f.act("forget", wire.UpgradeTarget{Node: cluster.NodeAddress{Name: in.Name}}, nil)
}
