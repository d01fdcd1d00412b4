package show

import (
	"fmt"
	"strings"

	"github.com/ichor-project/ichor/internal/base/phrase"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/internal/model/plan/upgradeplan"
)

// StageText describes the change of a stage.
func StageText(l upgradeplan.Stage) string {
	switch l.Kind {
	case upgradeplan.StageTalos:
		switch {
		case l.From.Talos == l.To.Talos:
			return fmt.Sprintf("Talos %s with schematic %s", l.To.Talos, phrase.Short(l.To.Schematic))
		case l.From.Schematic != l.To.Schematic && l.To.Schematic != "":
			return fmt.Sprintf("Talos %s to %s with schematic %s", l.From.Talos, l.To.Talos, phrase.Short(l.To.Schematic))
		}
		return fmt.Sprintf("Talos %s to %s", l.From.Talos, l.To.Talos)
	case upgradeplan.StageKubernetes:
		return fmt.Sprintf("Kubernetes %s to %s", l.From.Kubernetes, l.To.Kubernetes)
	case upgradeplan.StageConfig:
		return "machine configs"
	case upgradeplan.StageMachines:
		return "machines with other settings"
	}
	return string(l.Kind)
}

// VersionsText names the versions of Talos and Kubernetes.
func VersionsText(v plan.Versions) string {
	var out []string
	if v.Talos != "" {
		out = append(out, "Talos "+v.Talos)
	}
	if v.Schematic != "" {
		out = append(out, "schematic "+phrase.Short(v.Schematic))
	}
	if v.Kubernetes != "" {
		out = append(out, "Kubernetes "+v.Kubernetes)
	}
	return strings.Join(out, ", ")
}
