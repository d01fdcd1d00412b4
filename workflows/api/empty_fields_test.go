package api

import (
	"encoding/json"
	"errors"
	"strings"
	"testing"
)

func TestEmptyFieldsGetNoDefault(t *testing.T) {
	fromGo, err := json.Marshal(ProvisionInput{})
	if err != nil {
		t.Fatal(err)
	}
	for input, want := range map[string]string{
		`{"spec": {"cloud": {"credentials": ""}}}`:                          "spec.cloud.credentials",
		`{"spec": {"cloud": {"credentials": null}}}`:                        "spec.cloud.credentials",
		`{"spec": {"network": {"cidr": ""}}}`:                               "spec.network.cidr",
		`{"spec": {"network": {"cidr": "", "existing": {"network": "a"}}}}`: "",
		`{"spec": {"cloud": {"credentials": "env:A"}, "network": {}}}`:      "",
		string(fromGo): "",
	} {
		var provision ProvisionInput
		var apply ApplyInput
		if err := errors.Join(provision.UnmarshalJSON([]byte(input)), apply.UnmarshalJSON([]byte(input))); err != nil {
			t.Fatal(err)
		}
		for _, got := range []string{provision.Problem, apply.Problem} {
			if (got == "") != (want == "") || !strings.Contains(got, want) {
				t.Errorf("%s: problem %q, want %q", input, got, want)
			}
		}
	}
}
