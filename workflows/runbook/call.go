package runbook

import (
	"cmp"
	"context"
	"reflect"
	"time"

	"go.temporal.io/sdk/temporal"
	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/activities/addons"
	"github.com/ichor-project/ichor/activities/backup"
	"github.com/ichor-project/ichor/activities/cloudact"
	"github.com/ichor-project/ichor/activities/datastore"
	"github.com/ichor-project/ichor/activities/drift"
	"github.com/ichor-project/ichor/activities/etcdact"
	"github.com/ichor-project/ichor/activities/kubeact"
	"github.com/ichor-project/ichor/activities/manifestact"
	"github.com/ichor-project/ichor/activities/notify"
	"github.com/ichor-project/ichor/activities/preflight"
	"github.com/ichor-project/ichor/activities/roles"
	"github.com/ichor-project/ichor/activities/rotate"
	"github.com/ichor-project/ichor/activities/source"
	"github.com/ichor-project/ichor/activities/sweep"
	"github.com/ichor-project/ichor/activities/talosact"
	"github.com/ichor-project/ichor/activities/temporalact"
	"github.com/ichor-project/ichor/activities/versionact"
	"github.com/ichor-project/ichor/activities/watch"
	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/workflows/api"
)

// Activities are the instances that a worker runs.
type Activities struct {
	Records   *activities.Records
	Cloud     *cloudact.Cloud
	Watch     *watch.Watch
	Talos     *talosact.Talos
	Etcd      *etcdact.Etcd
	Kube      *kubeact.Kube
	Versions  *versionact.Versions
	Preflight *preflight.Preflight
	Groups    *temporalact.Groups
	Sweeps    *sweep.Sweeps
	Locks     *temporalact.Locks
	Sources   *source.Sources
	Notices   *notify.Notices
	Backups   *backup.Backups
	Rotations *rotate.Rotations
	Manifests *manifestact.Manifests
	Addons    *addons.Addons
	Roles     *roles.Roles
	Drift     *drift.Drift
	Snapshots *backup.Snapshots
	Restores  *backup.Restores
	Imports   *talosact.Imports
	Datastore *datastore.Datastore
}

// A has nil pointers. Their method values name activities with types that the compiler checks.
var A Activities

// Caller calls activities for a workflow. It holds the pinned timeouts, and waits for an operator
// when credentials are refused.
type Caller struct {
	CloudContext api.CloudContext
	// BlocksOnRefusal makes a call with refused credentials wait for resume instead of failing. It is set
	// once the workflow has created something.
	BlocksOnRefusal bool
	// CurrentCloud returns the cloud with the credentials to use after a refusal; nil for workflows in which they cannot
	// change.
	CurrentCloud func() cluster.Cloud
	// Blocked says why the workflow waits for an operator, and Resumed counts the signals resume.
	Blocked string
	Resumed int
	// Retried counts the requests that end a block as the signal resume does, without its other effects.
	Retried int
	// Cancelled reports whether the workflow was cancelled; nil for workflows that wait as long then as before.
	Cancelled func() bool
	// Show is called when Blocked changes.
	Show func(ctx workflow.Context)
	// Listen receives signals while the workflow is blocked, for workflows without a coroutine for
	// them.
	Listen func(ctx workflow.Context)
	// refused counts the calls within BlockedWhile.
	refused int
}

// Timing has the timeouts of the worker that started the workflow, and defaults for those that it lacks: a group passes
// its input from run to run, so it may be from any release.
func (d *Caller) Timing() wire.Timing {
	t, defaults := d.CloudContext.Timing, wire.DefaultTiming()
	if t == (wire.Timing{}) {
		return defaults
	}
	t.Provision, t.GroupBackoff = cmp.Or(t.Provision, defaults.Provision), cmp.Or(t.GroupBackoff, defaults.GroupBackoff)
	t.Drain, t.Nodes = cmp.Or(t.Drain, defaults.Drain), cmp.Or(t.Nodes, defaults.Nodes)
	t.Boot = cmp.Or(t.Boot, defaults.Boot)
	// A machine has half of Provision to run. Where that takes long, there is no time for a second one.
	if start := d.CloudContext.Capabilities.StartTimeout; start > 0 {
		t.Running, t.Delete, t.Provision, t.Replacements = max(t.Running, start), max(t.Delete, 2*start), max(t.Provision, 2*start), 0
	}
	return t
}

// BlockUntil blocks the workflow until it gets the signal resume, or until over is true.
func (d *Caller) BlockUntil(ctx workflow.Context, what string, err error, over func() bool) error {
	seen := d.Resumed + d.Retried
	d.Blocked = what + ": " + MessageOf(err) + " — fix the credentials, then " + string(remedy.SendSignal(api.SignalResume))
	d.refresh(ctx)
	werr := workflow.Await(ctx, func() bool {
		if d.Listen != nil {
			d.Listen(ctx)
		}
		return d.Resumed+d.Retried > seen || over()
	})
	d.Blocked = ""
	d.refresh(ctx)
	return werr
}

func (d *Caller) refresh(ctx workflow.Context) {
	if d.Show != nil {
		d.Show(ctx)
	}
}

// OpenAccount opens the account of a cloud and pins its capabilities for all further calls.
func (d *Caller) OpenAccount(ctx workflow.Context, c cluster.Cloud) error {
	out, err := Call(ctx, d, d.Short("open the cloud account"), A.Cloud.OpenAccount, cloudact.OpenAccountInput{Cloud: c})
	if err == nil {
		d.CloudContext = api.CloudContext{Account: out.Account, Capabilities: out.Capabilities, Timing: out.Timing}
	}
	return err
}

