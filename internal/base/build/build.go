// Package build knows which version of Ichor runs.
package build

import (
	"regexp"
	"runtime/debug"
	"strings"
)

// stamped is the version that the Makefile names; go install names none.
var stamped string

// Version is the version of this program, a semantic version without "v". A release has its number, such as 0.8.0. Any other build has
// Source with "-dev" and, if it is known, its commit: 0.8.0-dev.g0123456789ab. make and go install give a commit the same version.
func Version() string {
	if stamped != "" {
		return strings.TrimPrefix(stamped, "v")
	}
	module := ""
	if info, ok := debug.ReadBuildInfo(); ok {
		module = info.Main.Version
	}
	return ofModule(module)
}

// pseudoVersion is the end of what Go calls a commit without a tag (https://go.dev/ref/mod#pseudo-versions).
var pseudoVersion = regexp.MustCompile(`\d{14}-([0-9a-f]{12})$`)

// ofModule turns the version that Go has given the module into that of Ichor. tools/version does the same for a checkout.
func ofModule(version string) string {
	version, dirty := strings.CutSuffix(version, "+dirty")
	commit := pseudoVersion.FindStringSubmatch(version)
	switch {
	case commit != nil && dirty:
		return Source + "-dev.g" + commit[1] + ".dirty"
	case commit != nil:
		return Source + "-dev.g" + commit[1]
	case dirty || !strings.HasPrefix(version, "v"):
		return Source + "-dev"
	}
	return version[1:]
}
