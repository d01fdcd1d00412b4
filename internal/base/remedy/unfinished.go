package remedy

import (
	"strconv"
	"strings"
)

// Repeat continues an operation that has failed or was stopped, where its arguments are not known.
func Repeat() Remedy { return "run the same command again" }

// FinishChange brings all nodes to what the record has. kubernetes is the version that control planes may have ahead of it, if any.
func FinishChange(cluster, kubernetes string, singleControlPlane bool) Remedy {
	words := []string{"upgrade", cluster}
	if kubernetes != "" {
		words = append(words, "--kubernetes", kubernetes)
	}
	if singleControlPlane {
		words = append(words, "--single-control-plane")
	}
	return ichor(words...)
}

// ReleaseNodes uncordons nodes that an operation has left, or finishes their removal.
func ReleaseNodes(file string) Remedy { return ichor("apply", "-f", file) }

// GiveUpMachines shrinks a node group to the machines that it could create.
func GiveUpMachines(cluster, group string, target int) Remedy {
	return ichor("scale", cluster+"/"+group, "--to", strconv.Itoa(target))
}

// StartMachine brings back a node whose machine was stopped.
func StartMachine() Remedy { return "start it in the cloud" }

// RebootMachine brings back a machine that the cloud calls failed, and refuses to start.
func RebootMachine() Remedy { return "give it a hard reboot in the cloud" }

// Subcommand returns which command of ichor a remedy is; it is empty for other programs and for instructions.
func (r Remedy) Subcommand() string {
	if words := strings.Fields(string(r)); len(words) > 1 && words[0] == "ichor" {
		return words[1]
	}
	return ""
}

// GiveUpTalos rolls back a node that does not work with its new Talos. A control plane needs the previous version, and the only one consent.
func GiveUpTalos(cluster, node, previous string, singleControlPlane, cancelFirst bool) Remedy {
	words := []string{"rollback", cluster, node}
	if previous != "" {
		words = append(words, "--other-slot", previous)
	}
	if singleControlPlane {
		words = append(words, "--single-control-plane")
	}
	if cancelFirst {
		return inTurn(Cancel(cluster), ichor(words...))
	}
	return ichor(words...)
}
