package activities

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/ichor-project/ichor/activities/attempt"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/internal/model/health"
	"github.com/ichor-project/ichor/internal/model/plan/upgradeplan"
	"github.com/ichor-project/ichor/internal/secrets"
)

// AskGatesTimeout is the longest time that AskGates takes.
const AskGatesTimeout = 25 * time.Second

// nodesTimeout is the time in which the Kubernetes API of a healthy cluster lists its nodes.
const nodesTimeout = 10 * time.Second

// verdictSize bounds the message of a verdict in bytes, since one is stored for each cluster.
const verdictSize = 600

// gravity orders the states of gates. The gravest decides, and of equal ones the first.
var gravity = []cluster.GateState{cluster.GatesHold, cluster.GatesUnanswered, cluster.GatesFail, cluster.GatesRefused}

// AskGates asks the built-in gate of a cluster and the given ones, once and all at the same time. The built-in gate holds while the Kubernetes
// API answers, no node that was Ready is not, and no group lacks nodes. It is for use within an activity,
// changes nothing, and sends no heartbeat.
func (k *KubeClients) AskGates(ctx context.Context, of cluster.Ref, gates []cluster.Gate) cluster.GateVerdict {
	ctx, cancel := context.WithTimeout(ctx, AskGatesTimeout)
	defer cancel()
	api, rec, err := k.API(ctx, of)
	if err != nil { // the cluster has not been asked
		return cluster.GateVerdict{State: cluster.GatesUnanswered, Message: verdictText("the gates cannot be asked: " + err.Error())}
	}
	all := append([]cluster.Gate{{}}, gates...)
	verdicts := make([]cluster.GateVerdict, len(all))
	var nodes []live.KubeNode
	var faults []cluster.NodeFault
	_ = attempt.Each(all, func(i int, g cluster.Gate) error { // it returns only the errors of this function
		if i == 0 {
			nodes, faults, err = k.nodesHold(ctx, api, rec)
			verdicts[i] = verdictOf(ctx, g, err)
		} else {
			verdicts[i] = verdictOf(ctx, g, k.GateHolds(ctx, api, of, g))
		}
		return nil
	})
	out := slices.MaxFunc(verdicts, func(a, b cluster.GateVerdict) int {
		return slices.Index(gravity, a.State) - slices.Index(gravity, b.State)
	})
	out.Nodes, out.Faults = groupsOfNodes(rec, nodes), faults
	out.Groups = strings.Join(slices.Compact(slices.Sorted(maps.Values(out.Nodes))), " ")
	return out
}

// groupsOfNodes returns the group of each node that has been Ready.
func groupsOfNodes(rec cluster.Record, nodes []live.KubeNode) map[string]string {
	out := map[string]string{}
	for _, n := range nodes {
		if name := rec.GroupOfNode(n.Name); name != "" && !n.Joining {
			out[n.Name] = name
		}
	}
	return out
}

// verdictOf judges the error of GateHolds. One that comes after the end of ctx says nothing about the cluster.
func verdictOf(ctx context.Context, g cluster.Gate, err error) cluster.GateVerdict {
	if err == nil {
		return cluster.GateVerdict{State: cluster.GatesHold}
	}
	out := cluster.GateVerdict{State: cluster.GatesUnanswered, Gate: g.Name, Message: verdictText(err.Error())}
	switch {
	case ctx.Err() != nil:
	case fault.Is(err, fault.NotYet):
		out.State = cluster.GatesFail
	case fault.Is(err, fault.Invalid):
		out.State = cluster.GatesRefused
	}
	return out
}

func verdictText(text string) string {
	return fault.Clip(strings.Join(strings.Fields(text), " "), verdictSize)
}

