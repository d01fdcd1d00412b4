package cluster

import (
	"cmp"
	"maps"
	"slices"
	"time"
)

// MaxLabels limits the labels of a cluster, and those by which a wave selects. The status of a source has them for each cluster.
const MaxLabels = 64

// ValidateLabels adds what is wrong with labels of clusters, which have the syntax of Kubernetes. field is the path of the mapping.
func ValidateLabels(field string, labels map[string]string, p *Problems) {
	if len(labels) > MaxLabels {
		p.Add(field, "has %d labels; the limit is %d", len(labels), MaxLabels)
		return
	}
	for _, key := range slices.Sorted(maps.Keys(labels)) {
		if why := cmp.Or(badQualifiedName(key), badLabelValue(labels[key])); why != "" {
			p.Add(JoinField(field, key), "%s", why)
		}
	}
}

// Relabel gives the record the labels of a spec, and reports whether it had others. UpdatedAt hardly moves: the cluster is not changed,
// but the time orders a record and its copies.
func (r *Record) Relabel(labels map[string]string) bool {
	changed := !maps.Equal(r.Labels, labels)
	if changed {
		r.Labels, r.UpdatedAt = copyMap(labels), r.UpdatedAt.Add(time.Nanosecond)
	}
	return changed
}
