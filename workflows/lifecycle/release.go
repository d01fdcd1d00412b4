package lifecycle

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"go.temporal.io/sdk/temporal"
	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/activities/backup"
	"github.com/ichor-project/ichor/activities/cloudact"
	"github.com/ichor-project/ichor/activities/temporalact"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/workflows/api"
	"github.com/ichor-project/ichor/workflows/runbook"
)

// ReleaseCluster makes Ichor stop managing a cluster. It sends nothing to nodes, Kubernetes or node groups, and only reads the cloud. The
// cluster's keys and backups stay in the store. It works without the cloud and without groups, and finishes an earlier run.
//
// The workflows stop before the record changes: a worker of an earlier release cannot read the record afterwards, and its group would
// take that for a failure of its machines. They stop again after it, when nothing can start another.
func ReleaseCluster(ctx workflow.Context, in api.ReleaseInput) (api.ReleaseResult, error) {
	if err := runbook.CheckID(ctx, cluster.LifecycleID(in.Name), api.TypeReleaseCluster); err != nil {
		return api.ReleaseResult{}, err
	}
	r := &release{Runbook: &runbook.Runbook{}, uid: in.UID}
	read := []runbook.Phase{
		{Name: "find the cluster", Do: r.find},
		{Name: "read the node groups", Do: r.unlessReleased(r.readGroups)},
	}
	change := []runbook.Phase{
		{Name: "stop scaling and repair", Do: r.unlessReleased(r.stopWorkflows)},
		{Name: "list the cloud resources", Do: r.unlessReleased(r.listResources)},
		{Name: "record the cluster as unmanaged", Do: r.unlessReleased(r.recordRelease)},
		{Name: "end schedules and workflows", Do: r.endWork},
		{Name: "copy the record to the backups", Do: r.copyRecord},
		{Name: "finish the handover", Do: r.finish},
	}
	if err := r.Begin(ctx, api.TypeReleaseCluster, cluster.Ref{Name: in.Name}, cluster.PhaseReady, slices.Concat(read, change)); err != nil {
		return api.ReleaseResult{}, err
	}
	err := cmp.Or(r.Sequential(ctx, read), ctx.Err())
	if err == nil {
		detached, _ := workflow.NewDisconnectedContext(ctx) // a cancellation would leave the cluster without its groups
		err = r.Sequential(detached, change)
	}
	if err != nil {
		r.Progress.Failure = runbook.FailureOf(err)
		r.Details(ctx)
		return api.ReleaseResult{}, err
	}
	message := fmt.Sprintf("cluster %q is unmanaged: it keeps running, and Ichor no longer manages it", in.Name)
	return api.ReleaseResult{Cluster: r.Ref(), Message: message, Released: r.had}, nil
}

// release is a running ReleaseCluster.
type release struct {
	*runbook.Runbook
	uid    string         // of the cluster that is meant; may be empty
	record cluster.Record // as it was before the run
	had    cluster.Released
	// later are notes from after the record was written.
	later []string
}

// unlessReleased skips a step that an earlier run has done.
func (r *release) unlessReleased(do func(workflow.Context) error) func(workflow.Context) error {
	return func(ctx workflow.Context) error {
		if r.record.Phase == cluster.PhaseReleased {
			return nil
		}
		return do(ctx)
	}
}

// briefly has the options for a call without which the release goes on.
func (r *release) briefly(summary string) workflow.ActivityOptions {
	opts := r.Short(summary)
	opts.RetryPolicy = &temporal.RetryPolicy{InitialInterval: 2 * time.Second, MaximumAttempts: 3}
	return opts
}

func (r *release) note(format string, args ...any) {
	r.had.Notes = append(r.had.Notes, fmt.Sprintf(format, args...))
}

func (r *release) find(ctx workflow.Context) error {
	rec, err := runbook.Call(ctx, &r.Caller, r.Short("read the record"), runbook.A.Records.GetRecord, activities.GetRecordInput{Name: r.Ref().Name})
	switch {
	case runbook.KindOf(err) == fault.NotFound:
		return runbook.Fail(fault.NotFound, "the store has no record of a cluster %q", r.Ref().Name)
	case err != nil:
		return err
	case r.uid != "" && r.uid != rec.Ref.UID:
		return runbook.Fail(fault.Conflict, "the request is for a different cluster named %q than the one with uid %s; nothing was changed",
			rec.Ref.Name, rec.Ref.UID)
	}
	if why := rec.Unreleasable(); why != "" {
		return runbook.Fail(fault.Conflict, "%s", why)
	}
	r.record, r.had, r.Spec, r.Progress.Cluster = rec, rec.Released, rec.Spec, rec.Ref
	r.Phase(ctx, rec.Phase)
	return nil
}

