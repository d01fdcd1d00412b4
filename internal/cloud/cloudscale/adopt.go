package cloudscale

import (
	"context"
	"maps"
	"slices"

	sdk "github.com/cloudscale-ch/cloudscale-go-sdk/v8"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/cloud/httpcall"
	"github.com/ichor-project/ichor/internal/model/cluster"
)

var (
	_ cloud.Adopter    = (*Provider)(nil)
	_ cloud.NodeLabels = (*Provider)(nil)
)

// AdoptMachines implements cloud.Adopter. One request adds all identity tags to a server, so that
// it never has only some of them.
func (m *machines) AdoptMachines(ctx context.Context, req cloud.AdoptRequest) ([]cloud.Machine, error) {
	const op = "adopt servers"
	if err := req.Valid(op); err != nil {
		return nil, err
	}
	have, err := listTagged(ctx, m.account, "servers", m.sdk.Servers, req.Tag.Key, req.Tag.Value)
	if err != nil {
		return nil, err
	}
	slices.SortFunc(have, older)
	var adopted []string // machine ids that the owner's list must have
	for _, s := range have {
		if ownedBy(s.Tags, req.Owner) {
			adopted = append(adopted, s.Tags[cluster.TagMachine])
		}
		if !req.Selects(s.Tags) {
			continue
		}
		// A change replaces all tags, and the list may be outdated.
		now, err := get(ctx, m.calls, "server", m.sdk.Servers, s.UUID)
		if fault.Is(err, fault.NotFound) { // deleted since the list was made
			continue
		}
		if err != nil {
			return nil, err
		}
		if ownedBy(now.Tags, req.Owner) {
			adopted = append(adopted, now.Tags[cluster.TagMachine])
		}
		if !req.Selects(now.Tags) {
			continue
		}
		tags := maps.Clone(now.Tags)
		maps.Copy(tags, req.Identity(s.UUID))
		r := &sdk.ServerUpdateRequest{}
		r.Tags = apiTags(tags)
		err = m.calls.Call(ctx, httpcall.Request{Op: "tag server " + s.Name, Verb: httpcall.Change}, func(ctx context.Context) error {
			return m.sdk.Servers.Update(ctx, s.UUID, r)
		})
		if fault.Is(err, fault.NotFound) {
			continue
		}
		if err != nil {
			return nil, err
		}
		adopted = append(adopted, tags[cluster.TagMachine])
		m.log.InfoContext(ctx, "adopted a server", "server", s.UUID, "name", s.Name, "cluster", req.Owner.Cluster.Name, "group", req.Owner.Group)
	}
	machines, err := m.ListMachines(ctx, req.Owner)
	if err != nil {
		return nil, err
	}
	if err := cloud.AllListed(op, machines, adopted); err != nil {
		return nil, err
	}
	return machines, nil
}

// ownedBy reports whether a server is a machine of an owner.
func ownedBy(have sdk.TagMap, owner cloud.Owner) bool {
	return have[cluster.TagCluster] == owner.Cluster.UID && have[cluster.TagGroup] == owner.Group && have[cluster.TagMachine] != ""
}

// NodeLabels implements cloud.NodeLabels.
func (p *Provider) NodeLabels(zone string) []cluster.Tag { return facts.NodeLabels(zone) }
