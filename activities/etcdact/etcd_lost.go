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
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/model/catalog"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/internal/secrets"
)

// EtcdLossInput names the control planes on which etcd may be lost.
type EtcdLossInput struct {
	Ref cluster.Ref `json:"ref"`
	// Nodes are all control planes of the record; their machines may be gone.
	Nodes []wire.UpgradeTarget `json:"nodes"`
	// UnreachableIsLost means that the operator has confirmed the loss of machines that run
	// according to the cloud and do not answer.
	UnreachableIsLost bool `json:"unreachableIsLost,omitempty"`
	// Snapshot is the one to restore, for the advice. Empty means the newest data.
	Snapshot string `json:"snapshot,omitempty"`
	// NewPool and NewPatches say that the command had such, for the advice.
	NewPool    bool `json:"newPool,omitempty"`
	NewPatches bool `json:"newPatches,omitempty"`
	// PoweredOff are the names of nodes that StopControlPlanes has turned off after their loss was
	// proven. The cloud may still report them as running.
	PoweredOff []string `json:"off,omitempty"`
	// MayWork accepts control planes that answer and have a leader, since they are about to be stopped.
	MayWork bool `json:"mayWork,omitempty"`
	// MayBeCorrupt counts members as lost if none is known to have correct data. The caller must then stop them, see EtcdLoss.
	MayBeCorrupt bool `json:"mayBeCorrupt,omitempty"`
	// Pool is set if their machines are to be reset before their replacements are taken from this pool.
	Pool cluster.Source `json:"pool,omitzero"`
}

// EtcdLoss is the result of ProveEtcdLost.
type EtcdLoss struct {
	// Corrupt says that etcd still has a leader, so that new control planes would join it.
	Corrupt bool `json:"corrupt,omitempty"`
}

// ProveEtcdLost returns when every control plane has been proven for a while to have lost
// etcd: the node reports that its member does not run or has no leader, or the cloud reports
// that its machine is stopped or gone. It reads only. Errors: Unsafe, at once, when a node has
// a leader or the Kubernetes API is ready, which needs an etcd with quorum; Unsafe, after a
// while, when a machine runs and does not answer; those of proveReplaceable.
func (e *Etcd) ProveEtcdLost(ctx context.Context, in EtcdLossInput) (out EtcdLoss, err error) {
	const op = "verify that etcd is lost"
	rec, bundle, err := activities.OpenCluster(ctx, e.Store, in.Ref)
	if err != nil {
		return out, err
	}
	var proven, missing time.Time // since when the proof is complete, or not
	err = attempt.Poll(ctx, op, e.Timing.Poll, func(ctx context.Context) (bool, string, error) {
		planes, err := e.etcdPlanes(ctx, rec, bundle, in.Nodes, in.MayBeCorrupt)
		if err != nil {
			return false, "", err
		}
		proofs := planes.lossProofs(in)
		out.Corrupt = slices.ContainsFunc(planes.list, func(t etcdPlane) bool { return t.corrupt })
		// A corrupt etcd answers reads, so that the API is ready.
		explained := slices.ContainsFunc(planes.list, in.stops) || out.Corrupt && len(planes.silent()) == 0
		if alive, err := e.kubernetesLives(ctx, rec, in.Nodes); err != nil {
			return false, "", err
		} else if alive && !explained {
			proofs = append(proofs, planes.lives(rec))
		}
		verdict := fault.Prove(op, proofs...)
		switch {
		case fault.Is(verdict, fault.Unsafe):
			return false, "", verdict
		case verdict != nil && missing.IsZero():
			proven, missing = time.Time{}, time.Now()
		case verdict != nil && time.Since(missing) >= e.Timing.Settle():
			return false, "", refused(op, verdict)
		case verdict != nil:
			proven = time.Time{}
		case proven.IsZero():
			proven = time.Now()
		}
		return !proven.IsZero() && time.Since(proven) >= e.Timing.Settle(), planes.String(), nil
	})
	if err != nil || in.Pool == (cluster.Source{}) {
		return out, err
	}
	return out, e.proveReplaceable(ctx, rec, in)
}

// stops reports whether a control plane works, and is accepted for MayWork.
func (in EtcdLossInput) stops(t etcdPlane) bool { return in.MayWork && t.lost == fault.No && !t.other }

// refused returns a proof that is still missing after a while as Unsafe, so that the workflow
// asks the operator instead of trying again.
func refused(op string, verdict error) error {
	return fault.New(fault.Unsafe, op, "%s", fault.MessageOf(verdict))
}

