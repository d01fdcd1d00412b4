package watch

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/activities/attempt"
	"github.com/ichor-project/ichor/activities/backup"
	"github.com/ichor-project/ichor/activities/notify"
	"github.com/ichor-project/ichor/activities/temporalact"
	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/model/cluster"
)

// Watch observes the machines of a node group in the cloud and in Kubernetes.
type Watch struct {
	Clouds activities.Clouds
	Kube   *activities.KubeClients
	Timing wire.Timing
	// Completion may be nil.
	Completion *activities.ConfigCompletion
	// States, Replacements and Runs are for FindUnreadyNodes.
	States       activities.GroupStates
	Replacements temporalact.GroupReplacements
	Runs         activities.Runs
	// OnlyWaits reports whether the run with a cluster's lock has said that it leaves the nodes alone for now, whether it would replace a
	// control plane, and the machine ids or names of nodes that it may have broken. It may be nil.
	OnlyWaits func(ctx context.Context, workflowID string) (waits, replaces bool, spared []string)
	// Backups may be nil where none are scheduled.
	Backups *backup.Backups
	// Notices may be nil where no messages are sent.
	Notices *notify.Notices
	// Databases may be nil where no cluster has kine.
	Databases *activities.DatabaseClients
	// Monitored may be nil where no monitor runs. MonitorSlots limits its concurrent reads, and Observe, if set, counts those of nodes.
	Monitored    Monitored
	MonitorSlots int
	Observe      attempt.Observer

	notReady, conditions attempt.Gauges
	// suspects has since when Talos has not answered on a node that is Ready, or an addon or API server has failed, until their group knows that.
	suspects sync.Map
}

// WatchGroupInput has the members of a node group as its workflow knows them. The activity
// returns when their state differs.
type WatchGroupInput struct {
	Cloud cluster.Cloud     `json:"cloud"`
	Owner cloud.Owner       `json:"owner"`
	Known []wire.MemberFact `json:"known"` // sorted by id
	// Kube is zero for a cluster with a record.
	Kube wire.KubeTarget `json:"kube,omitzero"`
	// Account is the first account of an owner without a record, if known.
	Account string `json:"account,omitempty"`
	Models  Models `json:"models,omitzero"`
}

// Models says which nodes of a group are like its next one. The zero value means all.
type Models struct {
	// SizeDigest is that of the group's template, and Flavor the group's own.
	SizeDigest string `json:"basis,omitempty"`
	Flavor     string `json:"flavor,omitempty"`
	// Except are the ids of members that were made of something else.
	Except []string `json:"except,omitempty"`
}

// WatchGroupResult is the latest state of all known members.
type WatchGroupResult struct {
	Members []wire.MemberFact `json:"members"`
	// Missing are ids of known members whose machine is proven absent, as in
	// InspectGroupResult. Sorted.
	Missing []string `json:"missing,omitempty"`
	// Unseen is the reason why the nodes could not be read; empty when they could.
	Unseen string `json:"unseen,omitempty"`
	// Outage means that the API servers of a cluster with kine have kept nodes from joining.
	Outage bool `json:"outage,omitempty"`
	// Answered means that the Kubernetes API has answered at least once.
	Answered bool `json:"answered,omitempty"`
	// Observed are the smallest resources of the ready nodes; nil when none is ready.
	Observed *Observed `json:"observed,omitempty"`
}

// Observed are the smallest resources of some nodes; 0 for a resource that was not reported.
type Observed struct {
	Capacity    cluster.NodeResources `json:"capacity"`
	Allocatable cluster.NodeResources `json:"allocatable"`
	// SizeDigest is that of the Models.
	SizeDigest string `json:"basis,omitempty"`
}

