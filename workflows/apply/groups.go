package apply

import (
	"slices"

	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/activities/cloudact"
	"github.com/ichor-project/ichor/activities/kubeact"
	"github.com/ichor-project/ichor/activities/versionact"
	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/internal/model/plan/upgradeplan"
	"github.com/ichor-project/ichor/workflows/api"
	"github.com/ichor-project/ichor/workflows/runbook"
)

// Steps of an upgrade that changes more than nodes.
const (
	stepGroups   = "create new groups"
	stepSettings = "apply the settings"
)

// settings records the wanted spec, and creates and removes node groups.
type settings struct {
	*scope
	network *network
	drains  *drains
}

// differ reports whether the record lacks the wanted spec, or groups or administrators have to change.
func (s *settings) differ(workflow.Context) bool {
	return s.Cluster.Uncommitted() || s.pending()
}

// pending reports whether groups or administrators have to change once all nodes are up to date.
func (s *settings) pending() bool {
	return len(s.Cluster.AddedGroups())+len(s.Cluster.RemovedGroups())+len(s.State.JoiningGroups)+len(s.Cluster.Resolved.Record.Former.Admins) > 0
}

// resolveAllGroups renders the final configs of all groups of a spec, which also validates the patches of new
// ones.
func (s *settings) resolveAllGroups(ctx workflow.Context, spec cluster.Spec) (wire.PinnedStage, error) {
	return runbook.Call(ctx, &s.Book.Caller, s.Book.Short("render the configs of all groups"), runbook.A.Versions.FreezeLeg,
		versionact.PinStageInput{Ref: s.Book.Ref(), Spec: spec, To: activities.VersionsOf(s.Cluster.Resolved.Pinned)})
}

// createsFirst reports whether new groups have to be created before machines are replaced.
func (s *settings) createsFirst(workflow.Context) bool {
	return len(s.Cluster.AddedGroups())+len(s.State.JoiningGroups) > 0
}

// createFirst creates new groups, and keeps those in the record that are removed later.
func (s *settings) createFirst(ctx workflow.Context) error {
	return s.createGroups(ctx, stepGroups, upgradeplan.WithRemovedGroups(s.Book.Spec, s.Cluster.Resolved.Spec))
}

// createGroups records a spec, and creates the groups that are new in it.
func (s *settings) createGroups(ctx workflow.Context, step string, spec cluster.Spec) error {
	s.State.Begun = true
	var have []cloud.Resource
	if s.Cluster.Uncommitted() || len(s.Cluster.AddedGroups()) > 0 {
		want, err := s.resolveAllGroups(ctx, spec)
		if err != nil {
			return err
		}
		if len(s.Cluster.AddedGroups()) > 0 {
			if have, err = s.network.change(ctx, false); err != nil {
				return err
			}
			if slices.ContainsFunc(want.Pinned.Images(), func(f cluster.Pinned) bool { return f.ImageID == "" }) {
				if err := s.stages.NewImage(ctx, &want); err != nil {
					return err
				}
			}
		}
		if err := s.stages.CommitAndApply(ctx, &want); err != nil {
			return err
		}
	}
	return s.startGroups(ctx, step, have)
}

// applySettings records the wanted spec when all nodes are up to date. New groups start first, so
// that pods have a place to go; then removed groups are deleted, and last the access of former
// administrators ends.
func (s *settings) applySettings(ctx workflow.Context) error {
	if err := s.awaitFirstRemoval(ctx); err != nil {
		return err
	}
	if err := s.createGroups(ctx, stepSettings, s.Cluster.Resolved.Spec); err != nil {
		return err
	}
	for _, name := range s.Cluster.RemovedGroups() {
		if err := s.removeGroup(ctx, name); err != nil {
			return runbook.Failed("remove group "+name, err)
		}
	}
	if err := s.network.close(ctx); err != nil {
		return err
	}
	return s.stages.ReleaseFormer(ctx)
}

