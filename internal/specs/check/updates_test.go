package check_test

import (
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/ichor-project/ichor/internal/specs/check"
)

func TestUpdatesAreCheckedWithTheGroups(t *testing.T) {
	for doc, want := range map[string][]string{
		"  updates: {maxUnavailable: 10%, approve: stage, groups: [{group: large, surge: 1}]}\n": nil,
		"  updates: {soak: 5m, approve: always, groups: [{group: gone}], windows: [{start: 25:00}]}\n": {
			"spec.updates.groups[0].group", "spec.updates.soak", "spec.updates.windows[0].start", "spec.updates.windows[0].length", "spec.updates.approve",
		},
		"  updates: {gates: [{name: a, prometheus: {url: 'https://p.test', token: pasted, query: up, min: 1}}]}\n": {"spec.updates.gates[0].prometheus.token"},
		"  updates: {windows: [{start: 22:00, length: 1h, timeZone: Zurich}]}\n":                                   {"spec.updates.windows[0].timeZone"},
	} {
		var fields []string
		for _, p := range check.Spec(decoded(t, good+doc), check.Options{}) {
			fields = append(fields, p.Field)
		}
		if diff := cmp.Diff(want, fields); diff != "" {
			t.Errorf("%s (-want +got):\n%s", doc, diff)
		}
	}
}
