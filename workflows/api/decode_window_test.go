package api

import (
	"strings"
	"testing"

	"github.com/ichor-project/ichor/internal/model/cluster"
)

// A misspelt days would otherwise open the window on every day.
func TestUnknownFieldsOfWindowsAreRefused(t *testing.T) {
	const input = `{"metadata": {"labels": {"windows": "no"}}, "spec": {"updates": {"windows": [{"FIELD": ["sat"], "start": "22:00", "length": "1h"}]}}}`
	for field, want := range map[string]string{"days": "", "day": `json: unknown field "day"`} {
		if got := decodeStrict([]byte(strings.Replace(input, "FIELD", field, 1)), new(cluster.Cluster)); got != want {
			t.Errorf("%s: %q, want %q", field, got, want)
		}
	}
}
