package build

import (
	"regexp"
	"slices"
	"strings"
)

// Source is the version that this source code has once it is released. tools/version reads this line.
const Source = "0.9.0"

// releases are the versions before Source with their commits, the newest last.
var releases = []struct{ version, commit string }{
	{"0.1.0", "f8892d566b45cbd3903c660472236d396356bef6"},
	{"0.2.0", "885e33134058029c03e10f84169b389edfc2c0f3"},
	{"0.3.0", "7cfed41a34026719209f96863627ea48711eeaf5"},
	{"0.4.0", "c9df903805681247adfca32d0a9e3d3fb093ccfc"},
	{"0.5.0", "7630e8e908ac48f8cc383f6c90bacca67d9d1a6c"},
	{"0.6.0", "31e08832c9679332d92537872f9d8e775b765cf5"},
	{"0.7.0", "e5e22c8a04f79b0f45042c9c4be2594803131694"},
	{"0.8.0", "677e45669e36bb676771f90ab6e1f2ce9f1c5b95"},
}

// namedCommit finds the commit in a version that names one: alone or after "-g", as git describe does; after "-dev.g", as Version does; or
// after the time in a pseudo-version. A build with uncommitted changes has a suffix, and is no release.
var namedCommit = regexp.MustCompile(`(?:^|[-.]g|\d{14}-)([0-9a-f]{7,40})$`)

// Number returns the version that another program of Ichor has reported, in the form of Version. Releases up to 0.7.0 report their
// commits, as does a later one that was built without its tag.
func Number(reported string) string {
	if m := namedCommit.FindStringSubmatch(reported); m != nil {
		for _, r := range releases {
			if strings.HasPrefix(r.commit, m[1]) {
				return r.version
			}
		}
	}
	return strings.TrimPrefix(reported, "v")
}

// Precedes reports whether a version in the form of Number is a release before another, and whether it is a release at all.
func Precedes(version, other string) (precedes, released bool) {
	position := func(v string) int {
		return slices.IndexFunc(releases, func(r struct{ version, commit string }) bool { return r.version == v })
	}
	at := position(version)
	return at >= 0 && at < position(other), at >= 0
}
