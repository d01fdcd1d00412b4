package lifecycle

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/activities/cloudact"
	"github.com/ichor-project/ichor/activities/etcdact"
	"github.com/ichor-project/ichor/activities/kubeact"
	"github.com/ichor-project/ichor/activities/manifestact"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/workflows/api"
	"github.com/ichor-project/ichor/workflows/runbook"
)

// controlPlane has the steps from the first machine of the control plane until its API serves.
type controlPlane struct {
	*provision
	// started says that its group has been started. The others follow, so that its machines come first at
	// the rate limit of the account.
	started bool
	// answered are the nodes whose machine API has answered.
	answered []cluster.NodeAddress
	// bootstrapped is the address of the node on which etcd was bootstrapped.
	bootstrapped string
	// begunAt is when its machines were requested, and bootstrapAt when the bootstrap has begun; zero before.
	begunAt, bootstrapAt time.Time
	// replacing says that a silent control plane is being replaced.
	replacing bool
}

// machines starts the control plane's group and waits until all its machines
// run and have addresses.
func (c *controlPlane) machines(ctx workflow.Context) error {
	c.begunAt = workflow.Now(ctx)
	if err := c.startGroups(ctx, c.inputs().ControlPlane()); err != nil {
		return err
	}
	c.started = true
	runs := func(m api.MemberStatus) bool { return runbook.Runs(m) || m.Kept }
	if err := c.WaitGroups(ctx, stepControl, []string{cluster.ControlPlaneGroup}, runs); err != nil {
		return err
	}
	if c.awaitsRestore() { // it finds the new control planes by the old ones in the record
		return runbook.Fail(fault.Conflict, "a restore has not finished; continue it, with the same --snapshot if it had one: %s", remedy.Restore(c.Ref().Name))
	}
	return c.save(ctx, activities.RecordChange{ControlPlanes: c.reachable()})
}

// awaitsRestore reports whether a restore keeps old control planes. It needs no version gate, since older releases restore only ready clusters.
func (c *controlPlane) awaitsRestore() bool {
	return slices.ContainsFunc(c.members(), func(m api.MemberStatus) bool { return m.Kept })
}

func (c *controlPlane) planes() runbook.ControlPlanes {
	return runbook.ControlPlanes{Runbook: &c.Runbook}
}

// members are the control planes, without those that the cloud has not started.
func (c *controlPlane) members() []api.MemberStatus {
	return slices.DeleteFunc(slices.Clone(c.Group(cluster.ControlPlaneGroup).Members), c.planes().WasRefused)
}

// reachable are the control planes that can be reached, sorted by name.
func (c *controlPlane) reachable() []cluster.NodeAddress {
	var out []cluster.NodeAddress
	for _, m := range c.members() {
		if m.Address != "" || runbook.Ready(m) {
			out = append(out, runbook.AddressOf(m))
		}
	}
	return out
}

// canAsk reports whether a control plane can be reached. After an earlier run it waits for
// all of them, since their number is unknown before.
func (c *controlPlane) canAsk() bool {
	return c.After(stepControl)() || !c.resumed && len(c.reachable()) > 0
}

// canSyncMembers reports whether the private addresses of all control planes are known. The endpoint
// connects to each as soon as it answers.
func (c *controlPlane) canSyncMembers() bool {
	all := c.members()
	return c.After(stepInfra)() && (c.After(stepControl)() ||
		len(all) >= c.Spec.ControlPlane.Replicas && !slices.ContainsFunc(all, func(m api.MemberStatus) bool { return m.Private == "" }))
}

func (c *controlPlane) endpointMembers(ctx workflow.Context) error {
	if c.Spec.Endpoint.Address != "" {
		return nil
	}
	req := cloud.SyncMembersRequest{Owner: c.Owner(), Have: c.resources}
	for _, m := range c.members() {
		n := runbook.AddressOf(m)
		req.Members = append(req.Members, cloud.Member{MachineID: n.MachineID, Name: n.Name, Address: n.Private})
	}
	_, err := runbook.Call(ctx, &c.Caller, c.Waiting("sync endpoint members", c.Timing().Running), runbook.A.Cloud.SyncEndpoint,
		cloudact.SyncEndpointInput{Cloud: c.Spec.Cloud, SyncMembersRequest: req})
	return err
}

// machineAPI waits for the machine APIs of all control planes at the same time, for each from the
// moment at which its address is known.
func (c *controlPlane) machineAPI(ctx workflow.Context) error {
	var asked []string // machine ids
	next := func() int {
		return slices.IndexFunc(c.reachable(), func(n cluster.NodeAddress) bool {
			m, _ := c.FindMember(n.MachineID)
			return !slices.ContainsFunc(asked, func(id string) bool { return m.StandsFor(c.Ref().Name, id) })
		})
	}
	all := make([]struct{}, max(c.Spec.ControlPlane.Replicas, len(c.reachable())))
	err := runbook.ForEach(ctx, stepMachineAPI, len(all), all, func(ctx workflow.Context, _ struct{}) error {
		if err := workflow.Await(ctx, func() bool { return next() >= 0 }); err != nil {
			return err
		}
		m, _ := c.FindMember(c.reachable()[next()].MachineID)
		asked = append(asked, m.ID)
		m, err := c.planes().AwaitBoot(ctx, m, c.waitForTalos, c.replaceSilent)
		if err == nil {
			c.answered = append(c.answered, runbook.AddressOf(m))
		}
		return err
	})
	if err != nil {
		return err
	}
	return c.syncAfterRefusals(ctx)
}

