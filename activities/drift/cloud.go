package drift

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/activities/attempt"
	"github.com/ichor-project/ichor/activities/cloudact"
	"github.com/ichor-project/ichor/activities/etcdact"
	"github.com/ichor-project/ichor/activities/versionact"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/model/catalog"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/health"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/internal/model/plan/driftplan"
	"github.com/ichor-project/ichor/internal/model/plan/poolplan"
	"github.com/ichor-project/ichor/internal/secrets"
)

// CompareCloudInput names a cluster, with the machines that its groups have.
type CompareCloudInput struct {
	Ref cluster.Ref `json:"ref"`
	// Cloud replaces that of the record, whose credentials may have been exchanged.
	Cloud cluster.Cloud `json:"cloud,omitzero"`
	// Groups are those that have answered, Members their machines.
	Groups  []string                 `json:"groups,omitempty"`
	Members []driftplan.GroupMachine `json:"members,omitempty"`
	// ControlPlanes are those to which the endpoint forwards. It is not compared while there are none.
	ControlPlanes []cloud.Member `json:"controlPlanes,omitempty"`
}

// CompareCloudResult says how the cloud differs from a cluster's record.
type CompareCloudResult struct {
	Differences []driftplan.Difference `json:"differences,omitempty"`
	// Unknown says what could not be compared, and why.
	Unknown []string `json:"unknown,omitempty"`
	// Steps are those whose resources EnsureResource corrects; Have are the resources of the cluster.
	Steps []cloud.Step     `json:"steps,omitempty"`
	Have  []cloud.Resource `json:"have,omitempty"`
	// Members says that SyncEndpoint would change the endpoint.
	Members bool `json:"members,omitempty"`
	// Gone are the machines of node groups that were deleted without Ichor.
	Gone []driftplan.GroupMachine `json:"gone,omitempty"`
	// Strays are the Ready nodes with the tags of a group that does not know them.
	Strays []driftplan.GroupMachine `json:"strays,omitempty"`
	// LeftEtcd names the control planes that stay out of the endpoint, as after an interrupted replacement. Their API servers
	// would pass the check of a load balancer, and fail requests.
	LeftEtcd []string `json:"leftEtcd,omitempty"`
}

// Serving returns the control planes to which the endpoint has to forward.
func (r CompareCloudResult) Serving(planes []cloud.Member) []cloud.Member {
	return slices.DeleteFunc(slices.Clone(planes), func(m cloud.Member) bool { return slices.Contains(r.LeftEtcd, m.Name) })
}

// CompareCloud compares the machines and resources of a cluster in the cloud with its record and its groups. It changes
// nothing. Errors: Unauthorized when the account may be another one than the cluster's.
func (d *Drift) CompareCloud(ctx context.Context, in CompareCloudInput) (CompareCloudResult, error) {
	defer attempt.Heartbeat(ctx, "comparing the cloud with the record")()
	var out CompareCloudResult
	rec, bundle, err := activities.OpenCluster(ctx, d.Store, in.Ref)
	if err != nil {
		return out, err
	}
	if in.Cloud != (cluster.Cloud{}) {
		rec.Spec.Cloud = in.Cloud
	}
	p, account, err := d.Clouds.Open(ctx, rec.Spec.Cloud)
	if err != nil {
		return out, err
	}
	if err := (activities.Accounts{Store: d.Store}).Prove(ctx, rec.Ref, p, account); err != nil {
		return out, err
	}
	machines, err := p.ListMachines(ctx, cloud.Owner{Cluster: rec.Ref})
	if err != nil {
		return out, err
	}
	if sizer, ok := p.(cloud.DiskSizer); ok {
		if err := sizer.SetDiskSizes(ctx, machines); err != nil {
			out.Unknown = append(out.Unknown, "the disks of machines: "+err.Error())
		}
	}
	listed := make([]driftplan.CloudMachine, len(machines))
	for i, m := range machines {
		listed[i] = shown(m, rec.Spec.Cloud)
	}
	former := versionact.FormerMachines(rec, rec.Spec, machines) // groups do not know the zones of their machines
	for i, m := range in.Members {
		in.Members[i].Former = m.Former || slices.Contains(former, m.ID)
	}
	out.Differences = driftplan.MachineDrift(rec.Ref.Name, rec.Spec, in.Groups, in.Members, listed)
	for _, m := range in.Members {
		if m.Joined && m.Group != cluster.ControlPlaneGroup && !slices.ContainsFunc(listed, func(l driftplan.CloudMachine) bool { return l.ID == m.ID }) {
			out.Gone = append(out.Gone, m)
		}
	}
	d.addStrays(ctx, in, machines, &out)
	infra, ok := p.(cloud.Infrastructure)
	if !ok {
		return out, d.addFaults(ctx, rec, in.Members, &out)
	}
	out.Differences = append(out.Differences, d.volumeDrift(ctx, bundle, in.Members, machines)...)
	left := func() []string { return d.leftEtcd(ctx, rec, bundle) }
	err = (&networkComparison{infra: infra, rec: rec, out: &out, leftEtcd: left}).run(ctx, in.ControlPlanes)
	return out, err
}

