package cli

import (
	"context"
	"errors"
	"fmt"
	"time"

	"go.temporal.io/sdk/client"
	"go.temporal.io/sdk/temporal"

	"github.com/ichor-project/ichor/internal/base/phrase"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/people/access"
	"github.com/ichor-project/ichor/internal/people/audit"
	"github.com/ichor-project/ichor/internal/secrets/store"
	"github.com/ichor-project/ichor/internal/service/server"
)

// The actions that only direct commands have, besides those of their runs. The trail stores their texts.
const (
	ActionPublish       access.Action = "publish"
	ActionExport        access.Action = "export"
	ActionForget        access.Action = "forget"
	ActionTakeOver      access.Action = "take-over"
	ActionAddSource     access.Action = "add-source"
	ActionRemoveSource  access.Action = "remove-source"
	ActionTrustMachines access.Action = "trust-machines"
	ActionForgetMachine access.Action = "forget-machine"
	ActionSetMirror     access.Action = "set-mirror"
	ActionShowKey       access.Action = "show-key"
)

// trailTimeout is how long an action waits for its entry, and the command for the entry of the outcome.
const trailTimeout = 5 * time.Second

// directTrail writes the entries of a direct command. The command works without them, since it is what people have when things are broken.
type directTrail struct {
	in *installed
	// failure is why an entry is missing. No other one is tried after it, so a command waits and warns once.
	failure error
	warned  bool
}

// Do runs an action between its entry and its outcome, and returns its error. The cluster's uid and labels are added.
func (d *directTrail) Do(ctx context.Context, e audit.Entry, action func() error) error {
	return d.DoRun(ctx, e, func() (audit.Run, error) { return audit.Run{}, action() })
}

// DoRun is do for an action that starts or addresses a run.
func (d *directTrail) DoRun(ctx context.Context, e audit.Entry, action func() (audit.Run, error)) error {
	var trail *audit.Trail
	if d.failure == nil {
		trail, e, d.failure = d.begin(ctx, e)
	}
	run, err := action()
	if d.failure == nil {
		d.failure = finishEntry(ctx, trail, e, run, err)
	}
	unconfigured := errors.Is(d.failure, store.ErrNoStore) && d.in.cfg.Store == ""
	if err == nil && d.failure != nil && !d.warned && !unconfigured {
		d.warned = true
		fmt.Fprintf(d.in.UI.Err, "Warning: the audit trail lacks this action or its outcome: %s\n", phrase.Printable(d.failure.Error()))
	}
	return err
}

func (d *directTrail) begin(ctx context.Context, e audit.Entry) (*audit.Trail, audit.Entry, error) {
	ctx, cancel := context.WithTimeout(ctx, trailTimeout)
	defer cancel()
	st, err := d.in.Store(ctx)
	if err != nil {
		return nil, e, err
	}
	if e.Cluster != "" {
		// Other actions on the name of a deleted cluster are for the next one.
		rec, _, err := st.Record(ctx, e.Cluster)
		if err == nil && (rec.Phase != cluster.PhaseDeleted || e.Action == access.Delete || e.Action == access.Recover) {
			e.UID, e.Labels = rec.Ref.UID, rec.Labels
		}
	}
	e.Actor = audit.Direct(CurrentUser())
	trail := audit.New(st, nil, time.Now)
	e, err = trail.Begin(ctx, e)
	return trail, e, err
}

// finishEntry is Trail.Finish, which does not end with its context, within trailTimeout.
func finishEntry(ctx context.Context, trail *audit.Trail, e audit.Entry, run audit.Run, failure error) error {
	done := make(chan error, 1)
	go func() { done <- trail.Finish(ctx, e, run, outcomeOf(failure)) }()
	select {
	case err := <-done:
		return err
	case <-time.After(trailTimeout):
		return fmt.Errorf("the store has not answered within %s", trailTimeout)
	}
}

// Start is runs.TaskQueue.Start with an entry in the trail.
func (rc *RunControl) Start(
	ctx context.Context, t client.Client, name, kind, summary, details string, attributes []temporal.SearchAttributeUpdate, in any,
) (run client.WorkflowRun, err error) {
	err = rc.Installed.Trail.DoRun(ctx, audit.Entry{Action: server.ActionOfRun(kind), Cluster: name, Detail: summary}, func() (audit.Run, error) {
		if run, err = rc.Queue.Start(ctx, t, name, kind, summary, details, attributes, in); err != nil {
			return audit.Run{}, err
		}
		return audit.Run{WorkflowID: run.GetID(), RunID: run.GetRunID(), Started: true}, nil
	})
	return run, err
}
