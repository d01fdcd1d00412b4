package cloudscale

import (
	"context"
	"crypto/sha256"
	"encoding/base32"
	"maps"
	"slices"
	"strings"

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
	switch {
	case req.Owner.Cluster.UID == "" || req.Owner.Group == "":
		return nil, fault.New(fault.Internal, op, "an owner needs a cluster uid and a group")
	case req.Tag.Key == "" || cluster.ReservedTag(req.Tag.Key):
		return nil, fault.New(fault.Invalid, op, "the tag that selects servers to adopt must be one of your own, not %q", req.Tag.Key)
	}
	have, err := listTagged(ctx, m.calls, "servers", m.sdk.Servers, req.Tag.Key, req.Tag.Value)
	if err != nil {
		return nil, err
	}
	slices.SortFunc(have, older)
	var adopted []string // machine ids that the owner's list must have
	for _, s := range have {
		if ownedBy(s.Tags, req.Owner) {
			adopted = append(adopted, s.Tags[cluster.TagMachine])
		}
		if !adoptable(s.Tags, req) {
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
		if !adoptable(now.Tags, req) {
			continue
		}
		tags := maps.Clone(now.Tags)
		maps.Copy(tags, sdk.TagMap{
			cluster.TagCluster:     req.Owner.Cluster.UID,
			cluster.TagClusterName: req.Owner.Cluster.Name,
			cluster.TagGroup:       req.Owner.Group,
			cluster.TagMachine:     adoptedID(s.UUID),
			cluster.TagRole:        string(req.Role),
		})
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
		adopted = append(adopted, adoptedID(s.UUID))
		m.log.InfoContext(ctx, "adopted a server", "server", s.UUID, "name", s.Name, "cluster", req.Owner.Cluster.Name, "group", req.Owner.Group)
	}
	machines, err := m.ListMachines(ctx, req.Owner)
	if err != nil {
		return nil, err
	}
	for _, id := range adopted {
		// With an outdated list the caller would create machines in the place
		// of those that are missing from it.
		if !slices.ContainsFunc(machines, func(m cloud.Machine) bool { return m.Ref.ID == id }) {
			return nil, fault.New(fault.NotYet, op, "machine %s is adopted, but the list of servers does not show it yet", id)
		}
	}
	return machines, nil
}

// ownedBy reports whether a server is a machine of an owner.
func ownedBy(have sdk.TagMap, owner cloud.Owner) bool {
	return have[cluster.TagCluster] == owner.Cluster.UID && have[cluster.TagGroup] == owner.Group && have[cluster.TagMachine] != ""
}

// adoptable reports whether a server has the tags of the request and no identity yet.
func adoptable(have sdk.TagMap, req cloud.AdoptRequest) bool {
	return carries(have, append(slices.Clone(req.Also), req.Tag)) && !identified(have)
}

// carries reports whether a server has all of the tags. The API filters by one tag only.
func carries(have sdk.TagMap, want []cluster.Tag) bool {
	for _, t := range want {
		if value, ok := have[t.Key]; !ok || value != t.Value {
			return false
		}
	}
	return true
}

// identified reports whether a server has an identity.
func identified(tags sdk.TagMap) bool {
	return tags[cluster.TagCluster] != "" || tags[cluster.TagMachine] != ""
}

// adoptedID returns the machine id of an adopted server. It depends on the server only, and has the
// characters of all machine ids. With forty bits two servers of one group get different ids.
func adoptedID(uuid string) string {
	sum := sha256.Sum256([]byte("adopted " + uuid))
	return strings.ToLower(base32.StdEncoding.EncodeToString(sum[:5]))
}

// NodeLabels implements cloud.NodeLabels.
func (p *Provider) NodeLabels(zone string) []cluster.Tag { return facts.NodeLabels(zone) }
