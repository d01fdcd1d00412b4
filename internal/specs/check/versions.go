package check

import (
	"fmt"
	"regexp"
	"strings"
	"sync"

	"github.com/siderolabs/talos/pkg/machinery/api/machine"
	"github.com/siderolabs/talos/pkg/machinery/compatibility"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/input"
	"github.com/ichor-project/ichor/internal/model/cluster/validate"
	"github.com/ichor-project/ichor/internal/model/plan/outdated"
)

// oldestTalos is the oldest supported minor of Talos v1. The newest one is that of Talos' machinery, with
// which Ichor is compiled.
const oldestTalos = 13

// searchTalos and searchKubernetes limit the search for known minors.
const (
	searchTalos      = 40
	searchKubernetes = 99
)

// minorRange is a range of minors of one major version, both ends included.
type minorRange struct{ low, high uint64 }

func (s minorRange) String() string {
	if s.low == s.high {
		return fmt.Sprintf("v1.%d", s.low)
	}
	return fmt.Sprintf("v1.%d to v1.%d", s.low, s.high)
}

// kubernetesOf maps each known minor of Talos to the minors of Kubernetes that it supports. The rules are
// those of Talos' machinery, which answers for single versions only.
var kubernetesOf = sync.OnceValue(func() map[uint64]minorRange {
	out := map[uint64]minorRange{}
	for talos := uint64(oldestTalos); talos <= searchTalos; talos++ {
		var s minorRange
		for k := uint64(1); k <= searchKubernetes; k++ {
			if compatible(fmt.Sprintf("v1.%d.0", talos), fmt.Sprintf("v1.%d.0", k)) {
				if s.low == 0 {
					s.low = k
				}
				s.high = k
			}
		}
		if s.high > 0 {
			out[talos] = s
		}
	}
	return out
})

// knownTalos is the range of Talos minors that this Ichor knows.
func knownTalos() minorRange {
	s := minorRange{low: oldestTalos, high: oldestTalos}
	for talos := range kubernetesOf() {
		s.high = max(s.high, talos)
	}
	return s
}

// compatible reports whether a Talos supports a Kubernetes. It is false for versions that machinery does not
// know.
func compatible(talos, kubernetes string) bool {
	t, err := compatibility.ParseTalosVersion(&machine.VersionInfo{Tag: talos})
	if err != nil {
		return false
	}
	k, err := compatibility.ParseKubernetesVersion(strings.TrimPrefix(kubernetes, "v"))
	if err != nil {
		return false
	}
	return k.SupportedWith(t) == nil
}

// parse reads a complete version with leading v, or says what is wrong with it.
func parse(s, example string) (cluster.Version, string) {
	v, ok := cluster.ParseRelease(s)
	switch {
	case !ok:
		return v, "must be a complete version such as " + example + quoted(s)
	case len(v.Build) > 0:
		return v, "must not have build metadata"
	}
	return v, ""
}

// quoted repeats a value that resembles a version, so that a wrong character can be seen. Other values are
// not repeated, since they may be secrets.
func quoted(s string) string {
	if !versionLike.MatchString(s) {
		return ""
	}
	return fmt.Sprintf(", not %q", s)
}

var versionLike = regexp.MustCompile(`^v?[0-9]+\.[-.0-9a-z ]{0,20}$`)

// checkVersions checks Talos, the contract and Kubernetes against each other.
func checkVersions(s cluster.Spec, p *input.Problems) {
	known := knownTalos()
	talos, talosOK := checkTalosVersion(s.Talos.Version, known, p)
	if s.Talos.Contract != "" {
		checkContract(s.Talos.Contract, talos, talosOK, known, p)
	}
	if s.Kubernetes.Version == "" {
		return // reported as missing
	}
	k, why := parse(s.Kubernetes.Version, "v1.36.3")
	unknown, never := outdated.UnknownKubernetes(s.Kubernetes.Version)
	switch {
	case why != "":
		p.Add("spec.kubernetes.version", "%s", why)
	case k.Major != 1:
		p.Add("spec.kubernetes.version", "is not a version of Kubernetes: the major version is 1")
	case !talosOK || compatible(s.Talos.Version, s.Kubernetes.Version):
	case never && compatible(s.Talos.Version, fmt.Sprintf("v1.%d.0", k.Minor)): // Talos' ranges end before patch 99
		p.Add("spec.kubernetes.version", "%s", unknown)
	default:
		p.Add("spec.kubernetes.version", "Talos v%d.%d runs Kubernetes %s%s", talos.Major, talos.Minor, kubernetesOf()[talos.Minor], talosFor(k.Minor))
	}
}

// reviewRelease finds a version of Kubernetes that does not exist, or may not.
func reviewRelease(s cluster.Spec, known input.Problems) validate.Review {
	const field = "spec.kubernetes.version"
	var out validate.Review
	switch why, never := outdated.UnknownKubernetes(s.Kubernetes.Version); {
	case why == "" || known.Has(field):
	case never:
		out.ProblemsIfNew.Add(field, "%s", why)
	default:
		out.Warnings.Add(field, "%s", why)
	}
	return out
}

func checkTalosVersion(version string, known minorRange, p *input.Problems) (cluster.Version, bool) {
	const field = "spec.talos.version"
	if version == "" {
		return cluster.Version{}, false // reported as missing
	}
	v, why := parse(version, "v1.13.5")
	switch {
	case why != "":
		p.Add(field, "%s", why)
	case v.Major != 1 || v.Minor > known.high:
		p.Add(field, "is newer than this Ichor supports, which is Talos %s; use a newer Ichor", known)
	case v.Minor < known.low:
		p.Add(field, "is too old: Ichor supports Talos %s", known)
	default:
		return v, true
	}
	return v, false
}

func checkContract(text string, talos cluster.Version, talosOK bool, known minorRange, p *input.Problems) {
	const field = "spec.talos.contract"
	c, ok := cluster.ParseVersion(text)
	if !ok || cluster.MinorOf(text) != text {
		p.Add(field, "must have the form v1.13")
		return
	}
	switch {
	case c.Major != 1 || c.Minor < known.low || c.Minor > known.high:
		p.Add(field, "is not supported; this Ichor supports %s", known)
	case talosOK && c.Minor > talos.Minor:
		p.Add(field, "is newer than Talos v%d.%d, which cannot read such a config", talos.Major, talos.Minor)
	}
}

// talosFor names the minors of Talos that support a minor of Kubernetes.
func talosFor(kubernetes uint64) string {
	var minors []string
	for talos := uint64(oldestTalos); talos <= searchTalos; talos++ {
		if s, ok := kubernetesOf()[talos]; ok && s.low <= kubernetes && kubernetes <= s.high {
			minors = append(minors, fmt.Sprintf("v1.%d", talos))
		}
	}
	if len(minors) == 0 {
		return ""
	}
	return fmt.Sprintf("; Kubernetes v1.%d runs on Talos %s", kubernetes, strings.Join(minors, " and "))
}
