package activities

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"time"

	"go.temporal.io/sdk/activity"

	"github.com/ichor-project/ichor/activities/attempt"
	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
)

func nodeIDOf(m cloud.Machine) live.NodeID {
	return live.NodeID{Name: m.Name, Machines: []string{m.ProviderID}}
}

// DeleteNodeOf deletes the Node of a machine that is given back.
func (k *KubeClients) DeleteNodeOf(ctx context.Context, m cloud.Machine) error {
	return k.Node(ctx, wire.KubeTarget{Ref: m.Ref.Owner.Cluster}, func(ctx context.Context, api KubeAPI) error { return api.DeleteNode(ctx, nodeIDOf(m)) })
}

// IsReady reports whether the Kubernetes API of a cluster is ready.
func (k *KubeClients) IsReady(ctx context.Context, ref cluster.Ref) bool {
	api, _, err := k.API(ctx, ref)
	return err == nil && Ready(ctx, api) == nil
}

// ReconcilePool follows the machines of a pool to new addresses, and resets those that have returned after their deletion. Such a machine has
// registered a Node again, which is drained and deleted. Other providers need nothing. What fails is logged, and left to the next call.
func (k *KubeClients) ReconcilePool(ctx context.Context, p cloud.Provider, owner cloud.Owner) {
	pool, ok := p.(cloud.Pool)
	if !ok {
		return
	}
	addresses := map[string]string{}
	nodes, _ := k.NodeObjects(ctx, owner.Cluster) // without them no address changes
	for name, n := range nodes {
		addresses[name] = n.Address
	}
	out, err := pool.Reconcile(ctx, owner, addresses, func(ctx context.Context, m cloud.Machine) string {
		waits, err := k.drainReturned(ctx, m)
		if err != nil && m.Role == cluster.RoleWorker { // a restore may wait for the machine of a control plane
			return "its node cannot be drained: " + fault.MessageOf(err)
		}
		return waits
	})
	for _, m := range out.Reset {
		err = cmp.Or(err, k.DeleteNodeOf(ctx, m))
	}
	if err != nil {
		activity.GetLogger(ctx).Warn("the machines of the pool are not reconciled", "cluster", owner.Cluster.Name, "error", err)
	}
}

// drainReturned cordons the node of a deleted machine that has returned, and evicts its pods once. It returns what keeps the machine from its reset.
func (k *KubeClients) drainReturned(ctx context.Context, m cloud.Machine) (waits string, err error) {
	t := wire.KubeTarget{Ref: m.Ref.Owner.Cluster}
	api, rec, err := k.API(ctx, t.Ref)
	if err != nil {
		return "", err
	}
	ctx, cancel := attempt.Within(ctx, DrainTimeout)
	defer cancel()
	if _, err := api.CordonNode(ctx, nodeIDOf(m)); fault.Is(err, fault.NotFound) {
		return "", nil
	} else if err != nil {
		return "", err
	}
	settings := rec.DrainOf(m.Ref.Owner.Group)
	if !settings.DeleteLocalVolumes {
		volumes, err := api.PinnedVolumes(ctx, []string{m.Name})
		if err != nil {
			return "", err
		}
		if claims := volumes[m.Name]; len(claims) > 0 {
			return "has the local volumes of " + JoinFirstNames(claims, ", ") + "; save their data, and delete these claims", nil
		}
	}
	left, err := api.DrainRound(ctx, live.Drain{Node: nodeIDOf(m), ID: m.Ref.ID + "/returned", Final: true, Options: settings.Options()})
	if err == nil && left.Waits != "" {
		return "is being drained: waits until " + left.Waits, nil
	}
	if err != nil || len(left.Pods) == 0 {
		return "", err
	}
	pods, _ := DescribeLeft(left.Pods)
	return "is being drained: " + pods, nil
}

// DrainTimeout limits the requests for eviction of all pods on a node, not the drain: a node has up to
// 110 pods, and webhooks may delay each request. It is shorter than any sensible heartbeat timeout.
const DrainTimeout = 15 * time.Second

// podsNamed limits how many pods or volumes a message names.
const podsNamed = 5

// DescribeLeft says which pods are left and why, those first that one budget blocks, and returns the remedy for that budget.
func DescribeLeft(left []live.RemainingPod) (text string, advice remedy.Remedy) {
	var first live.RemainingPod
	var blocked, others, parts []string
	for _, p := range left {
		if first.Budget == "" {
			first = p
		}
		if p.Budget != "" && p.Namespace == first.Namespace && p.Budget == first.Budget {
			blocked = append(blocked, p.Namespace+"/"+p.Name)
		} else {
			others = append(others, fmt.Sprintf("%s/%s: %s", p.Namespace, p.Name, p.Why))
		}
	}
	if len(blocked) > 0 {
		parts = append(parts, fmt.Sprintf("budget %s blocks %s: %s: %s", first.Budget, podCount(len(blocked)), JoinFirstNames(blocked, ", "), first.Why))
		advice = "give its workload more ready replicas, or relax the budget: " + remedy.RelaxBudget(first.Namespace, first.Budget)
	}
	if len(others) > 0 {
		parts = append(parts, fmt.Sprintf("%s left: %s", podCount(len(others)), JoinFirstNames(others, "; ")))
	}
	return strings.Join(parts, "; "), advice
}

func podCount(n int) string {
	if n == 1 {
		return "1 pod"
	}
	return fmt.Sprintf("%d pods", n)
}

// JoinFirstNames joins the first names, and counts the others.
func JoinFirstNames(names []string, separator string) string {
	if len(names) <= podsNamed {
		return strings.Join(names, separator)
	}
	return fmt.Sprintf("%s%sand %d more", strings.Join(names[:podsNamed], separator), separator, len(names)-podsNamed)
}
