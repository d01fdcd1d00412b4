// Package program knows what etcd and the programs of Kubernetes accept: the names in accepted.txt, which make accepted
// generates from their source, and the values and combinations that their validation refuses. It is pure.
package program

import (
	_ "embed"
	"maps"
	"slices"
	"strings"
	"sync"
)

// The programs.
const (
	Etcd              = "etcd"
	APIServer         = "kube-apiserver"
	ControllerManager = "kube-controller-manager"
	Scheduler         = "kube-scheduler"
	Proxy             = "kube-proxy"
	Kubelet           = "kubelet"
)

// List is a list of names in accepted.txt, whose versions are minors such as "1.36".
type List struct{ owner, kind string }

var (
	// Plugins are the admission plugins.
	Plugins = List{APIServer, "plugin"}
	// Controllers are the names and aliases of controllers, each with the name.
	Controllers = List{ControllerManager, "controller"}
	// KubeletFields are the paths in the kubelet's config with their types. Its versions are those of Talos, which decodes the
	// config strictly, while the kubelet ignores fields that it does not know.
	KubeletFields = List{"talos", "field"}

	// gatesOfFlags are the feature gates that replace flags of etcd.
	gatesOfFlags = List{Etcd, "gate-of-flag"}
	// neededGates are, for a feature gate of Kubernetes, those without which it cannot be on.
	neededGates = List{"kubernetes", "needs"}
)

// Flags are those of a program, also the hidden ones, each with its type: bool, duration, float, int, uint or text.
func Flags(program string) List { return List{program, "flag"} }

// Gates are the feature gates of a program, each with its default: true, false, locked-true or locked-false.
func Gates(program string) List {
	if program == Etcd {
		return List{Etcd, "gate"}
	}
	return List{"kubernetes", "gate"}
}

// Versions returns those that the list has, oldest first.
func (l List) Versions() []string { return slices.SortedFunc(maps.Keys(lists()[l]), compareMinors) }

// In returns a copy of the names of a version, with their values; none for a version that is not known.
func (l List) In(version string) map[string]string { return maps.Clone(l.in(version)) }

func (l List) in(version string) map[string]string { return lists()[l][version] }

// nearest returns the first version of the run without a name that a version is in, and the next version with the name.
// Each is empty if no version has the name on that side.
func (l List) nearest(name, version string) (removed, added string) {
	had := false
	for _, v := range l.Versions() {
		_, has := l.in(v)[name]
		switch later := compareMinors(v, version) > 0; {
		case later && has:
			return removed, v
		case !later && had && !has:
			removed = v
		}
		had = has
	}
	return removed, ""
}

//go:embed accepted.txt
var accepted string

// lists has, for each list and version, the names with their values. Several values of a name are joined with commas.
var lists = sync.OnceValue(func() map[List]map[string]map[string]string {
	out := map[List]map[string]map[string]string{}
	for line := range strings.Lines(accepted) {
		if strings.HasPrefix(line, "#") {
			continue
		}
		f := strings.Fields(line)
		list, name, value := List{f[0], f[1]}, f[2], f[3]
		if out[list] == nil {
			out[list] = map[string]map[string]string{}
		}
		for _, version := range f[4:] {
			if out[list][version] == nil {
				out[list][version] = map[string]string{}
			}
			names := out[list][version]
			names[name] = strings.TrimPrefix(names[name]+","+value, ",")
		}
	}
	return out
})
