// Package etcdact has the activities for the members of etcd, which it reaches through the machine API of control planes.
package etcdact

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/activities/attempt"
	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/internal/model/plan/upgradeplan"
	"github.com/ichor-project/ichor/internal/secrets"
)

// Etcd acts on the etcd of a cluster, through the machine API of its control planes.
type Etcd struct {
	Store    activities.Store
	Machines activities.Machines
	Kube     *activities.KubeClients
	Clouds   activities.Clouds
	Timing   wire.Timing
	// Now returns the time for records.
	Now func() time.Time
}

// EtcdState is the state of etcd as the control planes report it. Nodes are given by name.
type EtcdState struct {
	// Seen has the answers of nodes that run etcd, Silent the reason why each of the others
	// does not run it or does not answer.
	Seen   map[string]live.EtcdHealth
	Silent map[string]string
	// down are the nodes that answer and do not run etcd. On failed ones Talos has stopped
	// trying to start it.
	down, failed []string
	// Unanswered is the error of the first node that does not answer.
	Unanswered error
	// Voters and Learners are the members that the answers list, sorted.
	Voters, Learners []string
	// Leader is empty unless all members name the same one.
	Leader string
	// Alarms describe those of all members, sorted. alarmed is a voter that has reported them.
	Alarms  []string
	alarmed string
	// Split describes how the members' lists of members differ, if they do.
	Split string
}

// ReadEtcd reads the state of etcd from all control planes. A node that does not answer is
// part of the result. Errors: Unauthorized.
func ReadEtcd(ctx context.Context, m activities.Machines, bundle secrets.Value, nodes []wire.UpgradeTarget) (EtcdState, error) {
	healths, errs := AskEtcd(ctx, m, bundle, nodes)
	if err := ctx.Err(); err != nil {
		return EtcdState{}, err
	}
	v := EtcdState{Seen: map[string]live.EtcdHealth{}, Silent: map[string]string{}}
	for i, t := range nodes {
		if other := otherMember(healths[i], t); errs[i] == nil && other != "" {
			errs[i] = activities.Unidentified(t.Node, other)
		}
		switch {
		case fault.Is(errs[i], fault.Unauthorized):
			return v, errs[i]
		case errs[i] != nil:
			v.Silent[t.Node.Name] = errs[i].Error()
			if v.Unanswered == nil {
				v.Unanswered = errs[i]
			}
		case !healths[i].Running:
			v.down = append(v.down, t.Node.Name)
			v.Silent[t.Node.Name] = EtcdDown
			if healths[i].Service == EtcdFailed {
				v.failed = append(v.failed, t.Node.Name)
				v.Silent[t.Node.Name] += ", and Talos has stopped trying to start it; check its console, and reboot it"
			}
		default:
			NameMembers(healths[i].Members, nodes)
			v.Seen[t.Node.Name] = healths[i]
		}
	}
	v.combine()
	return v, nil
}

// IsDown reports whether a node answers and does not run etcd.
func (v EtcdState) IsDown(name string) bool { return slices.Contains(v.down, name) }

// AskEtcd asks all control planes for the health of etcd, and returns an answer or an error for
// each. A learner gets the lists of a voter that knows it, so that its answer identifies it, too.
func AskEtcd(ctx context.Context, m activities.Machines, bundle secrets.Value, nodes []wire.UpgradeTarget) ([]live.EtcdHealth, []error) {
	healths, errs := make([]live.EtcdHealth, len(nodes)), make([]error, len(nodes))
	_ = attempt.Each(nodes, func(i int, t wire.UpgradeTarget) error {
		healths[i], errs[i] = MemberHealth(ctx, m, bundle, t)
		return nil
	})
	for i, h := range healths {
		for _, voter := range healths {
			if _, knows := voter.Member(h.MemberID); h.Learner && h.Leader != 0 && knows && !voter.Learner {
				healths[i].Members, healths[i].Alarms = slices.Clone(voter.Members), voter.Alarms
			}
		}
	}
	return healths, errs
}

