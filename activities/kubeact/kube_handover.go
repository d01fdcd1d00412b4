package kubeact

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/activities/attempt"
	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/internal/secrets"
)

// HandOverInput has all control planes, and the name of the one that is about to be changed or removed.
type HandOverInput struct {
	Ref     cluster.Ref          `json:"ref"`
	Nodes   []wire.UpgradeTarget `json:"nodes"`
	Leaving string               `json:"leaving"`
}

// HandOverResult says why the others cannot lead; it is empty if they can. That is no error, since each attempt interrupts the controllers.
type HandOverResult struct {
	Failure string `json:"failure,omitempty"`
}

// HandOverLeases returns when the cluster is known to have leaders without a control plane. That needs no proof for a component
// which another node runs in the same way. Otherwise another node has to hold its Lease and keep it, and the leaving node is made to
// step down for that. Errors: NotYet, naming what is missing, when the time is over.
func (k *Kube) HandOverLeases(ctx context.Context, in HandOverInput) (out HandOverResult, err error) {
	_, bundle, err := activities.OpenCluster(ctx, k.Clients.Store, in.Ref)
	if err != nil {
		return out, err
	}
	h := handOver{clients: k.Clients, in: in, bundle: bundle, trials: map[string]*leaseTrial{}}
	h.others = slices.DeleteFunc(slices.Clone(in.Nodes), func(t wire.UpgradeTarget) bool { return t.Node.Name == in.Leaving })
	err = attempt.Poll(ctx, "hand over the leases of "+in.Leaving, k.Timing.Poll, func(ctx context.Context) (bool, string, error) {
		missing, err := h.check(ctx)
		for _, component := range plan.SortedKeys(h.trials) {
			if out.Failure = h.trials[component].failure; out.Failure != "" {
				return true, "", nil
			}
		}
		return err == nil && missing == "", missing, err
	})
	return out, err
}

// handOver is an attempt of HandOverLeases.
type handOver struct {
	clients *activities.KubeClients
	in      HandOverInput
	bundle  secrets.Value
	others  []wire.UpgradeTarget
	// trials are by component.
	trials map[string]*leaseTrial
}

// leaseTrial is what an attempt has done to the Lease of a component.
type leaseTrial struct {
	// revoked counts the revocations. holder and transitions are those of the Lease at the latest.
	revoked     int
	holder      string
	transitions int
	failure     string
}

// mostRevocations limits how often the leaving node may win its Lease back before any other has had it.
const mostRevocations = 3

func (h *handOver) check(ctx context.Context) (string, error) {
	elections, missing, err := h.unproven(ctx)
	if err != nil || len(elections) == 0 {
		return missing, err
	}
	api, _, err := h.clients.API(ctx, h.in.Ref)
	if err != nil {
		return activities.APISilent, err
	}
	for component := range elections {
		if h.trials[component] == nil {
			h.trials[component] = &leaseTrial{}
		}
	}
	return activities.EachElection(elections, func(component string) (string, error) {
		seen, err := activities.WatchLease(ctx, api, elections[component].Lease)
		switch {
		case err != nil:
			return activities.APISilent, err
		case seen.WasRenewed && !seen.Coordinated && live.IsHostOf(seen.Host(), h.in.Leaving):
			return h.revoke(ctx, api, component, seen)
		}
		return seen.Lacks(ctx, api, component), nil
	})
}

// unproven returns the elections of the other nodes, except where one of them has the Talos and the settings of the leaving node.
func (h *handOver) unproven(ctx context.Context) (elections map[string]live.Election, missing string, err error) {
	var leaving leaseCandidate
	if i := slices.IndexFunc(h.in.Nodes, func(t wire.UpgradeTarget) bool { return t.Node.Name == h.in.Leaving }); i >= 0 {
		leaving, _ = h.candidate(ctx, h.in.Nodes[i]) // without an answer it is like no other
	}
	elections, alike := map[string]live.Election{}, map[string]bool{}
	for _, t := range h.others {
		c, err := h.candidate(ctx, t)
		if err != nil {
			return nil, t.Node.Name + ": its machine API does not report its current boot", err
		}
		for component, e := range c.elections {
			elections[component] = e
			alike[component] = alike[component] || c.talos == leaving.talos && e == leaving.elections[component]
		}
	}
	maps.DeleteFunc(elections, func(component string, _ live.Election) bool { return alike[component] })
	return elections, "", nil
}

// leaseCandidate is what decides whether the components of a node can lead. Talos adds flags of its own.
type leaseCandidate struct {
	talos     string
	elections map[string]live.Election
}

func (h *handOver) candidate(ctx context.Context, t wire.UpgradeTarget) (leaseCandidate, error) {
	f, err := activities.ReadFacts(ctx, h.clients.Machines, h.bundle, t)
	if err != nil {
		return leaseCandidate{}, err
	}
	ctx, cancel := attempt.Within(ctx, attempt.FactsTimeout)
	defer cancel()
	boot, err := h.clients.Machines.Boot(ctx, h.bundle, t.Node.Address)
	return leaseCandidate{f.Version, boot.Elections}, err
}

// revoke takes a Lease from the leaving node while the others stand by, unless they have failed already.
func (h *handOver) revoke(ctx context.Context, api activities.KubeAPI, component string, l activities.WatchedLease) (string, error) {
	t := h.trials[component]
	if t.revoked > 0 && l.Transitions > t.transitions+1 || t.revoked == mostRevocations {
		t.failure = h.failure(ctx, api, component, l)
		return t.failure, nil
	}
	for _, o := range h.others {
		if _, missing, err := h.clients.PodsServing(ctx, h.in.Ref, h.bundle, o, nil); err != nil || missing != "" {
			return o.Node.Name + ": " + missing, err
		}
	}
	ctx, cancel := attempt.Within(ctx, attempt.NodeTimeout)
	defer cancel()
	if l.Holder != t.holder { // otherwise an earlier call has failed
		t.revoked, t.holder, t.transitions = t.revoked+1, l.Holder, l.Transitions
	}
	return fmt.Sprintf("%s on %s steps down", component, h.in.Leaving), api.RevokeLease(ctx, l.Name, l.Holder)
}

func (h *handOver) failure(ctx context.Context, api activities.KubeAPI, component string, l activities.WatchedLease) string {
	var nodes []string
	for _, o := range h.others {
		nodes = append(nodes, o.Node.Name+activities.LastExit(ctx, api, o.Node.Name, component))
	}
	return fmt.Sprintf("%s does not keep the Lease %s on %s; the log of its previous container has the cause. "+
		"It works only on %s, which leads again and was left unchanged", component, l.Name, strings.Join(nodes, " or "), h.in.Leaving)
}