// addFaults adds those of a pool's machines. The comparison of nodes names those that do not answer.
func (d *Drift) addFaults(ctx context.Context, rec cluster.Record, members []driftplan.GroupMachine, out *CompareCloudResult) error {
	pool, err := activities.ReadPool(ctx, d.Store, rec.Ref, rec.Spec.Cloud)
	if err != nil {
		return err
	}
	var names []string
	for _, m := range members {
		if m.Joined {
			names, out.Differences = append(names, m.Name), append(out.Differences, poolplan.EntryDrift(rec, pool, m)...)
		}
	}
	found, err := cloudact.MachineFaults(ctx, d.Clouds, rec.Spec.Cloud, rec.Ref, names)
	for _, name := range plan.SortedKeys(found) {
		for _, f := range found[name] {
			out.Differences = append(out.Differences, poolplan.FaultDrift(f))
		}
	}
	return err
}

// volumeDrift returns the volumes that nodes of a cloud cannot use. The comparison of nodes names those that do not answer.
func (d *Drift) volumeDrift(ctx context.Context, bundle secrets.Value, members []driftplan.GroupMachine, machines []cloud.Machine) []driftplan.Difference {
	ctx, cancel := attempt.Within(ctx, attempt.FactsTimeout) // silent nodes must leave time for the network, which may be their cure
	defer cancel()
	found := make([][]driftplan.Difference, len(members))
	_ = attempt.Each(members, func(i int, m driftplan.GroupMachine) error {
		at := slices.IndexFunc(machines, func(c cloud.Machine) bool { return c.Ref.ID == m.ID && c.State == cloud.MachineRunning })
		if !m.Joined || at < 0 || ctx.Err() != nil {
			return nil
		}
		ctx, cancel := context.WithTimeout(ctx, attempt.NodeTimeout)
		defer cancel()
		node := health.Talos{Node: m.Name, MachineID: m.ID, Address: machines[at].Address()}
		var err error
		if node.NodeHealth, err = d.Machines.Health(ctx, bundle, node.Address); err != nil {
			return err
		}
		faults, _ := node.Faults(time.Time{})
		for _, f := range faults {
			if f.Volume != "" {
				found[i] = append(found[i], poolplan.FaultDrift(f))
			}
		}
		return nil
	})
	return slices.Concat(found...)
}

// shown returns what a cloud shows of a machine. A pool only repeats the zone that a group has asked for, or that an import has assumed.
func shown(m cloud.Machine, c cluster.Cloud) driftplan.CloudMachine {
	if catalog.Of(c).NoPlacement {
		m.Zone = ""
	}
	d := m.Details
	return driftplan.CloudMachine{
		ID: m.Ref.ID, Flavor: m.Flavor, Zone: m.Zone, Image: m.ImageID, DiskGiB: d.DiskGiB, DataGiB: d.DataGiB, Stopped: m.State == cloud.MachineStopped,
		Detailed: d.Known, Spot: d.Spot, AntiAffinity: d.InPlacementGroup, Networks: strings.Fields(d.Networks),
	}
}

// leftEtcd returns the control planes of a record that the members of etcd do not list.
func (d *Drift) leftEtcd(ctx context.Context, rec cluster.Record, bundle secrets.Value) (absent []string) {
	nodes := activities.ControlPlanes(rec.ControlPlanes)
	if etcd, err := etcdact.ReadEtcd(ctx, d.Machines, bundle, nodes); err == nil && len(etcd.Voters) > 0 {
		_, absent = etcd.Compare(activities.NodeNames(nodes))
	}
	return absent
}

// networkComparison compares the resources of a cluster with those that its record needs.
type networkComparison struct {
	infra cloud.Infrastructure
	rec   cluster.Record
	out   *CompareCloudResult
	// leftEtcd reads CompareCloudResult.LeftEtcd.
	leftEtcd func() []string
}

func (n *networkComparison) owner() cloud.Owner { return cloud.Owner{Cluster: n.rec.Ref} }

