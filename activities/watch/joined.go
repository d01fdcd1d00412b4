package watch

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/activities/attempt"
	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/model/catalog"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
)

// updateNodes updates running members with the state of their nodes, and returns the smallest
// resources of the ready ones. An API that does not answer is no error but the reason why nodes are
// not ready. With setID, nodes without a provider ID get that of their machine.
func (w *Watch) updateNodes(
	ctx context.Context, target wire.KubeTarget, setID bool, facts []wire.MemberFact, models Models,
) (seen bool, least *Observed, err error) {
	if target.None {
		for i := range facts {
			if waitsForNode(facts[i]) {
				facts[i].Joined, facts[i].NodeReady, facts[i].Detail = true, true, ""
			}
		}
		return true, nil, nil
	}
	if !slices.ContainsFunc(facts, waitsForNode) {
		return true, nil, nil
	}
	api, err := w.Kube.Open(ctx, target)
	if err != nil {
		return false, nil, err
	}
	nodes, err := w.listNodes(ctx, target, api, facts)
	if err != nil {
		for i := range facts {
			if waitsForNode(facts[i]) {
				facts[i].Detail = activities.APISilent
			}
		}
		if fault.Is(err, fault.Unauthorized, fault.Invalid) {
			return false, nil, err
		}
		return false, nil, nil
	}
	var withoutID []*wire.MemberFact
	for i := range facts {
		if waitsForNode(facts[i]) {
			facts[i].Detail = "no Node object yet"
		}
		at := slices.IndexFunc(nodes, func(n live.KubeNode) bool { return n.Name == facts[i].Name })
		if at < 0 || facts[i].State != cloud.MachineRunning {
			continue
		}
		facts[i].Joined = true
		facts[i].NodeReady, facts[i].Detail = joined(nodes[at], facts[i].ProviderID)
		if setID && nodes[at].ProviderID == "" && facts[i].ProviderID != "" {
			withoutID = append(withoutID, &facts[i])
		}
		if facts[i].NodeReady {
			least = models.least(least, facts[i].ID, nodes[at])
		}
	}
	return true, least, attempt.Each(withoutID, func(_ int, f *wire.MemberFact) error {
		if err := api.SetProviderID(ctx, f.Name, f.ProviderID); err != nil { // the next check tries again
			f.Detail = fmt.Sprintf("its provider ID cannot be set: %v", err)
		}
		return nil
	})
}

// joined reports whether a node has joined completely, and what is missing if not.
func joined(n live.KubeNode, providerID string) (bool, string) {
	switch {
	case n.ProviderID != "" && n.ProviderID != providerID:
		return false, fmt.Sprintf("the node has provider ID %s, the machine %s", n.ProviderID, providerID)
	case !n.Ready:
		return false, "not Ready: " + n.Reason
	case n.Uninitialized:
		why := "not initialised by the cloud controller manager"
		for _, k := range catalog.Clouds() {
			if check := k.Defaults.Controller.Check; check != "" && strings.HasPrefix(providerID, k.Specifics.ProviderIDPrefix()) {
				why += "; " + check
			}
		}
		return false, why
	case n.ProviderID == "":
		return false, "has no provider ID"
	}
	return true, ""
}
