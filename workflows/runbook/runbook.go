package runbook

import (
	"fmt"
	"slices"

	"go.temporal.io/sdk/temporal"
	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/workflows/api"
)

// Runbook is shared by the workflows that change a whole cluster. It calls activities, shows the
// progress, and collects the reports of the groups.
type Runbook struct {
	Caller
	Progress api.Progress
	Groups   map[string]*GroupView
	Spec     cluster.Spec
	// CreatesPending says that a create may still take effect whose workflow has ended.
	CreatesPending bool
	// ReadsOnly says that the workflow does not hold the cluster's lock. It reads the groups, which report
	// to the workflow with the lock, and leaves the cluster's phase to that one.
	ReadsOnly bool
	// Inbox has the refused signals, which the progress shows as notes.
	Inbox *Inbox
	// Waits has the causes of its activities and children.
	Waits *Waits
	// Page replaces the page of the run, if it is set.
	Page func(workflow.Context)
}

// Signals are those for which Begin listens.
var Signals = []string{api.SignalResume, api.SignalReport}

// Begin shows all steps as pending, and listens for resume and for reports of groups.
func (l *Runbook) Begin(ctx workflow.Context, kind string, ref cluster.Ref, phase cluster.Phase, steps []Phase) error {
	l.Groups, l.Inbox = map[string]*GroupView{}, InboxOf(ctx)
	l.Progress = api.Progress{Cluster: ref, Kind: kind, Phase: phase}
	for _, s := range steps {
		l.Progress.Steps = append(l.Progress.Steps, api.StepStatus{Name: s.Name, State: api.StepPending})
	}
	l.ShowWaits(ctx)
	l.HandleResume(ctx)
	// A report that arrives after the end of the workflow may be lost: groups send a full one to the next
	// workflow.
	OnSignal(ctx, api.SignalReport, func(ctx workflow.Context, r api.GroupReport) {
		if l.Ref().UID == "" && r.Cluster.UID != "" {
			return // whose group it is cannot be told yet; it is asked when its report is needed
		}
		l.merge(r)
		l.Details(ctx)
	})
	l.Details(ctx)
	Watch(ctx, l.runState)
	return workflow.SetQueryHandler(ctx, api.QueryProgress, func() (api.Progress, error) { return l.CurrentProgress(), nil })
}

// ShowWaits lets the page and the progress of the run show what it waits for.
func (l *Runbook) ShowWaits(ctx workflow.Context) {
	l.Waits = WaitsOf(ctx)
	l.Show, l.Waits.OnCause = l.Details, l.Details
}

// GroupCauses are the causes that the groups have reported.
func (l *Runbook) GroupCauses() (out []api.Wait) {
	for _, name := range l.GroupNames() {
		out = append(out, l.Groups[name].Waits...)
	}
	return out
}

// CurrentProgress is the progress with the machines of all groups.
func (l *Runbook) CurrentProgress() api.Progress {
	p := l.Progress
	p.Blocked, p.Waits = l.Blocked, FirstCauses(append(l.Waits.Causes(), l.GroupCauses()...))
	for _, r := range l.Inbox.Refused() {
		p.Notes = append(slices.Clip(p.Notes), r.String())
	}
	for _, name := range l.GroupNames() {
		v := l.Groups[name]
		if p.Blocked == "" && v.Blocked != "" {
			p.Blocked = "group " + name + ": " + v.Blocked
		}
		p.Nodes = append(p.Nodes, v.Members...)
	}
	return p
}

// Details writes the progress to the workflow's page in the Temporal UI.
func (l *Runbook) Details(ctx workflow.Context) {
	if l.Page != nil {
		l.Page(ctx)
		return
	}
	ShowPage(ctx, ProgressPage(l.CurrentProgress(), l.GroupCauses()))
}

// Step runs one step of the runbook and records its state for the page of the run.
func (l *Runbook) Step(ctx workflow.Context, name string, f func(workflow.Context) error) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	s := l.stepStatus(name)
	s.State, s.Started, s.Detail = api.StepDoing, workflow.Now(ctx), ""
	l.Details(ctx)
	err := f(ctx)
	s = l.stepStatus(name) // the list may have grown
	s.Ended = workflow.Now(ctx)
	switch {
	case err == nil:
		s.State = api.StepDone
	case temporal.IsCanceledError(err):
		s.State, s.Detail = api.StepFailed, "canceled"
	default:
		s.State, s.Detail = api.StepFailed, MessageOf(err)
	}
	l.Details(ctx)
	return Failed(name, err)
}