func (n *networkComparison) run(ctx context.Context, planes []cloud.Member) error {
	spec := cloudact.InfrastructureSpec(n.rec.Ref, n.rec.Spec)
	// Former administrators keep their access until an upgrade has ended.
	spec.AllowedCIDRs = plan.SortedSet(slices.Concat(spec.AllowedCIDRs, n.rec.Former.Admins))
	steps, err := n.infra.PlanInfrastructure(spec)
	if err != nil {
		return err
	}
	if n.out.Have, err = n.infra.ListResources(cloud.WithReadsAtOnce(ctx), n.owner()); err != nil {
		return err
	}
	comparer, compares := n.infra.(cloud.Comparer)
	if !compares {
		n.out.Unknown = append(n.out.Unknown, "the settings of the network: the provider of this cloud cannot compare them")
	}
	for _, s := range steps {
		brought, err := n.addExisting(ctx, s)
		if err != nil {
			return err
		}
		i := slices.IndexFunc(n.out.Have, func(r cloud.Resource) bool { return r.Kind == s.Kind && r.Key == s.Key })
		switch {
		case brought:
		case i < 0:
			n.missing(s, spec.LoadBalancer != nil)
		case compares:
			found, err := comparer.CompareResource(ctx, cloud.EnsureResourceRequest{Owner: n.owner(), Step: s, Have: n.out.Have}, n.out.Have[i])
			if n.add(ctx, plan.CheckNetwork, s.Title, found, err) {
				n.out.Steps = append(n.out.Steps, s)
			}
		}
	}
	if compares && spec.LoadBalancer != nil && len(planes) > 0 {
		n.members(ctx, comparer, planes)
	}
	return ctx.Err()
}

// members compares those of the load balancer. etcd is asked only if they differ.
func (n *networkComparison) members(ctx context.Context, comparer cloud.Comparer, planes []cloud.Member) {
	compare := func() ([]cloud.Deviation, error) {
		return comparer.CompareMembers(ctx, cloud.SyncMembersRequest{Owner: n.owner(), Have: n.out.Have, Members: n.out.Serving(planes)})
	}
	found, err := compare()
	if len(found) > 0 {
		if left := n.leftEtcd(); len(left) > 0 && len(left) < len(planes) {
			n.out.LeftEtcd = left
			found, err = compare()
		}
	}
	n.out.Members = n.add(ctx, plan.CheckEndpoint, "load balancer", found, err)
}

// addExisting looks for a resource that existed before the cluster, which no list shows.
func (n *networkComparison) addExisting(ctx context.Context, s cloud.Step) (bool, error) {
	if !n.rec.Spec.Network.Existing.Has(s.Name) {
		return false, nil
	}
	found, err := n.infra.EnsureResource(ctx, cloud.EnsureResourceRequest{Owner: n.owner(), Step: s, Have: n.out.Have})
	if fault.Is(err, fault.Invalid) {
		n.out.Differences = append(n.out.Differences, driftplan.Difference{Where: s.Title, What: fault.MessageOf(err), Remedy: remedy.RestoreExisting()})
		return true, nil
	}
	if err == nil && found.Resource != nil {
		n.out.Have = append(n.out.Have, *found.Resource)
	}
	return true, err
}

// missing adds a resource that was deleted. One that only needs others is made again; another load balancer would have
// another address, and another network none of the machines.
func (n *networkComparison) missing(s cloud.Step, balanced bool) {
	d := driftplan.Difference{Where: s.Title, What: "was deleted", Remedy: remedy.SecondCluster, Check: plan.CheckNetwork}
	if len(s.Needs) > 0 && (!balanced || n.infra.EndpointHost(n.out.Have) != "") {
		d.Remedy, d.Correctable = driftplan.RemedyApply, true
		n.out.Steps = append(n.out.Steps, s)
	}
	n.out.Differences = append(n.out.Differences, d)
}

// add adds what a comparison has found, and reports whether the provider can correct some of it.
func (n *networkComparison) add(ctx context.Context, by plan.Check, where string, found []cloud.Deviation, err error) (corrects bool) {
	if err != nil && ctx.Err() == nil {
		n.out.Unknown = append(n.out.Unknown, where+": "+err.Error())
	}
	for _, f := range found {
		d := driftplan.Difference{Where: where, What: f.Text, Remedy: f.ByHand, Check: by}
		if f.ByHand == "" {
			d.Remedy, d.Correctable, corrects = driftplan.RemedyApply, true, true
		}
		n.out.Differences = append(n.out.Differences, d)
	}
	return corrects
}
