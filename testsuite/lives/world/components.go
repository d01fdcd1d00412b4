package world

import (
	"maps"
	"slices"
	"time"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/internal/model/plan/upgradeplan"
	"github.com/ichor-project/ichor/testsuite/devcloud/components"
)

// SetExits replaces the faults by which components of any node exit. Heal leaves them.
func (w *World) SetExits(exits ...components.Exit) {
	w.change(func() {
		w.exits = exits
		for _, m := range w.machines {
			w.judge(m)
		}
	})
}

// Leader returns the node on which a component of a cluster holds and renews its lease; empty if there is none.
func (w *World) Leader(name, component string) string {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, m := range w.planes {
		if c := m.campaigns[component]; m.cluster().Name == name && c.in != nil && c.in.Leader(time.Now()) == m.Name {
			return m.Name
		}
	}
	return ""
}

// programs is what becomes of the components of a node.
type programs struct {
	// fates has those that exit. kubeletExited is since when the kubelet does.
	fates         map[string]components.Fate
	kubeletExited time.Time
	// campaigns are the elections in which it takes part, by component. They are up to date for the config campaigning, which is nil while
	// its API server does not work.
	campaigns   map[string]campaign
	campaigning *config
	// campaignsIn is the cluster of those elections. An import gives it another reference.
	campaignsIn cluster.Ref
	// readOnly is the fault of World.RefuseWrites.
	readOnly bool
}

type campaign struct {
	in *components.Election
	live.Election
	fate components.Fate
}

type electionKey struct {
	uid   string
	lease live.LeaseName
}

// judge finds the components that exit. Talos restarts etcd only with the node.
func (w *World) judge(m *machine) {
	fates := map[string]components.Fate{}
	if m.services != nil {
		fates = w.fatesOf(m, m.services)
	}
	delete(fates, components.Etcd)
	if m.up() {
		booted := w.fatesOf(m, m.booted)
		if booted[components.Etcd] != components.Runs {
			fates[components.Etcd] = components.ExitsAtStart
		}
		if booted[upgradeplan.ComponentKubelet] != components.Runs && fates[upgradeplan.ComponentKubelet] != components.Runs { // it has started no static pod
			fates[upgradeplan.ComponentAPIServer] = components.ExitsAtStart
		}
	}
	if fates[upgradeplan.ComponentKubelet] != components.Runs && !m.exits(upgradeplan.ComponentKubelet) {
		m.kubeletExited = time.Now()
		w.after(nodeGrace, func() {})
	}
	if m.fates = fates; m.campaigning != nil {
		w.campaign(m, m.services)
	}
}

func (w *World) fatesOf(m *machine, c *config) map[string]components.Fate {
	if c == nil || c.provider == nil {
		return map[string]components.Fate{}
	}
	fates, _ := cached(func() (map[string]components.Fate, error) {
		return components.Fates(c.provider, []byte(c.text), m.system.version, w.exits...), nil
	}, "fates", c.digest, m.system.version, w.exits)
	return maps.Clone(fates)
}

// exits reports whether a component of a node exits whenever it is started. Without an election, each one leads.
func (m *machine) exits(component string) bool {
	fate := m.fates[component]
	if fate == components.ExitsAsLeader && m.services != nil {
		_, elects := m.services.elections[component]
		return !elects
	}
	return fate != components.Runs
}

// state returns whether a component of a node is down, and whether it has ever exited.
func (m *machine) state(component string) (down, exited bool) {
	if c := m.campaigns[component]; c.in != nil {
		down, exits := c.in.State(time.Now(), m.Name)
		return down, exits > 0
	}
	return m.exits(component), m.exits(component)
}

// exited returns the components of a node that are down.
func (m *machine) exited() (out []string) {
	all := upgradeplan.Components(m.Role)
	if m.controlPlane() {
		all = append(all, components.Etcd)
	}
	for _, name := range all {
		if down, _ := m.state(name); down {
			out = append(out, name)
		}
	}
	return out
}

// runElections lets a control plane take part while its API server is among those that work.
func (w *World) runElections(m *machine, servers []*machine) {
	var c *config
	if slices.Contains(servers, m) && !w.faults[LeasesRefused] {
		c = m.services
	}
	if c != m.campaigning || m.cluster() != m.campaignsIn {
		w.campaign(m, c)
	}
}

// campaign starts and stops the components of a node that elect a leader. c is nil for none.
func (w *World) campaign(m *machine, c *config) {
	m.campaigning, m.campaignsIn = c, m.cluster()
	for _, name := range []string{upgradeplan.ComponentControllerManager, upgradeplan.ComponentScheduler} {
		var next campaign
		if c != nil && !m.exits(name) {
			if e, elects := c.elections[name]; elects {
				next = campaign{w.election(m.cluster(), e.Lease), e, m.fates[name]}
			}
		}
		last := m.campaigns[name]
		if next == last {
			continue
		}
		if last.in != nil {
			last.in.Stop(time.Now(), m.Name)
		}
		if next.in != nil {
			next.in.Start(time.Now(), m.Name, next.fate)
		}
		if m.campaigns == nil {
			m.campaigns = map[string]campaign{}
		}
		m.campaigns[name] = next
	}
}

func (w *World) election(of cluster.Ref, lease live.LeaseName) *components.Election {
	key := electionKey{of.UID, lease}
	if w.elections[key] == nil {
		w.elections[key] = &components.Election{}
	}
	return w.elections[key]
}

// podState is machine.state for the control plane of a Node object.
func (k kubeAPI) podState(node, component string) (down, exited bool) {
	if m := firstOf(k.w.planes, func(m *machine) bool { return m.Name == node && m.cluster() == k.of && !m.gone }); m != nil {
		return m.state(component)
	}
	return false, false
}
