package apply

import (
	"errors"
	"slices"
	"strings"
	"time"

	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/activities/datastore"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/internal/model/plan/driftplan"
	"github.com/ichor-project/ichor/internal/model/plan/upgradeplan"
	"github.com/ichor-project/ichor/workflows/api"
	"github.com/ichor-project/ichor/workflows/runbook"
	"github.com/ichor-project/ichor/workflows/upgrade"
)

const stepDatabase = "connect control planes to the database"

const (
	// databaseWithin limits a comparison, in which each database and node may be silent.
	databaseWithin = 5 * time.Minute
	// kinePatience is how long a control plane may need for a new pod, before people are told.
	kinePatience = 2 * time.Minute
	// downPatience takes its place for one that was down already. Its kubelet may report through an API server whose turn comes later.
	downPatience = 30 * time.Second
	// kineAttempts limits the calls of a control plane that has just answered.
	kineAttempts = 3
)

// errLost ends the wait for a turn.
var errLost = errors.New("control planes have lost their database")

// database gives control planes the wanted URL, CA and image of kine. It needs no Kubernetes API, which a former URL takes down. It never sets
// UpgradeState.Begun, so its failure ends the run: the fix may be another value of a reference, for which no file supersedes a blocked run.
type database struct {
	*scope
	planner *planner

	// found is the last comparison.
	found datastore.Comparison
}

func (d *database) isUsed(workflow.Context) bool { return d.Cluster.Resolved.Spec.HasDatabase() }

func (d *database) input() datastore.DatabaseInput {
	return datastore.DatabaseInput{Ref: d.Book.Ref(), Kine: d.Cluster.Resolved.Spec.Kine}
}

// connect checks the database, and changes the record and the control planes if they differ.
func (d *database) connect(ctx workflow.Context) error {
	return d.Book.Step(ctx, stepDatabase, func(ctx workflow.Context) error {
		for {
			if err := d.change(ctx); !errors.Is(err, errLost) {
				return err
			}
		}
	})
}

func (d *database) change(ctx workflow.Context) (err error) {
	d.found, err = runbook.Call(ctx, &d.Book.Caller, d.Book.Waiting("check the database", databaseWithin), runbook.A.Datastore.CompareDatabase,
		datastore.CompareDatabaseInput{DatabaseInput: d.input()})
	if w := d.found.Warning; w != nil && !slices.Contains(d.Warnings, *w) {
		d.Warnings = append(d.Warnings, *w)
	}
	if err != nil || d.PlanOnly {
		d.plan()
		return err
	}
	steps := upgradeplan.KineSteps(d.found.Nodes)
	if err := d.refuse(); err != nil || len(steps)+len(d.found.Changes) == 0 {
		return err
	}
	if d.planner.driftOnly {
		return runbook.Fail(fault.Conflict, "drift correction does not change nodes, but control planes need other settings of kine; to do that: %s",
			driftplan.RemedyApply)
	}
	// Until the first turn nothing is recorded, so that new control planes do not get what may still be withdrawn.
	if i := slices.IndexFunc(steps, func(s upgradeplan.KineStep) bool { return s.Reason != "" }); i >= 0 {
		if err := d.awaitAdmission(ctx, d.disruption(steps[i])); err != nil {
			return err
		}
	}
	if err := d.record(ctx); err != nil {
		return err
	}
	for _, s := range upgradeplan.KineSteps(d.found.Nodes) {
		if err := d.take(ctx, s); err != nil {
			return err
		}
	}
	return nil
}

// problem returns why the cluster does not get the wanted settings; nil if it does.
func (d *database) problem() *plan.Refusal {
	if rec := d.Cluster.Resolved.Record; d.found.Problem == nil && rec.RestoresReplica() {
		return &plan.Refusal{Field: "spec.datastore", Reason: string(plan.FinishRestore(rec))}
	}
	nodes := d.found.Nodes
	if d.found.Problem == nil && len(nodes) == 1 && nodes[0].Differs && !nodes[0].IsDown() && !d.Strategy.SingleControlPlane {
		return &plan.Refusal{
			Field: "spec.updates.singleControlPlane",
			Reason: "the cluster has one control plane, so the Kubernetes API will be down while kine restarts; set this field to true, " +
				"or allow it once with --single-control-plane",
		}
	}
	return d.found.Problem
}