// etcdPlane is the state of etcd on one control plane.
type etcdPlane struct {
	wire.UpgradeTarget
	// lost is the answer to whether this control plane has lost etcd. runs means that its
	// member runs all the same: without a leader, or with data that may be wrong, which corrupt says.
	lost          fault.Answer
	runs, corrupt bool
	// replace is the node that an alarm says to replace, if there is one.
	replace string
	// other means that another node with a working etcd answered at this address.
	other bool
	// says is the source and its statement, or the error.
	says string
}

// etcdPlanes is the state of etcd on all control planes, and what to do about those that do
// not answer.
type etcdPlanes struct {
	list []etcdPlane
	// hint says why those may be silent that do not answer.
	hint string
	// stop begins the advice for those that are lost.
	stop string
}

// etcdPlanes asks the control planes for etcd, and the cloud for the machines of those that do
// not answer. A machine that runs and does not answer has no answer in the result. Errors:
// Unauthorized when a running machine answers for another cluster, or the cloud refuses the
// credential. With corruptIsLost, members count as lost if none is known to have correct data.
func (e *Etcd) etcdPlanes(ctx context.Context, rec cluster.Record, bundle secrets.Value, nodes []wire.UpgradeTarget, corruptIsLost bool) (etcdPlanes, error) {
	healths, errs := AskEtcd(ctx, e.Machines, bundle, nodes)
	if err := ctx.Err(); err != nil {
		return etcdPlanes{}, err
	}
	var out etcdPlanes
	retaken, err := e.retaken(ctx, rec, nodes)
	if err != nil {
		return out, err
	}
	for i, t := range nodes {
		p := etcdPlane{UpgradeTarget: t}
		if errs[i] != nil {
			p.says = errs[i].Error()
		} else {
			p.judge(healths[i], retaken[t.Node.MachineID], corruptIsLost)
		}
		out.list = append(out.list, p)
	}
	if len(out.silent()) == 0 {
		return out, nil
	}
	have, err := ReadAccount(ctx, e.Clouds, e.Store, rec)
	if err != nil {
		return out, err
	}
	explained := 0
	for i := range out.list {
		if t := &out.list[i]; t.lost == fault.NoAnswer {
			m, exists, err := have.Machine(ctx, t.Node.MachineID)
			restored := false
			if err == nil && t.other {
				restored, err = have.restored(ctx, rec, nodes)
			}
			switch {
			case err != nil:
				return out, err
			case t.other && !restored:
				t.lost = fault.No
			case !exists || m.State == cloud.MachineDeleting:
				t.lost, t.says = fault.Yes, goneText(rec, t.Node.Name)
			case m.State == cloud.MachineStopped:
				t.lost, t.says = fault.Yes, "the cloud reports that the machine of "+t.Node.Name+" is stopped"
			case fault.Is(errs[i], fault.Unauthorized):
				return out, errs[i]
			case m.State == cloud.MachineFailed || m.State == cloud.MachineUnknown: // no proof that it is off
				says := strings.TrimSuffix(m.Reported(), ".")
				out.hint += fmt.Sprintf("Of %s, %s; it may still run, so first %s. ", t.Node.Name, says, remedy.RebootMachine())
				explained++
			}
		}
	}
	if len(out.silent()) > explained {
		out.hint += e.firewallHint(rec, have.provider.Capabilities().Firewall, out.silent())
	}
	out.hint, out.stop = strings.TrimSuffix(out.hint, ". "), stopText(rec)
	return out, nil
}

// judge notes what the answer at the address of a control plane says.
func (p *etcdPlane) judge(h live.EtcdHealth, retaken, corruptIsLost bool) {
	switch name := p.Node.Name; {
	case !h.Running:
		p.lost, p.says = fault.Yes, name+" reports that etcd is not running"
	case h.Leader == 0:
		p.lost, p.runs, p.says = fault.Yes, true, name+" reports that its etcd member has no leader"
	case otherMember(h, p.UpgradeTarget) != "", retaken:
		p.other, p.says = true, "another control plane has the address of "+name
	case corruptIsLost && h.IsCorrupt(h.MemberID) && !h.HasCorrectData():
		p.lost, p.runs, p.corrupt, p.says = fault.Yes, true, true, name+" reports that its etcd member is corrupt"
	default:
		p.lost, p.says = fault.No, name+" has an etcd leader"
	}
	if i := slices.IndexFunc(h.Members, func(m live.EtcdMember) bool { return h.IsCorrupt(m.ID) }); i >= 0 {
		p.replace = h.Members[i].Name
	}
}