// WatchGroup polls the cloud and, when machines run, the Kubernetes API, and returns when a known
// member has changed. One list serves the whole group. Without a change it returns the known
// state when its time is over.
func (w *Watch) WatchGroup(ctx context.Context, in WatchGroupInput) (WatchGroupResult, error) {
	p, account, err := w.Clouds.Open(ctx, in.Cloud)
	if err != nil {
		return WatchGroupResult{}, err
	}
	g := groupWatch{Watch: w, in: in, provider: p, account: account, whole: map[string]bool{}, target: in.Kube}
	if g.target == (wire.KubeTarget{}) {
		g.target.Ref = in.Owner.Cluster
	}
	g.out.Members = slices.Clone(in.Known)
	outage := w.seeOutage(ctx, in)
	err = attempt.Poll(ctx, "watch group "+in.Owner.Group, w.Timing.QuickPoll(), g.check)
	if fault.Is(err, fault.NotYet) {
		err = nil
	}
	if !g.seen && len(g.out.Missing) == 0 && slices.ContainsFunc(g.out.Members, waitsForNode) {
		g.out.Unseen = activities.APISilent
	}
	g.out.Outage = outage.stalls(in.Owner.Group, !g.read.IsZero() && g.out.Unseen != "")
	return g.out, err
}

// waitsForNode reports whether the machine of a member runs and its node is not ready.
func waitsForNode(f wire.MemberFact) bool { return f.State == cloud.MachineRunning && !f.NodeReady }

// groupWatch is the state of a running WatchGroup.
type groupWatch struct {
	*Watch
	in       WatchGroupInput
	provider cloud.Provider
	account  string
	target   wire.KubeTarget
	out      WatchGroupResult
	// listed and read are when machines and nodes were last read, reading is how long the latter took.
	listed, read time.Time
	reading      time.Duration
	// reads counts the reads of nodes since the last list of machines.
	reads int
	// changed counts the members that had changed at the last check, since changedAt.
	changed   int
	changedAt time.Time
	// whole has the ids of members whose machine config is complete.
	whole map[string]bool
	// seen is whether the last read of nodes that was not interrupted succeeded.
	seen bool
}

// check reads what is due, and is done when some members have changed.
func (g *groupWatch) check(ctx context.Context) (bool, string, error) {
	now := g.out.Members
	if g.machinesDue() {
		g.listed, g.reads = time.Now(), 0
		var err error
		if g.out.Missing, err = updateMachines(ctx, g.provider, g.in.Owner, now); err != nil {
			return false, "", err
		}
	}
	if len(g.out.Missing) > 0 {
		err := activities.Accounts{Store: g.Kube.Store, Known: g.in.Account}.Prove(ctx, g.in.Owner.Cluster, g.provider, g.account)
		if err != nil {
			g.out.Missing = nil
		}
		return err == nil, "", err
	}
	// A change in the cloud is returned before Kubernetes is asked: until the first node has
	// joined, a call of its API takes long to fail.
	var err error
	if changes(now, g.in.Known, wire.MemberFact.SameMachine) == 0 && g.nodesDue() {
		g.read, g.reads = time.Now(), g.reads+1
		err = g.readNodes(ctx)
		g.reading = time.Since(g.read)
	}
	// Changes that happen together are collected until one interval has brought no more.
	if changed := changes(now, g.in.Known, wire.MemberFact.Same); changed != g.changed {
		g.changed, g.changedAt = changed, time.Now()
	}
	return g.changed == len(now) || g.changed > 0 && time.Since(g.changedAt) >= g.Timing.Poll, summary(now), err
}

// listEvery is how many reads of nodes there are at least for each list of machines when all run:
// lists count against the account's rate limit.
const listEvery = 5

// machinesDue reports whether to list the machines again.
func (g *groupWatch) machinesDue() bool {
	if slices.ContainsFunc(g.out.Members, func(f wire.MemberFact) bool { return f.State != cloud.MachineRunning }) {
		return time.Since(g.listed) >= g.Timing.Poll
	}
	return g.listed.IsZero() || g.reads >= listEvery && time.Since(g.listed) >= listEvery*g.Timing.Poll
}

// nodesDue reports whether to read the nodes again. One that has joined is ready some seconds later, so
// the reads are close to each other then, unless they take long.
func (g *groupWatch) nodesDue() bool {
	every := g.Timing.Poll
	if slices.ContainsFunc(g.out.Members, func(f wire.MemberFact) bool { return f.Joined && !f.NodeReady }) {
		every = min(every, 4*g.reading)
	}
	return time.Since(g.read) >= every
}

