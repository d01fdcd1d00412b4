package upgrade

import (
	"slices"

	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/cluster"
	"github.com/ichor-project/ichor/internal/fault"
	"github.com/ichor-project/ichor/internal/plan"
	"github.com/ichor-project/ichor/workflows/api"
	"github.com/ichor-project/ichor/workflows/runbook"
)

// Steps of an upgrade that changes more than nodes.
const (
	stepAdmit    = "allow new administrators"
	stepZones    = "make subnets for new zones"
	stepGroups   = "create new groups"
	stepSettings = "apply the settings"
)

// settings changes the node groups and the administrators of a cluster.
type settings struct {
	*upgrade
	stages *stages
	// requests counts the requests to groups, for their ids.
	requests int
}

// pending reports whether groups or administrators have to change once all nodes are up to date.
func (s *settings) pending(ctx workflow.Context) bool {
	some := len(s.addedGroups())+len(s.removedGroups())+len(s.state.Joins)+len(s.resolved.Record.FormerAdmins) > 0
	return some && workflow.GetVersion(ctx, changeSettings, workflow.DefaultVersion, 1) >= 1
}

// addsAdministrators reports whether the wanted spec has administrators that the recorded one
// lacks.
func (s *settings) addsAdministrators(ctx workflow.Context) bool {
	have := s.resolved.Record.Spec.Network.AdminCIDRs
	some := slices.ContainsFunc(s.resolved.Spec.Network.AdminCIDRs, func(c string) bool { return !slices.Contains(have, c) })
	return some && workflow.GetVersion(ctx, changeSettings, workflow.DefaultVersion, 1) >= 1
}

// addsZones reports whether machines may be in zones in which the recorded spec has none.
func (s *settings) addsZones(ctx workflow.Context) bool {
	have := activities.InfrastructureSpec(s.Ref(), s.resolved.Record.Spec).Zones
	want := activities.InfrastructureSpec(s.Ref(), s.resolved.Spec).Zones
	some := slices.ContainsFunc(want, func(z string) bool { return !slices.Contains(have, z) })
	return some && workflow.GetVersion(ctx, changeZones, workflow.DefaultVersion, 1) >= 1
}

// opening names the step that changes the network before nodes, "" when it stays as it is.
func (s *settings) opening(ctx workflow.Context) string {
	switch {
	case s.addsAdministrators(ctx):
		return stepAdmit
	case s.addsZones(ctx):
		return stepZones
	}
	return ""
}

// openNetwork opens the endpoint to new administrators before nodes do, and makes the subnets of
// new zones. Former administrators lose access after all nodes were changed.
func (s *settings) openNetwork(ctx workflow.Context) error {
	if len(s.plan.Stages) > 0 && s.stages.control.takesTurns(ctx) {
		if err := s.stages.awaitStart(ctx, s.plan.Stages[0].Stage); err != nil {
			return err
		}
	}
	s.state.Begun = true
	_, err := s.network(ctx, false)
	return err
}

// network applies the wanted changes of the cluster's network, and returns all its resources.
func (s *settings) network(ctx workflow.Context, closes bool) ([]cloud.Resource, error) {
	out, err := runbook.Call(ctx, &s.Caller, s.Short("plan the network"), runbook.ACloud.PlanNetworkChange,
		activities.PlanNetworkChangeInput{Ref: s.Ref(), Spec: s.resolved.Spec, Close: closes})
	if err != nil {
		return nil, err
	}
	s.resolved.Record = out.Record
	owned, err := s.Owned(ctx)
	if err != nil {
		return nil, err
	}
	have := owned.Resources
	for _, step := range out.Steps {
		// An earlier run may have been stopped while it created this.
		ev := plan.CreateAttempt{Unanswered: true, SentAt: workflow.Now(ctx)}
		r, err := runbook.EnsureResource(ctx, &s.Caller, s.Spec.Cloud, cloud.EnsureResourceRequest{Owner: s.Owner(), Step: step, Have: have}, &ev)
		if err != nil {
			return nil, err
		}
		have = append(slices.DeleteFunc(have, func(o cloud.Resource) bool { return o.Kind == r.Kind && o.ID == r.ID }), r)
	}
	return have, nil
}

// resolveAllGroups renders the final configs of all groups of a spec, which also validates the patches of new
// ones.
func (s *settings) resolveAllGroups(ctx workflow.Context, spec cluster.Spec) (activities.PinnedStage, error) {
	return runbook.Call(ctx, &s.Caller, s.Short("render the configs of all groups"), runbook.AVersions.FreezeLeg,
		activities.PinStageInput{Ref: s.Ref(), Spec: spec, To: activities.VersionsOf(s.resolved.Pinned)})
}

// createsFirst reports whether new groups have to be created before machines are replaced.
func (s *settings) createsFirst(ctx workflow.Context) bool {
	some := len(s.addedGroups())+len(s.state.Joins) > 0
	return some && s.pending(ctx) && workflow.GetVersion(ctx, changeGroupsFirst, workflow.DefaultVersion, 1) >= 1
}

