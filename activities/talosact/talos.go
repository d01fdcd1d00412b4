// Package talosact has the activities that configure, upgrade, reboot and import nodes through their machine API.
package talosact

import (
	"context"
	"time"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/activities/attempt"
	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
)

// Talos acts on nodes through their machine API.
type Talos struct {
	Store    activities.Store
	Machines activities.Machines
	Configs  activities.MachineConfigs
	Kube     *activities.KubeClients
	Clouds   activities.Clouds
	Timing   wire.Timing
	// Completion may be nil.
	Completion *activities.ConfigCompletion
}

// WaitMachineAPI returns when the node's machine API answers with a certificate of the cluster.
// Errors: Unsafe when the node has waited for a config for a while. Ichor does not send it one:
// such a node has no certificate to prove its identity, and the config contains secrets of the
// cluster. Machines get their first config from the cloud only.
func (a *Talos) WaitMachineAPI(ctx context.Context, in activities.WaitMachineAPIInput) (live.NodeProbe, error) {
	var last live.NodeProbe
	rec, bundle, err := activities.OpenCluster(ctx, a.Store, in.Ref)
	if err != nil {
		return last, err
	}
	const op = "wait for the machine API"
	var since time.Time // when it began to wait for a config
	err = attempt.Poll(ctx, op+" of "+in.Node.Name, a.Timing.QuickPoll(), func(ctx context.Context) (bool, string, error) {
		p, err := a.Machines.Probe(ctx, bundle, in.Node.Address)
		if err != nil {
			return false, "no answer on " + in.Node.Address + ":50000", err
		}
		last = p
		switch {
		case !p.Maintenance:
			err := a.Completion.Machine(ctx, rec, bundle, in)
			return err == nil, "stage " + p.Stage, err
		case since.IsZero():
			since = time.Now()
		case time.Since(since) >= 10*a.Timing.Poll:
			return false, "",
				fault.New(fault.Unsafe, op,
					"%s (%s:50000) waits for a machine config, so either the cloud did not pass it its user data, or another machine has its address. Ichor "+
						"does not send it one, since a config contains secrets of the cluster. Delete the machine in the cloud's panel, "+
						"and run the same command again; for a control plane that is missing then: %s",
					in.Node.Name, in.Node.Address, remedy.ReplaceMember(in.Ref.Name, in.Node.Name))
		}
		return false, "it waits for its config", nil
	})
	return last, err
}