// combine computes the state of etcd from the answers of its members.
func (v *EtcdState) combine() {
	leaders := map[uint64]bool{}
	byID := map[uint64]string{}
	first := true
	for _, name := range plan.SortedKeys(v.Seen) {
		h := v.Seen[name]
		leaders[h.Leader] = true
		if h.Learner || len(h.Members) == 0 {
			continue // only a voter with a leader lists the others
		}
		if len(h.Alarms) > len(v.Seen[v.alarmed].Alarms) { // each reports those of all
			v.Alarms, v.alarmed = h.AlarmTexts(), name
		}
		var voters, learners []string
		for _, m := range h.Members {
			byID[m.ID] = m.Name
			if m.Learner {
				learners = append(learners, m.Name)
			} else {
				voters = append(voters, m.Name)
			}
		}
		slices.Sort(voters)
		slices.Sort(learners)
		if first {
			v.Voters, v.Learners, first = voters, learners, false
		} else if v.Split == "" && (!slices.Equal(v.Voters, voters) || !slices.Equal(v.Learners, learners)) {
			v.Split = fmt.Sprintf("%s sees voters %s and learners %s, others voters %s and learners %s", name, wire.Listed(voters), wire.Listed(learners),
				wire.Listed(v.Voters), wire.Listed(v.Learners))
		}
	}
	if len(leaders) == 1 {
		for id := range leaders {
			v.Leader = byID[id]
		}
	}
}

// Broken returns the names of members that report errors, except the given one.
func (v EtcdState) Broken(except string) []string {
	return slices.DeleteFunc(plan.SortedKeys(v.Seen), func(name string) bool { return name == except || len(v.Seen[name].Errors) == 0 })
}

// Errors returns the errors that a member reports.
func (v EtcdState) Errors(name string) string {
	return name + ": " + strings.Join(v.Seen[name].Errors, ", ")
}

// healthy counts the voters that answer and have a leader, except the given one.
func (v EtcdState) healthy(except string) int {
	n := 0
	for name, h := range v.Seen {
		if name != except && h.Leader != 0 && !h.Learner && len(h.Errors) == 0 && slices.Contains(v.Voters, name) {
			n++
		}
	}
	return n
}

// WaitEtcdInput names the control planes that must all be voters.
type WaitEtcdInput struct {
	Ref   cluster.Ref           `json:"ref"`
	Nodes []cluster.NodeAddress `json:"nodes"`
}

// EtcdView is the result of WaitEtcd.
type EtcdView struct {
	Running bool `json:"running"`
	// Service is the state of the last node's etcd service, as Talos names it.
	Service  string   `json:"service,omitempty"`
	Voters   []string `json:"voters,omitempty"` // host names, sorted
	Learners []string `json:"learners,omitempty"`
	Alarms   []string `json:"alarms,omitempty"`
	// Leader is the host name of the leader.
	Leader string `json:"leader,omitempty"`
}

// WaitEtcd returns when every node is a voter, all of them agree on that, there is a leader
// and no alarm. Talos tries to join etcd for half an hour after a boot. A node that has
// stopped trying is rebooted once to try again, which is safe since it runs no etcd.
func (e *Etcd) WaitEtcd(ctx context.Context, in WaitEtcdInput) (EtcdView, error) {
	nodes := activities.ControlPlanes(in.Nodes)
	var rebooted []string
	v, err := e.wait(ctx, EtcdGateInput{Ref: in.Ref, Nodes: nodes}, func(ctx context.Context, bundle secrets.Value, v EtcdState) (string, error) {
		i := slices.IndexFunc(nodes, func(t wire.UpgradeTarget) bool {
			return slices.Contains(v.failed, t.Node.Name) && !slices.Contains(rebooted, t.Node.Name)
		})
		if i < 0 {
			return "", v.Unanswered
		}
		if err := activities.Identify(ctx, e.Machines, bundle, nodes[i].Node); err != nil {
			return "", err
		}
		rebooted = append(rebooted, nodes[i].Node.Name)
		err := e.Machines.Reboot(ctx, bundle, nodes[i].Node.Address, live.RebootDefault)
		if fault.Is(err, fault.Ambiguous) {
			err = nil // the next check shows whether it reboots
		}
		return nodes[i].Node.Name + " had stopped trying to join etcd, and is being rebooted", err
	})
	out := EtcdView{Running: err == nil, Voters: v.Voters, Leader: v.Leader}
	if err == nil && len(nodes) > 0 {
		out.Service = v.Seen[nodes[len(nodes)-1].Node.Name].Service
	}
	return out, err
}

