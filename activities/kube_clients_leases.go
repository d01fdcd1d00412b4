package activities

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/ichor-project/ichor/activities/attempt"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/internal/model/plan/upgradeplan"
	"github.com/ichor-project/ichor/internal/secrets"
)

const (
	// apiServerRenewal is twice the interval at which an API server renews its own Lease (IdentityLeaseRenewIntervalPeriod).
	apiServerRenewal = 20 * time.Second
	// oneRenewal is that interval with its jitter and a poll, for reads that have little time.
	oneRenewal = 12 * time.Second
	// longestTrial limits how long a leader has to keep its Lease.
	longestTrial = 5 * time.Minute
	// leaderRenewal is three times the interval at which a leader renews its Lease (the default of --leader-elect-retry-period).
	leaderRenewal = 6 * time.Second
)

// workLacks returns which work of a control plane is not seen to be done: its own API server commits a write, and the elections in
// which it takes part have a leader that lasts. Ready pods show neither. A controller manager starts its controllers only once it leads.
func (k *KubeClients) workLacks(
	ctx context.Context, rec cluster.Record, bundle secrets.Value, node cluster.NodeAddress, elections map[string]live.Election,
) (string, error) {
	endpoint, err := k.cached(ctx, rec, bundle, "")
	if err != nil {
		return APISilent, err
	}
	own, err := k.cached(ctx, rec, bundle, node.Address)
	if err != nil {
		return APISilent, err
	}
	if missing := writeLacks(ctx, own, endpoint, node.Name); missing != "" {
		return missing, nil
	}
	if rec.Spec.HasDatabase() && fault.Is(k.WatchWrite(ctx, rec, bundle, node), fault.NotYet) { // kine polls its database for them
		return "the watches of " + upgradeplan.ComponentAPIServer + " do not see new writes", nil
	}
	return EachElection(elections, func(component string) (string, error) {
		seen, err := WatchLease(ctx, endpoint, elections[component].Lease)
		if err != nil {
			return APISilent, err
		}
		return seen.Lacks(ctx, endpoint, component), nil
	})
}

// writeLacks returns why the API server of a node is not seen to commit a write. Where the worker reaches only the endpoint, or a policy
// refuses Ichor's write, it is enough that the server renews its own Lease.
func writeLacks(ctx context.Context, own, endpoint KubeAPI, node string) string {
	writing, cancel := attempt.Within(ctx, attempt.NodeTimeout)
	defer cancel()
	refusal := own.CommitWrite(writing)
	if refusal == nil || seesRenewal(ctx, endpoint, node, apiServerRenewal) {
		return ""
	}
	return fmt.Sprintf("%s commits no write (%v)", upgradeplan.ComponentAPIServer, refusal)
}

// Leaderless returns the components whose Lease is seen not to be renewed, for longer than an election takes.
func Leaderless(ctx context.Context, api KubeAPI, elections map[string]live.Election) string {
	missing, _ := EachElection(elections, func(component string) (string, error) {
		seen, err := WatchLease(ctx, api, elections[component].Lease)
		if err == nil && !seen.WasRenewed {
			seen, err = WatchLease(ctx, api, seen.Name)
		}
		if err != nil || seen.WasRenewed {
			return "", err
		}
		return seen.Lacks(ctx, api, component), nil
	})
	return missing
}

// LostLeaders returns the components whose Lease has long expired, sorted. It waits only for such a Lease, whose holder may have a slow clock.
// A component stays among the known ones without an answer, and until a leader has lasted: one that exits takes the Lease at each start.
func LostLeaders(ctx context.Context, api KubeAPI, elections map[string]live.Election, known []string) (out []string) {
	components := plan.SortedKeys(elections)
	lost := make([]bool, len(components))
	_ = attempt.Each(components, func(i int, component string) error {
		lost[i] = slices.Contains(known, component)
		get := func(ctx context.Context) (live.Lease, error) { return api.Lease(ctx, elections[component].Lease) }
		reading, cancel := attempt.Within(ctx, attempt.NodeTimeout)
		defer cancel()
		l, err := get(reading)
		renewed := time.Since(l.Renewed) < 3*l.Duration
		if err == nil && !renewed {
			l, renewed, err = awaitRenewal(ctx, get, leaderRenewal)
		}
		if err == nil {
			lost[i] = !renewed || lost[i] && WatchedLease{Lease: l, WasRenewed: true}.Lacks(ctx, api, component) != ""
		}
		return err
	})
	for i, component := range components {
		if lost[i] {
			out = append(out, component)
		}
	}
	return out
}

// HoldsLease reports whether a control plane is named in the Lease of one of its components; false without an answer.
func (k *KubeClients) HoldsLease(ctx context.Context, ref cluster.Ref, bundle secrets.Value, node cluster.NodeAddress) bool {
	ctx, cancel := attempt.Within(ctx, attempt.FactsTimeout)
	defer cancel()
	api, _, err := k.API(ctx, ref)
	if err != nil {
		return false
	}
	boot, _ := k.Machines.Boot(ctx, bundle, node.Address)
	for _, e := range boot.Elections {
		if l, err := api.Lease(ctx, e.Lease); err == nil && live.IsHostOf(l.Host(), node.Name) {
			return true
		}
	}
	return false
}

