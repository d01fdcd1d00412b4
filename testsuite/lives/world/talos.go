package world

import (
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/cloud/registry"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/internal/model/plan/upgradeplan"
	"github.com/ichor-project/ichor/internal/secrets"
)

// Talos is the machine API of all nodes, as of Talos 1.13 and 1.14. Of older versions it has only the upgrade.
type Talos interface {
	activities.NodeVolumes
	activities.Machines
	activities.Completer
	registry.PoolNodes
}

// Talos returns a client of it.
func (w *World) Talos() Talos { return machineAPI{w} }

type machineAPI struct{ w *World }

// dialTime is how long a client waits for a node that does not answer.
const dialTime = 5 * time.Second

var errSilent = errors.New("no connection")

func (w *World) toNode(address string) line {
	w.mu.Lock()
	defer w.mu.Unlock()
	if m := firstOf(w.machines, func(m *machine) bool { return !m.gone && (m.Public == address || m.Private == address) }); m != nil {
		return w.to(ToTalos, m.Name)
	}
	return w.to(ToTalos, address)
}

// call calls f with the node at an address, by line.read or line.write.
func (a machineAPI) call(
	ctx context.Context, by func(context.Context, func() error) error, bundle secrets.Value, address string, f func(*machine) error,
) error {
	const op = "dial machine API"
	client, err := a.w.configs.client(bundle)
	if err != nil {
		return err
	}
	err = by(ctx, func() error {
		for _, m := range a.w.machines {
			switch {
			case !m.certified || !a.w.arrives(ctx, m, address):
			case address == a.w.unrouted && callerOf(ctx).Activity != "":
			case m.translated && address == m.Public && !slices.Contains(m.active.provider.Machine().Security().CertSANs(), address):
				return fault.New(fault.Unauthorized, op, "the certificate of %s is not valid for %s", m.Name, address)
			case !m.active.talosCAs.admit(client.talosCAs):
				return fault.New(fault.Unauthorized, op, "%s has another certificate authority", address)
			default:
				return f(m)
			}
		}
		if a.w.isStrangers(address) {
			return fault.New(fault.Unauthorized, op, "%s presents another cluster's certificate", address)
		}
		return errSilent
	})
	if errors.Is(err, errSilent) {
		_ = sleep(ctx, dialTime) // the result is the same
		return fault.New(fault.Unavailable, op, "%s does not answer", address)
	}
	return err
}

func (a machineAPI) read(ctx context.Context, bundle secrets.Value, address string, f func(*machine) error) error {
	return a.call(ctx, a.w.toNode(address).read, bundle, address, f)
}

func (a machineAPI) write(ctx context.Context, bundle secrets.Value, address string, f func(*machine) error) error {
	return a.call(ctx, a.w.toNode(address).write, bundle, address, f)
}

// readNode reads something of a node that it always has.
func readNode[T any](ctx context.Context, a machineAPI, bundle secrets.Value, address string, f func(*machine) T) (out T, err error) {
	err = a.read(ctx, bundle, address, func(m *machine) error {
		out = f(m)
		return nil
	})
	return out, err
}

func (a machineAPI) CallsFrom(string) string {
	a.w.mu.Lock()
	defer a.w.mu.Unlock()
	return a.w.callsFrom
}

// Complete does nothing, since the cloud takes whole configs as user data.
func (machineAPI) Complete(context.Context, secrets.Value, string, func() (secrets.Value, error)) error {
	return nil
}

func (a machineAPI) Probe(ctx context.Context, bundle secrets.Value, address string) (live.NodeProbe, error) {
	f, err := a.Facts(ctx, bundle, address)
	return live.NodeProbe{Version: f.Version, Stage: f.Stage, Ready: f.Ready, Unmet: f.Unmet}, err
}

const diskBytes = 40 << 30

