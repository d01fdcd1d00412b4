package world

import (
	"maps"
	"slices"
	"time"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/internal/model/plan/upgradeplan"
)

// nodeGrace is for how long a Node object keeps the status of a kubelet that has stopped (the default of node-monitor-grace-period).
const nodeGrace = 50 * time.Second

// kubeState is what Kubernetes keeps in etcd. Maps and lists in its values are replaced, never changed, so that copies can share them.
type kubeState struct {
	nodes   map[string]*nodeObject
	objects map[string]map[string]string
	// tokens has the bootstrap tokens whose Secret Talos has created, which it does once, and whether that still exists.
	tokens map[string]bool
	// newest is the newest version of the API server that has written.
	newest string
	// disrupted is when the successor of the last evicted pod is ready.
	disrupted time.Time
	owner     cluster.OwnerMark
	// crashing is the addon of CrashAddon.
	crashing string
	// reserved says that it has the admission policy for control planes.
	reserved bool
	// hasAgent says that it has the DaemonSet Agent, and agentSkipsPlanes that this has the affinity for other nodes.
	hasAgent, agentSkipsPlanes bool
}

// nodeObject is a Node with its pods.
type nodeObject struct {
	live.KubeNode
	// config is that of its static pods and of the labels that Talos has set, and started when these pods started.
	config  *config
	started time.Time
	// pod says that it runs a pod of the workload. Each worker that is ready and not cordoned gets one.
	pod bool
	// emptied says that the autoscaler has evicted that pod, and keeps others away.
	emptied bool
}

func newKubeState() *kubeState {
	return &kubeState{nodes: map[string]*nodeObject{}, objects: map[string]map[string]string{}}
}

func (s *kubeState) clone() *kubeState {
	out := &kubeState{nodes: map[string]*nodeObject{}, objects: maps.Clone(s.objects), tokens: s.tokens, newest: s.newest, owner: s.owner, reserved: s.reserved}
	out.hasAgent, out.agentSkipsPlanes, out.crashing = s.hasAgent, s.agentSkipsPlanes, s.crashing
	for name, n := range s.nodes {
		out.nodes[name] = new(*n)
	}
	return out
}

func (s *kubeState) setToken(token string, exists bool) {
	tokens := map[string]bool{}
	maps.Copy(tokens, s.tokens)
	tokens[token] = exists
	s.tokens = tokens
}

// apiServers returns the control planes of a cluster whose API server works.
func (w *World) apiServers(of cluster.Ref) (out []*machine) {
	for _, m := range w.planes {
		if m.cluster() == of && m.services != nil && m.serves() && !m.exits(upgradeplan.ComponentAPIServer) && w.hasStorage(m) {
			out = append(out, m)
		}
	}
	return out
}

// nodeObject returns that of a machine; nil if it has none or no API server works.
func (w *World) nodeObject(m *machine) *nodeObject {
	if servers := w.apiServers(m.cluster()); len(servers) > 0 {
		return servers[0].etcd.state.nodes[m.Name]
	}
	return nil
}

func (w *World) runKubelets() {
	var servers []*machine
	for i, m := range w.machines {
		if i == 0 || m.cluster() != w.machines[i-1].cluster() {
			servers = w.apiServers(m.cluster())
		}
		w.runElections(m, servers)
		w.runKubelet(m, servers)
	}
}

