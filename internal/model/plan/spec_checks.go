package plan

import (
	"maps"
	"slices"

	"github.com/ichor-project/ichor/internal/model/cluster"
)

// Check is a way to see whether a cluster has the value of a field. The rules in spec_fields.go name those of each field, and
// each Difference the one that has found it. The names are stored.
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

// Lenient are the checks whose differences fail only a change of their fields: no other change would replace a machine for them.
var Lenient = []Check{CheckZone, CheckDisk, CheckImage, CheckSpot, CheckNetworks, CheckAntiAffinity, CheckSpread}

// UnverifiedEntry is an entry of a record's Unverified.
func UnverifiedEntry(group string, c Check) string { return group + "/" + string(c) }

// Unverified returns the entries of a record's Unverified for a change of its spec.
func Unverified(was, want cluster.Spec) (out []string) {
	for _, d := range compareSpecs(was, want) {
		added := d.key == "nodeGroups[]" && d.rule.effect == EffectCreate
		for _, c := range Lenient {
			if c != CheckSpread && (added || slices.Contains(fieldRules[d.key].seen, c)) {
				out = append(out, UnverifiedEntry(d.group, c))
			}
		}
	}
	if spreads(WithSameDefaults(was, want)) { // no other change moves a control plane for that
		out = append(out, UnverifiedEntry(cluster.ControlPlaneGroup, CheckSpread))
	}
	return SortedSet(out)
}