// createFirst creates new groups, and keeps those in the record that are removed later.
func (s *settings) createFirst(ctx workflow.Context) error {
	return s.createGroups(ctx, stepGroups, plan.WithRemovedGroups(s.Spec, s.resolved.Spec))
}

// createGroups records a spec, and creates the groups that are new in it.
func (s *settings) createGroups(ctx workflow.Context, step string, spec cluster.Spec) error {
	s.state.Begun = true
	var have []cloud.Resource
	if s.uncommitted() || len(s.addedGroups()) > 0 {
		want, err := s.resolveAllGroups(ctx, spec)
		if err != nil {
			return err
		}
		if len(s.addedGroups()) > 0 {
			if have, err = s.network(ctx, false); err != nil {
				return err
			}
			if slices.ContainsFunc(want.Pinned.Images(), func(f cluster.Pinned) bool { return f.ImageID == "" }) {
				if err := s.stages.newImage(ctx, &want); err != nil {
					return err
				}
			}
		}
		if err := s.stages.commitAndApply(ctx, &want); err != nil {
			return err
		}
	}
	return s.startGroups(ctx, step, have)
}

// applySettings records the wanted spec when all nodes are up to date. New groups start first, so
// that pods have a place to go; then removed groups are deleted, and last the access of former
// administrators ends.
func (s *settings) applySettings(ctx workflow.Context) error {
	if err := s.createGroups(ctx, stepSettings, s.resolved.Spec); err != nil {
		return err
	}
	for _, name := range s.removedGroups() {
		if err := s.removeGroup(ctx, name); err != nil {
			return runbook.Failed("remove group "+name, err)
		}
	}
	if former := s.resolved.Record.FormerAdmins; len(former) > 0 {
		if _, err := s.network(ctx, true); err != nil {
			return err
		}
		if err := s.updateSettledRecord(ctx, activities.SettleRecordInput{Admins: former}); err != nil {
			return err
		}
	}
	return s.stages.releaseFormer(ctx)
}

// commitOnly records a change that needs no work on nodes, such as bounds of groups or manifests.
func (s *settings) commitOnly(ctx workflow.Context) error {
	if s.pending(ctx) {
		return s.applySettings(ctx)
	}
	s.state.Begun = true
	return s.stages.commitAndApply(ctx, &s.finalStage)
}

// startGroups starts the workflows of new groups and waits until their nodes are ready. Their
// failed machines are tried again.
func (s *settings) startGroups(ctx workflow.Context, step string, have []cloud.Resource) error {
	for _, name := range s.state.Joins { // an earlier attempt has started them
		*s.Group(name) = runbook.GroupView{} // only reports after the signal count
		err := workflow.SignalExternalWorkflow(ctx, cluster.GroupID(s.Ref().Name, name), "", api.SignalAttach, api.GroupMessage{Cluster: s.Ref()}).Get(ctx, nil)
		if err != nil {
			return err
		}
	}
	for _, g := range s.addedGroups() {
		id := cluster.GroupID(s.Ref().Name, g.Name)
		if err := s.updateRecord(ctx, "record group "+g.Name, activities.RecordChange{GroupWorkflows: []string{id}}); err != nil {
			return err
		}
		rec := s.resolved.Record
		s.state.Joins = append(s.state.Joins, g.Name)
		inputs := runbook.GroupInputs{Ref: s.Ref(), Spec: rec.Spec, CloudContext: s.CloudContext, Pinned: rec.Pinned, Resources: have}
		if _, err := runbook.Launch(ctx, inputs.Worker(g)); err != nil {
			return err
		}
	}
	if len(s.state.Joins) == 0 {
		return nil
	}
	if err := s.WaitGroups(ctx, step, s.state.Joins, runbook.Ready); err != nil {
		return err
	}
	s.state.Joins = nil
	return nil
}

// maxParallelDrains limits the nodes of a removed group that are drained at the same time. Their
// PodDisruptionBudgets still apply.
const maxParallelDrains = 10

// removeGroup drains the nodes of a group and deletes it. It pauses the group first, or the
// autoscaler would add nodes to it for the evicted pods.
func (s *settings) removeGroup(ctx workflow.Context, name string) error {
	id := cluster.GroupID(s.Ref().Name, name)
	err := workflow.SignalExternalWorkflow(ctx, id, "", api.SignalPause, api.ScaleRequest{
		RequestID: workflow.GetInfo(ctx).OriginalRunID + "-remove-" + name, Cluster: s.Ref(), Reason: "the group is being removed",
	}).Get(ctx, nil)
	if err != nil && !runbook.IsNotRunning(err) {
		return err
	}
	nodes, err := s.drainGroup(ctx, name)
	if err != nil {
		return err
	}
	s.CreatesPending = false
	if err := s.EndGroup(ctx, name, "it was removed from the cluster's spec"); err != nil {
		return err
	}
	if err := s.clearGroup(ctx, name); err != nil {
		return err
	}
	for _, n := range nodes {
		if err := runbook.Do(ctx, &s.Caller, s.Short("delete the Node object "+n.Name), runbook.AKube.DeleteNode, n); err != nil {
			return err
		}
	}
	delete(s.Groups, name)
	return s.updateSettledRecord(ctx, activities.SettleRecordInput{Groups: []string{name}})
}

