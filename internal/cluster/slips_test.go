package cluster

import (
	"fmt"
	"strings"
	"testing"
)

// Earlier releases accepted each of these, so DecodeStored does.
func TestSlipsAreNamed(t *testing.T) {
	const gate = "updates: {gates: [{prometheus: {%s}}]}"
	for _, tc := range [][2]string{
		{"backup: {keep: {hourly: 48, daily:14}}", "keep.daily (line 2): a space is missing after the colon"},
		{"backup: {keep: { daily :14  }}", "keep.daily (line 2): a space is missing after the colon"},
		{"backup: {keep: {daily 14}}", "keep.daily (line 2): a colon is missing"},
		{"backup: {keep: {daily=14}}", "keep.daily (line 2): has = between"},
		{"backup: {keep: {daily: }}", "keep.daily (line 2): has no value"},
		{"backup: {keep: {<<: {daily: 1, daily: 2}}}", "keep.daily (line 2): is given twice"},
		{`backup: {keep: {"daily:14": null}}`, "keep.daily (line 2): has its value in its name"},
		{"backup: {off}", "spec.backup (line 2): begins with a word that has no colon"},
		{"cloud: {zone: a,\n    credentials:hunter2}", "cloud.credentials (line 3): a space is missing"},
		{"controlPlane: {tags: {ort: Zürich, env:hunter2}}", "tags.env (line 2): a space is missing"},
		{"controlPlane: {tags: {env：test}}", "tags (line 2): has the full-width"},
		{"controlPlane: {tags: {teams: a,hunter2}}", "tags.teams (line 2): is followed by a word that has no colon"},
		{"controlPlane:\n    labels:\n      a: b\n    gpu: ''", "controlPlane.gpu (line 5): unknown field here; check its indentation"},
		{"endpoint:\n  loadBalancer: {}", "spec.loadBalancer (line 3): unknown field here"},
		{"talos:\n    extensions:\n    - a\n     - b", "extensions[0] (line 5): continues with the next item"},
		{"updates:\n    approve:", "updates.approve (line 3): has no value"},
		{"updates: {gates: [{expression: ! object.spec.paused}]}", "expression (line 2): begins with !"},
		{fmt.Sprintf(gate, "min: 0,99"), "prometheus.min (line 2): has a comma, which ends the number; write a decimal point"},
		{fmt.Sprintf(gate, `min: 0, "99": null`), "prometheus.99 (line 2): unknown field"},
		{fmt.Sprintf(gate, "min: 0, max: "), "prometheus.max (line 2): has no value"},
	} {
		doc := []byte("spec:\n  " + tc[0] + "\n")
		_, _, err := Decode(doc)
		if got := fmt.Sprint(err); !strings.Contains(got, tc[1]) || strings.Contains(got, "\n") || strings.Contains(got, "hunter2") {
			t.Errorf("%s: got %s, want only %s", tc[0], got, tc[1])
		}
		if _, err := DecodeStored(doc, new(Cluster)); err != nil {
			t.Errorf("%s, stored: %v", tc[0], err)
		}
	}
}

func TestReallyEmptyFieldsAreAccepted(t *testing.T) {
	for _, doc := range []string{
		"status: {}\nnotes:\nmetadata: {labels: {a: b}, creationTimestamp: null, namespace: '', annotations: }",
		"spec: {description: '', x-more: [], nodeGroups: , updates: {canary: null}}",
		`spec: {controlPlane: {diskGiB: , tags: {ü: ö, gpu: , "a": , "aws:b": "", c: a - b}}}`,
		"# a\u2028\nspec: {talos: {extensions: [a - b], patches: }}",
		`{"status": null, "spec": {"backup": {"every": null}, "talos": {"extensions": ["a - b"]}}}`,
	} {
		if _, _, err := Decode([]byte(doc)); err != nil {
			t.Errorf("%s: %v", doc, err)
		}
	}
}

func TestAValueThatIsReadAsAMarkIsASlip(t *testing.T) {
	for doc, want := range map[string]int{"a: &hunter2": 1, "a: !hunter2": 1, "a: &x\nb: *x": 0, "a: &x ''": 0, "a: &x\n  b: 1": 0, "a: !!str": 0} {
		if got, _ := Slips([]byte(doc)); len(got) != want || strings.Contains(fmt.Sprint(got), "hunter2") {
			t.Errorf("%q: got %v, want %d", doc, got, want)
		}
	}
}

func TestAdviceForAUnitKeepsTheAmount(t *testing.T) {
	for doc, want := range map[string]string{"budget: 10%": "takes no percentage", "budget: 1K": "without a unit", "sizeGB: 1T": "write 1024"} {
		_, err := DecodeInto([]byte(doc), &struct {
			Budget int `json:"budget"`
			Size   int `json:"sizeGB"`
		}{})
		if !strings.HasSuffix(fmt.Sprint(err), want) {
			t.Errorf("%s: got %v, want %s", doc, err, want)
		}
	}
}