// EtcdGateInput names control planes, and optionally one of them that will be worked on.
type EtcdGateInput struct {
	Ref cluster.Ref `json:"ref"`
	// Nodes are all control planes. Leaving is the name of the one that will be out of
	// service next, if any.
	Nodes   []wire.UpgradeTarget `json:"nodes"`
	Leaving string               `json:"leaving,omitempty"`
	// Permanently means that Leaving will not come back, so that of two members one may leave.
	Permanently bool `json:"forGood,omitempty"`
	// Down are the names of those whose nodes were not ready before. While they do not answer, a leader of the others is enough.
	Down []string `json:"down,omitempty"`
	// Single consents to the outage of the only control plane.
	Single bool `json:"single,omitempty"`
	// Broken means that Leaving was found broken and is to be repaired, so that others may be broken in the same way.
	Broken bool `json:"broken,omitempty"`
	// RollsBack means that Leaving will boot the system in its other slot. Other is the version of
	// Talos there, if known.
	RollsBack bool          `json:"back,omitempty"`
	Other     string        `json:"other,omitempty"`
	Stable    time.Duration `json:"stable,omitempty"`
}

// EtcdGateResult is the state of etcd when it was healthy.
type EtcdGateResult struct {
	Leader string   `json:"leader"` // name of its node
	Voters []string `json:"voters"` // names, sorted
}

// WaitEtcdGate returns when etcd has been healthy for the time in.Stable: every control plane is
// a voter, all agree on the members and on the leader, and there is no alarm; it disarms those of removed members. If one is
// leaving, it need not be healthy itself, but the others must have quorum without it and
// their nodes must be ready, since a member runs before the API server on its node does. A broken one
// does not wait for that, nor for others if etcd loses nothing with it.
// Errors: NotYet, naming what is missing, when the time is over; Unsafe, at once, when there
// are too few members to take one out, and for the only control plane without consent.
func (e *Etcd) WaitEtcdGate(ctx context.Context, in EtcdGateInput) (EtcdGateResult, error) {
	v, err := e.wait(ctx, in, nil)
	return EtcdGateResult{Leader: v.Leader, Voters: v.Voters}, err
}

// wait returns when etcd is healthy. repair, which may be nil, is called before each check; when
// it has done something, it returns a description of that.
func (e *Etcd) wait(ctx context.Context, in EtcdGateInput, repair func(context.Context, secrets.Value, EtcdState) (string, error)) (EtcdState, error) {
	var out EtcdState
	_, bundle, err := activities.OpenCluster(ctx, e.Store, in.Ref)
	if err != nil {
		return out, err
	}
	hold := attempt.Stable{Need: in.Stable}
	err = attempt.Poll(ctx, "wait for etcd", e.Timing.Poll, func(ctx context.Context) (bool, string, error) {
		v, err := e.readDisarming(ctx, bundle, in.Nodes)
		missing := ""
		if err == nil && repair != nil {
			missing, err = repair(ctx, bundle, v)
		}
		if err == nil && missing == "" {
			missing, err = v.gate(in)
		}
		if err == nil && missing == "" && in.RollsBack {
			err = e.readsDataAfter(ctx, bundle, v, in)
		}
		if err == nil && missing == "" && in.Leaving != "" && !in.Broken {
			missing, err = e.peersReady(ctx, bundle, in)
		}
		if err != nil || missing != "" {
			hold.Broken()
			return false, missing, err
		}
		out = v
		done, saw := hold.Holds()
		return done, fmt.Sprintf("%d voters, led by %s; %s", len(v.Voters), v.Leader, saw), nil
	})
	return out, err
}

