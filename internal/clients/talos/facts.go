package talos

import (
	"context"
	"slices"
	"strings"

	"github.com/cosi-project/runtime/pkg/controller/generic"
	"github.com/cosi-project/runtime/pkg/resource"
	"github.com/cosi-project/runtime/pkg/safe"
	"github.com/cosi-project/runtime/pkg/state"
	"github.com/siderolabs/talos/pkg/machinery/api/machine"
	"github.com/siderolabs/talos/pkg/machinery/constants"
	"github.com/siderolabs/talos/pkg/machinery/resources/config"
	netres "github.com/siderolabs/talos/pkg/machinery/resources/network"
	"github.com/siderolabs/talos/pkg/machinery/resources/runtime"
	"google.golang.org/protobuf/types/known/emptypb"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/clients/talos/machineconfig"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/internal/secrets"
)

// MaintenanceStage is the stage of a node that waits for a config.
const MaintenanceStage = "maintenance"

// Facts looks once. A node in maintenance mode is a state, not an error: its
// stage is MaintenanceStage and nothing else is known. Errors as of Machines.Probe.
func (Machines) Facts(ctx context.Context, bundle secrets.Value, address string) (live.NodeFacts, error) {
	n, err := Dial(ctx, bundle, address)
	if fault.Is(err, fault.NotYet) {
		return live.NodeFacts{Stage: MaintenanceStage, FreeBytes: -1}, nil
	} else if err != nil {
		return live.NodeFacts{}, err
	}
	out, err := n.Facts(ctx)
	return out, closeAfter(n, err)
}

// Config reads the machine config that a node runs. Errors as of Machines.Probe; NotYet while it has none.
func (Machines) Config(ctx context.Context, bundle secrets.Value, address string) (secrets.Value, error) {
	const op = "read machine config"
	res, err := askNode(ctx, bundle, address, func(n *Node) (*config.MachineConfig, error) {
		return call(ctx, n.system, op, repeatable, readTimeout, func(ctx context.Context) (*config.MachineConfig, error) {
			return getResource[*config.MachineConfig](ctx, n.system, config.ActiveID)
		})
	})
	if err != nil {
		return secrets.Value{}, err
	}
	if res == nil {
		return secrets.Value{}, fault.New(fault.NotYet, op, "%s has no config yet", address)
	}
	raw, err := machineconfig.Encode(res.Provider())
	return secrets.NewValue(raw), err
}

// Facts reads what the node runs. What it does not know yet, because it has just
// booted, is left empty. Errors: Unavailable when it stops to answer.
func (n *system) Facts(ctx context.Context) (live.NodeFacts, error) {
	r := factsReader{node: n, facts: live.NodeFacts{FreeBytes: -1}}
	tag, err := n.tag(ctx)
	if err != nil {
		return r.facts, err
	}
	r.facts.Version, r.facts.Build = cluster.SplitBuild(tag)
	for _, read := range []func(context.Context) error{
		r.readStatus, r.readSecurity, r.readHostname, r.readBootID, r.readExtensions, r.readConfig, r.readNextConfig, r.readSpace,
	} {
		if err := read(ctx); err != nil && !fault.Is(err, fault.NotYet, fault.NotFound) {
			return r.facts, err
		}
	}
	return r.facts, nil
}

// factsReader collects the facts of a node. Each method fills in what one call tells.
type factsReader struct {
	node  *system
	facts live.NodeFacts
}

func (r *factsReader) readStatus(ctx context.Context) error {
	s, err := r.node.MachineStatus(ctx)
	r.facts.Stage, r.facts.Ready, r.facts.Unmet = s.Stage, s.Ready, s.Unmet
	return err
}

func (r *factsReader) readSecurity(ctx context.Context) error {
	res, err := call(ctx, r.node, "read security state", repeatable, readTimeout, func(ctx context.Context) (*runtime.SecurityState, error) {
		return getResource[*runtime.SecurityState](ctx, r.node, runtime.SecurityStateID)
	})
	if res != nil {
		r.facts.SecureBoot = res.TypedSpec().SecureBoot
	}
	return err
}

func (r *factsReader) readHostname(ctx context.Context) error {
	res, err := call(ctx, r.node, "read host name", repeatable, readTimeout, func(ctx context.Context) (*netres.HostnameStatus, error) {
		return getResource[*netres.HostnameStatus](ctx, r.node, netres.HostnameID)
	})
	if res != nil {
		r.facts.Hostname = res.TypedSpec().Hostname
	}
	return err
}

