// Package components decides, for the simulated nodes of devcloud and of whole lives, which programs of a node exit, and which
// controller manager and scheduler leads. It has no clock and no goroutine.
package components

import (
	"bytes"

	"github.com/siderolabs/talos/pkg/machinery/config"

	"github.com/ichor-project/ichor/internal/clients/talos/machineconfig"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/internal/model/plan/upgradeplan"
)

// Etcd is the name of the component; package plan has those of Kubernetes.
const Etcd = "etcd"

// Exit is a fault that Ichor cannot foresee: a component exits for as long as all conditions hold. Empty ones always do.
type Exit struct {
	Component string `json:"component,omitempty"`
	// Talos and Kubernetes are the first versions with which it exits. The latter is the tag of its image; for etcd, that of the kubelet.
	Talos      string `json:"talos,omitempty"`
	Kubernetes string `json:"kubernetes,omitempty"`
	// Setting is a text in the machine config.
	Setting string `json:"setting,omitempty"`
	// AsLeader lets a controller manager or scheduler run as a standby.
	AsLeader bool `json:"asLeader,omitempty"`
}

// Fate is what becomes of a component that is started.
type Fate int

// Fates, from the best to the worst.
const (
	Runs Fate = iota
	ExitsAsLeader
	ExitsAtStart
)

// fateOf has the fate of a component with a setting that it refuses. One that Talos does not start looks like one that exits.
var fateOf = map[live.Failure]Fate{live.ExitsAtStart: ExitsAtStart, live.NotStarted: ExitsAtStart, live.ExitsAsLeader: ExitsAsLeader}

// Fates returns those of the components under a version of Talos with a config, which is given parsed and as text: by the settings
// that the real programs refuse, and by faults.
func Fates(cfg config.Provider, text []byte, version string, faults ...Exit) map[string]Fate {
	out := map[string]Fate{}
	for _, r := range machineconfig.RefusalsOf(cfg, live.RunsWith{Talos: version}) {
		out[r.Component] = max(out[r.Component], fateOf[r.When])
	}
	for _, f := range faults {
		if f.Component == "" || before(version, f.Talos) || before(tagOf(cfg, f.Component), f.Kubernetes) || !bytes.Contains(text, []byte(f.Setting)) {
			continue
		}
		if f.AsLeader {
			out[f.Component] = max(out[f.Component], ExitsAsLeader)
		} else {
			out[f.Component] = ExitsAtStart
		}
	}
	return out
}

func before(version, first string) bool { return first != "" && plan.Newer(first, version) }

func tagOf(cfg config.Provider, component string) string {
	var program interface{ Image() string }
	switch component {
	case upgradeplan.ComponentAPIServer:
		program = cfg.K8sAPIServerConfig()
	case upgradeplan.ComponentControllerManager:
		program = cfg.K8sControllerManagerConfig()
	case upgradeplan.ComponentScheduler:
		program = cfg.K8sSchedulerConfig()
	default:
		program = cfg.K8sKubeletConfig()
	}
	if program == nil {
		return ""
	}
	return cluster.ImageTag(program.Image())
}
