package talosact

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/activities/attempt"
	"github.com/ichor-project/ichor/activities/etcdact"
	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/secrets"
)

// StopControlPlanesInput names the control planes to turn off.
type StopControlPlanesInput struct {
	Ref   cluster.Ref          `json:"ref"`
	Nodes []wire.UpgradeTarget `json:"nodes"`
}

// StopControlPlanes turns machines off through their machine API, without a drain, and returns when
// none of them has answered for a while. Their disks are kept. A machine that does not answer
// counts as off: the endpoint does not forward to it, and its etcd has no leader. The address of
// each machine is read from the cloud, since a new control plane may have got that of an old one,
// and accepts the same certificates. Safe to repeat.
func (a *Talos) StopControlPlanes(ctx context.Context, in StopControlPlanesInput) error {
	rec, bundle, err := activities.OpenCluster(ctx, a.Store, in.Ref)
	if err != nil {
		return err
	}
	var since time.Time // when all stopped answering
	return attempt.Poll(ctx, "turn the old control planes off", a.Timing.Poll, func(ctx context.Context) (bool, string, error) {
		up := make([]string, len(in.Nodes))
		have, err := etcdact.ReadAccount(ctx, a.Clouds, a.Store, rec)
		if err == nil {
			err = attempt.Each(in.Nodes, func(i int, t wire.UpgradeTarget) (err error) {
				up[i], err = a.stop(ctx, bundle, have, t)
				return err
			})
		}
		up = slices.DeleteFunc(up, func(name string) bool { return name == "" })
		if err != nil || len(up) > 0 {
			since = time.Time{}
			return false, wire.Listed(up) + " still on", err
		}
		if since.IsZero() {
			since = time.Now()
		}
		return time.Since(since) >= a.Timing.Settle(), fmt.Sprintf("none of %d answers", len(in.Nodes)), nil
	})
}

// stop turns one machine off, and returns its name as long as it answers.
func (a *Talos) stop(ctx context.Context, bundle secrets.Value, have etcdact.AccountView, t wire.UpgradeTarget) (string, error) {
	m, exists, err := have.Machine(ctx, t.Node.MachineID)
	if err != nil || !exists {
		return "", err
	}
	if t.Node.Address != m.Public && t.Node.Address != m.Private {
		t.Node.Address = m.Address() // it has a new address
	}
	if t.Node.Address == "" {
		return "", nil
	}
	f, err := activities.ReadFacts(ctx, a.Machines, bundle, t)
	switch {
	case ctx.Err() != nil:
		return "", ctx.Err()
	case fault.ReasonOf(err) == fault.Unidentified && m.State == cloud.MachineRunning:
		return t.Node.Name, err // it may run at another address
	case fault.Is(err, fault.Unavailable):
		return "", nil // off; other errors are answers
	case err != nil:
		return "", err
	case f.Stage == shuttingDown: // a node that reboots would come back; a shutdown takes the place of any other sequence
		return t.Node.Name, nil
	}
	err = a.Machines.Shutdown(ctx, bundle, t.Node.Address)
	if fault.Is(err, fault.Ambiguous, fault.Unavailable) {
		err = nil // the next check shows whether it is off
	}
	return t.Node.Name, err
}

// shuttingDown is the stage, as Talos names it, of a node that turns itself off.
const shuttingDown = "shutting down"
