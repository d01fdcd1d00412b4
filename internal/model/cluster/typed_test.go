package cluster_test

import (
	"encoding/binary"
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"unicode/utf16"

	"github.com/google/go-cmp/cmp"
	"go.yaml.in/yaml/v4"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/decode"
	"github.com/ichor-project/ichor/internal/model/cluster/input"
)

// typed is a spec as people write it, with one of most kinds of fields.
var typed = strings.Replace(minimal, " [192.0.2.0/24]", "\n      - 192.0.2.0/24", 1) + `  nodeGroups:
    - name: general
      flavor: flex-8-4
      min: 1
      max: 6
      antiAffinity: true
      labels: {example.com/gen: "2"}
      taints:
        - {key: example.com/gpu, value: "true", effect: NoSchedule}
      autoscaling:
        scaleDownUtilizationThreshold: 0.5
        scaleDownUnneededTime: 10m
`

// swap replaces text of typed; it must be there.
func swap(t *testing.T, pairs ...string) string {
	t.Helper()
	doc := typed
	for i := 0; i+1 < len(pairs); i += 2 {
		if !strings.Contains(doc, pairs[i]) {
			t.Fatalf("the spec has no %q", pairs[i])
		}
		doc = strings.Replace(doc, pairs[i], pairs[i+1], 1)
	}
	return doc
}

func utf16Text(s string, order binary.ByteOrder, mark bool) string {
	if mark {
		s = "\ufeff" + s
	}
	var b []byte
	for _, u := range utf16.Encode([]rune(s)) {
		b = append(b, 0, 0)
		order.PutUint16(b[len(b)-2:], u)
	}
	return string(b)
}

// halfAPair is the spec in UTF-16, with a lone surrogate in a comment.
func halfAPair(t *testing.T) string {
	t.Helper()
	return strings.Replace(utf16Text(swap(t, "lpg1", "lpg1 # \ufffd"), binary.BigEndian, true), "\xff\xfd", "\xd8\x00", 1)
}

func TestStoredUTF16KeepsItsMeaning(t *testing.T) {
	var c cluster.Cluster
	if _, err := decode.Stored([]byte(halfAPair(t)), &c); err != nil || c.Spec.Cloud.Zone != "lpg1" {
		t.Errorf("zone %q, error %v", c.Spec.Cloud.Zone, err)
	}
	want, _ := decode.ContentDigest([]byte(typed))
	if got, ok := decode.ContentDigest([]byte(halfAPair(t))); !ok || got != want {
		t.Errorf("digest %q, want %q", got, want)
	}
}

