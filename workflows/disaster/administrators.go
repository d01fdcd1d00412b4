package disaster

import (
	"slices"

	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/activities/cloudact"
	"github.com/ichor-project/ichor/activities/talosact"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/validate"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/workflows/runbook"
)

// ChangeNetwork gives the network of a cluster the administrators and the zones of a spec. Former administrators keep their access unless
// it closes. It returns the record, once that is known, and all resources.
func ChangeNetwork(ctx workflow.Context, l *runbook.Runbook, spec cluster.Spec, closes bool) (*cluster.Record, []cloud.Resource, error) {
	out, err := runbook.Call(ctx, &l.Caller, l.Short("plan the network"), runbook.A.Cloud.PlanNetworkChange,
		cloudact.PlanNetworkChangeInput{Ref: l.Ref(), Spec: spec, Close: closes})
	if err != nil {
		return nil, nil, err
	}
	owned, err := l.Owned(ctx)
	if err != nil {
		return &out.Record, nil, err
	}
	have := owned.Resources
	for _, step := range out.Steps {
		// An earlier run may have been stopped while it created this.
		ev := plan.CreateAttempt{Unanswered: true, SentAt: workflow.Now(ctx)}
		r, err := runbook.EnsureResource(ctx, &l.Caller, l.Spec.Cloud, cloud.EnsureResourceRequest{Owner: l.Owner(), Step: step, Have: have}, &ev)
		if err != nil {
			return &out.Record, nil, err
		}
		have = append(slices.DeleteFunc(have, func(o cloud.Resource) bool { return o.Kind == r.Kind && o.ID == r.ID }), r)
	}
	return &out.Record, have, nil
}

// LockedOut is the error of an operation whose worker the nodes of a cluster refuse.
func LockedOut(rec cluster.Record) error {
	what, do := plan.LockOut(rec)
	return runbook.Fail(fault.Unsafe, "%s; %s", what, do)
}

// ExplainLockOut returns the error of a restore or a recovery, or in its place that the worker is locked out, if it is. again is the
// command that takes the file.
func ExplainLockOut(ctx workflow.Context, l *runbook.Runbook, err error, again remedy.Remedy) error {
	if err == nil || ctx.Err() != nil || l.Ref().UID == "" || !plan.HasWayIn(l.Spec) || !runbook.Since(ctx, runbook.Release3) {
		return err
	}
	if found, _ := (Administrators{Book: l, New: l.Spec.Network.Admins()}).Check(ctx); !found.LockedOut { // no answer explains nothing
		return err
	}
	what, _ := plan.LockOut(cluster.Record{Spec: l.Spec})
	return runbook.Fail(runbook.KindOf(err), "%s; %s, and run: %s. If its address has not changed: %s",
		what, plan.AdmitWorker, again.WithFile(true), runbook.Cause(err))
}

// Administrators lets new ones into a cluster that may refuse its worker. The spec of Book is the recorded one.
type Administrators struct {
	Book *runbook.Runbook
	New  cluster.Admins
}

func (a Administrators) input() talosact.AdminsInput {
	return talosact.AdminsInput{Ref: a.Book.Ref(), Cloud: a.Book.Spec.Cloud, Admins: a.New}
}

// Check reads whether the nodes admit the worker.
func (a Administrators) Check(ctx workflow.Context) (talosact.Access, error) {
	return runbook.Call(ctx, &a.Book.Caller, a.Book.Waiting("check the access to the nodes", a.Book.Timing().Running), runbook.A.Talos.CheckAccess, a.input())
}

// Admit opens the cloud's firewall and the load balancer, and then the nodes that refuse the worker. It reports whether the worker still
// seems locked out.
func (a Administrators) Admit(ctx workflow.Context) (lockedOut bool, err error) {
	if _, _, err := ChangeNetwork(ctx, a.Book, a.Book.Spec.WithAdmins(a.New), false); err != nil {
		return false, err
	}
	return a.AdmitOnNodes(ctx)
}

// AdmitOnNodes is the part of Admit for nodes. It reaches more of them once a new control plane runs.
func (a Administrators) AdmitOnNodes(ctx workflow.Context) (lockedOut bool, err error) {
	opts := a.Book.Waiting("allow the new administrators on nodes", 3*a.Book.Timing().Running)
	opts.WaitForCancellation = true // it removes its listener
	out, err := runbook.Call(ctx, &a.Book.Caller, opts, runbook.A.Talos.AdmitAdministrators, a.input())
	return out.LockedOut, err
}

// Record records some administrators for new machines, and returns the record.
func (a Administrators) Record(ctx workflow.Context, all cluster.Admins) (cluster.Record, error) {
	rec, err := runbook.Call(ctx, &a.Book.Caller, a.Book.Short("record the administrators"), runbook.A.Records.RecordAdministrators,
		activities.RecordAdminsInput{Ref: a.Book.Ref(), Admins: all})
	if err == nil {
		a.Book.Spec = rec.Spec
	}
	return rec, err
}

// RecordBoth is Record with the recorded administrators and the new ones: nothing has proven that these alone admit the worker.
func (a Administrators) RecordBoth(ctx workflow.Context) (cluster.Record, error) {
	return a.Record(ctx, a.Book.Spec.Network.Admins().And(a.New))
}

// CloseFormer ends the access of all others, at the end of a restore or a recovery. A failure does not fail these: it returns what their
// result says of it, which follows a sentence.
func (a Administrators) CloseFormer(ctx workflow.Context) string {
	if err := a.closeFormer(ctx); err != nil {
		return ". The previous ranges of spec.network.adminCIDRs still have access (" + runbook.MessageOf(err) + "); check the new ones, and run: " +
			string(remedy.ApplyEdited(remedy.File))
	}
	return ""
}

func (a Administrators) closeFormer(ctx workflow.Context) error {
	l := a.Book
	if err := runbook.Do(ctx, &l.Caller, l.Waiting("remove the previous administrators from nodes", l.Timing().Joined),
		runbook.A.Talos.ReplaceAdministrators, a.input()); err != nil {
		return err
	}
	rec, err := a.Record(ctx, a.New)
	if err != nil || len(rec.Former.Admins) == 0 {
		return err
	}
	if _, _, err := ChangeNetwork(ctx, l, rec.Spec, true); err != nil {
		return err
	}
	_, err = runbook.Call(ctx, &l.Caller, l.Short("record that the previous administrators have no access"), runbook.A.Records.SettleRecord,
		activities.SettleRecordInput{Ref: l.Ref(), Admins: rec.Former.Admins})
	return err
}

// NewAdministrators returns those of the input of a restore or a recovery; nil if it has none, or nothing is left to do for them. Errors: Invalid.
func NewAdministrators(ctx workflow.Context, l *runbook.Runbook, rec cluster.Record, in *cluster.Admins) (*Administrators, error) {
	if in == nil || !runbook.Since(ctx, runbook.Release3) || !plan.ChangesAdmins(rec.Spec, *in) && len(rec.Former.Admins) == 0 {
		return nil, nil
	}
	if err := validate.Admins(*in); err != nil {
		return nil, runbook.Fail(fault.Invalid, "%s", err)
	}
	return &Administrators{Book: l, New: *in}, nil
}