// readNodes updates the members with the state of their nodes.
func (g *groupWatch) readNodes(ctx context.Context) error {
	now, caps := g.out.Members, g.provider.Capabilities()
	incomplete, err := g.Completion.Workers(ctx, caps, g.in.Owner, now, g.whole)
	if err != nil {
		return err
	}
	asks := slices.ContainsFunc(now, waitsForNode)
	var ok bool
	ok, g.out.Observed, err = g.updateNodes(ctx, g.target, caps.NodesByProviderID, now, g.in.Models)
	if ok || ctx.Err() == nil {
		g.seen = ok
		g.out.Answered = g.out.Answered || ok && asks && !g.target.None
	}
	for i, f := range now {
		if why := incomplete[f.ID]; why != "" && !f.Joined {
			now[i].Detail = why
		}
	}
	return err
}

func changes(now, known []wire.MemberFact, same func(a, b wire.MemberFact) bool) int {
	n := 0
	for i := range now {
		if !same(now[i], known[i]) {
			n++
		}
	}
	return n
}

func summary(facts []wire.MemberFact) string {
	running, ready := 0, 0
	detail := ""
	for _, f := range facts {
		if f.State == cloud.MachineRunning {
			running++
		}
		if f.NodeReady {
			ready++
		} else if f.Detail != "" {
			detail = "; " + f.Name + ": " + f.Detail
		}
	}
	return fmt.Sprintf("%d of %d machines running, %d nodes ready%s", running, len(facts), ready, detail)
}

// updateMachines updates members with the state of their machines, and returns the ids of those
// whose machine is proven absent.
func updateMachines(ctx context.Context, p cloud.Provider, owner cloud.Owner, facts []wire.MemberFact) ([]string, error) {
	batch := cloud.InBatch(ctx)
	var unconnected string // the next check tries again
	if slices.ContainsFunc(facts, func(f wire.MemberFact) bool { return !f.Joined || f.State != cloud.MachineRunning }) {
		if err := cloud.Connect(batch, p, owner); err != nil && !fault.Is(err, fault.Conflict) {
			unconnected = err.Error()
		}
	}
	ms, err := p.ListMachines(batch, owner)
	if err != nil {
		return nil, err
	}
	var missing []string
	for i, f := range facts {
		at := slices.IndexFunc(ms, func(m cloud.Machine) bool { return m.Ref.ID == f.ID && m.Ref.Cloud == f.CloudID })
		if at < 0 {
			gone, refusal, err := absent(ctx, p, owner, f)
			if err != nil {
				return nil, err
			}
			if refusal.Kind != "" {
				facts[i].State, facts[i].Refusal = cloud.MachineFailed, unlessDuplicated(refusal, f, ms)
			}
			if gone && !f.Fresh {
				missing = append(missing, f.ID)
			}
			continue
		}
		m := ms[at]
		facts[i].State, facts[i].Public, facts[i].Private = m.State, m.Public, m.Private
		facts[i].ProviderID, facts[i].Refusal = m.ProviderID, unlessDuplicated(m.Refusal, f, ms)
		switch facts[i].Detail = ""; {
		case m.State != cloud.MachineRunning:
			facts[i].Detail = cmp.Or(unconnected, m.Reported())
		case !f.Joined:
			facts[i].Detail = unconnected
		}
	}
	return missing, nil
}

// unlessDuplicated returns the refusal of a member's machine, or none if another machine with its id may have run.
func unlessDuplicated(r cloud.Refusal, f wire.MemberFact, all []cloud.Machine) cloud.Refusal {
	if r.Kind == "" || slices.ContainsFunc(all, func(m cloud.Machine) bool { return m.Ref.ID == f.ID && m.Refusal.Kind == "" }) {
		return cloud.Refusal{}
	}
	return r
}

// absent reads a machine that a list does not have, since lists may lag.
func absent(ctx context.Context, p cloud.Provider, owner cloud.Owner, f wire.MemberFact) (gone bool, why cloud.Refusal, err error) {
	if f.CloudID == "" {
		return false, why, nil
	}
	_, err = p.GetMachine(ctx, cloud.MachineRef{Owner: owner, ID: f.ID, Cloud: f.CloudID})
	switch {
	case fault.Is(err, fault.NotFound):
		return true, cloud.RefusalIn(err), nil
	case fault.Is(err, fault.Conflict): // it exists without its tags
		return false, why, nil
	}
	return false, why, err
}
