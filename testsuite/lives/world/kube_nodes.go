package world

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"time"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
)

// podTime is how long the successor of an evicted pod takes to be ready. The budget allows one such pod.
const podTime = 4 * time.Second

// node returns a Node object. Its provider ID serves as its uid.
func (s *kubeState) node(id live.NodeID) (*nodeObject, error) {
	n := s.nodes[id.Name]
	if n == nil || len(id.Machines) > 0 && n.ProviderID != "" && !slices.Contains(id.Machines, n.ProviderID) {
		return nil, fault.New(fault.NotFound, "read node "+id.Name, "there is none")
	}
	return n, nil
}

func (k kubeAPI) readNode(ctx context.Context, name string, f func(*nodeObject)) error {
	k.about = name
	return k.read(ctx, func(s *kubeState) error {
		n, err := s.node(live.NodeID{Name: name})
		if err == nil {
			f(n)
		}
		return err
	})
}

func (k kubeAPI) changeNode(ctx context.Context, id live.NodeID, f func(*kubeState, *nodeObject) error) error {
	k.about = id.Name
	return k.write(ctx, func(s *kubeState) error {
		n, err := s.node(id)
		if err != nil {
			return err
		}
		return f(s, n)
	})
}

func unlessAbsent(err error) error {
	if fault.Is(err, fault.NotFound) {
		return nil
	}
	return err
}

func (k kubeAPI) note(ctx context.Context, kind Kind, name string) {
	k.w.noteNamed(callerOf(ctx), kind, k.of, name)
}

func (k kubeAPI) Nodes(ctx context.Context) (out []live.KubeNode, err error) {
	err = k.read(ctx, func(s *kubeState) error {
		for _, name := range slices.Sorted(maps.Keys(s.nodes)) {
			out = append(out, s.nodes[name].KubeNode)
		}
		return nil
	})
	return out, err
}

func (k kubeAPI) GetNode(ctx context.Context, name string) (out live.KubeNode, err error) {
	err = k.readNode(ctx, name, func(n *nodeObject) { out = n.KubeNode })
	return out, err
}

func (k kubeAPI) SetProviderID(ctx context.Context, name, id string) error {
	return k.changeNode(ctx, live.NodeID{Name: name}, func(_ *kubeState, n *nodeObject) error {
		n.ProviderID = cmp.Or(n.ProviderID, id)
		return nil
	})
}

func (k kubeAPI) DeleteNode(ctx context.Context, id live.NodeID) error {
	return unlessAbsent(k.changeNode(ctx, id, func(s *kubeState, n *nodeObject) error {
		delete(s.nodes, n.Name)
		return nil
	}))
}

func (k kubeAPI) CordonNode(ctx context.Context, id live.NodeID) (uid string, err error) {
	return k.cordon(ctx, id, false)
}

func (k kubeAPI) CordonForRemoval(ctx context.Context, id live.NodeID) (uid string, err error) {
	return k.cordon(ctx, id, true)
}

func (k kubeAPI) UncordonNode(ctx context.Context, name string) error {
	return k.changeNode(ctx, live.NodeID{Name: name}, func(_ *kubeState, n *nodeObject) error {
		if n.Removal {
			n.Cordoned = n.Cordoned && !n.RemovalCordoned
			n.Deleting, n.Removal, n.RemovalCordoned = false, false, false
		}
		return nil
	})
}

func (k kubeAPI) cordon(ctx context.Context, id live.NodeID, removal bool) (uid string, err error) {
	err = k.changeNode(ctx, id, func(_ *kubeState, n *nodeObject) error {
		if !n.Deleting || !removal {
			n.Removal, n.RemovalCordoned = removal, removal && (!n.Cordoned || n.HolderCordoned)
		}
		if !n.Cordoned {
			k.note(ctx, Cordoned, n.Name)
		}
		n.Cordoned, n.Deleting, uid = true, true, n.ProviderID
		return nil
	})
	return uid, err
}

func (k kubeAPI) HoldNode(ctx context.Context, name, holder string, cordon bool) error {
	return k.changeNode(ctx, live.NodeID{Name: name}, func(_ *kubeState, n *nodeObject) error {
		if n.Holder != "" && n.Holder != holder && !cluster.HolderYields(n.Holder) {
			return fault.New(fault.Conflict, "hold node "+name, "it is held by %s", n.Holder)
		}
		if n.Holder = holder; cordon && !n.Cordoned {
			k.note(ctx, Cordoned, name)
			n.Cordoned, n.HolderCordoned = true, true
		}
		return nil
	})
}

func (k kubeAPI) ReleaseNode(ctx context.Context, name, holder string) error {
	return unlessAbsent(k.changeNode(ctx, live.NodeID{Name: name}, func(_ *kubeState, n *nodeObject) error {
		if n.Holder == holder {
			n.Cordoned = n.Cordoned && (n.Deleting || !n.HolderCordoned)
			n.Holder, n.HolderCordoned = "", false
		}
		return nil
	}))
}

// drain has the id of all rounds of a drain, the time of the first, and the options of the last.
type drain struct {
	id      string
	began   time.Time
	options cluster.DrainOptions
}

// DrainOptions returns those with which a node was last drained.
func (w *World) DrainOptions(node string) cluster.DrainOptions {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.drains[node].options
}

