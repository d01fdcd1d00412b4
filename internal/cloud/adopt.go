package cloud

import (
	"context"
	"crypto/sha256"
	"encoding/base32"
	"slices"
	"strings"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
)

// Adopter is implemented by clouds on which existing machines can get identity tags.
type Adopter interface {
	// AdoptMachines adds the owner's identity tags to every machine that has req.Tag, all of
	// req.Also and no identity yet. It returns all machines of the owner, as ListMachines does. The
	// id of a machine is derived from the cloud's id, so that a repetition changes nothing.
	// Machines of other owners are not changed; no machine is created or deleted.
	AdoptMachines(ctx context.Context, req AdoptRequest) ([]Machine, error)
}

// AdoptRequest selects machines by their tags.
type AdoptRequest struct {
	Owner Owner
	Role  cluster.Role
	Tag   cluster.Tag
	// Also are further tags that the machines must carry.
	Also []cluster.Tag
}

// Valid returns an error for a request that must select nothing.
func (req AdoptRequest) Valid(op string) error {
	switch {
	case req.Owner.Cluster.UID == "" || req.Owner.Group == "":
		return fault.New(fault.Internal, op, "an owner needs a cluster uid and a group")
	case req.Tag.Key == "" || cluster.ReservedTag(req.Tag.Key):
		return fault.New(fault.Invalid, op, "the tag that selects servers to adopt must be one of your own, not %q", req.Tag.Key)
	}
	return nil
}

// Selects reports whether a machine with these tags is to be adopted: it has those of the request, and no identity yet.
func (req AdoptRequest) Selects(tags map[string]string) bool {
	lacks := func(t cluster.Tag) bool {
		value, ok := tags[t.Key]
		return !ok || value != t.Value
	}
	return !lacks(req.Tag) && !slices.ContainsFunc(req.Also, lacks) && tags[cluster.TagCluster] == "" && tags[cluster.TagMachine] == ""
}

// Identity returns the identity tags for the machine with the cloud's id. Its machine id depends on that id only, and has the
// characters of all machine ids. With forty bits two machines of one group get different ids.
func (req AdoptRequest) Identity(cloudID string) map[string]string {
	sum := sha256.Sum256([]byte("adopted " + cloudID))
	tags := req.Owner.Tags()
	tags[cluster.TagMachine], tags[cluster.TagRole] = strings.ToLower(base32.StdEncoding.EncodeToString(sum[:5])), string(req.Role)
	return tags
}

// AllListed returns NotYet unless a list has the machines with these ids. With an outdated list the caller would create machines in
// the place of those that are missing from it.
func AllListed(op string, machines []Machine, adopted []string) error {
	for _, id := range adopted {
		if !slices.ContainsFunc(machines, func(m Machine) bool { return m.Ref.ID == id }) {
			return fault.New(fault.NotYet, op, "machine %s is adopted, but the list of servers does not show it yet", id)
		}
	}
	return nil
}

// NodeLabels is implemented by clouds whose controllers add labels to nodes.
type NodeLabels interface {
	// NodeLabels returns the labels that every node in a zone gets, sorted by key. It makes no
	// requests.
	NodeLabels(zone string) []cluster.Tag
}

// AccountLabels is implemented by clouds whose controllers add labels that differ between accounts.
type AccountLabels interface {
	// AccountLabels returns those that every node in a zone gets. It only reads, and leaves out what the account does not tell.
	AccountLabels(ctx context.Context, zone string) ([]cluster.Tag, error)
}