// clearGroup deletes the remaining machines of a group that has ended. If its workflow did not run,
// creates may still take effect.
func (s *settings) clearGroup(ctx workflow.Context, name string) error {
	for range runbook.MaxCleanups {
		ev := plan.CreateAttempt{Unanswered: s.CreatesPending, SentAt: workflow.Now(ctx)}
		left, err := runbook.Find(ctx, &s.Caller, &ev, func(ctx workflow.Context, _ bool) (*[]cloud.Machine, error) {
			out, err := s.machinesOf(ctx, name)
			if err != nil || len(out) == 0 {
				return nil, err
			}
			return &out, nil
		})
		if err != nil || left == nil {
			return err
		}
		for _, m := range *left {
			err := runbook.Do(ctx, &s.Caller, s.Waiting("delete "+m.Name, s.Timing().Delete), runbook.ACloud.DeleteMachine,
				activities.DeleteMachineInput{Cloud: s.Spec.Cloud, Ref: m.Ref})
			if err != nil {
				return err
			}
		}
		if err := runbook.Sleep(ctx, s.Timing().Backoff, "list the remaining resources again"); err != nil {
			return err
		}
	}
	return runbook.Fail(fault.Conflict, "machines of %s keep appearing", name)
}

func (s *settings) machinesOf(ctx workflow.Context, group string) ([]cloud.Machine, error) {
	return runbook.Call(ctx, &s.Caller, s.Short("look for machines of "+group), runbook.ACloud.ListMachines,
		activities.ListMachinesInput{Cloud: s.Spec.Cloud, Owner: cloud.Owner{Cluster: s.Ref(), Group: group}})
}

// drainGroup drains the nodes of a group, and repeats this until no other has joined: a paused
// group finishes its creates in progress.
func (s *settings) drainGroup(ctx workflow.Context, group string) ([]activities.DeleteNodeInput, error) {
	var done []activities.DeleteNodeInput
	for {
		machines, err := s.machinesOf(ctx, group)
		if err != nil {
			return nil, err
		}
		nodes, err := s.cordon(ctx, slices.DeleteFunc(machines, func(m cloud.Machine) bool {
			return slices.ContainsFunc(done, func(n activities.DeleteNodeInput) bool { return n.Name == m.Name })
		}))
		if err != nil || len(nodes) == 0 {
			return done, err
		}
		if err := runbook.ForEach(ctx, "drain", maxParallelDrains, nodes, func(ctx workflow.Context, n activities.DeleteNodeInput) error {
			return runbook.Failed("drain "+n.Name, s.drainForGood(ctx, group, n.Name, n.Machines))
		}); err != nil {
			return nil, err
		}
		done = append(done, nodes...)
	}
}

// drainForGood drains a node whose machine is deleted next.
func (u *upgrade) drainForGood(ctx workflow.Context, group, node string, machines []string) error {
	opts := u.Waiting("drain "+node, drainLimit(u.in.Strategy, u.Timing()))
	settings := u.in.Strategy.DrainOverride(u.Spec, group)
	if _, named := u.in.Strategy.Of(group); named && !u.isWanted(group) {
		settings = new(u.in.Strategy.DrainOf(group)) // also the defaults, which the spec has for a group that it lacks
	}
	out, err := runbook.Call(ctx, &u.Caller, opts, runbook.AKube.DrainNode, activities.DrainNodeInput{
		Kube: activities.KubeTarget{Ref: u.Ref()}, Name: node, Machines: machines, Group: group, Drain: settings,
	})
	u.warnOfDrain(node, out.Note)
	return err
}

// warnOfDrain puts the note of a drain, if it has one, into the report.
func (u *upgrade) warnOfDrain(node, note string) {
	if note != "" {
		u.warnings = append(u.warnings, plan.Refusal{Field: node, Reason: note})
	}
}

// cordon cordons the nodes of all machines before the first is drained, so that no pod moves from
// one to the next. It returns the existing nodes.
func (s *settings) cordon(ctx workflow.Context, machines []cloud.Machine) ([]activities.DeleteNodeInput, error) {
	var out []activities.DeleteNodeInput
	for _, m := range machines {
		n := activities.DeleteNodeInput{Ref: s.Ref(), Name: m.Name}
		if m.ProviderID != "" {
			n.Machines = []string{m.ProviderID}
		}
		node, err := runbook.Call(ctx, &s.Caller, s.Short("cordon "+m.Name), runbook.AKube.CordonNode,
			activities.CordonNodeInput{Kube: activities.KubeTarget{Ref: n.Ref}, Name: n.Name, Machines: n.Machines})
		if err != nil {
			return nil, err
		}
		if n.UID = node.UID; n.UID != "" { // it has joined
			out = append(out, n)
		}
	}
	return out, nil
}