// awaitFirstRemoval waits for the turn of the first removed group while the record still has it, so that it is scaled and repaired
// meanwhile. New groups and other settings wait for no window and no approval.
func (s *settings) awaitFirstRemoval(ctx workflow.Context) error {
	removed := s.Cluster.RemovedGroups()
	if len(removed) == 0 {
		return nil
	}
	if s.control.MayDelayNodes() {
		if err := s.createGroups(ctx, stepSettings, upgradeplan.WithRemovedGroups(s.Book.Spec, s.Cluster.Resolved.Spec)); err != nil {
			return err
		}
	}
	return s.removalOf(removed[0]).AwaitAdmission(ctx)
}

func (s *settings) removalOf(group string) *runbook.Disruption {
	return s.control.Disruption("remove group "+group, "remove group "+group)
}

// commitOnly records a change that needs no work on nodes, such as bounds of groups or manifests.
func (s *settings) commitOnly(ctx workflow.Context) error {
	if s.pending() {
		return s.applySettings(ctx)
	}
	s.State.Begun = true
	return s.stages.CommitAndApply(ctx, &s.Cluster.Final)
}

// startGroups starts the workflows of new groups and waits until their nodes are ready. Their
// failed machines are tried again.
func (s *settings) startGroups(ctx workflow.Context, step string, have []cloud.Resource) error {
	for _, name := range s.State.JoiningGroups { // an earlier attempt has started them
		*s.Book.Group(name) = runbook.GroupView{} // only reports after the signal count
		id := cluster.GroupID(s.Book.Ref().Name, name)
		err := workflow.SignalExternalWorkflow(ctx, id, "", api.SignalAttach, api.GroupMessage{Cluster: s.Book.Ref()}).Get(ctx, nil)
		if err != nil {
			return err
		}
	}
	for _, g := range s.Cluster.AddedGroups() {
		id := cluster.GroupID(s.Book.Ref().Name, g.Name)
		if err := s.Cluster.UpdateRecord(ctx, "record group "+g.Name, activities.RecordChange{GroupWorkflows: []string{id}}); err != nil {
			return err
		}
		rec := s.Cluster.Resolved.Record
		s.State.JoiningGroups = append(s.State.JoiningGroups, g.Name)
		inputs := runbook.GroupInputs{Ref: s.Book.Ref(), Spec: rec.Spec, CloudContext: s.Book.CloudContext, Pinned: rec.Pinned, Resources: have}
		if _, err := runbook.Launch(ctx, inputs.Worker(g)); err != nil {
			return err
		}
		s.Cluster.Ended = slices.DeleteFunc(s.Cluster.Ended, func(name string) bool { return name == g.Name })
	}
	if len(s.State.JoiningGroups) == 0 {
		return nil
	}
	if err := s.Book.WaitGroups(ctx, step, s.State.JoiningGroups, runbook.Ready); err != nil {
		return err
	}
	s.State.JoiningGroups = nil
	return nil
}

// maxParallelDrains limits the nodes of a removed group that are drained at the same time. Their
// PodDisruptionBudgets still apply.
const maxParallelDrains = 10

// removeGroup drains the nodes of a group and deletes it. It pauses the group first, or the
// autoscaler would add nodes to it for the evicted pods.
func (s *settings) removeGroup(ctx workflow.Context, name string) error {
	id := cluster.GroupID(s.Book.Ref().Name, name)
	err := workflow.SignalExternalWorkflow(ctx, id, "", api.SignalPause, api.ScaleRequest{
		RequestID: workflow.GetInfo(ctx).OriginalRunID + "-remove-" + name, Cluster: s.Book.Ref(), Reason: "the group is being removed",
		Removal: true,
	}).Get(ctx, nil)
	if err != nil && !runbook.IsNotRunning(err) {
		return err
	}
	var nodes []kubeact.DeleteNodeInput
	x := s.removalOf(name)
	if err := x.Run(ctx, func() (err error) {
		if nodes, err = s.drainGroup(ctx, x, name); err != nil {
			return err
		}
		s.Book.CreatesPending = false
		return s.Book.EndGroup(ctx, x, name, "it was removed from the cluster's spec")
	}); err != nil {
		return err
	}
	if err := s.clearGroup(ctx, x, name); err != nil {
		return err
	}
	for _, n := range nodes {
		if err := runbook.Do(ctx, &s.Book.Caller, s.Book.Short("delete the Node object "+n.Name), runbook.A.Kube.DeleteNode, n); err != nil {
			return err
		}
	}
	delete(s.Book.Groups, name)
	return s.Cluster.UpdateSettledRecord(ctx, activities.SettleRecordInput{Groups: []string{name}})
}

