package lifecycle

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"go.temporal.io/sdk/temporal"
	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/activities/backup"
	"github.com/ichor-project/ichor/activities/talosact"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/workflows/api"
	"github.com/ichor-project/ichor/workflows/runbook"
)

// Times of an import.
const (
	// importCheckTimeout is enough for the largest pool, also if no node answers.
	importCheckTimeout = 30 * time.Minute
	// importGroupsTimeout is how long the run waits for groups to report their nodes. They go on without it.
	importGroupsTimeout = 5 * time.Minute
	// importBackupPatience is how long a backup that fails is tried again.
	importBackupPatience = 2 * time.Minute
)

// ImportCluster records a cluster that runs already, from what the command ichor has stored. It changes no node, and nothing in Kubernetes.
// Node groups can reset machines, so they start only when the record is ready. Before that, a failure or a cancellation removes what the
// store has of the import. After that it is an ordinary cluster, whose missing groups ApplyCluster starts.
func ImportCluster(ctx workflow.Context, in api.ImportInput) (api.ImportResult, error) {
	ref := cluster.Ref{Name: in.Cluster.Metadata.Name, UID: in.UID}
	if ref.Name == "" || ref.UID == "" || in.Key == "" {
		return api.ImportResult{}, runbook.Fail(fault.Invalid, "cluster, uid and key: are required; start the import with: %s",
			remedy.Import(remedy.File, remedy.TalosconfigFile))
	}
	if err := runbook.CheckID(ctx, cluster.LifecycleID(ref.Name), api.TypeImportCluster); err != nil {
		return api.ImportResult{}, err
	}
	i := &importing{provision: &provision{}, spec: in.Cluster, of: talosact.ImportInput{Ref: ref, Key: in.Key}}
	i.Spec = in.Cluster.Spec
	prepare := []runbook.Phase{
		{Name: "check spec, open record", Do: i.open},
		{Name: "resolve versions and installer", Do: i.unlessImported(i.resolveSystem)},
		{Name: stepConfigs, Do: i.unlessImported(i.baseConfigs)},
		{Name: "compare every node with the spec", Do: i.unlessImported(i.compareNodes)},
		{Name: "claim the machines", Do: i.unlessImported(i.claim)},
		{Name: "back up etcd", Do: i.unlessImported(i.backUp)},
	}
	finish := []runbook.Phase{{Name: "record the cluster", Do: i.commit}, {Name: stepGroups, Do: i.adoptNodes}}
	if err := i.Begin(ctx, api.TypeImportCluster, ref, cluster.PhaseCreating, slices.Concat(prepare, finish)); err != nil {
		return api.ImportResult{}, err
	}
	err := cmp.Or(i.Sequential(ctx, prepare), ctx.Err())
	detached, _ := workflow.NewDisconnectedContext(ctx) // a cancellation would leave the cluster without its groups
	if err == nil {
		err = i.Sequential(detached, finish)
	}
	if err != nil {
		return api.ImportResult{}, i.discard(detached, err)
	}
	nodes := len(i.record.Nodes)
	return api.ImportResult{
		Cluster: ref, Endpoint: i.record.Endpoint, Nodes: nodes, Backup: i.backup,
		Message: fmt.Sprintf("cluster %q is imported, and none of its %d nodes was changed", ref.Name, nodes),
	}, nil
}

// importing is a running ImportCluster.
type importing struct {
	*provision
	spec   cluster.Cluster
	of     talosact.ImportInput
	record cluster.Record
	backup string
}

// unlessImported skips a step in a run that was started again.
func (i *importing) unlessImported(do func(workflow.Context) error) func(workflow.Context) error {
	return func(ctx workflow.Context) error {
		if !i.record.Importing() {
			return nil
		}
		return do(ctx)
	}
}

func (i *importing) open(ctx workflow.Context) error {
	rec, err := runbook.Call(ctx, &i.Caller, i.Short("check the spec, open the record"), runbook.A.Imports.OpenImport,
		talosact.OpenImportInput{ImportInput: i.of, Cluster: i.spec})
	if err == nil {
		i.record, i.Spec, i.pinned = rec, rec.Spec, rec.Pinned
		i.Phase(ctx, rec.Phase)
	}
	return err
}

// resolveSystem fails where a creation would wait for other credentials: a pool has none, and nothing is lost.
func (i *importing) resolveSystem(ctx workflow.Context) error {
	err := i.resolve(ctx)
	i.BlocksOnRefusal = false
	return err
}

func (i *importing) compareNodes(ctx workflow.Context) error {
	out, err := runbook.Call(ctx, &i.Caller, i.Waiting("compare every node with the spec", importCheckTimeout), runbook.A.Imports.CheckImport, i.of)
	switch problems := strings.Join(out.Problems, "; "); {
	case err != nil || problems == "":
		return err
	case out.Unreachable:
		return runbook.Fail(fault.Unavailable, "%s. Ichor connects to each node itself, not through a control plane; give the worker a route and "+
			"firewall rules to these ports, and %s", problems, remedy.Repeat())
	default:
		return runbook.Fail(fault.Conflict, "%s; %s", problems, remedy.Repeat())
	}
}

