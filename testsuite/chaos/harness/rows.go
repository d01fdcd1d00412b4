package harness

import (
	"cmp"
	"encoding/json"
	"slices"
	"strings"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/chaos/temporalproxy"
)

// Row names the row of the kill matrix that an attempt belongs to.
func Row(t temporalproxy.Task) string {
	if v := variant(t); v != "" {
		return t.Activity + " " + v
	}
	return t.Activity
}

func variant(t temporalproxy.Task) string {
	var in struct {
		Create           *bool `json:"create"`
		Step             struct{ Kind string }
		BootstrapMachine string   `json:"bootstrapMachine"`
		GroupWorkflows   []string `json:"entities"`
		Endpoint         string   `json:"endpoint"`
		Holding          *struct{}
		Released         string
		Close            bool
		Groups, Admins   []string
		Pruned           []string
		PrunedAddons     []string
		ControlPlanes    []struct{}
		Begin            bool
	}
	if slices.Contains(onMachines, t.Activity) {
		return machineVariant(t)
	}
	if json.Unmarshal(t.Input, &in) != nil {
		return "" // not an object: no variants
	}
	switch t.Activity {
	case "InstallAddons":
		return cmp.Or(when(in.Begin, "before nodes"), "complete")
	case "UpdateRecord":
		return cmp.Or(when(in.BootstrapMachine != "", "bootstrap machine"), when(len(in.GroupWorkflows) > 0, "group workflows"),
			when(in.Endpoint != "", "endpoint"), when(len(in.ControlPlanes) > 0, "control planes"), when(in.Holding != nil, "holding"),
			when(in.Released != "", "released"))
	case "PlanNetworkChange":
		return cmp.Or(when(in.Close, "closing"), "opening")
	case "SettleRecord":
		return cmp.Or(when(len(in.Groups) > 0, "groups"), when(len(in.Admins) > 0, "administrators"),
			when(len(in.PrunedAddons) > 0, "pruned addons"), when(len(in.Pruned) > 0, "pruned"), "due")
	}
	if in.Create == nil {
		return ""
	}
	v := in.Step.Kind
	if !*in.Create {
		v = strings.TrimSpace(v + " (look)") // only where a create had no answer
	}
	return v
}

func when(holds bool, name string) string {
	if holds {
		return name
	}
	return ""
}

// onMachines are activities that the workflow of a cluster calls for control planes and for the workers of groups that it
// removes or reduces.
var onMachines = []string{"CordonNode", "DrainNode", "DeleteNode", "WaitReplaced"}

// machineVariant tells for whose machine such a call is; empty if another workflow makes it.
func machineVariant(t temporalproxy.Task) string {
	var in struct{ Name, Group string }
	switch err := json.Unmarshal(t.Input, &in); {
	case err != nil || t.Workflow != cluster.LifecycleID(Cluster):
		return ""
	case in.Group == cluster.ControlPlaneGroup, strings.HasPrefix(in.Name, cluster.MachineName(Cluster, cluster.ControlPlaneGroup, "")):
		return "control plane"
	}
	return "worker"
}
