package decode

import (
	"strings"
	"testing"
)

func TestMeaning(t *testing.T) {
	const doc = `apiVersion: v1
kind: ConfigMap
metadata: {name: a, labels: {x: "1", y: z}}
data:
  text: |
    first # no comment
    second
`
	usual, ok := ContentDigest([]byte(doc))
	if !ok {
		t.Fatal("not read")
	}
	for name, same := range map[string]string{
		"Windows":           "\ufeff" + strings.ReplaceAll(doc, "\n", "\r\n"),
		"comments":          "# ours\n" + strings.Replace(doc, "kind: ConfigMap", "kind: ConfigMap # of ours", 1),
		"order of keys":     strings.Replace("kind: ConfigMap\n"+strings.Replace(doc, "kind: ConfigMap\n", "", 1), `x: "1", y: z`, `y: z, x: "1"`, 1),
		"other quotes":      strings.Replace(doc, `"1"`, `'1'`, 1),
		"empty documents":   "---\n---\n" + doc + "---\n# the end\n",
		"block for a flow":  strings.Replace(doc, `{name: a, labels: {x: "1", y: z}}`, "\n  name: a\n  labels:\n    x: \"1\"\n    y: z", 1),
		"an alias":          strings.Replace(doc, `{name: a, labels: {x: "1", y: z}}`, `{name: &n a, labels: {x: "1", y: z}}`, 1),
		"text in one line":  strings.Replace(doc, "|\n    first # no comment\n    second\n", `"first # no comment\nsecond\n"`+"\n", 1),
		"text with a count": strings.Replace(doc, "|\n", "|2\n", 1),
	} {
		if got, ok := ContentDigest([]byte(same)); !ok || got != usual {
			t.Errorf("%s: another meaning (read: %v)\n%s", name, ok, same)
		}
	}
	for name, other := range map[string]string{
		"a value":         strings.Replace(doc, "y: z", "y: zz", 1),
		"a number":        strings.Replace(doc, `"1"`, `1`, 1),
		"a text's spaces": strings.Replace(doc, "    second", "     second", 1),
		"a key less":      strings.Replace(doc, ", y: z", "", 1),
		"a document more": doc + "---\nkind: Secret\n",
		"nothing":         "",
	} {
		if got, ok := ContentDigest([]byte(other)); !ok || got == usual {
			t.Errorf("%s: the same meaning (read: %v)", name, ok)
		}
	}
	if a, b := mean(t, "v: 1.10"), mean(t, "v: 1.1"); a == b {
		t.Error("a version lost its zero")
	}
	if a, b := mean(t, "[a, b]"), mean(t, "[b, a]"); a == b {
		t.Error("the order of a list does not count")
	}
	bomb := "a0: &a0 [x, x, x, x, x, x, x, x, x, x]\n"
	for _, n := range []string{"1", "2", "3", "4", "5", "6", "7", "8"} {
		before := string(n[0] - 1)
		bomb += "a" + n + ": &a" + n + " [" + strings.TrimSuffix(strings.Repeat("*a"+before+", ", 10), ", ") + "]\n"
	}
	for _, bad := range []string{bomb, "a: b: c", "\x1f\x8b"} {
		if _, ok := ContentDigest([]byte(bad)); ok {
			t.Errorf("read: %.40q", bad)
		}
	}
}

func mean(t *testing.T, doc string) string {
	t.Helper()
	got, ok := ContentDigest([]byte(doc))
	if !ok {
		t.Fatalf("not read: %s", doc)
	}
	return got
}