// Call runs an activity and returns its result. It repeats calls that no worker took.
func Call[In, Out any](ctx workflow.Context, d *Caller, opts workflow.ActivityOptions, activity func(context.Context, In) (Out, error), in In) (Out, error) {
	var out Out
	err := d.call(ctx, opts, activity, in, &out)
	return out, err
}

// Do is Call for activities without a result.
func Do[In any](ctx workflow.Context, d *Caller, opts workflow.ActivityOptions, activity func(context.Context, In) error, in In) error {
	return d.call(ctx, opts, activity, in, nil)
}

func (d *Caller) call(ctx workflow.Context, opts workflow.ActivityOptions, activity, in, out any) error {
	for {
		err := execute(ctx, opts, activity, in, out)
		switch {
		case d.BlocksOnRefusal && KindOf(err) == fault.Unauthorized:
			block := func(ctx workflow.Context) error {
				return d.BlockUntil(ctx, opts.Summary, err, func() bool { return false })
			}
			if err := d.WithGrace(ctx, block); err != nil {
				return err
			}
			if d.CurrentCloud != nil {
				in = withCloud(in, d.CurrentCloud())
			}
		case NoWorkerAnswered(err) && ctx.Err() == nil:
		case keepsFailing(ctx, opts, err):
			opts.RetryPolicy = d.retry()
			return d.BlockedWhile(ctx, opts.Summary+": "+MessageOf(err), func() error { return d.call(ctx, opts, activity, in, out) })
		default:
			return err
		}
	}
}

// withCloud returns the input of an activity with another cloud, if it names one.
//
//workflowcheck:ignore The checker cannot see that reflection only copies a struct and sets a field of the copy.
func withCloud(in any, c cluster.Cloud) any {
	out := reflect.New(reflect.TypeOf(in)).Elem()
	out.Set(reflect.ValueOf(in))
	if f := out.FieldByName("Cloud"); f.IsValid() && f.Type() == reflect.TypeFor[cluster.Cloud]() {
		f.Set(reflect.ValueOf(c))
	}
	return out.Interface()
}

// shortHeartbeat is the heartbeat timeout of short activities. All of them heartbeat in the background.
const shortHeartbeat = 10 * time.Second

// Short has the options for reads and quick idempotent writes: one minute for an attempt, ten
// minutes for all.
func (d *Caller) Short(summary string) workflow.ActivityOptions {
	return workflow.ActivityOptions{
		Summary:                summary,
		StartToCloseTimeout:    time.Minute,
		ScheduleToCloseTimeout: 10 * time.Minute,
		HeartbeatTimeout:       min(d.Timing().Heartbeat, shortHeartbeat),
		WaitForCancellation:    true, // a rollback begins after the activity has ended
		RetryPolicy:            d.retry(),
	}
}

// Waiting has the options for activities that poll. The heartbeat detects lost workers, and total
// limits all attempts together.
func (d *Caller) Waiting(summary string, total time.Duration) workflow.ActivityOptions {
	return workflow.ActivityOptions{
		Summary:                summary,
		StartToCloseTimeout:    total,
		ScheduleToCloseTimeout: total,
		HeartbeatTimeout:       d.Timing().Heartbeat,
		RetryPolicy:            d.retry(),
	}
}

// ForStable is what a wait needs beyond its limit if health has to last so long. The next attempt counts anew, as after a restart of the worker.
func ForStable(stable time.Duration) time.Duration { return 2 * stable }

// TransferLimit limits the transfer of a snapshot that makes progress: 8 GB pass at 3 Mbit/s. The clients of nodes and stores end one
// that makes none within minutes.
const TransferLimit = 8 * time.Hour

// Transferring has the options for activities that move a snapshot of etcd. Attempts that fail are repeated for about as long as patience.
func (d *Caller) Transferring(summary string, patience time.Duration) workflow.ActivityOptions {
	opts := d.Waiting(summary, max(patience, TransferLimit))
	// The pauses of the first attempts are shorter. Refusable calls have fewer attempts.
	opts.RetryPolicy.MaximumAttempts = quietAttempts + 1 + int32(patience/max(opts.RetryPolicy.MaximumInterval, time.Millisecond))
	return opts
}

// Once has the options for creates: a single attempt. The next one needs proof that the first
// created nothing.
func (d *Caller) Once(summary string) workflow.ActivityOptions {
	c := d.CloudContext.Capabilities
	return workflow.ActivityOptions{
		Summary:             summary,
		StartToCloseTimeout: c.CreateTimeout + c.PostWindow + 30*time.Second,
		HeartbeatTimeout:    d.Timing().Heartbeat,
		WaitForCancellation: true,
		RetryPolicy:         &temporal.RetryPolicy{MaximumAttempts: 1},
	}
}

func (d *Caller) retry() *temporal.RetryPolicy {
	b := d.Timing().Backoff
	return &temporal.RetryPolicy{InitialInterval: b, BackoffCoefficient: 1.5, MaximumInterval: 15 * b}
}

// WithRetries repeats f until it succeeds or fails with an error that no retry can change. When f has
// used up its time, block waits until an operator resumes the workflow. A time in which f was paused does not count.
func WithRetries(ctx workflow.Context, f func(workflow.Context) error, block func(ctx workflow.Context, why string) error) error {
	for {
		err := f(ctx)
		if ReasonOf(err) == fault.Paused {
			if ctx.Err() != nil {
				return ctx.Err()
			}
			continue
		}
		if kind := KindOf(err); kind != fault.NotYet && kind != fault.Ambiguous && kind != fault.Unavailable || ctx.Err() != nil {
			return err
		}
		if err := block(ctx, MessageOf(err)); err != nil {
			return err
		}
	}
}
