package plan

import (
	"cmp"
	"maps"
	"slices"

	"github.com/ichor-project/ichor/internal/model/cluster/input"
)

// LabelsField is the path of a cluster's labels.
const LabelsField = "metadata.labels"

// ChangedLabels returns the differences between the recorded labels of a cluster and the wanted ones, by key.
//
//workflowcheck:ignore The keys are sorted.
func ChangedLabels(was, want map[string]string) (out []FieldChange) {
	shown := func(labels map[string]string, key string) string {
		if value, has := labels[key]; has {
			return cmp.Or(value, `""`)
		}
		return ""
	}
	for _, key := range SortedSet(slices.AppendSeq(slices.Collect(maps.Keys(was)), maps.Keys(want))) {
		if from, to := shown(was, key), shown(want, key); from != to {
			out = append(out, FieldChange{SettingChange: SettingChange{Field: input.JoinField(LabelsField, key), From: from, To: to}, Effect: EffectNow})
		}
	}
	return out
}