// refuse lets a source try again, since the database and the value of a reference change without a commit.
func (d *database) refuse() error {
	switch p := d.problem(); {
	case p == nil:
		return nil
	case d.found.Problem == nil:
		return runbook.Fail(fault.Unsafe, "%s: %s", p.Field, p.Reason)
	default:
		return runbook.FailFor(fault.Unsafe, fault.Unhealthy, "%s: %s", p.Field, p.Reason)
	}
}

// record records the settings, and resolves the rest of the change for that record.
func (d *database) record(ctx workflow.Context) (err error) {
	opts := d.Book.Waiting("record the database", databaseWithin)
	opts.RetryPolicy.NonRetryableErrorTypes, opts.WaitForCancellation = []string{string(fault.Conflict)}, true
	if d.found, err = runbook.Call(ctx, &d.Book.Caller, opts, runbook.A.Datastore.RecordDatabase, d.input()); err != nil {
		return err
	}
	if d.found.Problem != nil {
		return d.refuse()
	}
	d.State.KineRecorded = true
	for _, n := range d.found.Nodes {
		if n.Problem != "" {
			d.Book.Note(ctx, "%s keeps its previous settings of kine (%s); when it answers again, run: %s", n.Node.Name, n.Problem, driftplan.RemedyApply)
		}
	}
	return d.planner.resolve(ctx)
}

// take does one step. Only one that proves its control plane can fail.
func (d *database) take(ctx workflow.Context, s upgradeplan.KineStep) error {
	in := datastore.KineInput{Ref: d.Book.Ref(), Node: s.Node}
	var err error
	if s.Reason != "" {
		x := d.disruption(s)
		if err := d.awaitAdmission(ctx, x); err != nil {
			return err
		}
		d.Book.SetDetail(ctx, stepDatabase, "restart kine on %s", s.Node.Name)
		opts := d.Book.Short("restart kine on " + s.Node.Name)
		opts.RetryPolicy.MaximumAttempts = kineAttempts
		if err = runbook.DoDisruptive(ctx, x, opts, runbook.A.Datastore.RestartKine, in); err == nil {
			d.State.Reconnected = union(d.State.Reconnected, []string{s.Node.Name})
		}
	}
	if err == nil {
		err = d.awaitServing(ctx, in, s.Proves)
	}
	if err != nil && !s.Proves {
		d.Book.Note(ctx, "%s does not serve yet: %s", s.Node.Name, runbook.MessageOf(err))
		return ctx.Err()
	}
	return err
}

// awaitServing waits until a control plane serves. If it insists, the run counts as blocked after a while, so that another file supersedes it.
func (d *database) awaitServing(ctx workflow.Context, in datastore.KineInput, insists bool) error {
	wait := func(limit time.Duration) error {
		stable := upgrade.StableTime(*d.Strategy)
		return runbook.Do(ctx, &d.Book.Caller, d.Book.Waiting("wait for kine on "+in.Node.Name, limit+runbook.ForStable(stable)), runbook.A.Datastore.WaitKine,
			datastore.WaitKineInput{KineInput: in, Stable: stable})
	}
	patience := kinePatience
	if !insists && slices.ContainsFunc(d.found.Nodes, func(n upgradeplan.KineNode) bool { return n.Node == in.Node && !n.Serves }) {
		patience = downPatience
	}
	err := wait(patience)
	if err == nil || !insists || ctx.Err() != nil {
		return err
	}
	err = d.Book.BlockedWhile(ctx, runbook.MessageOf(err), func() error { return wait(d.Book.Timing().Joined) })
	if err == nil || ctx.Err() != nil {
		return err
	}
	return runbook.Fail(runbook.KindOf(err), "%s; check that it can pull the image and reach the database (%s), or revert the change; then run: %s",
		runbook.Cause(err), string(remedy.KineLog(in.Node.Address, in.Node.Name)), driftplan.RemedyApply)
}