// nodesHold is the built-in gate, and returns the nodes and the faults that it has seen. Errors: NotYet when it does not hold; RateLimited, Unavailable.
func (k *KubeClients) nodesHold(ctx context.Context, api KubeAPI, rec cluster.Record) ([]live.KubeNode, []cluster.NodeFault, error) {
	ctx, cancel := context.WithTimeout(ctx, nodesTimeout)
	defer cancel()
	nodes, err := api.Nodes(ctx)
	if fault.Is(err, fault.RateLimited) {
		return nil, nil, err
	}
	if err != nil {
		return nil, nil, fault.New(fault.NotYet, "", "%v", err)
	}
	lost := slices.DeleteFunc(slices.Clone(nodes), func(n live.KubeNode) bool { return n.Ready || n.Joining || isLeaving(n) })
	switch {
	case len(lost) > 0:
		others := ""
		if len(lost) > 1 {
			others = fmt.Sprintf(" (and %d more)", len(lost)-1)
		}
		return nodes, nil, fault.New(fault.NotYet, "", "node %s%s is not Ready: %s", lost[0].Name, others, lost[0].Reason)
	case !slices.ContainsFunc(nodes, func(n live.KubeNode) bool { return n.Ready }):
		return nodes, nil, fault.New(fault.NotYet, "", "no node is Ready")
	}
	faults, err := k.groupsHold(ctx, rec, nodes)
	return nodes, faults, err
}

// groupsHold looks for nodes that are missing. Without the workflows of groups, as after the loss of Temporal, only their sum is known.
func (k *KubeClients) groupsHold(ctx context.Context, rec cluster.Record, nodes []live.KubeNode) (faults []cluster.NodeFault, _ error) {
	ready, sum := map[string]bool{}, 0
	for _, n := range nodes {
		if n.Ready {
			ready[n.Name] = true
		}
	}
	var unanswered error
	for _, g := range append([]cluster.NodeGroup{{Name: cluster.ControlPlaneGroup, Min: rec.Spec.ControlPlane.Replicas}}, rec.Spec.NodeGroups...) {
		if sum += g.Min; k.Groups == nil {
			continue
		}
		switch state, err := k.Groups.GroupState(ctx, rec.Ref, g.Name); {
		case err == nil:
			if err := groupHolds(g, state, ready); err != nil {
				return nil, err
			}
			faults = append(faults, health.NodeFaults(g.Name, state.Observed)...)
		case !fault.Is(err, fault.NotFound):
			unanswered = fault.New(fault.Unavailable, "", "%v", err)
		}
	}
	if len(ready) < sum {
		return nil, fault.New(fault.NotYet, "", "%d of at least %d nodes are Ready", len(ready), sum)
	}
	return faults, unanswered
}

// memberFailed is api.MemberFailed.
const memberFailed = "failed"

func groupHolds(g cluster.NodeGroup, state GroupState, ready map[string]bool) error {
	n := 0
	for _, m := range slices.Concat(state.Members, state.Leaving) {
		if ready[m.Name] {
			n++
		} else if m.Phase == memberFailed && !m.Kept {
			return fault.New(fault.NotYet, "", "machine %s has failed: %s", m.Name, m.Note)
		}
	}
	if n < g.Min {
		return fault.New(fault.NotYet, "", "%d of at least %d nodes of group %s are Ready", n, g.Min, g.Name)
	}
	return nil
}

// isLeaving reports whether Ichor or the Cluster Autoscaler removes a node.
func isLeaving(n live.KubeNode) bool {
	return n.Deleting || slices.ContainsFunc(n.Taints, func(t cluster.Taint) bool { return t.Key == cluster.AutoscalerTaint })
}

// gateTimeout limits one evaluation of a gate, such as a slow HTTP request.
const gateTimeout = DrainTimeout

// GateHolds evaluates a gate of a cluster once, and returns nil when it holds. Errors: NotYet when it does not, Invalid when the gate itself
// is wrong; others say that there is no answer.
func (k *KubeClients) GateHolds(ctx context.Context, api KubeAPI, of cluster.Ref, g upgradeplan.Gate) error {
	ctx, cancel := attempt.Within(ctx, gateTimeout)
	defer cancel()
	if g = g.For(of.Name); g.Prometheus == nil {
		return api.Gate(ctx, g)
	}
	var token secrets.Value
	if ref := secrets.Ref(g.Prometheus.Token); ref != "" {
		var err error
		if token, err = k.Secrets.Resolve(ctx, ref); err != nil {
			return fault.New(fault.Unavailable, "gate "+g.Name, "its token cannot be read: %v", err)
		}
	}
	return api.PrometheusGate(ctx, g, token)
}
