package talos

import (
	"context"
	"strings"
	"time"

	"github.com/siderolabs/talos/pkg/machinery/api/machine"
	"github.com/siderolabs/talos/pkg/machinery/resources/runtime"
	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/clients/talos/machineconfig"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/internal/secrets"
)

// call makes one call with a deadline and maps its error.
func call[T any](ctx context.Context, n *system, op string, e effect, limit time.Duration, f func(context.Context) (T, error)) (T, error) {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	out, err := f(ctx)
	return out, callError(op+" of "+n.address, e, err)
}

// Version returns the Talos version that runs, for example "v1.13.5", without the suffix of a custom build.
func (n *system) Version(ctx context.Context) (string, error) {
	tag, err := n.tag(ctx)
	version, _ := cluster.SplitBuild(tag)
	return version, err
}

// tag returns the version as the node reports it.
func (n *system) tag(ctx context.Context) (string, error) {
	const op = "read version"
	resp, err := call(ctx, n, op, repeatable, readTimeout, func(ctx context.Context) (*machine.VersionResponse, error) {
		return n.api.Version(ctx)
	})
	if err != nil {
		return "", err
	}
	if len(resp.GetMessages()) == 0 {
		return "", fault.New(fault.Internal, op, "%s returned an empty response", n.address)
	}
	return resp.GetMessages()[0].GetVersion().GetTag(), nil
}

// MachineStatus is what a node says of itself.
type MachineStatus struct {
	// Stage in Talos' words: booting, installing, running, rebooting, …
	Stage string
	Ready bool
	// Unmet are conditions that keep a node from being ready, with the reason of each.
	Unmet []string
}

// MachineStatus returns stage and readiness. A control plane is not ready before
// etcd runs and its node is Ready, so not before a CNI works. NotYet while the
// node has not computed it.
func (n *system) MachineStatus(ctx context.Context) (MachineStatus, error) {
	const op = "read machine status"
	var out MachineStatus
	res, err := call(ctx, n, op, repeatable, readTimeout, func(ctx context.Context) (*runtime.MachineStatus, error) {
		return getResource[*runtime.MachineStatus](ctx, n, runtime.MachineStatusID)
	})
	if err != nil {
		return out, err
	}
	if res == nil {
		return out, fault.New(fault.NotYet, op, "%s has no status yet", n.address)
	}
	spec := res.TypedSpec()
	out.Stage, out.Ready = spec.Stage.String(), spec.Status.Ready
	for _, u := range spec.Status.UnmetConditions {
		out.Unmet = append(out.Unmet, u.Name+": "+u.Reason)
	}
	return out, nil
}

// Services lists the services of a node.
func (n *system) Services(ctx context.Context) ([]live.TalosService, error) {
	resp, err := call(ctx, n, "list services", repeatable, readTimeout, func(ctx context.Context) (*machine.ServiceListResponse, error) {
		return n.api.ServiceList(ctx)
	})
	if err != nil {
		return nil, err
	}
	var out []live.TalosService
	for _, m := range resp.GetMessages() {
		for _, s := range m.GetServices() {
			one := live.TalosService{
				ID: s.GetId(), State: s.GetState(), Healthy: s.GetHealth().GetHealthy(),
				Checked: !s.GetHealth().GetUnknown(), Message: s.GetHealth().GetLastMessage(),
			}
			if events := s.GetEvents().GetEvents(); len(events) > 0 {
				one.Event, one.Since = events[len(events)-1].GetMsg(), events[len(events)-1].GetTs().AsTime()
			}
			out = append(out, one)
		}
	}
	return out, nil
}

// NeedsReboot is the code of a fault of Apply when the node takes the config only
// with a reboot.
const NeedsReboot = "NeedsReboot"

// Apply gives a running node a new config, plain or compressed: at once and
// without a reboot, or staged for the next boot. Either replaces what was staged
// before, and ends a trial, even if it is refused. The same config twice changes
// nothing. Errors: Invalid when the node refuses it, with code NeedsReboot when it
// takes it only staged (Talos before 1.14; later ones take everything at once);
// Conflict while another one is applied; Unavailable when the answer was lost.
func (n *system) Apply(ctx context.Context, config secrets.Value, staged bool) error {
	// The mode's zero value is REBOOT, which Talos 1.14 no longer has.
	mode := machine.ApplyConfigurationRequest_NO_REBOOT
	if staged {
		mode = machine.ApplyConfigurationRequest_STAGED
	}
	return n.apply(ctx, config, repeatable, &machine.ApplyConfigurationRequest{Mode: mode})
}

// Try gives a running node a new config at once, which it takes back after a time unless
// Apply gives it the same one. To try what is being tried would make the node keep it, so
// look before. Errors as of Apply; Ambiguous when the answer was lost.
func (n *system) Try(ctx context.Context, config secrets.Value, back time.Duration) error {
	return n.apply(ctx, config, once, &machine.ApplyConfigurationRequest{
		Mode: machine.ApplyConfigurationRequest_TRY, TryModeTimeout: durationpb.New(back),
	})
}

func (n *system) apply(ctx context.Context, config secrets.Value, e effect, req *machine.ApplyConfigurationRequest) error {
	const op = "apply config"
	raw, err := machineconfig.PlainConfig(config.Reveal())
	if err != nil || len(raw) == 0 {
		return fault.New(fault.Internal, op, "the machine config is empty or cannot be decompressed")
	}
	req.Data = raw
	_, err = call(ctx, n, op, e, writeTimeout, func(ctx context.Context) (*machine.ApplyConfigurationResponse, error) {
		return n.api.ApplyConfiguration(ctx, req)
	})
	return applyError(err)
}

// applyError recognises a change that needs a reboot.
//
// Vendor text: Talos has one code for all configs that it refuses.
func applyError(err error) error {
	return fault.Refine(err, func(f *fault.Error) {
		if f.Kind == fault.Invalid && strings.Contains(f.Message, "immediate mode") {
			f.Code, f.Message = NeedsReboot, "the change needs a reboot: it must be staged"
		}
	})
}
