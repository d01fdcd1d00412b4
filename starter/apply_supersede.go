package starter

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"slices"
	"time"

	enumspb "go.temporal.io/api/enums/v1"
	"go.temporal.io/sdk/client"

	"github.com/ichor-project/ichor/internal/access"
	"github.com/ichor-project/ichor/internal/audit"
	"github.com/ichor-project/ichor/internal/cluster"
	"github.com/ichor-project/ichor/internal/connect"
	"github.com/ichor-project/ichor/internal/fault"
	"github.com/ichor-project/ichor/internal/ops"
	"github.com/ichor-project/ichor/internal/ops/clusterview"
	"github.com/ichor-project/ichor/internal/ops/report"
	"github.com/ichor-project/ichor/internal/ops/runs"
	"github.com/ichor-project/ichor/internal/plan"
	"github.com/ichor-project/ichor/workflows/api"
)

// idleChange returns the change of a run that another file may supersede: a change that people have started, and that is blocked
// or, if it has a file, only waits. It is nil for any other run, and without an answer.
func (conn *connection) idleChange(ctx context.Context, t client.Client, name string, run *runs.Lifecycle) *api.UpgradeInput {
	if run.RunsAs() != api.TypeRollingUpgrade {
		return nil
	}
	asked := conn.askedByHand(ctx, t, name, run)
	if asked == nil {
		return nil
	}
	p, err := runs.ProgressOf(ctx, t, name, run.RunID)
	if err != nil || p.Kind == api.TypeProvisionCluster || p.Replacing != "" { // the cancellation of a creation may delete the cluster
		return nil
	}
	if p.Blocked != "" {
		return asked
	}
	if s, err := runs.UpgradeOf(ctx, t, name, run.RunID); err == nil && (s.Blocked != "" || s.OnlyWaits() && asked.Spec != nil) {
		return asked
	}
	return nil
}

// askedByHand returns the change in the input of a run; nil if it has neither a spec nor versions, belongs to a source, or cannot be read.
func (conn *connection) askedByHand(ctx context.Context, t client.Client, name string, run *runs.Lifecycle) *api.UpgradeInput {
	ctx, cancel := context.WithTimeout(ctx, runs.QueryTimeout)
	defer cancel()
	events := t.GetWorkflowHistory(ctx, cluster.LifecycleID(name), run.RunID, false, enumspb.HISTORY_EVENT_FILTER_TYPE_ALL_EVENT)
	if !events.HasNext() {
		return nil
	}
	first, err := events.Next()
	if err != nil {
		return nil
	}
	input := first.GetWorkflowExecutionStartedEventAttributes().GetInput()
	if run.Type == api.TypeRollingUpgrade {
		var in api.UpgradeInput
		if conn.payloads.FromPayloads(input, &in) != nil || in.Problem != "" || in.Spec == nil && in.TalosVersion+in.KubernetesVersion == "" {
			return nil
		}
		return &in
	}
	var in api.ApplyInput
	if conn.payloads.FromPayloads(input, &in) != nil || in.Problem != "" || in.Origin != nil && in.Origin.Source != "" {
		return nil
	}
	var asked api.UpgradeInput
	asked.Spec = &in.Spec
	return &asked
}

// isSupersededBy reports whether a run is idle, and has another spec than the wanted one.
func (conn *connection) isSupersededBy(ctx context.Context, t client.Client, run *runs.Lifecycle, wanted cluster.Cluster) bool {
	asked := conn.idleChange(ctx, t, wanted.Metadata.Name, run)
	if asked != nil && asked.Spec == nil { // a file without its versions is out of date, and no correction
		return !plan.Newer(asked.TalosVersion, wanted.Spec.Talos.Version) && !plan.Newer(asked.KubernetesVersion, wanted.Spec.Kubernetes.Version)
	}
	return asked != nil && !hasSpec(wanted, *asked.Spec) && !hasSpec(wanted, withVersions(*asked))
}

// withVersions returns the spec of a change with the versions that override its own.
func withVersions(c api.UpgradeInput) cluster.Spec {
	spec := *c.Spec
	spec.Talos.Version, spec.Kubernetes.Version = cmp.Or(c.TalosVersion, spec.Talos.Version), cmp.Or(c.KubernetesVersion, spec.Kubernetes.Version)
	return spec
}

// hasSpec reports whether the spec in the input of a run is the wanted one.
func hasSpec(wanted cluster.Cluster, spec cluster.Spec) bool {
	its := wanted
	its.Spec = spec
	its = its.Normalise()
	return its.Digest() == wanted.Digest() && plan.SameSpec(its.Spec, wanted.Spec)
}

// checkIdle is checkUnlocked, but accepts a run that another file may supersede. It returns that run, or nil if none runs.
func (rc *runControl) checkIdle(ctx context.Context, t client.Client, name string) (*runs.Lifecycle, error) {
	run, err := runs.DescribeRun(ctx, t, name)
	if err != nil || run == nil || !run.Running {
		return nil, err
	}
	if rc.temporal.idleChange(ctx, t, name, run) == nil {
		return nil, rc.queue.Locked(ctx, t, name, run.RunID)
	}
	return run, nil
}

