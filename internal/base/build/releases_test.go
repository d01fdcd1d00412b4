package build

import (
	"os"
	"regexp"
	"testing"

	"github.com/google/go-cmp/cmp"
)

// matches returns what the group of a pattern matches in the lines of a file of the repository.
func matches(t *testing.T, file, pattern string) []string {
	t.Helper()
	text, err := os.ReadFile("../../../" + file)
	if err != nil {
		t.Fatal(err)
	}
	var out []string
	for _, m := range regexp.MustCompile("(?m)"+pattern).FindAllStringSubmatch(string(text), -1) {
		out = append(out, m[1])
	}
	return out
}

// TestSourceAgrees compares Source with the other places that name it.
func TestSourceAgrees(t *testing.T) {
	const chart = "deploy/charts/ichor/Chart.yaml"
	for place, got := range map[string][]string{
		"version in " + chart:                matches(t, chart, `^version: (.*)`),
		"appVersion in " + chart:             matches(t, chart, `^appVersion: "(.*)"`),
		"the newest release in CHANGELOG.md": matches(t, "CHANGELOG.md", `^\| (\d+\.\d+\.\d+) \|`)[:1],
	} {
		if diff := cmp.Diff([]string{Source}, got); diff != "" {
			t.Errorf("%s (-Source +there):\n%s", place, diff)
		}
	}
}
