package snapshot

import (
	"slices"

	"github.com/ichor-project/ichor/workflows/api"
)

// Most observations are the same as the one before. To compare them takes a hundredth of the time of
// building the answers for the autoscaler again.

// sameMembers reports whether two states have the same members in the same order.
// It is fast for states that share the slice.
func sameMembers(a, b *groupState) bool {
	if len(a.Members) != len(b.Members) {
		return false
	}
	return len(a.Members) == 0 || &a.Members[0] == &b.Members[0] || slices.EqualFunc(a.Members, b.Members, sameMember)
}

// sameMember compares the fields that are shown of a member, or by which it is found.
func sameMember(a, b api.GroupMember) bool {
	return a.ID == b.ID && a.Phase == b.Phase && a.Surge == b.Surge && a.Kept == b.Kept &&
		a.ProviderID == b.ProviderID && a.CloudID == b.CloudID && a.Name == b.Name && a.Instance == b.Instance &&
		a.Note == b.Note && a.Accepted.Equal(b.Accepted) && slices.Equal(a.Aliases, b.Aliases) &&
		(a.Failure == b.Failure || a.Failure != nil && b.Failure != nil && *a.Failure == *b.Failure)
}

// sameList reports whether two lists are one and the same.
func sameList[T any](a, b []T) bool {
	return len(a) == len(b) && (len(a) == 0 || &a[0] == &b[0])
}

// sameInstances reports whether a state shows the same instances as another one, and
// finds the same nodes, as long as no deadline passes.
func (v *groupState) sameInstances(o *groupState) bool {
	return v.Facts.Cluster == o.Facts.Cluster && v.Facts.Group == o.Facts.Group && v.Facts.Provision == o.Facts.Provision &&
		sameList(v.Gone, o.Gone) && sameMembers(v, o)
}