// DrainRound evicts a pod that is not ready whatever the budget allows, as the policy AlwaysAllow does.
func (k kubeAPI) DrainRound(ctx context.Context, d live.Drain) (out live.DrainState, err error) {
	err = k.changeNode(ctx, d.Node, func(s *kubeState, n *nodeObject) error {
		if d.OnlyBalancers { // the world has none
			return nil
		}
		began := time.Now()
		if last := k.w.drains[n.Name]; last.id == d.ID {
			began = last.began
		}
		k.w.drains[n.Name] = drain{d.ID, began, d.Options}
		switch protected := k.w.faults[PodsHaveEmptyDirs] && !d.Options.DeleteEmptyDir; {
		case !n.pod:
		case protected && !d.Final:
			return fault.New(fault.Invalid, "drain node "+n.Name, "may not evict Pods with local storage: default/web-%s", n.Name)
		case protected:
			out.Pods = []live.RemainingPod{{Namespace: "default", Name: "web-" + n.Name, Why: "has an emptyDir"}}
		case n.Ready && (k.w.faults[BudgetBlocks] || k.w.faults[BudgetIsStuck] || time.Now().Before(s.disrupted)):
			out.Pods = []live.RemainingPod{
				{Namespace: "default", Name: "web-" + n.Name, Why: "PodDisruptionBudget default/web allows no eviction", Budget: "web"},
			}
			out.Queued = !k.w.faults[BudgetIsStuck] && time.Since(s.disrupted.Add(-podTime)) < live.BudgetTurn
		default:
			k.note(ctx, Evicted, n.Name)
			n.pod, s.disrupted = false, time.Now().Add(podTime)
		}
		return nil
	})
	return out, err
}

func (k kubeAPI) SetTaints(ctx context.Context, name string, off, on []cluster.Taint) error {
	return k.changeNode(ctx, live.NodeID{Name: name}, func(_ *kubeState, n *nodeObject) error {
		n.Taints = append(slices.DeleteFunc(slices.Clone(n.Taints), func(t cluster.Taint) bool {
			return slices.Contains(off, t) || slices.ContainsFunc(on, func(o cluster.Taint) bool { return o.Key == t.Key && o.Effect == t.Effect })
		}), on...)
		return nil
	})
}

func (k kubeAPI) SetLabels(ctx context.Context, name string, labels []cluster.Tag) error {
	return k.changeNode(ctx, live.NodeID{Name: name}, func(_ *kubeState, n *nodeObject) error {
		n.label(nil, labels)
		return nil
	})
}

func (k kubeAPI) StaticPod(ctx context.Context, node, component string) (out live.StaticPod, err error) {
	err = k.readNode(ctx, node, func(n *nodeObject) {
		down, _ := k.podState(node, component)
		out = live.StaticPod{Version: n.config.versions[component], Ready: n.Ready && !down}
	})
	if err == nil && out.Version == "" {
		err = fault.New(fault.NotFound, "read the pod of "+component, "%s has none", node)
	}
	return out, err
}

func (k kubeAPI) SystemPods(ctx context.Context, node string) (out []live.SystemPod, err error) {
	err = k.readNode(ctx, node, func(n *nodeObject) {
		out = []live.SystemPod{{Of: "DaemonSet kube-system/kube-proxy", Lacks: n.Reason, Started: n.started}}
		for name, annotations := range n.config.staticPods() {
			pod := live.SystemPod{Of: name, Static: true, Lacks: n.Reason, Started: n.started, Annotations: annotations}
			down, exited := k.podState(node, name)
			if down {
				pod.Lacks = "is not ready (CrashLoopBackOff)"
			}
			if exited {
				pod.Exit = "exit code 1"
			}
			out = append(out, pod)
		}
		out = append(out, n.kinePods()...)
	})
	return out, unlessAbsent(err)
}

// EmptyNode taints and drains a node, as the autoscaler does before it asks for its deletion.
func (w *World) EmptyNode(name string) {
	w.change(func() {
		for _, m := range w.existing() {
			if n := w.nodeObject(m); n != nil && m.Name == name {
				n.pod, n.emptied = false, true
			}
		}
	})
}

// PinVolume gives a claim a volume on the disk of a node.
func (w *World) PinVolume(node, claim string) {
	w.change(func() {
		if w.pinned == nil {
			w.pinned = map[string][]string{}
		}
		w.pinned[node] = append(w.pinned[node], claim)
	})
}

// DeleteClaims deletes the claims of all volumes on the disk of a node.
func (w *World) DeleteClaims(node string) {
	w.change(func() { delete(w.pinned, node) })
}

func (k kubeAPI) PinnedVolumes(ctx context.Context, nodes []string) (map[string][]string, error) {
	out := map[string][]string{}
	return out, k.read(ctx, func(*kubeState) error {
		for _, name := range nodes {
			if claims := k.w.pinned[name]; len(claims) > 0 {
				out[name] = slices.Clone(claims)
			}
		}
		return nil
	})
}

func (k kubeAPI) KeepNode(ctx context.Context, name string) error {
	return k.changeNode(ctx, live.NodeID{Name: name}, func(_ *kubeState, n *nodeObject) error {
		if n.Deleting {
			n.Cordoned, n.Deleting, n.Removal, n.RemovalCordoned = false, false, false, false
		}
		return nil
	})
}