// readsDataAfter returns an error (Unsafe) when the etcd of the other slot's system cannot read
// the data on the node.
func (e *Etcd) readsDataAfter(ctx context.Context, bundle secrets.Value, v EtcdState, in EtcdGateInput) error {
	i := slices.IndexFunc(in.Nodes, func(t wire.UpgradeTarget) bool { return t.Node.Name == in.Leaving })
	if i < 0 {
		return fault.New(fault.Internal, "roll back", "%s is not a control plane", in.Leaving)
	}
	f, err := activities.ReadFacts(ctx, e.Machines, bundle, in.Nodes[i])
	if err != nil {
		return err
	}
	storage := v.Seen[in.Leaving].Storage
	for _, name := range plan.SortedKeys(v.Seen) {
		storage = cmp.Or(storage, v.Seen[name].Storage) // the same for all members
	}
	if storage == "" && v.IsDown(in.Leaving) {
		return nil // it has no etcd to lose, and an etcd that cannot read the data leaves it as it is
	}
	if ok, why := upgradeplan.EtcdReadableAfterRollback(f.Version, in.Other, storage); !ok {
		return fault.New(fault.Unsafe, "roll back",
			"%s would lose its etcd: %s. Upgrade the cluster to a later Talos instead, or replace the node (%s). "+
				"If the Talos in its other slot can read the data, specify its version: --other-slot VERSION",
			in.Leaving, why, remedy.Replace(in.Ref.Name, in.Leaving))
	}
	return nil
}

// peersReady returns which control planes, except the leaving one, are not ready.
func (e *Etcd) peersReady(ctx context.Context, bundle secrets.Value, in EtcdGateInput) (missing string, err error) {
	peers := slices.DeleteFunc(slices.Clone(in.Nodes), func(t wire.UpgradeTarget) bool { return t.Node.Name == in.Leaving })
	out := make([]string, len(peers))
	err = attempt.Each(peers, func(i int, t wire.UpgradeTarget) error {
		f, err := activities.ReadFacts(ctx, e.Machines, bundle, t)
		switch {
		case err != nil:
			out[i] = t.Node.Name + ": its machine API does not answer"
		case f.Stage != "running" || !f.Ready:
			out[i] = fmt.Sprintf("%s: stage %s, not ready: %s", t.Node.Name, f.Stage, wire.Listed(f.Unmet))
		case in.Permanently: // it may be new
			if out[i], err = e.Kube.Serving(ctx, in.Ref, t, nil); out[i] != "" {
				out[i] = t.Node.Name + ": " + out[i]
			}
		}
		return err
	})
	return strings.Join(slices.DeleteFunc(out, func(s string) bool { return s == "" }), "; "), err
}

// gate returns what is missing, or Unsafe when waiting would not help.
func (v EtcdState) gate(in EtcdGateInput) (missing string, err error) {
	const op = "take a control plane out"
	switch {
	case in.Leaving != "" && len(in.Nodes) == 1 && !in.Single:
		return "", fault.New(fault.Unsafe, op,
			"%s is the only control plane, so the Kubernetes API will be down while it is changed; "+
				"set spec.updates.singleControlPlane to true, or allow it once with --single-control-plane", in.Leaving)
	case in.Leaving != "" && len(in.Nodes) == 2 && !in.Permanently:
		_, why := plan.QuorumAllows(2, 2, 0, 1)
		return "", fault.New(fault.Unsafe, op, "%s", why)
	}
	if in.Broken && v.losesNothing(in) {
		return "", nil
	}
	if missing := v.unhealthy(in); missing != "" || in.Leaving == "" || len(in.Nodes) == 1 {
		return missing, nil
	}
	if in.Permanently {
		if left, need := v.healthy(in.Leaving), plan.Quorum(len(v.Voters)-1); left < need {
			return fmt.Sprintf("%d healthy voters would be left without %s, and quorum would be %d", left, in.Leaving, need), nil
		}
		return "", nil
	}
	if len(v.Voters) == 2 {
		_, why := plan.QuorumAllows(2, 2, 0, 1)
		return "", fault.New(fault.Unsafe, op, "%s", why)
	}
	if left, need := v.healthy(in.Leaving), plan.Quorum(len(v.Voters)); left < need {
		return fmt.Sprintf("%d healthy voters would be left without %s, and quorum is %d", left, in.Leaving, need), nil
	}
	return "", nil
}

