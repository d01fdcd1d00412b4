package activities

import (
	"context"
	"slices"
	"time"

	"github.com/ichor-project/ichor/activities/attempt"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/catalog"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/internal/secrets"
)

// NodeVolumes reads the volumes that Talos manages.
type NodeVolumes interface {
	// Volumes returns the user, raw and swap volumes that exist on a node. Errors as of Machines.Config.
	Volumes(ctx context.Context, bundle secrets.Value, address string) ([]live.Volume, error)
}

// askTimeout limits the questions to a node for its volumes, and to a group for its members. Without an answer the spec decides.
const askTimeout = 5 * time.Second

// userVolumes returns for each of some nodes the ids of its user and raw volumes. A machine that has never joined has none. On a pool they
// outlast the machine's deletion, or Resets refuses that.
func (k NodeData) userVolumes(ctx context.Context, api KubeAPI, rec cluster.Record, nodes []CheckedNode) ([][]string, error) {
	out := make([][]string, len(nodes))
	if k.Volumes == nil || rec.Ref.Name == "" || catalog.Of(rec.Spec.Cloud).Resets {
		return out, nil
	}
	r, bundle, err := OpenRenderer(ctx, k.Store, k.Configs, rec.Ref, nil)
	if err != nil {
		return out, err
	}
	return out, attempt.Each(k.withAddresses(ctx, rec.Ref, nodes), func(i int, n CheckedNode) (err error) {
		if !n.Joined && lacksNode(ctx, api, n.Name) {
			return nil
		}
		var answered bool
		if out[i], answered = k.askVolumes(ctx, bundle, n.Address); !answered {
			out[i], err = r.declaredVolumes(ctx, n)
		}
		return err
	})
}

func lacksNode(ctx context.Context, api KubeAPI, name string) bool {
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	_, err := api.GetNode(ctx, name)
	return fault.Is(err, fault.NotFound)
}

func (k NodeData) askVolumes(ctx context.Context, bundle secrets.Value, address string) (ids []string, answered bool) {
	if address == "" {
		return nil, false
	}
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	all, err := k.Volumes.Volumes(ctx, bundle, address)
	for _, v := range all {
		if !v.Swap {
			ids = append(ids, v.ID)
		}
	}
	return ids, err == nil
}

// declaredVolumes returns the volumes that the recorded spec gives a node. A group that the spec has lost was checked before that was recorded.
func (r *Renderer) declaredVolumes(ctx context.Context, n CheckedNode) ([]string, error) {
	role := cluster.RoleWorker
	if n.Group == cluster.ControlPlaneGroup {
		role = cluster.RoleControlPlane
	}
	config, err := r.Outline(ctx, role, n.Group, n.Name)
	if fault.Is(err, fault.Unsafe) {
		return nil, nil
	} else if err != nil {
		return nil, err
	}
	settings, err := r.Configs.NodeSettings(config)
	return settings.Volumes, err
}

// withAddresses completes nodes by what their groups know.
func (k NodeData) withAddresses(ctx context.Context, ref cluster.Ref, nodes []CheckedNode) []CheckedNode {
	nodes, known := slices.Clone(nodes), map[string][]CheckedNode{}
	for i, n := range nodes {
		if n.Address != "" || n.Silent {
			continue
		}
		if _, asked := known[n.Group]; !asked {
			known[n.Group] = k.MembersOf(ctx, ref, n.Group)
		}
		for _, m := range known[n.Group] {
			if m.Name == n.Name {
				nodes[i].Address, nodes[i].Joined = m.Address, n.Joined || m.Joined
			}
		}
	}
	return nodes
}

// MembersOf returns the members of a group that have a machine; none if the group does not answer.
func (k NodeData) MembersOf(ctx context.Context, ref cluster.Ref, group string) (out []CheckedNode) {
	if k.Groups == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	state, _ := k.Groups.GroupState(ctx, ref, group) // Kubernetes and the spec decide then
	for _, m := range state.Members {
		if m.CloudID != "" {
			out = append(out, CheckedNode{Name: m.Name, Group: group, Address: m.Address, Joined: m.IsReady() || m.Adopted})
		}
	}
	return out
}

// IsReady reports whether the node of a member has been ready: its phase is api.MemberReady.
func (m GroupMember) IsReady() bool { return m.Phase == "ready" }
