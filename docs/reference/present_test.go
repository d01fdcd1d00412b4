package reference_test

import (
	"regexp"
	"strings"
	"testing"
)

const changelog = "CHANGELOG.md"

var (
	// release is a row of the table of releases: a version, and its commit.
	release = regexp.MustCompile(`(?m)^\|[^|\n]*?\b(\d+\.\d+\.\d+)\b.*?\b([0-9a-f]{7})[0-9a-f]*\b`)
	// commit also finds those that are no release.
	commit = regexp.MustCompile("(?i)\\b(?:commit|release|since|before|from|of) \\[?`[0-9a-f]{7,40}`")
)

// TestManualDescribesThePresent checks that no page for users names an older release or a commit. That is for the changelog.
func TestManualDescribesThePresent(t *testing.T) {
	var names []string
	for _, m := range release.FindAllStringSubmatch(read(t, changelog), -1) {
		names = append(names, regexp.QuoteMeta(m[1])+`\b`, m[2])
	}
	if len(names) < 2*7 {
		t.Fatalf("%s has only the releases %q; does the pattern still fit?", changelog, names)
	}
	older := regexp.MustCompile(`(?:^|[^\w.])v?(?:` + strings.Join(names, "|") + `)`)
	for _, page := range pages(t) {
		if page == "CONTRIBUTING.md" || strings.HasPrefix(page, development) {
			continue
		}
		for i, line := range strings.Split(read(t, page), "\n") {
			if older.MatchString(line) || commit.MatchString(line) {
				t.Errorf("%s:%d names an older release, which only %s may: %s", page, i+1, changelog, line)
			}
		}
	}
}
