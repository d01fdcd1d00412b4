// Package cloudact has the activities for the machines, networks, load balancers and images of a cloud account or a pool.
package cloudact

import (
	"context"
	"slices"
	"time"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/activities/attempt"
	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/model/catalog"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan/upgradeplan"
	"github.com/ichor-project/ichor/internal/secrets"
)

// Cloud acts on machines, infrastructure and images of a cloud account.
type Cloud struct {
	Clouds  activities.Clouds
	Store   activities.Store
	Configs activities.MachineConfigs
	Factory activities.Factory
	Timing  wire.Timing
	Secrets secrets.Resolver
	// Releases is needed for offers only.
	Releases activities.Releases
	// Kube and Machines are needed for pools only.
	Kube     *activities.KubeClients
	Machines activities.Machines
	// Databases are needed for kine only.
	Databases *activities.DatabaseClients
}

// EnsureMachineInput describes a machine. The workflow sets Create only when no earlier
// create request for this machine can still take effect. Without Create the activity finds
// the machine and removes duplicates.
type EnsureMachineInput struct {
	Cloud   cluster.Cloud     `json:"cloud"`
	Machine cloud.MachineSpec `json:"machine"`
	Create  bool              `json:"create"`
	// UserData replaces the rendered config.
	UserData *wire.UserData `json:"userData,omitempty"`
}

// EnsureMachineResult is the machine that was found or created.
type EnsureMachineResult struct {
	cloud.MachineResult
	// ConfigSHA256 is the digest of the user data that was sent; set only with Created.
	ConfigSHA256 string `json:"configSHA256,omitempty"`
}

// EnsureMachine finds the machine with the given id or creates it. With Create it must be
// scheduled with a single attempt: when its result is lost, the machine may exist, and the
// workflow has to prove that it does not before it creates again.
func (c *Cloud) EnsureMachine(ctx context.Context, in EnsureMachineInput) (EnsureMachineResult, error) {
	var out EnsureMachineResult
	p, account, err := c.Clouds.Open(ctx, in.Cloud)
	if err != nil {
		return out, err
	}
	defer attempt.Heartbeat(ctx, "ensuring machine "+in.Machine.Name)()
	if in.Create && p.Capabilities().Pool {
		out.MachineResult, err = c.takeMachine(ctx, in.Machine)
		return out, err
	}
	begun := time.Now()
	req := cloud.EnsureMachineRequest{Spec: in.Machine, Create: in.Create}
	if in.Create {
		if req, err = c.createRequest(ctx, p, account, in); err != nil {
			return out, err
		}
		out.ConfigSHA256 = req.Spec.UserDataSHA256
		req.UserDataFor = func(address string) (secrets.Value, error) {
			data, err := userDataFor(c.Configs, req, p.Capabilities(), address, in.UserData != nil)
			out.ConfigSHA256 = cluster.Digest(data.Reveal())
			return data, err
		}
		if late := time.Since(begun); late > p.Capabilities().PostWindow {
			// The workflow may have given this attempt up already.
			return EnsureMachineResult{}, fault.New(fault.Unavailable, "create machine "+in.Machine.Name,
				"rendering its config took %s, which is past the deadline for sending the create request; nothing was sent", late.Round(time.Second))
		}
	}
	out.MachineResult, err = p.EnsureMachine(ctx, req)
	if !out.Created {
		out.ConfigSHA256 = ""
	}
	return out, err
}

// createRequest adds to a machine what the record of its cluster decides: who reaches it and its metadata, its role and its config. For
// clusters that Ichor did not create it reads the given user data. A config contains secrets of the cluster, so it is rendered only for
// machines of the recorded cluster.
func (c *Cloud) createRequest(ctx context.Context, p cloud.Provider, account string, in EnsureMachineInput) (cloud.EnsureMachineRequest, error) {
	m, owner := in.Machine, in.Machine.Owner.Cluster
	req := cloud.EnsureMachineRequest{Spec: m, Create: true}
	if u := in.UserData; u != nil {
		rec, _, err := c.Store.Record(ctx, owner.Name)
		switch {
		case err == nil && rec.Phase != cluster.PhaseDeleted:
			return req, fault.New(fault.Unsafe, "read user data", "Ichor made cluster %q and renders the configs of its machines", owner.Name)
		case err != nil && !fault.Is(err, fault.NotFound):
			return req, err
		}
		req.Spec.UserDataSHA256, req.Standalone = u.SHA256, true
		req.UserData, err = c.Store.Body(ctx, owner, u.Ref, u.SHA256)
		return req, err
	}
	rec, bundle, err := activities.OpenCluster(ctx, c.Store, owner)
	if err != nil {
		return req, err
	}
	if err := activities.CheckMayCreate(rec, owner); err != nil {
		return req, err
	}
	if err := recorded(ctx, p, account, rec, in); err != nil {
		return req, err
	}
	caps := p.Capabilities()
	req.Spec.Private = rec.Spec.Network.PrivateNodes
	if _, limits := p.(cloud.MetadataLimiter); limits && !rec.Spec.Network.DeniesMetadata() {
		req.Spec.Params = append(slices.Clip(m.Params), cluster.Tag{Key: catalog.PodMetadata, Value: cluster.PodMetadataAllow})
	}
	if rec.Roles.Machines != "" {
		req.Spec.Params = append(slices.Clip(req.Spec.Params), cluster.Tag{Key: catalog.MachineRoles, Value: rec.Roles.Machines})
	}
	req.UserData, req.Spec.UserDataSHA256, err = activities.NewRenderer(c.Store, c.Configs, rec, bundle).Render(ctx, activities.UserDataRequest{
		Role: m.Role, Group: m.Owner.Group, Machine: m.Name, First: caps.UserDataFirst, Gzip: caps.UserDataGzip,
		Components: upgradeplan.NewMachineVersions(rec, m.Role),
	})
	return req, err
}

