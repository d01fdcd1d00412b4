package api

import (
	"encoding/json"
	"testing"
)

func TestMismatchNamesTheFieldAsItWasTyped(t *testing.T) {
	for payload, want := range map[string]string{
		`{"shrink": "yes"}`:   "shrink: must be true or false",
		`{"talosVersion": 1}`: "talosVersion: must be a string",
		`{"planOnly": 1}`:     "planOnly: must be true or false",
	} {
		var in UpgradeInput
		if err := json.Unmarshal([]byte(payload), &in); err != nil || in.Problem != want {
			t.Errorf("%s: %q, %v; want %q", payload, in.Problem, err, want)
		}
	}
}