// TestTypedAlike: each of these has the same meaning as the plain form.
func TestTypedAlike(t *testing.T) {
	want, _, err := decode.Cluster([]byte(typed))
	if err != nil {
		t.Fatal(err)
	}
	crlf := strings.ReplaceAll(typed, "\n", "\r\n")
	for name, doc := range map[string]string{
		"UTF-8 with a mark":                  "\ufeff" + typed,
		"UTF-16 with a mark, little-endian":  utf16Text(typed, binary.LittleEndian, true),
		"UTF-16 with a mark, big-endian":     utf16Text(crlf, binary.BigEndian, true),
		"UTF-16 that grows as UTF-8":         utf16Text("# "+strings.Repeat("語", 5000)+"😀\n"+typed, binary.LittleEndian, true),
		"a replacement character":            typed + "# \ufffd\n",
		"Windows line ends":                  crlf,
		"old Mac line ends":                  strings.ReplaceAll(typed, "\n", "\r"),
		"both kinds of line ends":            strings.Replace(typed, "\n", "\r\n", 9),
		"no line end at the end":             strings.TrimSuffix(typed, "\n"),
		"marker before":                      "---\n" + typed,
		"marker behind":                      typed + "---\n",
		"markers and comments around":        "# ours\n---\n---\n" + typed + "---\n# the end\n...\n",
		"directive":                          "%YAML 1.2\n---\n" + typed,
		"directive of another minor":         "%YAML 1.1 # old\n---\n" + typed,
		"spaces at the end of lines":         strings.ReplaceAll(typed, "\n", "  \n"),
		"tab behind a colon":                 swap(t, "zone: lpg1", "zone:\tlpg1\t"),
		"no-break space behind a value":      swap(t, "zone: lpg1", "zone: lpg1\u00a0"),
		"no-break space behind a colon":      swap(t, "zone: lpg1", "zone:\u00a0lpg1"),
		"no-break space behind a key":        swap(t, "zone: lpg1", "zone\u00a0: lpg1"),
		"no-break spaces as indentation":     swap(t, "    zone: lpg1", "\u00a0\u00a0\u00a0\u00a0zone: lpg1"),
		"ideographic space behind a dash":    swap(t, "- name: general", "-\u3000name: general"),
		"zero-width space behind a value":    swap(t, "zone: lpg1", "zone: lpg1\u200b"),
		"space within quotes":                swap(t, "env:CLOUDSCALE_API_TOKEN", `"env:CLOUDSCALE_API_TOKEN "`),
		"version without v":                  swap(t, "v1.36.3", "1.36.3"),
		"version with a capital V in quotes": swap(t, "v1.13.5", `"V1.13.5 "`),
		"yes":                                swap(t, "antiAffinity: true", "antiAffinity: yes"),
		"On":                                 swap(t, "antiAffinity: true", "antiAffinity: On"),
		"truth in quotes":                    swap(t, "antiAffinity: true", `antiAffinity: "True"`),
		"number in quotes":                   swap(t, "max: 6", `max: "6"`),
		"whole number with a fraction":       swap(t, "max: 6", "max: 6.0"),
		"text without quotes":                swap(t, `"2"`, "2"),
		"truth for a text":                   swap(t, `value: "true"`, "value: true"),
		"taint of kubectl":                   swap(t, `{key: example.com/gpu, value: "true", effect: NoSchedule}`, "example.com/gpu=true:NoSchedule"),
		"span in words":                      swap(t, "10m", "10 minutes"),
		"span in parts":                      swap(t, "10m", "0h 10m"),
		"creation time of kubectl":           swap(t, "  name: demo\n", "  name: demo\n  creationTimestamp: null\n  annotations: {}\n") + "status: {}\n",
		"merge key": swap(t, "spec:\n  cloud:\n    provider: cloudscale\n    zone: lpg1\n",
			"spec:\n  cloud:\n    <<: {provider: cloudscale, zone: rma1}\n    zone: lpg1\n"),
	} {
		t.Run(name, func(t *testing.T) {
			got, _, err := decode.Cluster([]byte(doc))
			if err != nil {
				t.Fatal(err)
			}
			if diff := cmp.Diff(want, got); diff != "" {
				t.Errorf("(-as usual +typed):\n%s", diff)
			}
		})
	}
}

func TestMergeKeysGiveWhatIsNotThere(t *testing.T) {
	c, pos, err := decode.Cluster([]byte(swap(t, "    - name: general\n", "    - &g\n      name: general\n") +
		"    - <<: [*g, {spot: true, min: 5}]\n      name: second\n      max: 9\n"))
	if err != nil {
		t.Fatal(err)
	}
	want := c.Spec.NodeGroups[0]
	want.Name, want.Max, want.Spot = "second", 9, true
	if diff := cmp.Diff(want, c.Spec.NodeGroups[1]); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
	if got := pos.Line("spec.nodeGroups[1].min"); got != 34 {
		t.Errorf("a merged field is in line %d, want that of the merge key, 34", got)
	}
}