// EachElection calls check for all components at the same time, and joins what they miss.
func EachElection(elections map[string]live.Election, check func(component string) (string, error)) (string, error) {
	missing := make([]string, len(elections))
	err := attempt.Each(plan.SortedKeys(elections), func(i int, component string) (err error) {
		missing[i], err = check(component)
		return err
	})
	return strings.Join(slices.Compact(slices.DeleteFunc(missing, func(s string) bool { return s == "" })), "; "), err
}

// WatchedLease is a Lease after a wait for its renewal; the zero value if there is none.
type WatchedLease struct {
	live.Lease
	Name       live.LeaseName
	WasRenewed bool
}

// WatchLease waits for the renewal of the Lease of an election, at most until it expires.
func WatchLease(ctx context.Context, api KubeAPI, name live.LeaseName) (WatchedLease, error) {
	l, renewed, err := awaitRenewal(ctx, func(ctx context.Context) (live.Lease, error) { return api.Lease(ctx, name) }, 0)
	if fault.Is(err, fault.NotFound) {
		err = nil
	}
	return WatchedLease{l, name, renewed}, err
}

// awaitRenewal reads a Lease until its time of renewal changes, for the time patience, or else for its duration. That time is compared
// with no clock.
func awaitRenewal(
	ctx context.Context, get func(context.Context) (live.Lease, error), patience time.Duration,
) (last live.Lease, renewed bool, err error) {
	read := func() (live.Lease, error) {
		ctx, cancel := attempt.Within(ctx, attempt.NodeTimeout)
		defer cancel()
		return get(ctx)
	}
	first, err := read()
	last, end := first, time.Now().Add(cmp.Or(patience, first.Duration))
	for pause := 100 * time.Millisecond; err == nil && last.Renewed.Equal(first.Renewed) && time.Now().Before(end); pause = min(2*pause, time.Second) {
		select {
		case <-time.After(pause):
			last, err = read()
		case <-ctx.Done():
			err = fault.Wrap(fault.Unavailable, "wait for the renewal of a Lease", ctx.Err())
		}
	}
	return last, err == nil && !last.Renewed.Equal(first.Renewed), err
}

// Lacks returns why a component has no leader that lasts: one that has kept the Lease for twice its duration.
func (l WatchedLease) Lacks(ctx context.Context, api KubeAPI, component string) string {
	led, need := l.Renewed.Sub(l.Acquired), min(2*l.Duration, longestTrial)
	switch {
	case l.Holder == "":
		return fmt.Sprintf("%s has no leader: nobody holds the Lease %s", component, l.Name)
	case l.Holder == live.RevokedHolder:
		return fmt.Sprintf("%s has no leader: no other node has taken the Lease %s yet", component, l.Name)
	case !l.WasRenewed:
		return fmt.Sprintf("%s has no leader: that on %s no longer renews the Lease %s%s",
			component, cmp.Or(l.Host(), l.Holder), l.Name, LastExit(ctx, api, l.Host(), component))
	case led >= 0 && led < need: // a holder whose clock was set back has a negative time
		return fmt.Sprintf("%s on %s has led for %s of %s", component, cmp.Or(l.Host(), l.Holder), led.Round(time.Second), need)
	}
	return ""
}

// LastExit returns how a component on a node has last ended, in brackets; empty if that is not known.
func LastExit(ctx context.Context, api KubeAPI, node, component string) string {
	if node == "" {
		return ""
	}
	ctx, cancel := attempt.Within(ctx, attempt.NodeTimeout)
	defer cancel()
	pods, _ := api.SystemPods(ctx, node) // it only adds to a message
	for _, p := range pods {
		if p.Of == component && p.Exit != "" {
			return " (it ended with " + p.Exit + ")"
		}
	}
	return ""
}

// ownLeaseAge is how old the Lease is at most that a working API server renews every ten seconds.
const ownLeaseAge = time.Minute

// WatchWrite is that of LeaseAPI on one control plane, and does not wait long. A webhook may fail that write alone, so its failure does not
// count while the API server renews its own Lease.
func (k *KubeClients) WatchWrite(ctx context.Context, rec cluster.Record, bundle secrets.Value, node cluster.NodeAddress) error {
	api, err := k.cached(ctx, rec, bundle, node.Address)
	if err != nil {
		return err
	}
	writing, cancel := attempt.Within(ctx, attempt.NodeTimeout)
	defer cancel()
	failure := api.WatchWrite(writing)
	if failure != nil && !fault.Is(failure, fault.NotYet) && hasFreshLease(ctx, api, node.Name) {
		return nil
	}
	return failure
}

func hasFreshLease(ctx context.Context, api KubeAPI, node string) bool {
	ctx, cancel := attempt.Within(ctx, attempt.NodeTimeout)
	defer cancel()
	own, err := api.APIServerLease(ctx, node)
	return err == nil && time.Since(own.Renewed) < ownLeaseAge
}

// RenewsOwnLease reports whether the endpoint shows that the API server of a node does that. It waits only for a Lease that looks old, since
// that node may have a slow clock.
func RenewsOwnLease(ctx context.Context, endpoint KubeAPI, node string) bool {
	return hasFreshLease(ctx, endpoint, node) || seesRenewal(ctx, endpoint, node, oneRenewal)
}

func seesRenewal(ctx context.Context, endpoint KubeAPI, node string, patience time.Duration) bool {
	_, renewed, _ := awaitRenewal(ctx, func(ctx context.Context) (live.Lease, error) { return endpoint.APIServerLease(ctx, node) }, patience)
	return renewed
}
