package program

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
)

// gates finds feature gates that do not exist, are locked, or lack others.
//
// Source: unsafeSetFromMap in featuregate of k8s.io/component-base.
func (j *judge) gates() {
	j.gate = map[string]bool{}
	inConfig, _ := j.Config["featureGates"].(map[string]any)
	for name, value := range inConfig {
		j.gate[name] = value == true
	}
	for pair := range strings.SplitSeq(strings.Join(j.given["feature-gates"], ","), ",") {
		name, text, _ := strings.Cut(strings.TrimPrefix(strings.TrimSpace(pair), "kube:"), "=")
		on, err := strconv.ParseBool(strings.TrimSpace(text))
		switch name = strings.TrimSpace(name); {
		case name == "":
		case err == nil:
			j.gate[name] = on
		case j.exists(Gates(j.Program), aGate, name):
			j.exits(aGate, name, "which has no valid value", "write "+name+"=true or "+name+"=false")
		}
	}
	for _, name := range slices.Sorted(maps.Keys(j.gate)) {
		if !j.exists(Gates(j.Program), aGate, name) || j.emulates() {
			continue
		}
		if to, locked := strings.CutPrefix(Gates(j.Program).in(j.Version)[name], "locked-"); locked && to != strconv.FormatBool(j.gate[name]) {
			j.exits(aGate, name, "which is locked to "+to, remove)
			delete(j.gate, name)
		}
	}
	if j.Program != Etcd {
		j.dependencies()
	}
}

func (j *judge) dependencies() {
	needs := neededGates.in(j.Version)
	for _, name := range slices.Sorted(maps.Keys(needs)) {
		for needed := range strings.SplitSeq(needs[name], ",") {
			if on, _ := j.gateIs(name); !on || !j.isOff(needed) {
				continue
			}
			if _, given := j.gate[needed]; given {
				j.exits(aGate, needed, "which the feature gate "+name+" needs", fmt.Sprintf("remove it, or also set %s=false", name))
			} else {
				j.exits(aGate, name, "which needs the feature gate "+needed, fmt.Sprintf("also set %s=true", needed))
			}
		}
	}
}

// emulates reports whether the feature gates have the defaults and locks of another version.
func (j *judge) emulates() bool {
	return j.gives("emulated-version") || j.gives("min-compatibility-version")
}

// gateIs returns whether a feature gate is on, if that is certain.
func (j *judge) gateIs(name string) (on, certain bool) {
	if on, given := j.gate[name]; given {
		return on, true
	}
	_, alpha := j.gate["AllAlpha"]
	_, beta := j.gate["AllBeta"]
	state, exists := Gates(j.Program).in(j.Version)[name]
	certain = exists && !alpha && !beta && !j.emulates()
	return certain && strings.HasSuffix(state, "true"), certain
}

func (j *judge) isOff(gate string) bool {
	on, certain := j.gateIs(gate)
	return certain && !on
}