// userDataFor adds to the user data of a request the address at which its machine is dialled. User data that people have given need
// not be a machine config, and then stays as it is. Errors: Invalid when the result is too large for the cloud.
func userDataFor(c activities.MachineConfigs, req cloud.EnsureMachineRequest, caps cloud.Capabilities, address string, given bool) (secrets.Value, error) {
	data, err := c.WithAddress(req.UserData, address)
	switch {
	case err != nil && given:
		return req.UserData, nil
	case err != nil:
		return data, err
	}
	req.UserData = data
	return data, req.Valid("create machine "+req.Spec.Name, caps)
}

// recorded refuses a machine in another account, or with another image, than the cluster's:
// it would get the secrets of the cluster. Former credentials serve until the group knows the recorded ones.
func recorded(ctx context.Context, p cloud.Provider, account string, rec cluster.Record, in EnsureMachineInput) error {
	const op = "render a machine config"
	have := rec.Spec.Cloud
	if in.Cloud.Provider != have.Provider || in.Cloud.Credentials != have.Credentials && !slices.Contains(rec.Accounts, account) {
		return fault.New(fault.Unsafe, op, "cluster %q is in another cloud account than the machine", rec.Ref.Name)
	}
	image := in.Machine.ImageID
	own := slices.ContainsFunc(rec.Spec.NodeGroups, func(g cluster.NodeGroup) bool { return g.Name == in.Machine.Owner.Group && g.Image == image })
	if own || image == rec.Pinned.ImageID || slices.ContainsFunc(rec.Pinned.Variants, func(v cluster.Variant) bool { return v.ImageID == image }) {
		return nil
	}
	// During an upgrade the record names the images before and after it, and the cloud knows
	// their ids. The name of an image ends with its zone.
	names := map[string]bool{}
	for _, f := range rec.Pinned.Images() {
		names[f.Image+"-"+rec.Spec.Cloud.Zone] = true
	}
	for _, f := range rec.Former.Images {
		names[f.Image+"-"+rec.Spec.Cloud.Zone] = true
	}
	if im, ok := p.(cloud.Images); ok {
		used, err := im.ListImages(ctx, cloud.Owner{Cluster: rec.Ref})
		if err != nil {
			return err
		}
		if slices.ContainsFunc(used, func(i cloud.Image) bool { return i.ID == image && names[i.Name] }) {
			return nil
		}
	}
	return fault.New(fault.Unsafe, op, "%s is not an image of cluster %q", image, rec.Ref.Name)
}

// ListMachinesInput names an account and an owner.
type ListMachinesInput struct {
	Cloud cluster.Cloud `json:"cloud"`
	Owner cloud.Owner   `json:"owner"`
}

// ListMachines returns all machines of the owner; the list is complete.
func (c *Cloud) ListMachines(ctx context.Context, in ListMachinesInput) ([]cloud.Machine, error) {
	defer attempt.Heartbeat(ctx, "listing machines")()
	p, _, err := c.Clouds.Open(ctx, in.Cloud)
	if err != nil {
		return nil, err
	}
	return p.ListMachines(ctx, in.Owner)
}

// DeleteMachineInput names one machine.
type DeleteMachineInput struct {
	Cloud cluster.Cloud    `json:"cloud"`
	Ref   cloud.MachineRef `json:"ref"`
	// Account is the first account of an owner without a record, if known.
	Account string `json:"account,omitempty"`
}

// DeleteMachine deletes a machine and returns when it is gone. An absent one is success.
// Errors: Unauthorized when it is absent and the account may be another one than the cluster's.
func (c *Cloud) DeleteMachine(ctx context.Context, in DeleteMachineInput) error {
	p, account, err := c.Clouds.Open(ctx, in.Cloud)
	if err == nil {
		err = activities.StillManaged(ctx, c.Store, in.Ref.Owner.Cluster)
	}
	if err != nil {
		return err
	}
	seen := false
	return attempt.PollAt(ctx, "delete machine "+in.Ref.ID, attempt.Together(p.Capabilities().Poll), func(ctx context.Context) (bool, string, error) {
		gone, err := p.DeleteMachine(ctx, in.Ref)
		if err == nil && gone && !seen {
			err = activities.Accounts{Store: c.Store, Known: in.Account}.Prove(ctx, in.Ref.Owner.Cluster, p, account)
		}
		seen = seen || err == nil && !gone
		return gone, "machine is being deleted", err
	})
}
