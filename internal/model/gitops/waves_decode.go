package gitops

import (
	"cmp"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/decode"
	"github.com/ichor-project/ichor/internal/model/cluster/input"
	"github.com/ichor-project/ichor/internal/model/cluster/validate"
)

// Limits and defaults of a file of waves. The limits keep the status of a source and the series of its metrics small.
const (
	MaxWaves     = 50
	MaxWaveGates = 20
	MaxWaveSoak  = 720 * time.Hour

	DefaultWaveSoak     = 30 * time.Minute
	DefaultWaveParallel = "1"
)

// DecodeWaves reads a file of waves as Decode reads a spec, fills in the defaults, and checks names, labels and limits.
// specfile.Reader.Waves adds the other checks, and the lines of all problems. The positions are empty if no further check has a meaning.
func DecodeWaves(data []byte) (Waves, input.Positions, input.Problems) {
	if why := decode.ForeignFile(data); why != "" {
		return Waves{}, nil, input.Problems{{Reason: why}}
	}
	var w Waves
	pos, err := decode.Into(data, &w)
	problems, _ := errors.AsType[input.Problems](err)
	if len(pos) == 0 {
		return Waves{}, nil, problems
	}
	if whole := w.unusable(pos); len(whole) > 0 {
		return Waves{}, nil, pos.Locate(whole)
	}
	for i := range w.Waves {
		wave := &w.Waves[i]
		wave.Soak = cmp.Or(wave.Soak, new(cluster.Duration(DefaultWaveSoak)))
		wave.MaxParallel = cmp.Or(wave.MaxParallel, DefaultWaveParallel)
	}
	return w, pos, problems.With(w.validate(pos, problems))
}

// unusable returns the one problem of a file that is of another kind or too large, in place of one for each of its fields.
func (w Waves) unusable(pos input.Positions) input.Problems {
	var out input.Problems
	_, hasWaves := pos["waves"]
	switch {
	case w.Kind != cluster.WavesKind && !hasWaves:
		out.Add("", "is not a file of waves, which has apiVersion: %s, kind: %s and waves", cluster.APIVersion, cluster.WavesKind)
	case len(w.Waves) > MaxWaves:
		out.Add("waves", "has %d waves; the limit is %d; join some, and let maxParallel limit how many clusters change at once", len(w.Waves), MaxWaves)
	case len(w.Gates) > MaxWaveGates:
		out.Add("gates", "has %d gates; the limit is %d", len(w.Gates), MaxWaveGates)
	}
	return out
}

// validate checks the waves. It concludes nothing from the labels of a wave that could not be read.
func (w Waves) validate(pos input.Positions, unread input.Problems) input.Problems {
	var out input.Problems
	if w.APIVersion != cluster.APIVersion {
		out.Add("apiVersion", "must be %s", cluster.APIVersion)
	}
	if w.Kind != cluster.WavesKind {
		out.Add("kind", "must be %s", cluster.WavesKind)
	}
	if len(w.Waves) == 0 {
		out.Add("waves", "needs at least one wave, for example [{name: all}]")
	}
	names := map[string]int{}
	for i, wave := range w.Waves {
		field := input.Indexed("waves", i)
		validate.Name(&out, "waves", i, wave.Name, 63, names)
		wave.validate(field, pos, &out)
		if why := w.badSelection(i); why != "" && !unread.Has(field) {
			out.Add(field+".labels", "%s", why)
		}
	}
	return out
}

func (w Wave) validate(field string, pos input.Positions, out *input.Problems) {
	validate.Labels(field+".labels", w.Labels, out)
	for _, key := range slices.Sorted(maps.Keys(w.Labels)) {
		if at := input.JoinField(field+".labels", key); pos.Empty(at) {
			out.Add(at, "has no value; write the one that the clusters have in metadata.labels")
		}
	}
	for _, f := range [][2]string{{"soak", "a time span such as 2h"}, {"approve", "true or false"}} {
		if at := input.JoinField(field, f[0]); pos.Empty(at) {
			out.Add(at, "has no value; write %s", f[1])
		}
	}
	if soak := time.Duration(*w.Soak); soak < 0 || soak > MaxWaveSoak {
		out.Add(field+".soak", "must be from 0s to %dh", MaxWaveSoak/time.Hour)
	}
	if w.FailureBudget < 0 {
		out.Add(field+".failureBudget", "must not be negative")
	}
}

// badSelection says why the labels of a wave leave a cluster without a wave, or a wave without clusters.
func (w Waves) badSelection(i int) string {
	labels, last := w.Waves[i].Labels, i == len(w.Waves)-1
	switch {
	case last && len(labels) > 0:
		return "must be left out in the last wave, which takes all remaining clusters; remove them, or add a last wave such as {name: rest}"
	case !last && len(labels) == 0:
		return "is required in all waves but the last, since a wave without labels leaves no cluster for later ones"
	}
	for j, earlier := range w.Waves[:i] {
		if len(earlier.Labels) > 0 && hasLabels(labels, earlier.Labels) {
			return "can match no cluster, since " + input.Indexed("waves", j) +
				" takes all that have these labels; move this wave before it, or change the labels"
		}
	}
	return ""
}

// Unmatched returns a warning for each wave with labels that gets none of the clusters, which are given by their labels.
func (w Waves) Unmatched(clusters []map[string]string) (out input.Problems) {
	for i, wave := range w.Waves {
		if len(clusters) > 0 && len(wave.Labels) > 0 && !slices.ContainsFunc(clusters, func(labels map[string]string) bool { return w.WaveOf(labels) == i }) {
			out.Add(input.Indexed("waves", i)+".labels",
				"no cluster is in wave %s, so later waves begin without it; compare its labels with the clusters' metadata.labels", wave.Name)
		}
	}
	return out
}

// hasLabels reports whether all wanted labels are among some.
func hasLabels(some, wanted map[string]string) bool {
	for _, key := range slices.Sorted(maps.Keys(wanted)) {
		if value, has := some[key]; !has || value != wanted[key] {
			return false
		}
	}
	return true
}