// syncAfterRefusals corrects the endpoint, which may have got the address of a machine before the cloud refused it.
func (c *controlPlane) syncAfterRefusals(ctx workflow.Context) error {
	if !slices.ContainsFunc(c.members(), func(m api.MemberStatus) bool { return m.InsteadOf != "" }) {
		return nil
	}
	if err := workflow.Await(ctx, c.After(stepControl, stepEndpoint)); err != nil {
		return err
	}
	return c.planes().SyncEndpoint(ctx)
}

func (c *controlPlane) waitForTalos(ctx workflow.Context, m api.MemberStatus) error {
	_, err := runbook.Call(ctx, &c.Caller, c.Waiting("machine API of "+m.Name, c.Timing().Running+c.Timing().Joined), runbook.A.Talos.WaitMachineAPI,
		activities.WaitMachineAPIInput{Ref: c.Ref(), Group: cluster.ControlPlaneGroup, Role: cluster.RoleControlPlane, Node: runbook.AddressOf(m)})
	return err
}

// replaceSilent replaces one control plane at a time, after the steps that publish the first ones. No bootstrap begins meanwhile.
func (c *controlPlane) replaceSilent(ctx workflow.Context, m api.MemberStatus) (api.MemberStatus, error) {
	if err := workflow.Await(ctx, func() bool { return !c.replacing && c.After(stepControl, stepEndpoint)() }); err != nil {
		return m, err
	}
	c.replacing = true
	defer func() { c.replacing = false }()
	rec, err := runbook.Call(ctx, &c.Caller, c.Short("read the record"), runbook.A.Records.GetRecord, activities.GetRecordInput{Name: c.Ref().Name})
	if err != nil {
		return m, err
	}
	if rec.BootstrapMachine == m.ID {
		return m, runbook.Fail(fault.Unavailable, "%s, and etcd was started on it. %s", runbook.SilentText(m), runbook.SilenceCauses)
	}
	if m, err = c.planes().ReplaceSilent(ctx, m, !c.bootstrapAt.IsZero() || rec.BootstrapMachine != ""); err != nil {
		return m, err
	}
	return m, c.planes().Publish(ctx)
}

// canBootstrap reports whether etcd can be bootstrapped. One control plane is enough if no earlier
// run can have bootstrapped another.
func (c *controlPlane) canBootstrap() bool {
	return c.After(stepMachineAPI)() || !c.resumed && len(c.answered) > 0 && !c.replacing
}

// bootstrap starts etcd exactly once. The node is recorded before the call and used again in all
// repetitions. The others that answer must say that they run no etcd. If the record names a node, all of
// them must answer.
func (c *controlPlane) bootstrap(ctx workflow.Context) error {
	c.bootstrapAt = workflow.Now(ctx)
	out, err := runbook.Call(ctx, &c.Caller, c.Short("read the record"), runbook.A.Records.GetRecord, activities.GetRecordInput{Name: c.Ref().Name})
	if err != nil {
		return err
	}
	if out.BootstrapMachine != "" {
		if err := workflow.Await(ctx, c.After(stepMachineAPI)); err != nil {
			return err
		}
	}
	peers := slices.SortedFunc(slices.Values(c.answered), func(a, b cluster.NodeAddress) int { return strings.Compare(a.Name, b.Name) })
	node := peers[0]
	if out.BootstrapMachine != "" {
		i := slices.IndexFunc(peers, func(n cluster.NodeAddress) bool { return n.MachineID == out.BootstrapMachine })
		if i < 0 && runbook.Since(ctx, runbook.Release3) { // an API that serves shows that its etcd lives on the others
			if serves, err := (rollbackGuard{c.provision}).serves(ctx); serves || err != nil {
				c.bootstrapped = node.Address
				return err
			}
		}
		if i < 0 {
			return runbook.Fail(fault.Unsafe,
				"etcd was bootstrapped on machine %s, which is no longer a control plane; a second bootstrap would create a second cluster",
				out.BootstrapMachine)
		}
		node = peers[i]
	}
	if err := c.save(ctx, activities.RecordChange{BootstrapMachine: node.MachineID}); err != nil {
		return err
	}
	c.bootstrapped = node.Address
	peers = slices.DeleteFunc(peers, func(n cluster.NodeAddress) bool { return n.MachineID == node.MachineID })
	return runbook.Do(ctx, &c.Caller, c.Waiting("bootstrap etcd on "+node.Name, c.Timing().Bootstrap), runbook.A.Etcd.BootstrapEtcd,
		etcdact.BootstrapEtcdInput{Ref: c.Ref(), Node: node, Peers: peers})
}

func (c *controlPlane) kubernetesAPI(ctx workflow.Context) error {
	return runbook.Do(ctx, &c.Caller, c.Waiting("Kubernetes API", c.Timing().Bootstrap), runbook.A.Kube.WaitKubernetesAPI, kubeact.WaitAPIInput{Ref: c.Ref()})
}

func (c *controlPlane) voters(ctx workflow.Context) error {
	all := c.reachable()
	_, err := runbook.Call(ctx, &c.Caller,
		c.Waiting(fmt.Sprintf("%d etcd voters", len(all)), runbook.VotersTimeout(c.Timing().Bootstrap, len(all))), runbook.A.Etcd.WaitEtcd,
		etcdact.WaitEtcdInput{Ref: c.Ref(), Nodes: all})
	return err
}

func (c *controlPlane) addons(ctx workflow.Context) error {
	_, err := runbook.Call(ctx, &c.Caller, c.Waiting(stepManifests, c.Timing().Bootstrap+c.Timing().Joined), runbook.A.Manifests.ApplyAddons,
		manifestact.ApplyAddonsInput{Ref: c.Ref(), Node: c.bootstrapped})
	return err
}
