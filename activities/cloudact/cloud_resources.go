package cloudact

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/activities/attempt"
	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/model/cluster"
)

// ResolveCloudInput is the spec of a cluster that has a record.
type ResolveCloudInput struct {
	Ref  cluster.Ref  `json:"ref"`
	Spec cluster.Spec `json:"spec"`
}

// ResolveCloudResult are the properties of the cloud that a workflow pins.
type ResolveCloudResult struct {
	// Account is a short stable name of the account.
	Account      string             `json:"account"`
	Capabilities cloud.Capabilities `json:"capabilities"`
	// Steps are the infrastructure resources in the order of creation.
	Steps  []cloud.Step `json:"steps"`
	Timing wire.Timing  `json:"timing"`
}

// ResolveCloud checks credentials, flavors, zones, secrets and the role of machines, and plans the
// infrastructure. It creates nothing.
func (c *Cloud) ResolveCloud(ctx context.Context, in ResolveCloudInput) (ResolveCloudResult, error) {
	defer attempt.Heartbeat(ctx, "resolving the account")()
	var out ResolveCloudResult
	p, account, err := c.Clouds.Open(ctx, in.Spec.Cloud)
	if err != nil {
		return out, err
	}
	flavors, err := p.Flavors(ctx)
	if err != nil {
		return out, err
	}
	if problems := UnknownFlavors(in.Spec, flavors); len(problems) > 0 {
		return out, fault.Wrap(fault.Invalid, "check flavors", problems)
	}
	inUse, err := activities.SecretsInUse(ctx, c.Store, in.Ref.Name, in.Spec)
	if err != nil {
		return out, err
	}
	values := activities.SecretValues{Secrets: c.Secrets, Clouds: c.Clouds, Spec: in.Spec}
	for i, s := range in.Spec.Secrets {
		if err := values.Check(ctx, s, inUse); err != nil {
			return out, fault.New(fault.KindOf(err), "check secrets", "spec.secrets[%d].from: %v", i, err)
		}
	}
	if problems, err := activities.UnresolvedInPatches(ctx, c.Secrets, in.Spec); err != nil {
		return out, err
	} else if len(problems) > 0 {
		return out, fault.Wrap(fault.Invalid, "check secrets", problems)
	}
	if err := (activities.CredentialSharing{Store: c.Store, Secrets: c.Secrets, Clouds: c.Clouds}).RefuseOvertaken(ctx, in.Ref.Name, in.Spec); err != nil {
		return out, err
	}
	if lacksRole(ctx, p, in.Spec) && c.awaitsControlPlanes(ctx, in.Ref.Name) {
		lack := cloud.MissingRole()
		return out, fault.Wrap(fault.Invalid, "check the account", activities.ProblemList{{Field: lack.Field, Reason: lack.Text()}})
	}
	// A creation that has begun continues in the same account only.
	known := activities.Accounts{Store: c.Store}
	if err := known.Prove(ctx, in.Ref, p, account); err != nil {
		return out, err
	}
	if err := known.Seen(ctx, in.Ref, account); err != nil {
		return out, err
	}
	out = ResolveCloudResult{Account: account, Capabilities: p.Capabilities(), Timing: c.Timing}
	infra, ok := p.(cloud.Infrastructure)
	if !ok {
		return out, nil
	}
	out.Steps, err = infra.PlanInfrastructure(InfrastructureSpec(in.Ref, in.Spec))
	return out, err
}

// InfrastructureSpec returns the part of a spec from which clouds plan the infrastructure.
func InfrastructureSpec(ref cluster.Ref, spec cluster.Spec) cloud.InfrastructureSpec {
	is := cloud.InfrastructureSpec{
		Owner: cloud.Owner{Cluster: ref}, Zone: spec.Cloud.Zone,
		CIDR: spec.Network.CIDR, Existing: spec.Network.Existing, PrivateNodes: spec.Network.PrivateNodes, AllowedCIDRs: spec.Network.AdminCIDRs,
		PublicNetwork: spec.Network.PublicNetwork, NameServers: spec.Network.NameServers, VolumeType: spec.Cloud.VolumeType,
		DirectAddresses: spec.Network.PublicAddresses == cluster.PublicAddressesDirect, Ports: spec.AllPorts(),
	}
	for _, z := range zonesOf(spec) {
		if !slices.Contains(is.Zones, z) {
			is.Zones = append(is.Zones, z)
		}
	}
	slices.Sort(is.Zones)
	if spec.Endpoint.Address == "" {
		is.LoadBalancer = &cluster.LoadBalancer{}
		if spec.Endpoint.LoadBalancer != nil {
			is.LoadBalancer = spec.Endpoint.LoadBalancer
		}
	}
	return is
}