// retaken returns the ids of those of some nodes whose machines were given back to a pool. A replacement may have the name and the address of such a one.
func (e *Etcd) retaken(ctx context.Context, rec cluster.Record, nodes []wire.UpgradeTarget) (map[string]bool, error) {
	out := map[string]bool{}
	if !catalog.Of(rec.Spec.Cloud).ReusesNames {
		return out, nil
	}
	have, err := ReadAccount(ctx, e.Clouds, e.Store, rec)
	for _, t := range nodes {
		out[t.Node.MachineID] = !slices.ContainsFunc(have.machines, func(m cloud.Machine) bool { return m.Ref.ID == t.Node.MachineID })
	}
	return out, err
}

// otherMember returns the name of the member of etcd that has answered, if that is not the node that was asked: a replacement may
// have got its address.
func otherMember(h live.EtcdHealth, t wire.UpgradeTarget) string {
	if m, _ := h.Member(h.MemberID); m.Name != t.Node.Name {
		return m.Name
	}
	return ""
}

// OldEtcdWorks reports whether one of the recorded control planes, which a restore has stopped, has an etcd leader again. Those of a pool were
// reset, and their replacements have their names.
func OldEtcdWorks(ctx context.Context, machines activities.Machines, rec cluster.Record, bundle secrets.Value) bool {
	if catalog.Of(rec.Spec.Cloud).ReusesNames {
		return false
	}
	nodes := activities.ControlPlanes(rec.ControlPlanes)
	healths, errs := AskEtcd(ctx, machines, bundle, nodes)
	for i, h := range healths {
		if errs[i] == nil && h.Running && h.Leader != 0 && otherMember(h, nodes[i]) == "" {
			return true
		}
	}
	return false
}

// AccountView is a cloud account and the cluster's machines in it.
type AccountView struct {
	provider cloud.Provider
	machines []cloud.Machine
	// prove returns nil when it is the cluster's account, so that missing machines are gone.
	prove func(context.Context) error
}

// ReadAccount lists the machines of a cluster in its account.
func ReadAccount(ctx context.Context, clouds activities.Clouds, store activities.Store, rec cluster.Record) (AccountView, error) {
	p, name, err := clouds.Open(ctx, rec.Spec.Cloud)
	if err != nil {
		return AccountView{}, err
	}
	out := AccountView{provider: p, prove: func(ctx context.Context) error {
		return activities.Accounts{Store: store}.Prove(ctx, rec.Ref, p, name)
	}}
	out.machines, err = p.ListMachines(ctx, cloud.Owner{Cluster: rec.Ref})
	return out, err
}

// Machine finds a machine by its id. Without an error, one that does not exist is proven gone.
func (a AccountView) Machine(ctx context.Context, id string) (m cloud.Machine, exists bool, err error) {
	if i := slices.IndexFunc(a.machines, func(m cloud.Machine) bool { return m.Ref.ID == id }); i >= 0 {
		return a.machines[i], true, nil
	}
	return m, false, a.prove(ctx)
}

// firewallHint tells the operator which firewall may block the machine API.
func (e *Etcd) firewallHint(rec cluster.Record, groups bool, silent []etcdPlane) string {
	if len(silent) == 0 {
		return ""
	}
	from := ""
	if ip := e.Machines.CallsFrom(silent[0].Node.Address); ip != "" {
		from = " from " + ip + ", or from its NAT address,"
	}
	rule := "the rule ichor-machine-api in the firewall of the nodes"
	if groups {
		rule = "the cluster's security groups"
	}
	check := "The cloud reports that it is running, so check"
	if catalog.Of(rec.Spec.Cloud).NoPowerControl {
		check = "If it is running, check"
	}
	return fmt.Sprintf("%s the firewalls: this worker connects%s and spec.network.adminCIDRs (%s), "+
		"enforced by %s, must allow it on port 50000",
		check, from, wire.Listed(rec.Spec.Network.AdminCIDRs), rule)
}

// silent returns the control planes without an answer from the node or the cloud.
func (p etcdPlanes) silent() []etcdPlane {
	return slices.DeleteFunc(slices.Clone(p.list), func(t etcdPlane) bool { return t.lost != fault.NoAnswer })
}

func (p etcdPlanes) String() string {
	out := make([]string, len(p.list))
	for i, t := range p.list {
		out[i] = t.says
	}
	return strings.Join(out, "; ")
}