func (a machineAPI) Facts(ctx context.Context, bundle secrets.Value, address string) (live.NodeFacts, error) {
	return readNode(ctx, a, bundle, address, func(m *machine) live.NodeFacts {
		c := m.active
		f := live.NodeFacts{
			Version: m.system.version, Build: m.system.build, Schematic: m.system.schematic, BootID: m.bootID(), Stage: "running", FreeBytes: diskBytes / 2,
			Kubelet: c.images.Kubelet, APIServer: c.images.APIServer, ControllerManager: c.images.ControllerManager, Scheduler: c.images.Scheduler,
			Hostname: m.Name, ConfigSHA256: c.digest, Taints: c.registersWith,
		}
		if m.savedNow && m.saved.digest != c.digest {
			f.NextConfigSHA256 = m.saved.digest
		}
		service, _ := a.w.awaitedService(m)
		switch down := m.exited(); {
		case m.services == nil || m.controlPlane() && m.etcd == nil && !m.left:
			f.Stage, f.Unmet = "booting", []string{"services: not all are running"}
		case service != "":
			f.Stage, f.Unmet = "booting", []string{"services: " + service + " not running"}
		case m.controlPlane() && !m.serves():
			f.Unmet = []string{"services: etcd is not healthy"}
		case m.exits(upgradeplan.ComponentKubelet):
			f.Unmet = []string{"services: kubelet is not healthy"}
		case len(down) > 0:
			f.Unmet = []string{"staticPods: kube-system/" + down[0] + "-" + m.Name + " not ready"}
		case !m.healthy() || a.w.nodeObject(m) == nil:
			f.Unmet = []string{"nodeReady: the node is not ready"}
		}
		f.Ready = len(f.Unmet) == 0
		return f
	})
}

func (a machineAPI) Config(ctx context.Context, bundle secrets.Value, address string) (secrets.Value, error) {
	return readNode(ctx, a, bundle, address, func(m *machine) secrets.Value { return secrets.NewValue([]byte(m.active.text)) })
}

func (a machineAPI) Encryption(ctx context.Context, bundle secrets.Value, address string) (map[string]bool, error) {
	return readNode(ctx, a, bundle, address, func(m *machine) map[string]bool { return maps.Clone(m.first.encrypts) })
}

func (a machineAPI) Boot(ctx context.Context, bundle secrets.Value, address string) (live.NodeBoot, error) {
	return readNode(ctx, a, bundle, address, func(m *machine) live.NodeBoot {
		return live.NodeBoot{ID: m.bootID(), Since: m.since, StaticPods: m.active.staticPods(), Elections: m.active.elections}
	})
}

func (a machineAPI) BootstrapManifests(ctx context.Context, bundle secrets.Value, address string) (out secrets.Value, err error) {
	err = a.read(ctx, bundle, address, func(m *machine) error {
		if !m.controlPlane() || m.services != m.active {
			return fault.New(fault.NotYet, "read the bootstrap manifests", "%s has not rendered them", address)
		}
		out = secrets.NewValue(m.active.bootstrapManifests())
		return nil
	})
	return out, err
}

func (a machineAPI) Apply(ctx context.Context, bundle secrets.Value, address string, to secrets.Value, staged bool) error {
	c, err := a.w.configs.parse(to)
	if err != nil {
		return err
	}
	return a.write(ctx, bundle, address, func(m *machine) error {
		a.w.ownConfig(m, c)
		m.trial = 0
		switch {
		case staged && c.digest != m.saved.digest:
			a.w.note(callerOf(ctx), Staged, m)
		case !staged && c.digest != m.active.digest:
			if err := m.takesAtOnce(c); err != nil {
				return err
			}
			a.w.note(callerOf(ctx), Applied, m)
			a.w.checkIssuer(m, c)
			a.w.activate(m, c)
		case !staged && c.text != m.active.text: // a node keeps the bytes that it was given
			a.w.activate(m, c)
		}
		m.saved, m.savedNow = c, true
		return nil
	})
}

func (a machineAPI) Try(ctx context.Context, bundle secrets.Value, address string, to secrets.Value, back time.Duration) error {
	c, err := a.w.configs.parse(to)
	if err != nil {
		return err
	}
	return a.write(ctx, bundle, address, func(m *machine) error {
		if err := m.takesAtOnce(c); err != nil {
			return err
		}
		a.w.ownConfig(m, c)
		before, trial := m.active, a.w.next()
		m.trial = trial
		a.w.note(callerOf(ctx), Tried, m)
		a.w.activate(m, c)
		a.w.later(m, back, func() {
			if m.trial == trial {
				a.w.activate(m, before)
			}
		})
		return nil
	})
}

// takesAtOnce refuses what Talos 1.13 takes only with a reboot. Later versions take everything.
func (m *machine) takesAtOnce(c *config) error {
	if cluster.MinorOf(m.system.version) != cluster.MinorOf("v1.13.0") || c.fixed == m.active.fixed {
		return nil
	}
	return &fault.Error{Kind: fault.Invalid, Op: "apply config", Code: activities.NeedsReboot, Message: "the change needs a reboot"}
}