func (d *database) disruption(s upgradeplan.KineStep) *runbook.Disruption {
	switch {
	case s.Reason == plan.ForOutage:
		return d.Book.Disruption(plan.ForOutage)
	case d.Strategy.Approve == upgradeplan.ApproveNode:
		return d.control.Disruption("kine on "+s.Node.Name, "new settings of kine on "+s.Node.Name)
	}
	return d.control.Disruption("kine", "new settings of kine")
}

// awaitAdmission waits for a pause, a window and an approval. It returns errLost if the former URL stops working meanwhile.
func (d *database) awaitAdmission(ctx workflow.Context, x *runbook.Disruption) error {
	waiting, stop := workflow.WithCancel(ctx)
	defer stop()
	lost := false
	workflow.GoNamed(waiting, "watch the database", func(ctx workflow.Context) {
		for !lost && runbook.Sleep(ctx, datastore.LossEvery, "watch the database") == nil {
			opts := d.Book.Waiting("watch the database", 24*time.Hour)
			opts.HeartbeatTimeout = 2 * datastore.LossEvery
			lost = runbook.Do(ctx, &d.Book.Caller, opts, runbook.A.Datastore.WaitDatabaseLost, d.input()) == nil
		}
		stop()
	})
	err := x.AwaitAdmission(waiting)
	if lost && ctx.Err() == nil && !workflow.IsContinueAsNewError(err) {
		return errLost
	}
	return err
}

// plan adds the comparison to the result of a run that changes nothing.
func (d *database) plan() {
	for _, c := range d.found.Changes {
		if !slices.Contains(d.State.Changes, c) {
			d.State.Changes = append(d.State.Changes, c)
		}
	}
}

// endsPlan reports whether a plan cannot judge the rest of the change: it is refused, or control planes are not as the record says.
func (d *database) endsPlan(workflow.Context) bool {
	unfinished := func(n upgradeplan.KineNode) bool {
		return n.IsDown() || n.Problem == "" && n.Differs != (len(d.found.Changes) > 0)
	}
	return d.PlanOnly && (d.problem() != nil || slices.ContainsFunc(d.found.Nodes, unfinished))
}

// endPlan makes the control planes that get new settings the only stage of the plan.
func (d *database) endPlan(workflow.Context) error {
	d.State.From = activities.VersionsOf(d.Cluster.Resolved.Record.Pinned)
	d.PlanProgress.Plan.Changes = d.State.Changes
	if p := d.problem(); p != nil {
		d.PlanProgress.Plan.Refusals = []plan.Refusal{*p}
		return nil
	}
	stage := upgradeplan.StagePlan{Stage: upgradeplan.Stage{Kind: upgradeplan.StageConfig, From: d.State.From, To: d.State.From}}
	for _, s := range upgradeplan.KineSteps(d.found.Nodes) {
		if s.Reason != "" {
			stage.Nodes = append(stage.Nodes, upgradeplan.RolloutNode{
				Machine: s.Node.MachineID, Name: s.Node.Name, Group: cluster.ControlPlaneGroup, Role: cluster.RoleControlPlane,
			})
		}
	}
	if len(stage.Nodes) > 0 {
		d.PlanProgress.Plan.Stages = []upgradeplan.StagePlan{stage}
	}
	d.Warnings = append(d.Warnings, plan.Refusal{
		Field: "spec.kine", Reason: "control planes get its settings first; all other changes are planned and checked after that",
	})
	return nil
}

// kineText says what a run has changed of kine; empty for nothing.
func kineText(s *api.UpgradeState) string {
	switch {
	case len(s.Reconnected) > 0:
		return "kine has new settings on " + strings.Join(s.Reconnected, ", ")
	case s.KineRecorded:
		return "the new settings of kine are recorded"
	}
	return ""
}