// readGroups lists the nodes of the groups that answer, and notes those that are coming or going.
func (r *release) readGroups(ctx workflow.Context) error {
	ids := r.record.GroupWorkflows
	return runbook.ForEach(ctx, "read group", len(ids), ids, func(ctx workflow.Context, id string) error {
		group := runbook.GroupOf(id)
		state, err := runbook.Call(ctx, &r.Caller, r.briefly("read group "+group), runbook.A.Groups.ReadGroup,
			temporalact.ReadGroupInput{Ref: r.Ref(), Group: group})
		if err != nil && runbook.KindOf(err) != fault.NotFound {
			r.note("group %s did not answer, so it may have been adding or removing nodes: %s", group, runbook.MessageOf(err))
		}
		for _, m := range slices.Concat(state.Members, state.Leaving) {
			if m.Address != "" {
				r.had.Nodes = append(r.had.Nodes, cluster.ReleasedNode{Name: m.Name, Group: group, Role: m.Role, Address: m.Address, Private: m.Private})
			}
		}
		for _, m := range state.Members {
			if m.Phase != string(api.MemberReady) {
				r.note("node %s was %s: its machine may exist without having joined the cluster", cmp.Or(m.Name, m.ID), m.Phase)
			}
		}
		for _, m := range state.Leaving {
			r.note("node %s was being removed: unless it is gone, it stays and may be cordoned", m.Name)
		}
		return ctx.Err()
	})
}

func (r *release) stopWorkflows(ctx workflow.Context) error {
	in := temporalact.StopWorkflowsInput{Ref: r.Ref()}
	for _, n := range r.had.Nodes {
		in.Nodes = append(in.Nodes, n.Name)
	}
	out, err := runbook.Call(ctx, &r.Caller, r.Short("terminate the cluster's workflows"), runbook.A.Locks.StopWorkflows, in)
	for _, node := range out.Interrupted {
		r.note("node %s was being changed: it may be cordoned, or change at its next reboot", node)
	}
	return err
}

// listResources adds what the cloud has with the cluster's tags. It knows the machines of groups that do not run, too.
func (r *release) listResources(ctx workflow.Context) error {
	owned, err := runbook.Call(ctx, &r.Caller, r.briefly("list the cluster's resources"), runbook.A.Cloud.ListOwned,
		cloudact.ListOwnedInput{Cloud: r.Spec.Cloud, Owner: r.Owner()})
	if err != nil {
		r.note("the cloud did not list the cluster's machines and resources, which are tagged with its uid %s: %s", r.Ref().UID, runbook.MessageOf(err))
	}
	for _, m := range owned.Machines {
		node := cluster.ReleasedNode{Name: m.Name, Group: m.Ref.Owner.Group, Role: m.Role, Address: m.Address(), Private: m.Private, CloudID: m.Ref.Cloud}
		if i := slices.IndexFunc(r.had.Nodes, func(n cluster.ReleasedNode) bool { return n.Name == m.Name && n.CloudID == "" }); i >= 0 {
			r.had.Nodes[i].CloudID = node.CloudID
		} else {
			r.had.Nodes = append(r.had.Nodes, node)
		}
	}
	for _, o := range owned.Resources {
		r.had.Resources = append(r.had.Resources, cluster.ReleasedResource{Kind: o.Kind, Name: o.Name, ID: o.ID})
	}
	for _, i := range owned.Images {
		r.had.Resources = append(r.had.Resources, cluster.ReleasedResource{Kind: "image", Name: i.Name, ID: i.ID})
	}
	for _, p := range r.record.Policies {
		r.had.Resources = append(r.had.Resources, cluster.ReleasedResource{Kind: "policy attachment", Name: p.Role, ID: p.Policy})
	}
	if has := r.record.Roles; has.MayExist || has.Issuer {
		r.note("its IAM roles and instance profiles (path /ichor/%s/) stay, as do its OIDC provider and that one's bucket", r.Ref().UID)
	}
	return nil
}

func (r *release) recordRelease(ctx workflow.Context) error {
	r.had.At = workflow.Now(ctx).UTC()
	slices.SortStableFunc(r.had.Nodes, func(a, b cluster.ReleasedNode) int { return cmp.Compare(a.Name, b.Name) })
	err := runbook.Do(ctx, &r.Caller, r.Short("record the cluster as unmanaged"), runbook.A.Records.ReleaseRecord,
		activities.ReleaseRecordInput{Ref: r.Ref(), Released: r.had})
	if err == nil {
		r.Phase(ctx, cluster.PhaseReleased)
	}
	return err
}

func (r *release) endWork(ctx workflow.Context) error {
	if err := endSweeps(ctx, r.Runbook); err != nil {
		return err
	}
	return r.stopWorkflows(ctx)
}

// copyRecord keeps a recovery from taking the cluster back after the loss of the store.
func (r *release) copyRecord(ctx workflow.Context) error {
	err := runbook.Do(ctx, &r.Caller, r.briefly("copy the record to the backups"), runbook.A.Backups.CopyReleasedRecord,
		backup.CopyReleasedRecordInput{Ref: r.Ref()})
	if err != nil {
		r.later = append(r.later, "the copy of the record beside the backups does not show the handover: "+runbook.MessageOf(err))
	}
	return nil
}

func (r *release) finish(ctx workflow.Context) (err error) {
	r.had, err = runbook.Call(ctx, &r.Caller, r.Short("finish the handover"), runbook.A.Records.FinishRelease, activities.FinishReleaseInput{Ref: r.Ref()})
	r.had.Notes = append(r.had.Notes, r.later...)
	return err
}
