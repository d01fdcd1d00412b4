package build

import (
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/blang/semver/v4"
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

// TestReleasesAgree compares the table with the other places that name releases.
func TestReleasesAgree(t *testing.T) {
	var versions []string
	for _, r := range releases {
		versions = append(versions, r.version)
	}
	all := append(slices.Clone(versions), Source)
	for i := range versions {
		if !semver.MustParse(all[i]).LT(semver.MustParse(all[i+1])) {
			t.Errorf("%s follows %s", all[i+1], all[i])
		}
	}
	numbers := func(commits []string) (out []string) {
		for _, commit := range commits {
			out = append(out, Number(commit))
		}
		return out
	}
	const page, chart = "CHANGELOG.md", "deploy/charts/ichor/Chart.yaml"
	inPage := func(pattern string) []string {
		found := matches(t, page, pattern)
		slices.Reverse(found)
		return found
	}
	for _, tc := range []struct {
		place     string
		got, want []string
	}{
		{"RELEASES in testsuite/suites.mk", numbers(strings.Fields(strings.Join(matches(t, "testsuite/suites.mk", `^RELEASES := (.*)`), " "))), versions},
		{"version in " + chart, matches(t, chart, `^version: (.*)`), []string{Source}},
		{"appVersion in " + chart, matches(t, chart, `^appVersion: "(.*)"`), []string{Source}},
		{"the versions in the table of " + page, inPage(`^\| (\d+\.\d+\.\d+) \|`), all},
		{"the commits in the table of " + page, numbers(inPage("^\\| [\\d.]+ \\| `(\\w+)` \\|")), versions},
		{"the sections of " + page, inPage(`^## (\d+\.\d+\.\d+)$`), versions[1:]},
	} {
		if diff := cmp.Diff(tc.want, tc.got); diff != "" {
			t.Errorf("%s (-table +there):\n%s", tc.place, diff)
		}
	}
}

func TestPrecedes(t *testing.T) {
	for version, want := range map[string][2]bool{"0.5.0": {true, true}, "0.6.0": {false, true}, "0.7.0": {false, true}, "0123abc": {}, "": {}} {
		if precedes, released := Precedes(version, "0.6.0"); [2]bool{precedes, released} != want {
			t.Errorf("%q: %t, %t", version, precedes, released)
		}
	}
}
