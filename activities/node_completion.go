package activities

import (
	"context"
	"sync"
	"time"

	"github.com/ichor-project/ichor/activities/attempt"
	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan/upgradeplan"
	"github.com/ichor-project/ichor/internal/secrets"
)

// ConfigCompletion sends machines their complete config where the cloud accepts only its first document
// as user data (cloud.Capabilities, UserDataFirst). The machine API authenticates both sides by
// certificates of the cluster, so only its own machines get the config.
type ConfigCompletion struct {
	Clouds  Clouds
	Store   Store
	Configs MachineConfigs
	Nodes   Completer
}

// Completer calls the machine API.
type Completer interface {
	// Complete sends a node its complete config if it has only the first document. Errors:
	// Unavailable and NotYet until the node accepts calls.
	Complete(ctx context.Context, bundle secrets.Value, address string, whole func() (secrets.Value, error)) error
}

// completionTimeout limits one attempt, which may be repeated.
const completionTimeout = 15 * time.Second

// Machine completes the config of a control plane whose machine API answers.
func (c *ConfigCompletion) Machine(ctx context.Context, rec cluster.Record, bundle secrets.Value, in WaitMachineAPIInput) error {
	if c == nil {
		return nil
	}
	p, _, err := c.Clouds.Open(ctx, rec.Spec.Cloud)
	if err != nil || !p.Capabilities().UserDataFirst {
		return err
	}
	return c.node(ctx, NewRenderer(c.Store, c.Configs, rec, bundle), in.Role, in.Group, in.Node.Name, in.Node.Address)
}

func (c *ConfigCompletion) node(ctx context.Context, r *Renderer, role cluster.Role, group, name, address string) error {
	ctx, cancel := attempt.Within(ctx, completionTimeout)
	defer cancel()
	return c.Nodes.Complete(ctx, r.Bundle, address, func() (secrets.Value, error) {
		whole, _, err := r.Config(ctx, role, group, name, upgradeplan.NewMachineVersions(r.Rec, role))
		return whole, err
	})
}

// Workers completes the configs of the running members of a group that have not joined, and returns
// the reasons why some could not be completed, by id. whole has the ids of members whose config is
// complete. For control planes WaitMachineAPI does this.
func (c *ConfigCompletion) Workers(
	ctx context.Context, caps cloud.Capabilities, owner cloud.Owner, facts []wire.MemberFact, whole map[string]bool,
) (map[string]string,
	error,
) {
	if c == nil || !caps.UserDataFirst || owner.Group == cluster.ControlPlaneGroup {
		return nil, nil
	}
	var due []wire.MemberFact
	for _, f := range facts {
		if f.State == cloud.MachineRunning && !f.Joined && f.Machine().Address() != "" && !whole[f.ID] {
			due = append(due, f)
		}
	}
	if len(due) == 0 {
		return nil, nil
	}
	rec, bundle, err := OpenCluster(ctx, c.Store, owner.Cluster)
	if fault.Is(err, fault.NotFound) {
		return nil, nil // the cluster has user data of its own
	} else if err != nil {
		return nil, err
	}
	r := NewRenderer(c.Store, c.Configs, rec, bundle)
	why := map[string]string{}
	var mu sync.Mutex
	return why, attempt.Each(due, func(_ int, f wire.MemberFact) error {
		err := c.node(ctx, r, cluster.RoleWorker, owner.Group, f.Name, f.Machine().Address())
		mu.Lock()
		defer mu.Unlock()
		if whole[f.ID] = err == nil; err != nil {
			why[f.ID] = "it has not got its complete config yet: " + err.Error()
		}
		return nil
	})
}

// WaitMachineAPIInput names a running machine of a control plane.
type WaitMachineAPIInput struct {
	Ref   cluster.Ref         `json:"ref"`
	Group string              `json:"group"`
	Role  cluster.Role        `json:"role"`
	Node  cluster.NodeAddress `json:"node"`
}