// bootIDFile is the kernel's own; the resource of Talos 1.14 shows its content.
const bootIDFile = "/proc/sys/kernel/random/boot_id"

// bootID returns the id of the node's current boot.
func (n *system) bootID(ctx context.Context) (string, error) {
	text, err := n.read(ctx, "read boot id", bootIDFile)
	return strings.TrimSpace(text), err
}

func (r *factsReader) readBootID(ctx context.Context) (err error) {
	r.facts.BootID, err = r.node.bootID(ctx)
	return err
}

// Talos lists these two with the extensions: the id of the schematic and the index of kernel modules.
const (
	schematicExtension = constants.ImageFactorySchematicExtensionName
	modulesExtension   = "modules.dep"
)

func (r *factsReader) readExtensions(ctx context.Context) error {
	list, err := call(ctx, r.node, "list extensions", repeatable, readTimeout, func(ctx context.Context) (safe.List[*runtime.ExtensionStatus], error) {
		return safe.StateListAll[*runtime.ExtensionStatus](ctx, r.node.api.COSI)
	})
	if err != nil {
		return err
	}
	for e := range list.All() {
		switch m := e.TypedSpec().Metadata; m.Name {
		case schematicExtension:
			r.facts.Schematic = m.Version
		case modulesExtension:
		default:
			r.facts.Extensions = append(r.facts.Extensions, m.Name)
		}
	}
	slices.Sort(r.facts.Extensions)
	return nil
}

func (r *factsReader) readConfig(ctx context.Context) error {
	const op = "read machine config"
	res, err := call(ctx, r.node, op, repeatable, readTimeout, func(ctx context.Context) (*config.MachineConfig, error) {
		return getResource[*config.MachineConfig](ctx, r.node, config.ActiveID)
	})
	if err != nil || res == nil {
		return err
	}
	cfg := res.Provider()
	i := machineconfig.ImagesOf(cfg)
	r.facts.Kubelet, r.facts.APIServer, r.facts.ControllerManager, r.facts.Scheduler = i.Kubelet, i.APIServer, i.ControllerManager, i.Scheduler
	if k := cfg.K8sKubeletConfig(); k != nil {
		r.facts.Taints = machineconfig.RegisteredTaints(k.ExtraConfig())
	}
	r.facts.ConfigSHA256, err = machineconfig.DigestOf(cfg)
	return err
}

// readNextConfig reads the config that the node has saved in this boot, if any. It differs from the running
// one when it was staged, and while another one is tried.
func (r *factsReader) readNextConfig(ctx context.Context) error {
	res, err := call(ctx, r.node, "read saved machine config", repeatable, readTimeout, func(ctx context.Context) (*config.MachineConfig, error) {
		return getResource[*config.MachineConfig](ctx, r.node, config.PersistentID)
	})
	if err != nil || res == nil {
		return err
	}
	next, err := machineconfig.DigestOf(res.Provider())
	if next != r.facts.ConfigSHA256 {
		r.facts.NextConfigSHA256 = next
	}
	return err
}

// getResource returns nil when the node has no such resource.
func getResource[R generic.ResourceWithRD](ctx context.Context, n *system, id resource.ID) (R, error) {
	res, err := safe.StateGetByID[R](ctx, n.api.COSI, id)
	if state.IsNotFoundError(err) {
		var none R
		return none, nil
	}
	return res, err
}

func (r *factsReader) readSpace(ctx context.Context) (err error) {
	r.facts.FreeBytes, _, err = r.node.space(ctx)
	return err
}

// space returns the free and the whole size of the file system that holds
// container images; free is -1 when unknown.
func (n *system) space(ctx context.Context) (free, size int64, err error) {
	resp, err := call(ctx, n, "read free space", repeatable, readTimeout, func(ctx context.Context) (*machine.MountsResponse, error) {
		return n.api.MachineClient.Mounts(ctx, &emptypb.Empty{})
	})
	if err != nil {
		return -1, 0, err
	}
	free = -1
	best := ""
	for _, m := range resp.GetMessages() {
		for _, s := range m.GetStats() {
			at := s.GetMountedOn()
			if len(at) > len(best) && isBelow(constants.CRIContainerdDataPath, at) && isBelow(at, constants.EphemeralMountPoint) {
				best, free, size = at, int64(min(s.GetAvailable(), 1<<62)), int64(min(s.GetSize(), 1<<62))
			}
		}
	}
	return free, size, nil
}

// isBelow reports whether a path is another one or below it.
func isBelow(name, dir string) bool { return name == dir || strings.HasPrefix(name, dir+"/") }