// zonesOf returns the zones in which a cluster may have machines.
func zonesOf(spec cluster.Spec) []string {
	out := append([]string{spec.Cloud.Zone, cmp.Or(spec.ControlPlane.Zone, spec.Cloud.Zone)}, spec.ControlPlane.Zones...)
	for _, g := range spec.NodeGroups {
		out = append(append(out, cmp.Or(g.Zone, spec.Cloud.Zone)), g.Zones...)
		for _, a := range g.Alternatives {
			if a.Zone != "" {
				out = append(out, a.Zone)
			}
		}
	}
	return out
}

func infrastructure(ctx context.Context, clouds activities.Clouds, c cluster.Cloud) (cloud.Infrastructure, cloud.Capabilities, error) {
	return activities.OpenAs[cloud.Infrastructure](ctx, clouds, c, "has no infrastructure that Ichor manages")
}

// EnsureResourceInput is one planned resource; Create as in EnsureMachineInput.
type EnsureResourceInput struct {
	Cloud cluster.Cloud `json:"cloud"`
	cloud.EnsureResourceRequest
}

// EnsureResource finds one infrastructure resource or, with Create, creates it. It is
// scheduled as EnsureMachine.
func (c *Cloud) EnsureResource(ctx context.Context, in EnsureResourceInput) (cloud.ResourceResult, error) {
	infra, _, err := infrastructure(ctx, c.Clouds, in.Cloud)
	if err != nil {
		return cloud.ResourceResult{}, err
	}
	defer attempt.Heartbeat(ctx, "ensuring "+in.Step.Title)()
	if in.Create {
		if err := activities.MayCreate(ctx, c.Store, in.Owner); err != nil {
			return cloud.ResourceResult{}, err
		}
	}
	return infra.EnsureResource(ctx, in.EnsureResourceRequest)
}

// PlacementStepInput names one server group of a node group.
type PlacementStepInput struct {
	Cloud cluster.Cloud `json:"cloud"`
	Owner cloud.Owner   `json:"owner"`
	Zone  string        `json:"zone"`
	Shard int           `json:"shard"`
}

// GetPlacementStep returns the planned server group that spreads machines over hosts.
func (c *Cloud) GetPlacementStep(ctx context.Context, in PlacementStepInput) (cloud.Step, error) {
	defer attempt.Heartbeat(ctx, "planning")()
	infra, _, err := infrastructure(ctx, c.Clouds, in.Cloud)
	if err != nil {
		return cloud.Step{}, err
	}
	return infra.PlacementStep(in.Owner, in.Zone, in.Shard)
}

// WaitResourceInput names a resource that was created.
type WaitResourceInput struct {
	Cloud    cluster.Cloud  `json:"cloud"`
	Resource cloud.Resource `json:"resource"`
}

// WaitResource returns the resource when it is ready.
func (c *Cloud) WaitResource(ctx context.Context, in WaitResourceInput) (cloud.Resource, error) {
	infra, caps, err := infrastructure(ctx, c.Clouds, in.Cloud)
	if err != nil {
		return in.Resource, err
	}
	now := in.Resource
	err = attempt.Poll(ctx, "wait for "+in.Resource.Kind+" "+in.Resource.Name, caps.Poll, untilVisible(caps, func(ctx context.Context) (bool, string, error) {
		r, err := infra.GetResource(ctx, in.Resource)
		if err == nil {
			now = r
		}
		return now.Ready, "state " + now.State, err
	}))
	return now, err
}

// SyncEndpointInput lists all control planes behind the endpoint.
type SyncEndpointInput struct {
	Cloud cluster.Cloud `json:"cloud"`
	cloud.SyncMembersRequest
	// HealthyBy, if set, is until when the call waits for a healthy one. The result says whether there is one.
	HealthyBy time.Time `json:"healthyBy,omitzero"`
}