// Phase is one named part of a runbook.
type Phase struct {
	Name string
	Do   func(workflow.Context) error
	// When is the condition on which Parallel begins it; nil means at once.
	When func() bool
}

// Sequential runs phases one after the other until one fails.
func (l *Runbook) Sequential(ctx workflow.Context, phases []Phase) error {
	for _, ph := range phases {
		if err := l.Step(ctx, ph.Name, ph.Do); err != nil {
			return err
		}
	}
	return nil
}

// Parallel runs phases at the same time, each as soon as its condition holds. The first failure
// cancels the others; all have ended when it returns.
func (l *Runbook) Parallel(ctx workflow.Context, phases []Phase) error {
	run := func(ctx workflow.Context, ph Phase) error {
		if ph.When != nil {
			if err := workflow.Await(ctx, ph.When); err != nil {
				return err
			}
		}
		return l.Step(ctx, ph.Name, ph.Do)
	}
	if len(phases) == 1 {
		return run(ctx, phases[0])
	}
	ctx, stop := workflow.WithCancel(ctx)
	defer stop()
	var first error
	wg := workflow.NewWaitGroup(ctx)
	for _, ph := range phases {
		wg.Add(1)
		workflow.GoNamed(ctx, ph.Name, func(ctx workflow.Context) {
			defer wg.Done()
			if err := run(ctx, ph); err != nil && first == nil {
				first = err
				stop()
			}
		})
	}
	detached, cancel := workflow.NewDisconnectedContext(ctx)
	defer cancel()
	wg.Wait(detached)
	return first
}

// After is the condition that some steps are done.
func (l *Runbook) After(names ...string) func() bool {
	return func() bool {
		return !slices.ContainsFunc(names, func(name string) bool { return l.stepStatus(name).State != api.StepDone })
	}
}

func (l *Runbook) stepStatus(name string) *api.StepStatus {
	i := slices.IndexFunc(l.Progress.Steps, func(s api.StepStatus) bool { return s.Name == name })
	if i < 0 {
		l.Progress.Steps = append(l.Progress.Steps, api.StepStatus{Name: name})
		i = len(l.Progress.Steps) - 1
	}
	return &l.Progress.Steps[i]
}

// SetDetail sets the detail of a step that runs.
func (l *Runbook) SetDetail(ctx workflow.Context, step, format string, args ...any) {
	l.stepStatus(step).Detail = fmt.Sprintf(format, args...)
	l.Details(ctx)
}

// Phase makes the cluster's phase visible in lists of workflows.
func (l *Runbook) Phase(ctx workflow.Context, p cluster.Phase) {
	l.Progress.Phase = p
	if l.ReadsOnly {
		l.Details(ctx)
		return
	}
	_ = workflow.UpsertTypedSearchAttributes(ctx,
		api.AttrCluster.ValueSet(l.Progress.Cluster.Name), api.AttrPhase.ValueSet(string(p)),
		api.AttrCloud.ValueSet(l.Spec.Cloud.Provider), api.AttrKind.ValueSet("lifecycle"))
	l.Details(ctx)
}

// RetryWhenResumed is WithRetries for a workflow whose page shows why it is blocked.
func (l *Runbook) RetryWhenResumed(ctx workflow.Context, what string, f func(workflow.Context) error) error {
	return WithRetries(ctx, f, func(ctx workflow.Context, why string) error { return l.AwaitResume(ctx, what, why) })
}

// AwaitResume blocks the workflow until it gets the signal resume.
func (l *Runbook) AwaitResume(ctx workflow.Context, what, why string) error {
	seen := l.Resumed + l.Retried
	l.Blocked = RetryOrCancel(what + ": " + why)
	l.Details(ctx)
	if err := workflow.Await(ctx, func() bool { return l.Resumed+l.Retried > seen }); err != nil {
		return err
	}
	l.Blocked = ""
	l.Details(ctx)
	return nil
}

// Note adds a sentence to the progress and logs it.
func (l *Runbook) Note(ctx workflow.Context, format string, args ...any) {
	text := fmt.Sprintf(format, args...)
	l.Progress.Notes = append(l.Progress.Notes, text)
	workflow.GetLogger(ctx).Warn(text, "cluster", l.Progress.Cluster.Name)
	l.Details(ctx)
}

// Ref is the cluster that the workflow works on.
func (l *Runbook) Ref() cluster.Ref { return l.Progress.Cluster }

// Owner identifies the resources that belong to the cluster as a whole.
func (l *Runbook) Owner() cloud.Owner { return cloud.Owner{Cluster: l.Ref()} }