// losesNothing reports whether etcd is no worse without the leaving node, by the node's own answer: it runs no etcd, or its member
// has no leader or has errors, and is the only one or not needed for quorum.
func (v EtcdState) losesNothing(in EtcdGateInput) bool {
	own, runs := v.Seen[in.Leaving]
	if !runs {
		return slices.Contains(v.down, in.Leaving)
	}
	spared := len(in.Nodes) == 1 || v.healthy(in.Leaving) >= plan.Quorum(max(len(v.Voters), len(in.Nodes)))
	return spared && (own.Leader == 0 || len(own.Errors) > 0)
}

// unhealthy returns why etcd is not healthy, apart from the leaving node; empty when it is.
func (v EtcdState) unhealthy(in EtcdGateInput) string {
	for _, name := range activities.NodeNames(in.Nodes) {
		if why, ok := v.Silent[name]; ok && name != in.Leaving && !v.isDead(name, in.Down) {
			if i := slices.IndexFunc(v.Voters, func(name string) bool { return v.isDead(name, in.Down) }); i >= 0 {
				why += "; etcd may admit no member while " + v.Voters[i] + " is down, so if this lasts, cancel this operation and run: " +
					string(remedy.ReplaceMember(in.Ref.Name, v.Voters[i]))
			}
			return name + ": " + why
		}
	}
	if len(v.Seen) == 0 {
		return in.Leaving + ": " + v.Silent[in.Leaving]
	}
	if len(v.Voters)+len(v.Learners) == 0 {
		return "there is no leader"
	}
	unknown, absent := v.Compare(activities.NodeNames(in.Nodes))
	absent = slices.DeleteFunc(absent, func(name string) bool { return name == in.Leaving || v.isDead(name, in.Down) })
	switch {
	case v.Split != "":
		return v.Split
	case len(unknown) > 0:
		return "etcd members that are not control planes of this cluster: " + wire.Listed(unknown)
	case len(absent) > 0:
		return "control planes that are not etcd members: " + wire.Listed(absent)
	case len(v.Learners) > 0:
		return "learners that do not vote yet: " + wire.Listed(v.Learners) + "; a learner that takes more than ten minutes will not catch up, " +
			"so cancel this operation and replace it with: " + string(remedy.ReplaceMember(in.Ref.Name, v.Learners[0]))
	case v.Leader == "":
		return "the members do not agree on a leader"
	case slices.ContainsFunc(v.Voters, v.isCorrupt): // the advice needs the lock of the cluster
		return "cancel this operation, since " + v.AlarmText(in.Ref.Name, in.Nodes)
	case len(v.Alarms) > 0:
		return v.AlarmText(in.Ref.Name, in.Nodes)
	}
	broken := v.Broken(in.Leaving)
	if len(broken) == 0 {
		return ""
	}
	for i, name := range broken {
		broken[i] = v.Errors(name)
	}
	return "errors: " + strings.Join(broken, "; ")
}

// EtcdDown is the reason in EtcdState.Silent for nodes that answer and do not run etcd.
const EtcdDown = "etcd does not run there"

// EtcdFailed is the state, as Talos names it, of a service that it has stopped trying to start.
const EtcdFailed = "Failed"
