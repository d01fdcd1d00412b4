package decode

import (
	"fmt"
	"strings"
	"testing"

	"go.yaml.in/yaml/v4"
	"pgregory.net/rapid"
)

// levels has ten times as many values in each line as in the one before.
func levels(n int, format string) string {
	text := "a0: &a0 {k: [x, x, x, x, x, x, x, x, x, x]}\n"
	for i := 1; i < n; i++ {
		text += fmt.Sprintf("a%d: &a%[1]d "+format+"\n", i, strings.Repeat(fmt.Sprintf("*a%d,", i-1), 10))
	}
	return text
}

func TestExpansion(t *testing.T) {
	for name, tc := range map[string]struct{ text, want string }{
		"anchors as people use them": {"a: &a {b: c}\nd: {<<: *a, e: *a}", ""},
		"no YAML":                    {"a: b: c", ""},
		"lists":                      {levels(40, "[%[2]s]"), "a4[6] (line 5): makes the document too large with its aliases expanded"},
		"merge keys":                 {levels(40, "{<<: [%[2]s]}"), "(line 5): makes the document too large"},
		"a long text":                {"a: &a " + strings.Repeat("x", 1<<20) + "\nb: [" + strings.Repeat("*a,", 20) + "]", "b[15] (line 2): makes"},
		"many documents":             {strings.Repeat(levels(4, "[%[2]s]")+"---\n", 9), "makes the document too large"},
		"a circle":                   {"a: &a {b: [*a]}", "a.b[0] (line 1): is an alias within its own anchor"},
		"nesting":                    {"a: " + strings.Repeat("[", 5000) + strings.Repeat("]", 5000), "is nested more than 200 levels deep"},
		"long keys": {
			strings.Repeat("{"+strings.Repeat("k", 1000)+": ", 100) + "[" + strings.Repeat("x,", 3000) + "]" + strings.Repeat("}", 100),
			"(line 1): has too many values below long keys",
		},
		"nesting by aliases": {
			"a: &a " + strings.Repeat("[", 150) + strings.Repeat("]", 150) + "\nb: " + strings.Repeat("[", 150) + "*a" + strings.Repeat("]", 150),
			"(line 2): is nested more than 200 levels deep",
		},
	} {
		got := ""
		if p := Expansion([]byte(tc.text)); p != nil {
			got = p.String()
		}
		if !strings.Contains(got, tc.want) || tc.want == "" && got != "" {
			t.Errorf("%s: got %q, want %q", name, got, tc.want)
		}
	}
}

// The meter counts the nodes that a decoder would visit behind aliases.
func TestMeterCountsWhatAliasesAdd(t *testing.T) {
	var visit func(n *yaml.Node, behindAlias bool) int
	visit = func(n *yaml.Node, behindAlias bool) (count int) {
		if n.Alias != nil {
			return visit(n.Alias, true)
		}
		for _, child := range n.Content {
			count += visit(child, behindAlias)
		}
		if behindAlias {
			count++
		}
		return count
	}
	rapid.Check(t, func(t *rapid.T) {
		text := "a0: &a0 x\n"
		for i := range 6 {
			text += fmt.Sprintf("a%d: &a%[1]d [", i+1)
			for _, to := range rapid.SliceOfN(rapid.IntRange(0, i), 0, 4).Draw(t, "aliases") {
				text += fmt.Sprintf("{k: *a%d},", to)
			}
			text += "]\n"
		}
		var doc yaml.Node
		var m ExpansionLimiter
		if err := yaml.Unmarshal([]byte(text), &doc); err != nil || m.Node(&doc) != nil || m.added.nodes != visit(&doc, false) {
			t.Fatalf("%s: counts %d, want %d (%v)", text, m.added.nodes, visit(&doc, false), err)
		}
	})
}

func TestFilesWithAnExpansionAreRefused(t *testing.T) {
	text := "spec:\n  manifests:\n  - {name: a, inline: &a " + strings.Repeat("x", 1<<19) + "}\n" + strings.Repeat("  - {inline: *a}\n", 100)
	if _, _, err := Cluster([]byte(text)); err == nil || !strings.Contains(err.Error(), "spec.manifests[32].inline (line 35): makes the document too large") {
		t.Errorf("error = %v", err)
	}
}