// TestTypedWrong: what has no meaning, or two, is named with what to write.
func TestTypedWrong(t *testing.T) {
	const zero, damaged = "has a zero byte; delete it, or save the file as UTF-8", "has a damaged character; write it again"
	const filled = "is a placeholder that was never filled in: write the value itself, since Ichor replaces no variables in files"
	one := func(field string, line int, reason string) input.Problems {
		return input.Problems{{Field: field, Line: line, Reason: reason}}
	}
	for _, tc := range []struct {
		name, doc string
		want      input.Problems
	}{
		{"UTF-16 without a mark", utf16Text(typed, binary.LittleEndian, false), one("", 1, zero)},
		{"UTF-16 with half a pair", halfAPair(t), one("", 8, damaged)},
		{"UTF-16 that is cut off", utf16Text("a:\n  b: c", binary.BigEndian, true) + "\x00", one("", 2, damaged)},
		{"a code page behind a mark", "\ufeff# \ufffd\r# f\xfcr", one("", 2, "is not UTF-8; save the file as UTF-8")},
		{"UTF-32", "\xff\xfe\x00\x00a\x00\x00\x00", one("", 1, zero)},
		{"a code page", swap(t, "lpg1", "lpg1 # f\xfcr Z\xfcrich"), one("", 8, "is not UTF-8; save the file as UTF-8")},
		{"zero byte", swap(t, "lpg1", "lpg1\x00"), one("", 8, zero)},
		{"gzip", "\x1f\x8b\x08", one("", 1, "is not UTF-8; save the file as UTF-8")},
		{"escape character", swap(t, "lpg1", "lpg1\x1b"), one("", 8, "has a control character (U+001B); delete it")},
		{"web page", "<!DOCTYPE html>\n<title>x: y</title>\n  <p>", one("", 1, "is HTML or XML; was a web page saved instead of the file?")},
		{"fence", "```yaml\n" + typed + "```\n", one("", 1, "has the fence of a code block (```); delete it, and the one at the end")},
		{
			"merge conflict", swap(t, "    zone: lpg1\n", "<<<<<<< HEAD\n    zone: lpg1\n=======\n    zone: rma1\n>>>>>>> other\n"),
			one("", 8, "has the mark of a merge conflict; choose one side and delete the marks"),
		},
		{
			"comment in JSON", "// ours\n{\n  \"kind\": \"Cluster\"\n}\n",
			one("", 1, "JSON has no comments; delete this one, or write YAML, where they begin with #"),
		},
		{
			"comment at the end of a line of JSON", "{\n  \"kind\": \"Cluster\", // https://example.com\n  \"spec\": {}\n}\n",
			one("", 2, "JSON has no comments; delete this one, or write YAML, where they begin with #"),
		},
		{
			"comment between in JSON", "{\n  \"kind\": \"Cluster\",\n  /* ours */\n  \"spec\": {}\n}\n",
			one("", 3, "JSON has no comments; delete this one, or write YAML, where they begin with #"),
		},
		{"no space behind a colon", swap(t, "zone: lpg1", "zone:lpg1"), one("", 8, "a space is missing after the colon")},
		{
			"no space behind the only colon", swap(t, "  name: demo", "  name:demo"),
			one("metadata", 4, "must be a mapping, not text: a space is missing after the colon"),
		},
		{"equals sign", swap(t, "zone: lpg1", "zone = lpg1"), one("", 8, "has = between name and value; write a colon and a space")},
		{"full-width colon", swap(t, "zone: lpg1", "zone：lpg1"), one("", 8, "has the full-width ： (U+FF1A); write :")},
		{"tab as indentation", swap(t, "    zone: lpg1", "\tzone: lpg1"), one("", 8, "is indented with a tab; write spaces")},
		{"second colon", swap(t, "env:CLOUDSCALE_API_TOKEN", "chain:"), one("", 9, `has a second colon; put the value in quotes: "…"`)},
		{"sign at the beginning", swap(t, "lpg1", "@lpg1"), one("", 8, `a value cannot begin with @; put the value in quotes: "@…"`)},
		{"template", swap(t, "lpg1", "{{ .Values.zone }}"), one("spec.cloud.zone", 8, filled)},
		{"open quote", swap(t, "lpg1", `"lpg1`), one("", 8, "has a quote that does not end")},
		{
			"curly quotes", swap(t, "flex-4-2", "“flex-4-2”"),
			one("spec.controlPlane.flavor", 20, `is in curly quotes (“ and ”); write straight ones (") or none`),
		},
		{"dash of a word processor", swap(t, "flex-4-2", "flex–4-2"), one("spec.controlPlane.flavor", 20, "has the en dash – (U+2013); write -")},
		{
			"no-break space within", swap(t, "flex-4-2", "flex\u00a04-2"),
			one("spec.controlPlane.flavor", 20, "has a no-break space (U+00A0); write an ordinary one"),
		},
		{"full-width letter", swap(t, "kind: Cluster", "kind: Ｃluster"), one("kind", 2, "has the full-width Ｃ (U+FF23); write C")},
		{"placeholder in brackets", swap(t, "flex-4-2", "<your flavor>"), one("spec.controlPlane.flavor", 20, filled)},
		{"variable", swap(t, "flex-4-2", "${FLAVOR}"), one("spec.controlPlane.flavor", 20, filled)},
		{"variable of Windows", swap(t, "flex-4-2", "%FLAVOR%"), one("", 20, filled)},
		{"change me", swap(t, "flex-4-2", "CHANGE_ME"), one("spec.controlPlane.flavor", 20, filled)},
		{"variable in a reference", swap(t, "env:", "env:$"), one("spec.cloud.credentials", 9, "names a variable with a $; write its name alone: env:NAME")},
		{"comment of another language", swap(t, "lpg1", "lpg1 // Lupfig"), one("spec.cloud.zone", 8, "has // behind it; a comment begins with #")},
		{"unit", swap(t, "max: 6", "max: 6\n      diskGiB: 50 GiB"), one("spec.nodeGroups[0].diskGiB", 26, "must be a whole number without a unit; write 50")},
		{
			"separator of thousands", swap(t, "max: 6", "max: 1.000"),
			one("spec.nodeGroups[0].max", 25, "must be a whole number without separators; write 1000 if that is meant"),
		},
		{"hexadecimal", swap(t, "max: 6", "max: 0x6"), one("spec.nodeGroups[0].max", 25, "must be a whole number in decimal digits, for example 3")},
		{
			"full-width digit", swap(t, "max: 6", "max: ６"),
			one("spec.nodeGroups[0].max", 25, "must be a whole number, not text; it has the full-width ６ (U+FF16); write 6"),
		},
		{
			"decimal comma", swap(t, "0.5", "0,5"),
			one("spec.nodeGroups[0].autoscaling.scaleDownUtilizationThreshold", 31, "has a comma; write a decimal point: 0.5"),
		},
		{"comma that can mean two things", swap(t, "0.5", "1,500"), one("spec.nodeGroups[0].autoscaling.scaleDownUtilizationThreshold", 31,
			"has a comma, which could separate thousands or decimals; write 1.500 or 1500")},
		{
			"percentage", swap(t, "0.5", "50%"),
			one("spec.nodeGroups[0].autoscaling.scaleDownUtilizationThreshold", 31, "must be a number, not a percentage; write 0.5"),
		},
		{"span without a unit", swap(t, "10m", "10"), one("spec.nodeGroups[0].autoscaling.scaleDownUnneededTime", 32,
			"must be a time span such as 90s or 10m; a number alone has no unit: write 10s or 10m")},
		{
			"merge key without a mapping", swap(t, "zone: lpg1", "zone: lpg1\n    <<: other"),
			one("spec.cloud", 9, "has a merge key (<<) that is not a mapping; write <<: *NAME of an anchor"),
		},
		{"misspelt field with a wrong value", swap(t, "replicas: 3", "replica: many"), input.Problems{
			{Field: "spec.controlPlane.replica", Line: 19, Reason: "unknown field; did you mean replicas?"},
			{Field: "spec.controlPlane.replica", Line: 19, Reason: "must be a whole number, not text"},
		}},
	} {
		t.Run(tc.name, func(t *testing.T) {
			_, _, err := decode.Cluster([]byte(tc.doc))
			got, _ := errors.AsType[input.Problems](err)
			if diff := cmp.Diff(tc.want, got); diff != "" {
				t.Errorf("problems (-want +got):\n%s", diff)
			}
		})
	}
}

// TestSpecsMeanWhatTheyMeant reads the examples as a plain YAML parser does: whatever
// else is understood, a file in its usual form keeps its meaning and its digest.
func TestSpecsMeanWhatTheyMeant(t *testing.T) {
	files, err := filepath.Glob("../../../examples/*.yaml")
	if err != nil {
		t.Fatal(err)
	}
	for _, file := range append(files, "../../../examples/aws/demo.yaml") {
		if strings.HasSuffix(file, "-values.yaml") {
			continue
		}
		data, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		got, _, err := decode.Cluster(data)
		if err != nil {
			t.Errorf("%s: %v", file, err)
			continue
		}
		var tree any
		if err := yaml.Unmarshal(data, &tree); err != nil {
			t.Fatal(err)
		}
		plain, err := json.Marshal(tree)
		if err != nil {
			t.Fatal(err)
		}
		var want cluster.Cluster
		if err := json.Unmarshal(plain, &want); err != nil {
			t.Fatal(err)
		}
		if diff := cmp.Diff(want, got); diff != "" {
			t.Errorf("%s (-plain +decoded):\n%s", file, diff)
		}
	}
}