// SyncEndpoint makes the load balancer forward to exactly these control planes.
func (c *Cloud) SyncEndpoint(ctx context.Context, in SyncEndpointInput) (cloud.MembersStatus, error) {
	infra, _, err := infrastructure(ctx, c.Clouds, in.Cloud)
	if err != nil {
		return cloud.MembersStatus{}, err
	}
	if in.HealthyBy.IsZero() {
		defer attempt.Heartbeat(ctx, "syncing endpoint members")()
		return infra.SyncMembers(ctx, in.SyncMembersRequest)
	}
	var out cloud.MembersStatus
	err = attempt.Poll(ctx, "sync endpoint members", c.Timing.Poll, func(ctx context.Context) (done bool, saw string, err error) {
		out, err = infra.SyncMembers(ctx, in.SyncMembersRequest)
		return out.Healthy > 0 || time.Now().After(in.HealthyBy), "waiting for a healthy control plane behind the load balancer", err
	})
	return out, err
}

// ListOwnedInput names a cluster in an account.
type ListOwnedInput struct {
	Cloud cluster.Cloud `json:"cloud"`
	Owner cloud.Owner   `json:"owner"`
	// OnlyReturns makes WaitDeleted wait only for the deleted machines of a pool.
	OnlyReturns bool `json:"onlyReturns,omitempty"`
}

// ListOwned lists all resources of a cluster in an account; the list is complete. Errors:
// Unauthorized when it is empty and the account may be another one than the cluster's.
func (c *Cloud) ListOwned(ctx context.Context, in ListOwnedInput) (activities.ListOwnedResult, error) {
	defer attempt.Heartbeat(ctx, "listing what the cluster owns")()
	p, account, err := c.Clouds.Open(ctx, in.Cloud)
	if err != nil {
		return activities.ListOwnedResult{}, err
	}
	out, err := activities.Owned(cloud.WithReadsAtOnce(ctx), p, in.Owner)
	if err != nil {
		return activities.ListOwnedResult{}, err
	}
	known := activities.Accounts{Store: c.Store}
	if out.Empty() {
		return out, known.Prove(ctx, in.Owner.Cluster, p, account)
	}
	return out, known.Seen(ctx, in.Owner.Cluster, account)
}

// DeleteResourceInput names one resource.
type DeleteResourceInput struct {
	Cloud    cluster.Cloud  `json:"cloud"`
	Resource cloud.Resource `json:"resource"`
}

// DeleteResource deletes a resource and returns when it is gone. An absent one is success.
// Resources that existed before the cluster are not deleted.
func (c *Cloud) DeleteResource(ctx context.Context, in DeleteResourceInput) error {
	if in.Resource.Foreign {
		return nil
	}
	infra, caps, err := infrastructure(ctx, c.Clouds, in.Cloud)
	if err != nil {
		return err
	}
	return attempt.Poll(ctx, "delete "+in.Resource.Kind+" "+in.Resource.Name, caps.Poll, func(ctx context.Context) (bool, string, error) {
		gone, err := infra.DeleteResource(ctx, in.Resource)
		return gone, "is being deleted", err
	})
}

// OpenAccountInput names an account.
type OpenAccountInput struct {
	Cloud cluster.Cloud `json:"cloud"`
}

// OpenAccount checks the credentials and returns the result of ResolveCloud without steps.
// It does not check the spec: a cluster can be deleted whatever its spec says.
func (c *Cloud) OpenAccount(ctx context.Context, in OpenAccountInput) (ResolveCloudResult, error) {
	defer attempt.Heartbeat(ctx, "opening the account")()
	p, account, err := c.Clouds.Open(ctx, in.Cloud)
	if err != nil {
		return ResolveCloudResult{}, err
	}
	if _, err := p.Flavors(ctx); err != nil {
		return ResolveCloudResult{}, err
	}
	return ResolveCloudResult{Account: account, Capabilities: p.Capabilities(), Timing: c.Timing}, nil
}

// untilVisible makes a condition wait for a resource whose id the cloud has returned. Reads
// may lag behind writes, so NotFound is an error only after the time that proves absence.
func untilVisible(caps cloud.Capabilities, check attempt.Condition) attempt.Condition {
	var missing time.Time
	return func(ctx context.Context) (bool, string, error) {
		done, saw, err := check(ctx)
		if !fault.Is(err, fault.NotFound) {
			missing = time.Time{}
			return done, saw, err
		}
		if missing.IsZero() {
			missing = time.Now()
		}
		if time.Since(missing) >= caps.Settle+caps.AbsenceWindow {
			return false, saw, err
		}
		return false, "not visible yet", nil
	}
}
