package cluster

import (
	"fmt"
	"strings"

	"github.com/blang/semver/v4"
)

// Version is a release of Talos, Kubernetes or etcd.
type Version = semver.Version

// highestNumber limits the parts of a version, since callers count from one minor to the next.
const highestNumber = 999_999_999

// ParseVersion reads a version such as "v1.14.1", "1.14.1-beta.0" or "1.14", whose patch is 0. Build
// metadata and the suffixes of Talos' kubelet images ("-slim", "-fat") are left out, since they do not
// count when versions are compared.
func ParseVersion(s string) (Version, bool) {
	s = strings.TrimPrefix(s, "v")
	if v, ok := parsePlain(s); ok {
		return v, true
	}
	s, _, _ = strings.Cut(s, "+")
	core, pre, isPre := strings.Cut(withoutFlavour(s), "-")
	if strings.Count(core, ".") == 1 {
		core += ".0"
	}
	if isPre {
		core += "-" + pre
	}
	v, err := semver.Parse(core)
	if err != nil || max(v.Major, v.Minor, v.Patch) > highestNumber {
		return Version{}, false
	}
	return v, true
}

// parsePlain reads two or three numbers without allocating: a plan compares thousands of versions.
func parsePlain(s string) (Version, bool) {
	var parts [3]uint64
	part, digits := 0, 0
	for _, c := range []byte(s) {
		switch {
		case c == '.' && digits > 0 && part < 2:
			part, digits = part+1, 0
		case c >= '0' && c <= '9' && digits < 9 && (digits == 0 || parts[part] > 0):
			parts[part], digits = 10*parts[part]+uint64(c-'0'), digits+1
		default:
			return Version{}, false
		}
	}
	return Version{Major: parts[0], Minor: parts[1], Patch: parts[2]}, part > 0 && digits > 0
}

// ParseRelease reads a complete version with leading v, as specs and records have it.
func ParseRelease(s string) (Version, bool) {
	rest, ok := strings.CutPrefix(s, "v")
	v, err := semver.Parse(rest)
	return v, ok && err == nil
}

// MinorOf shortens "v1.13.5" to "v1.13", the form of a config contract; empty when s is not a version.
func MinorOf(s string) string {
	v, ok := ParseVersion(s)
	if !ok {
		return ""
	}
	return fmt.Sprintf("v%d.%d", v.Major, v.Minor)
}

// ImageTag returns the tag of an image, without digest and without the suffix of a kubelet image; empty
// when it has none.
func ImageTag(image string) string {
	image, _, _ = strings.Cut(image, "@")
	_, tag, _ := strings.Cut(image[strings.LastIndex(image, "/")+1:], ":")
	return withoutFlavour(tag)
}

func withoutFlavour(s string) string {
	return strings.TrimSuffix(strings.TrimSuffix(s, "-slim"), "-fat")
}

// Components are versions of single components of Kubernetes, with leading v. During an upgrade they
// override those of a machine config; an empty field overrides nothing. All but the kubelet's are ignored
// on workers.
type Components struct {
	APIServer         string `json:"apiServer,omitempty"`
	ControllerManager string `json:"controllerManager,omitempty"`
	Scheduler         string `json:"scheduler,omitempty"`
	Proxy             string `json:"proxy,omitempty"`
	Kubelet           string `json:"kubelet,omitempty"`
}