func (i *importing) claim(ctx workflow.Context) error {
	opts := i.Waiting("claim the machines", importCheckTimeout)
	opts.WaitForCancellation = true // the claims are freed after the last one was written
	return runbook.Do(ctx, &i.Caller, opts, runbook.A.Imports.ClaimImported, i.of)
}

// backUp stores the state in which Ichor has found the cluster, and proves that it can be read.
func (i *importing) backUp(ctx workflow.Context) error {
	opts := i.Transferring("back up etcd", importBackupPatience)
	opts.WaitForCancellation = true
	taken, err := runbook.Call(ctx, &i.Caller, opts, runbook.A.Backups.TakeBackup, backup.TakeBackupInput{Ref: i.Ref(), At: workflow.Now(ctx)})
	if err != nil {
		return err
	}
	opts.Summary = "verify the backup"
	checked, err := runbook.Call(ctx, &i.Caller, opts, runbook.A.Backups.CheckBackup, backup.CheckBackupInput{Ref: i.Ref(), Key: taken.Backup.Key})
	if err == nil && !checked.Backup.Proven() {
		err = runbook.Fail(fault.Invalid, "the backup from %s is damaged: %s", taken.Node, checked.Backup.Proof.Damage)
	}
	i.backup = taken.Backup.Key
	return err
}

func (i *importing) commit(ctx workflow.Context) error {
	rec, err := runbook.Call(ctx, &i.Caller, i.Short("record the cluster"), runbook.A.Imports.FinishImport, i.of)
	if err == nil {
		i.record, i.Spec = rec, rec.Spec
		i.Phase(ctx, rec.Phase)
	}
	return err
}

// adoptNodes starts the groups, which find their machines by the claims, and the schedules.
func (i *importing) adoptNodes(ctx workflow.Context) error {
	var names []string
	for _, id := range i.record.GroupWorkflows {
		names = append(names, runbook.GroupOf(id))
	}
	if err := i.OpenAccount(ctx, i.Spec.Cloud); err != nil {
		return err
	}
	if err := i.StartMissingGroups(ctx, i.record, names); err != nil || i.backup == "" {
		return err
	}
	ready := func() (n int) {
		for _, name := range names {
			for _, m := range i.Group(name).Members {
				if runbook.Ready(m) {
					n++
				}
			}
		}
		return n
	}
	all, err := runbook.Await(ctx, importGroupsTimeout, "wait for the groups to find their nodes", func() bool { return ready() >= len(i.record.Nodes) })
	if !all && err == nil {
		i.Note(ctx, "only %d of %d nodes are ready; see: %s", ready(), len(i.record.Nodes), remedy.Status(i.Ref().Name))
	}
	return err
}

// discard ends a run that failed or was cancelled, and returns its error with what is left.
func (i *importing) discard(ctx workflow.Context, cause error) error {
	i.Progress.Failure = runbook.FailureOf(cause)
	outcome := runbook.Advised{Text: "nothing was imported, and no node was changed"}
	switch err := discardImport(ctx, &i.Runbook, talosact.DiscardImportInput{ImportInput: i.of, Spec: i.spec.Spec}); {
	case err == nil && i.record.Importing():
		i.Phase(ctx, cluster.PhaseDeleted)
	case err == nil: // the name may be another cluster's
	case runbook.KindOf(err) == fault.Unsafe:
		outcome = runbook.Advise("the cluster is recorded, and no node was changed; see: %s", remedy.Status(i.Ref().Name))
	default:
		outcome = runbook.Advise("no node was changed, but the store still has the import (%s); remove it with: %s",
			runbook.Cause(err), remedy.FinishDeletion(i.Ref().Name))
	}
	i.Details(ctx)
	if temporal.IsCanceledError(cause) {
		return temporal.NewCanceledError(outcome.Text)
	}
	return runbook.Fail(runbook.KindOf(cause), "%s; %s", runbook.Cause(cause), outcome)
}

func discardImport(ctx workflow.Context, l *runbook.Runbook, in talosact.DiscardImportInput) error {
	return runbook.Do(ctx, &l.Caller, l.Short("remove the import from the store"), runbook.A.Imports.DiscardImport, in)
}

// deleteImport is the deletion of a cluster whose import has not finished. Its machines were never Ichor's.
func (d *deletion) deleteImport(ctx workflow.Context) error {
	if err := discardImport(ctx, d.Runbook, talosact.DiscardImportInput{ImportInput: talosact.ImportInput{Ref: d.Ref()}}); err != nil {
		return err
	}
	d.result.Message = fmt.Sprintf("the unfinished import of cluster %q is removed from the store; the cluster keeps running", d.Ref().Name)
	d.Phase(ctx, cluster.PhaseDeleted)
	return nil
}
