package program

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/ichor-project/ichor/internal/model/cluster/live"
)

// experimental begins the flags that etcd 3.6 has under two names, and 3.7 under the other one.
const experimental = "experimental-"

// variableOf returns the environment variable from which etcd reads a flag.
func variableOf(flag string) string {
	return "ETCD_" + strings.ToUpper(strings.ReplaceAll(flag, "-", "_"))
}

// readEtcd reads flags as etcd does: without another spelling, and also from the environment, where it ignores unknown names.
// It also checks the version of the program.
func (j *judge) readEtcd() {
	j.given = split(j.Flags, strings.NewReplacer())
	for _, flag := range slices.Concat(slices.Sorted(maps.Keys(j.known)), j.Reserved) {
		if value := j.Env[variableOf(flag)]; value != "" && !j.gives(flag) {
			j.given[flag] = []string{value}
		}
	}
	if r, refused := RefusedEtcd(j.Version, j.Data); refused {
		j.found = append(j.found, r)
	}
	for _, flag := range slices.Sorted(maps.Keys(j.Preset)) {
		if _, ok := j.known[flag]; !ok && j.known != nil {
			j.exits("image", j.Version, fmt.Sprintf("which lacks the flag %s that Talos %s sets", flag, j.Talos),
				"remove cluster.etcd.image, or give it the version that Talos has")
		}
	}
}

// RefusedEtcd says whether a minor version of etcd refuses data of a minor version: it reads its own, and that of the one
// before. An empty version is not known.
func RefusedEtcd(program, data string) (live.RefusedSetting, bool) {
	r := live.RefusedSetting{Component: Etcd, Kind: "image", Name: program, When: live.ExitsAtStart}
	switch ahead := minorOf(program) - minorOf(data); {
	case program == "" || data == "":
	case ahead < 0:
		r.Why, r.Instead = "which cannot read the cluster's data of version "+data, "give cluster.etcd.image a version "+data+", since etcd cannot go back"
	case ahead > 1:
		r.Why = "which is more than one minor version ahead of the cluster's data of version " + data
		r.Instead = fmt.Sprintf("give cluster.etcd.image a version 3.%d first", minorOf(data)+1)
	}
	return r, r.Why != ""
}

// etcdSuccessor says what replaces an experimental flag.
func (j *judge) etcdSuccessor(flag string) string {
	var gate string
	for _, version := range gatesOfFlags.Versions() {
		if g := gatesOfFlags.in(version)[flag]; g != "" {
			gate = g
		}
	}
	next := strings.TrimPrefix(flag, experimental)
	switch _, exists := j.known[next]; {
	case gate != "" && slices.Contains(j.Reserved, "feature-gates"):
		return "remove it: the feature gate " + gate + " replaces it, and Talos reserves the feature gates of etcd"
	case gate != "":
		return "use the feature gate " + gate + " instead"
	case !exists:
		return remove
	case slices.Contains(j.Reserved, next):
		return "remove it: the flag " + next + " replaces it, and Talos sets that"
	}
	return "use the flag " + next + " instead"
}

// etcd finds the combinations that etcd refuses.
//
// Source: Validate in its package embed, configFromCmdLine in etcdmain, and verifyEnv in pkg/flags.
func (j *judge) etcd() {
	for _, flag := range slices.Sorted(maps.Keys(j.given)) {
		_, asFlag := j.Flags[flag]
		switch variable := variableOf(flag); {
		case asFlag && j.PresetEnv[variable] != "":
			j.exits(aFlag, flag, fmt.Sprintf("which is refused beside the variable %s that Talos %s sets", variable, j.Talos), remove)
		case asFlag && j.Env[variable] != "":
			j.exits(aFlag, flag, "which is refused beside the variable "+variable, "remove the variable")
		case !asFlag && j.Env[variable] != "" && j.Preset[flag] != "":
			j.exits(aFlag, flag, "which Talos sets too, while the config has it in the variable "+variable, "move it to cluster.etcd.extraArgs")
		}
		instead := "remove the flag " + experimental + flag
		if j.Preset[experimental+flag] != "" {
			instead = remove
		}
		if _, exists := j.known[experimental+flag]; exists {
			j.excludes(live.ExitsAtStart, flag, experimental+flag, instead)
		}
	}
	old := gatesOfFlags.in(j.Version)
	for _, flag := range slices.Sorted(maps.Keys(old)) {
		if _, given := j.gate[old[flag]]; given && j.value(flag) != "" {
			j.exits(aGate, old[flag], "which is refused beside the flag "+flag+" that it replaces", remove)
		}
	}
	for _, flag := range []string{"discovery", "discovery-endpoints", "discovery-srv"} {
		j.excludes(live.ExitsAtStart, flag, "initial-cluster", "remove it: Talos finds the members")
	}
	j.etcdTLS()
	if 5*j.amount("heartbeat-interval", 100) > j.amount("election-timeout", 1000) {
		j.exits(aFlag, j.firstGiven("heartbeat-interval", "election-timeout"), "with which election-timeout is less than five times heartbeat-interval",
			"set both; their defaults are 1000 and 100")
	}
}

func (j *judge) etcdTLS() {
	if j.value("tls-min-version") != "TLS1.3" {
		return
	}
	j.excludes(live.ExitsAtStart, "cipher-suites", "tls-min-version", "remove it: TLS 1.3 has fixed cipher suites")
	if j.value("tls-max-version") == "TLS1.2" {
		j.excludes(live.ExitsAtStart, "tls-max-version", "tls-min-version", "remove it, or write TLS1.3")
	}
	if j.PresetEnv[variableOf("cipher-suites")] != "" {
		j.exits(aFlag, "tls-min-version", "whose TLS 1.3 is refused beside the cipher suites that Talos "+j.Talos+" sets",
			"remove it; Talos 1.14 requires TLS 1.3 itself")
	}
}