// supersede cancels the run that a confirmed plan names, and waits for its end. A run that has gone on since the plan is left alone.
func (rc *runControl) supersede(ctx context.Context, t client.Client, p planAnswer) error {
	name, id := p.Cluster, cluster.LifecycleID(p.Cluster)
	run, err := rc.checkIdle(ctx, t, name)
	switch {
	case err != nil || run == nil:
		return err
	case run.RunID != p.Supersedes:
		return rc.queue.Locked(ctx, t, name, run.RunID)
	}
	entry := audit.Entry{Action: access.Cancel, Cluster: name, Detail: run.Type + ", for another spec"}
	if err := rc.installed.trail.doRun(ctx, entry, func() (audit.Run, error) {
		err := t.CancelWorkflow(ctx, id, run.RunID)
		if runs.Ended(err) {
			err = nil
		}
		return audit.Run{WorkflowID: id, RunID: run.RunID}, connect.CLI.Fault("cancel "+run.Type, err)
	}); err != nil {
		return err
	}
	fmt.Fprintf(rc.ui.err, "Canceling %s (run %s): %s.\n", run.Type, run.RunID, ops.CancelEffects[run.RunsAs()])
	ending := singleRun{t.GetWorkflow(ctx, id, run.RunID)}
	err = watchRun(ctx, clusterview.ProgressQuery(t, name, run.Type, run.RunID), ending, nil, &quietView{out: rc.ui.err}, rc.queue.Watching(t, id))
	if ctx.Err() != nil {
		fmt.Fprintf(rc.ui.err, "\nStopped waiting; the run ends at its next safe point, and %s is not applied. Run the command again.\n", rc.ui.specName())
		return report.InterruptedError{}
	}
	if _, failed := errors.AsType[*report.RunError](err); err != nil && !failed {
		return err
	}
	return rc.queue.CheckUnlocked(ctx, t, name)
}

// supersedeByFile ends an idle run with another spec than that of an upgrade, after a person has confirmed that. Any other run is an error.
func (u *changeFlags) supersedeByFile(ctx context.Context, a *app, t client.Client, rec cluster.Record, wanted cluster.Cluster, in api.UpgradeInput) error {
	run, err := a.runs.checkIdle(ctx, t, in.Cluster)
	if err != nil || run == nil {
		return err
	}
	wanted.Spec = withVersions(in)
	if !a.temporal.isSupersededBy(ctx, t, run, wanted.Normalise()) {
		return a.queue.Locked(ctx, t, in.Cluster, run.RunID)
	}
	// An invalid request leaves the run alone. Other refusals may end with it.
	if _, err := planOnly(ctx, a, t, rec, in); err != nil && (kindOf(err) == fault.Invalid || ctx.Err() != nil) {
		return err
	}
	if !u.yes {
		text := fmt.Sprintf("The running %s of cluster %q has another spec and is blocked or waiting: this upgrade cancels it.", run.Type, in.Cluster)
		if err := a.confirmed("cancel the running operation", text, in.Cluster); err != nil {
			return err
		}
	}
	return a.runs.supersede(ctx, t, planAnswer{Cluster: in.Cluster, Supersedes: run.RunID})
}

// singleRun ends with its run, also if the workflow continues in a new one, which has got no cancellation.
type singleRun struct{ client.WorkflowRun }

// Get implements client.WorkflowRun.
func (r singleRun) Get(ctx context.Context, result any) error {
	return r.GetWithOptions(ctx, result, client.WorkflowRunGetOptions{DisableFollowingRuns: true})
}

// extent lists what a plan does, each with the number of machines that it affects at most.
func (p planAnswer) extent() map[string]int {
	out := map[string]int{}
	for _, c := range p.Changes {
		n := math.MaxInt
		if c.Machines != nil {
			n = *c.Machines
		}
		if c.Effect != plan.EffectNone {
			out[fmt.Sprintln("field", c.Field, c.To, c.Effect)] = n
		}
	}
	for _, c := range p.Configs {
		if c.Reboots {
			out["reboot "+c.Subject()] = 1
		}
	}
	for _, d := range p.Drift {
		if isCorrected(d) {
			out[fmt.Sprintln("drift", d.Where, d.Manifest, d.Reboots, d.Replaces)] = 1
		}
	}
	for _, c := range p.Create {
		out[fmt.Sprintln("create", c.Kind, c.Name)] = c.Count
	}
	for _, o := range slices.Concat(p.Objects, p.Addons) {
		out[fmt.Sprintln("object", o.Kind, o.Namespace, o.Name, o.Change)] = 1
	}
	for _, o := range p.Removed {
		out["prune "+o] = 1
	}
	return out
}

// exceeds reports whether a plan does something that a confirmed one does not, or to more machines.
func (p planAnswer) exceeds(confirmed planAnswer) bool {
	limits := confirmed.extent()
	for what, n := range p.extent() {
		if n > limits[what] {
			return true
		}
	}
	return false
}

// printRunning says which operation runs. The plan is of the record as it is, which that operation may change.
func (p planAnswer) printRunning(out io.Writer) {
	if p.Running == nil {
		return
	}
	next := "Other changes must wait for it, and the plan may differ afterwards."
	if p.Supersedes != "" {
		next = "It has another spec and is blocked or waiting: apply cancels it (run " + p.Supersedes + ") and then starts."
	}
	fmt.Fprintf(out, "\n%s has been running since %s. %s\n", p.Running.Type, p.Running.Started.Local().Format(time.DateTime), next)
}
