package plan

import (
	"maps"
	"slices"
	"strings"

	"github.com/ichor-project/ichor/internal/cluster"
)

// Check is a way to see whether a cluster has the value of a field. The rules in spec_fields.go name those of each field. The names are stored.
type Check string

// Checks at the cloud.
const (
	CheckFlavor       Check = "flavor"
	CheckZone         Check = "zone"
	CheckDisk         Check = "disk"
	CheckImage        Check = "image"
	CheckSpot         Check = "spot"
	CheckNetworks     Check = "networks" // the further ones of a machine
	CheckAntiAffinity Check = "anti-affinity"
	CheckSize         Check = "size"
	CheckSpread       Check = "spread"  // of control planes over their zones
	CheckNetwork      Check = "network" // subnets, routes and firewall
	CheckEndpoint     Check = "endpoint"
)

// Checks on the node.
const (
	CheckTalos      Check = "talos"
	CheckKubernetes Check = "kubernetes"
	CheckSchematic  Check = "schematic"
	CheckConfig     Check = "config"
)

// Checks in Kubernetes.
const (
	CheckLabels    Check = "labels"
	CheckTaints    Check = "taints"
	CheckManifests Check = "manifests"
	CheckAddons    Check = "addons"
	CheckSecrets   Check = "secrets"
)

// Checks in the record.
const (
	// CheckRecord is for fields that only decide what Ichor does later: the record has nothing due, and the groups run.
	CheckRecord Check = "record"
	// CheckDatabase compares the values of references with those in the configs of control planes.
	CheckDatabase Check = "database"
)

// ChangeableFields returns the fields whose change affects a cluster that exists, by their paths below "spec", each with its checks.
func ChangeableFields() map[string][]Check {
	rules, out := maps.Clone(fieldRules), map[string][]Check{}
	maps.Copy(rules, listRules)
	for key, r := range rules {
		if r.effect != EffectRefused && r.effect != EffectNone {
			out[key] = slices.Clone(r.seen)
		}
	}
	return out
}

var namedChecks = slices.Concat(slices.Collect(maps.Values(ChangeableFields()))...)

// Applies reports whether a field is seen by the check. Comparisons make no other.
func (c Check) Applies() bool { return slices.Contains(namedChecks, c) }

// DemandChanged tolerates none of the differences that the checks of changed fields have found in the groups of these fields. Older
// differences fail no unrelated change, but a change is done only when the machines have it.
func DemandChanged(all []Difference, changes []SettingChange) []Difference {
	all = slices.Clone(all)
	for _, c := range changes {
		key, group := strings.TrimPrefix(c.Field, "spec."), cluster.ControlPlaneGroup
		if rest, ok := strings.CutPrefix(key, "nodeGroups["); ok {
			group, rest, _ = strings.Cut(rest, "]")
			key = "nodeGroups[]" + rest
		}
		for i, d := range all {
			if d.Group == group && (key == "nodeGroups[]" || slices.Contains(fieldRules[key].seen, d.Check)) {
				all[i].Tolerated = false
			}
		}
	}
	return all
}
