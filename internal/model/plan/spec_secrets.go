package plan

import (
	"cmp"
	"slices"
	"strings"

	"github.com/ichor-project/ichor/internal/model/cluster"
)

// ChangedSecrets returns the keys of Kubernetes Secrets that another spec lacks, or has from another reference.
func ChangedSecrets(was, want []cluster.KubeSecret) []cluster.KubeSecret {
	return slices.DeleteFunc(slices.Clone(want), func(s cluster.KubeSecret) bool { return slices.Contains(was, s) })
}

// secretsEffect returns what a change of a spec's secrets does, with a note.
func secretsEffect(was, want []cluster.KubeSecret) (Effect, string) {
	var notes []string
	if slices.ContainsFunc(want, cluster.KubeSecret.WantsOwn) && !slices.ContainsFunc(was, cluster.KubeSecret.WantsOwn) {
		notes = append(notes, "the cloud's controllers get a credential of the cluster's own where the cloud allows it, and restart; "+
			"renew the credentials that they had, since older backups have them")
	}
	if slices.ContainsFunc(was, func(s cluster.KubeSecret) bool { return !hasKey(want, s) }) {
		notes = append(notes, "Secrets that were removed from the spec stay in the cluster")
	}
	note := strings.Join(notes, "; ")
	if len(ChangedSecrets(was, want)) > 0 {
		return EffectNow, note
	}
	return EffectNone, cmp.Or(note, "only their order differs")
}

// hasKey reports whether a list has the same key of the same Secret, from whatever reference.
func hasKey(list []cluster.KubeSecret, s cluster.KubeSecret) bool {
	return slices.ContainsFunc(list, func(o cluster.KubeSecret) bool {
		s.From = o.From
		return o == s
	})
}