// runKubelet does for a machine what its kubelet, the scheduler and the controllers of nodes and of the cloud do.
func (w *World) runKubelet(m *machine, servers []*machine) {
	if len(servers) == 0 || servers[0].rejectsWrites() != nil {
		return
	}
	state := servers[0].etcd.state
	state.makeTokensOf(servers)
	n := state.nodes[m.Name]
	switch {
	case m.isCutOff(), m.services != nil && (m.services.held || m.isStalled(n)):
	case m.getsNoCertificate(state):
	case n == nil && w.lacksCredential(state):
	case m.exits(upgradeplan.ComponentKubelet) && time.Since(m.kubeletExited) < nodeGrace:
	case m.services != nil && !m.exits(upgradeplan.ComponentKubelet) && (!m.controlPlane() || m.etcd != nil):
		if !slices.Contains(m.services.kubeCAs, m.kubeletCA) {
			m.kubeletCA = servers[0].services.kubeCAs[0]
		}
		if n == nil {
			n = w.register(state, m)
		}
		n.report(m)
		state.writtenBy(m.services.versions[upgradeplan.ComponentAPIServer])
	case !n.isOf(m) || time.Since(m.halted) < nodeGrace:
	case m.gone && m.box == nil:
		delete(state.nodes, m.Name)
	default:
		n.Ready, n.Reason = false, "NodeStatusUnknown: Kubelet stopped posting node status."
	}
}

// getsNoCertificate reports whether its kubelet needs one, and the cluster lacks its bootstrap token.
func (m *machine) getsNoCertificate(state *kubeState) bool {
	return m.services != nil && !slices.Contains(m.services.kubeCAs, m.kubeletCA) && !state.tokens[m.services.bootstrapToken]
}

// makeTokensOf creates the bootstrap tokens of control planes, each once.
func (s *kubeState) makeTokensOf(servers []*machine) {
	for _, server := range servers {
		if _, made := s.tokens[server.services.bootstrapToken]; !made {
			s.setToken(server.services.bootstrapToken, true)
		}
	}
}

// writtenBy notes the version of an API server; empty for none.
func (s *kubeState) writtenBy(version string) {
	if version != "" && (s.newest == "" || plan.Newer(version, s.newest)) {
		s.newest = version
	}
}

// isOf reports whether a Node object exists and is that of a machine. One without a provider ID is that of the machine that has its name now.
func (n *nodeObject) isOf(m *machine) bool {
	return n != nil && (n.ProviderID == m.ProviderID || n.ProviderID == "" && !m.gone)
}

func (w *World) register(state *kubeState, m *machine) *nodeObject {
	if m.boots == 1 && m.services == m.first {
		w.notDown(m, "the API server of the cluster", state.newest, m.services.versions[upgradeplan.ComponentAPIServer])
	}
	n := &nodeObject{KubeNode: live.KubeNode{Name: m.Name, ProviderID: m.ProviderID, Taints: m.services.settings.Taints, Joining: true}}
	for _, f := range flavors {
		if f.Name == m.Flavor {
			n.Capacity = cluster.NodeResources{MilliCPU: int64(f.VCPUs) * 1000, MemoryBytes: int64(f.MemoryMiB) << 20, StorageBytes: diskBytes, Pods: 110}
		}
	}
	if m.box != nil {
		n.ProviderID, n.Capacity = "", cluster.NodeResources{MilliCPU: 4000, MemoryBytes: 8 << 30, StorageBytes: diskBytes, Pods: 110}
	}
	n.Allocatable = n.Capacity
	state.nodes[m.Name] = n
	return n
}

func (n *nodeObject) report(m *machine) {
	n.Ready, n.Reason, n.Address = m.healthy(), "", m.Private
	n.Joining = n.Joining && !n.Ready
	if !n.Ready {
		n.Reason = "KubeletNotReady: its config breaks it"
	}
	n.pod = n.pod || n.Ready && !n.Cordoned && !n.emptied && !m.controlPlane()
	if n.config == m.services && n.BootID == m.bootID() {
		return
	}
	var former []cluster.Tag
	if n.config != nil {
		former = n.config.settings.Labels
	}
	n.label(former, m.services.settings.Labels)
	n.config, n.started, n.BootID, n.Version = m.services, time.Now(), m.bootID(), m.services.versions[upgradeplan.ComponentKubelet]
}

func (n *nodeObject) label(off, on []cluster.Tag) {
	labels := map[string]string{}
	maps.Copy(labels, n.Labels)
	for _, l := range off {
		delete(labels, l.Key)
	}
	for _, l := range on {
		labels[l.Key] = l.Value
	}
	n.Labels = labels
}