// clearGroup deletes the remaining machines of a group that has ended. If its workflow did not run,
// creates may still take effect.
func (s *settings) clearGroup(ctx workflow.Context, x *runbook.Disruption, name string) error {
	for range runbook.MaxCleanups {
		ev := plan.CreateAttempt{Unanswered: s.Book.CreatesPending, SentAt: workflow.Now(ctx)}
		left, err := runbook.Find(ctx, &s.Book.Caller, &ev, func(ctx workflow.Context, _ bool) (*[]cloud.Machine, error) {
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
			err := runbook.DoDisruptive(ctx, x, s.Book.Waiting("delete "+m.Name, s.Book.Timing().Delete), runbook.A.Cloud.DeleteMachine,
				cloudact.DeleteMachineInput{Cloud: s.Book.Spec.Cloud, Ref: m.Ref})
			if err != nil {
				return err
			}
		}
		if err := runbook.Sleep(ctx, s.Book.Timing().Backoff, "list the remaining resources again"); err != nil {
			return err
		}
	}
	return runbook.Fail(fault.Conflict, "machines of %s keep appearing", name)
}

func (s *settings) machinesOf(ctx workflow.Context, group string) ([]cloud.Machine, error) {
	return runbook.Call(ctx, &s.Book.Caller, s.Book.Short("find machines of "+group), runbook.A.Cloud.ListMachines,
		cloudact.ListMachinesInput{Cloud: s.Book.Spec.Cloud, Owner: cloud.Owner{Cluster: s.Book.Ref(), Group: group}})
}

// drainGroup drains the nodes of a group, and repeats this until no other has joined: a paused
// group finishes its creates in progress.
func (s *settings) drainGroup(ctx workflow.Context, x *runbook.Disruption, group string) ([]kubeact.DeleteNodeInput, error) {
	var done []kubeact.DeleteNodeInput
	for {
		machines, err := s.machinesOf(ctx, group)
		if err != nil {
			return nil, err
		}
		nodes, err := s.cordon(ctx, x, slices.DeleteFunc(machines, func(m cloud.Machine) bool {
			return slices.ContainsFunc(done, func(n kubeact.DeleteNodeInput) bool { return n.Name == m.Name })
		}))
		if err != nil || len(nodes) == 0 {
			return done, err
		}
		if err := runbook.ForEach(ctx, "drain", maxParallelDrains, nodes, func(ctx workflow.Context, n kubeact.DeleteNodeInput) error {
			return runbook.Failed("drain "+n.Name, s.drains.forGood(ctx, x, group, n.Name, n.Machines))
		}); err != nil {
			return nil, err
		}
		done = append(done, nodes...)
	}
}

// cordon cordons the nodes of all machines before the first is drained, so that no pod moves from
// one to the next. It returns the existing nodes.
func (s *settings) cordon(ctx workflow.Context, x *runbook.Disruption, machines []cloud.Machine) ([]kubeact.DeleteNodeInput, error) {
	var out []kubeact.DeleteNodeInput
	for _, m := range machines {
		n := kubeact.DeleteNodeInput{Ref: s.Book.Ref(), Name: m.Name}
		if m.ProviderID != "" {
			n.Machines = []string{m.ProviderID}
		}
		node, err := s.drains.cordon(ctx, x, m.Ref.Owner.Group, n.Name, n.Machines)
		if err != nil {
			return nil, err
		}
		if n.UID = node.UID; n.UID != "" { // it has joined
			out = append(out, n)
		}
	}
	return out, nil
}