// machineAPI names the machine API of nodes in messages.
func machineAPI(nodes []etcdPlane) string {
	out := make([]string, len(nodes))
	for i, t := range nodes {
		out[i] = fmt.Sprintf("%s (%s:50000)", t.Node.Name, t.Node.Address)
	}
	return "the machine API of " + strings.Join(out, " and of ")
}

// lossProofs returns the proofs that a restore needs: one for each control plane.
func (p etcdPlanes) lossProofs(in EtcdLossInput) []fault.Proof {
	var out []fault.Proof
	for _, t := range p.list {
		proof := fault.Proof{Statement: "etcd is lost", Source: t.Node.Name, Answer: t.lost}.
			Advising("Etcd works, since this node has a leader; replace broken nodes instead, with: %s",
				remedy.Replace(in.Ref.Name, cmp.Or(t.replace, remedy.Node)))
		if in.stops(t) {
			proof.Answer = fault.Yes
		}
		if t.lost == fault.NoAnswer {
			proof.Source = machineAPI(p.silent())
			proof = proof.Advising("%s (%s). If the machines are lost, %s confirm the loss with: %s",
				p.hint, t.says, p.stop, remedy.ConfirmLoss(in.Ref.Name, in.Snapshot).WithFile(in.NewPool).WithPatches(in.NewPatches))
			if in.UnreachableIsLost || slices.Contains(in.PoweredOff, t.Node.Name) {
				proof.Answer = fault.Yes
			}
		}
		out = append(out, proof)
	}
	return out
}

// lives returns the proof, by a ready Kubernetes API, that etcd is not lost.
func (p etcdPlanes) lives(rec cluster.Record) fault.Proof {
	proof := fault.Proof{Statement: "etcd is lost", Source: "the Kubernetes API at " + rec.Endpoint, Answer: fault.No}.
		Advising("Etcd works, since the API is ready only while etcd has quorum; replace broken nodes instead, with: %s",
			remedy.Replace(rec.Ref.Name, remedy.Node))
	if silent := p.silent(); len(silent) > 0 {
		proof.Detail += ". No answer came from " + machineAPI(silent) + ". " + p.hint
	}
	return proof
}

// restored reports whether etcd was restored on a machine that is none of these control planes.
// RestoreEtcd records that machine for the bootstrap, and it is the restored cluster that
// answers then.
func (a AccountView) restored(ctx context.Context, rec cluster.Record, nodes []wire.UpgradeTarget) (bool, error) {
	if slices.ContainsFunc(nodes, func(t wire.UpgradeTarget) bool { return t.Node.MachineID == rec.BootstrapMachine }) {
		return false, nil
	}
	m, exists, err := a.Machine(ctx, rec.BootstrapMachine)
	return exists && m.State != cloud.MachineDeleting, err
}

// kubernetesLives reports whether the Kubernetes API is ready and uses the etcd of these control
// planes.
func (e *Etcd) kubernetesLives(ctx context.Context, rec cluster.Record, nodes []wire.UpgradeTarget) (bool, error) {
	// An API that does not answer proves nothing; the answers of the nodes decide then.
	if !e.Kube.IsReady(ctx, rec.Ref) {
		return false, nil
	}
	have, err := ReadAccount(ctx, e.Clouds, e.Store, rec)
	if err != nil {
		return false, err
	}
	restored, err := have.restored(ctx, rec, nodes)
	return !restored, err
}

// ProveNoEtcd returns nil when each of some control planes reports that it runs no etcd, or the cloud that its machine is off.
// Errors: those of fault.Prove, and Unauthorized.
func ProveNoEtcd(ctx context.Context, e *Etcd, op string, rec cluster.Record, bundle secrets.Value, nodes []wire.UpgradeTarget) error {
	planes, err := e.etcdPlanes(ctx, rec, bundle, nodes, false)
	if err != nil || len(planes.list) == 0 {
		return err
	}
	return fault.Prove(op, planes.noneProofs()...)
}

// noneProofs returns the proofs that no other control plane runs etcd.
func (p etcdPlanes) noneProofs() []fault.Proof {
	out := make([]fault.Proof, len(p.list))
	for i, t := range p.list {
		out[i] = fault.Proof{
			Statement: "no other control plane runs etcd", Source: t.Node.Name, Answer: t.lost,
			Detail: t.says + "; Ichor does not overwrite a working cluster",
		}
		switch {
		case t.runs:
			out[i].Answer = fault.No
		case t.lost == fault.NoAnswer:
			out[i].Source, out[i].Detail = machineAPI([]etcdPlane{t}), p.hint
		}
	}
	return out
}
