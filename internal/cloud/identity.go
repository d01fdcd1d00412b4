package cloud

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
)

// TagRequest is the key for the fingerprint of the request that created a machine. If the
// fingerprint is that of the current request and the machine differs, the cloud made a mistake. If
// the fingerprints differ, the workflow has changed its request.
const TagRequest = cluster.TagPrefix + "request"

// Tags returns the identity tags of all resources of an owner.
func (o Owner) Tags() map[string]string {
	tags := map[string]string{cluster.TagCluster: o.Cluster.UID, cluster.TagClusterName: o.Cluster.Name}
	if o.Group != "" {
		tags[cluster.TagGroup] = o.Group
	}
	return tags
}

// Has reports whether a resource with these tags belongs to the owner. An owner without a group has
// the resources of all groups.
func (o Owner) Has(tags map[string]string) bool {
	return o.Cluster.UID != "" && tags[cluster.TagCluster] == o.Cluster.UID && (o.Group == "" || tags[cluster.TagGroup] == o.Group)
}

// Named reports whether tags are the identity of the machine.
func (r MachineRef) Named(tags map[string]string) bool {
	return r.ID != "" && tags[cluster.TagMachine] == r.ID && r.Owner.Has(tags)
}

// RefOf returns the identity in the tags of a machine; id is the cloud's.
func RefOf(tags map[string]string, id string) MachineRef {
	return MachineRef{
		Owner: Owner{
			Cluster: cluster.Ref{Name: tags[cluster.TagClusterName], UID: tags[cluster.TagCluster]},
			Group:   tags[cluster.TagGroup],
		},
		ID: tags[cluster.TagMachine], Cloud: id,
	}
}

// MissingTags describes a wanted tag that is missing or different, "" if there is none.
func MissingTags(want, have map[string]string) string {
	for _, k := range slices.Sorted(maps.Keys(want)) {
		if v, ok := have[k]; !ok || v != want[k] {
			return fmt.Sprintf("tag %q is %q instead of %q", k, v, want[k])
		}
	}
	return ""
}

// TagValue returns the value of a key in a list, "" if there is none.
func TagValue(tags []cluster.Tag, key string) string {
	for _, t := range tags {
		if t.Key == key {
			return t.Value
		}
	}
	return ""
}

// ImageUsers returns the uids of the clusters that use an image, by its tags, sorted.
func ImageUsers(tags map[string]string) []string {
	var out []string
	for k := range tags {
		if uid, ok := strings.CutPrefix(k, cluster.TagImageUser); ok {
			out = append(out, uid)
		}
	}
	slices.Sort(out)
	return out
}

// Fingerprint returns a short digest of values, for comparisons and names only.
func Fingerprint(parts ...string) string {
	sum := sha256.Sum256([]byte(strings.Join(parts, "\x00")))
	return hex.EncodeToString(sum[:8])
}

// CompareMachines is the order of ListMachines.
func CompareMachines(a, b Machine) int {
	return cmp.Or(strings.Compare(a.Name, b.Name), strings.Compare(a.Ref.Cloud, b.Ref.Cloud))
}

// Valid returns an error for a request that no cloud can fulfil. It is Internal without an
// identity, and Invalid for values that the user can change.
func (req EnsureMachineRequest) Valid(op string, c Capabilities) error {
	s := req.Spec
	switch n := len(req.UserData.Reveal()); {
	case s.ID == "" || s.Owner.Cluster.UID == "":
		return fault.New(fault.Internal, op, "a machine needs an id and a cluster uid")
	case n == 0:
		// Without user data Talos falls back to metadata over the network.
		return fault.New(fault.Invalid, op, "a machine needs user data")
	case n > c.UserDataMax:
		return fault.New(fault.Invalid, op, "its user data has %d bytes, and the limit is %d; use fewer or shorter config patches", n, c.UserDataMax)
	case s.Spot && !c.Spot:
		return fault.New(fault.Invalid, op, "the cloud has no spot machines")
	case s.Spot && s.Role == cluster.RoleControlPlane:
		return fault.New(fault.Invalid, op, "a control plane cannot be a spot machine: etcd would lose a member at every spot interruption")
	}
	for _, t := range s.Tags {
		if cluster.ReservedTag(t.Key) {
			return fault.New(fault.Invalid, op, "tags that start with %q are reserved (%q)", cluster.TagPrefix, t.Key)
		}
	}
	return nil
}
