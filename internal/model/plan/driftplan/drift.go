// Package driftplan compares what was seen of nodes and machines with the record of their cluster.
package driftplan

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/catalog"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/internal/model/plan/upgradeplan"
)

// Difference is something about a cluster that is not as Ichor has recorded it.
type Difference struct {
	// Where names a node, a group, or another part of the cluster.
	Where string `json:"where"`
	What  string `json:"what"`
	// Remedy says what puts it right.
	Remedy remedy.Remedy `json:"remedy"`
	// Correctable says that ApplyCluster puts it right, without any consent.
	Correctable bool `json:"correctable,omitempty"`
	// Blocks says that a Git source puts nothing right while it is there: people may have wanted it, such as a node that
	// was rolled back, or an upgrade that was cancelled.
	Blocks bool `json:"blocks,omitempty"`
	// Early says that ApplyCluster puts it right before its pre-flight, which may fail until then.
	Early bool `json:"early,omitempty"`
	// Tolerated says that the cluster still counts as what its spec says: controllers cause it in healthy clusters, or no file has asked
	// for its remedy.
	Tolerated bool `json:"tolerated,omitempty"`
	// Watched says that the status of its group has it for as long as it lasts.
	Watched bool `json:"watched,omitempty"`
	// Replaces says that ichor apply replaces a machine for a setting of its config.
	Replaces bool `json:"replaces,omitempty"`
	// Reboots says that the node is drained and rebooted to get the recorded config.
	Reboots bool `json:"reboots,omitempty"`
	// Manifest names the one of spec.manifests whose object has other values.
	Manifest string `json:"manifest,omitempty"`
	// Check is the one that has found it; empty if it is about no field of the spec.
	Check plan.Check `json:"check,omitempty"`
	// Group is the one whose machines the cloud shows with other settings.
	Group string `json:"group,omitempty"`
}

// Node is the name of the node that differs; empty for another part of the cluster.
func (d Difference) Node() string {
	if name, is := strings.CutPrefix(d.Where, "node "); is {
		return name
	}
	return ""
}

func (d Difference) String() string { return d.Where + ": " + d.What }

// UnmarshalJSON replaces the removed flag in the remedies that the histories of 0.8.0 have.
func (d *Difference) UnmarshalJSON(b []byte) error {
	type plain Difference
	err := json.Unmarshal(b, (*plain)(d))
	if d.Remedy == RemedyApply+" --restore" {
		d.Remedy = RemedyReapply
	}
	return err
}

// Remedies that several differences have in common. They are stored, and programs compare them.
var (
	RemedyApply   = remedy.CorrectDrift(remedy.File)
	RemedyReapply = remedy.Reapply(remedy.File)
)

// Correctable returns the differences that a Git source may put right.
func Correctable(all []Difference) []Difference {
	if slices.ContainsFunc(all, func(d Difference) bool { return d.Blocks }) {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(all), func(d Difference) bool { return !d.Correctable })
}

// Unmet returns the differences by which a cluster is not what its spec says.
func Unmet(all []Difference) []Difference {
	return slices.DeleteFunc(slices.Clone(all), func(d Difference) bool { return d.Tolerated })
}

// NodeDrift compares a node of a cluster with the recorded versions, and with the machine config that follows from the
// record. Of a node that did not answer nothing is known.
func NodeDrift(name string, n upgradeplan.UpgradeNode, want plan.Versions) []Difference {
	if n.Problem != "" {
		return nil
	}
	var out []Difference
	for _, c := range nodeChecks {
		before := len(out)
		out = c.add(out, name, n, want)
		for i := range out[before:] {
			out[before+i].Check = c.Check
		}
	}
	if n.Removal {
		d := Difference{Where: "node " + n.Name, What: "is cordoned for a removal that has not finished", Remedy: RemedyApply, Blocks: true}
		if n.LeftEtcd {
			d.What = "has left etcd for a removal that has not finished"
			d.Remedy = "to finish that: " + RemedyApply + "; to keep the number of control planes: " + remedy.ReplaceMember(name, n.Name)
		}
		out = append(out, d)
	}
	return out
}

// nodeChecks add to the differences that were found on a node of the cluster with a name.
var nodeChecks = []struct {
	plan.Check
	add func(found []Difference, name string, n upgradeplan.UpgradeNode, want plan.Versions) []Difference
}{
	{plan.CheckTalos, func(found []Difference, name string, n upgradeplan.UpgradeNode, want plan.Versions) []Difference {
		return append(found, versionDrift(n, "Talos", n.Talos, want.Talos, remedy.RecordVersion(name, "talos", n.Talos))...)
	}},
	{plan.CheckKubernetes, func(found []Difference, name string, n upgradeplan.UpgradeNode, want plan.Versions) []Difference {
		for _, c := range upgradeplan.Components(n.Role) {
			found = append(found, versionDrift(n, c, n.Component(c), want.Kubernetes, remedy.RecordVersion(name, "kubernetes", n.Component(c)))...)
		}
		return found
	}},
	{plan.CheckSchematic, func(found []Difference, _ string, n upgradeplan.UpgradeNode, want plan.Versions) []Difference {
		if n.Talos == want.Talos && want.Schematic != "" && n.Schematic != want.Schematic {
			found = append(found, nodeDiffers(n, fmt.Sprintf("schematic %.12s instead of %.12s", n.Schematic, want.Schematic)))
		}
		if n.LacksVariant {
			found = append(found, nodeDiffers(n, lacksImage(n)))
		}
		return found
	}},
	{plan.CheckConfig, func(found []Difference, _ string, n upgradeplan.UpgradeNode, _ plan.Versions) []Difference {
		d := nodeDiffers(n, "another machine config")
		if d.Reboots = n.NeedsReboot; d.Reboots {
			d.What += "; the recorded one needs a reboot"
		}
		if d.Reboots || len(found) == 0 && n.ConfigSHA256 != n.WantSHA256 { // another version alone makes another config
			found = append(found, d)
		}
		return found
	}},
}

func lacksImage(n upgradeplan.UpgradeNode) string {
	if n.Variant != "" {
		return fmt.Sprintf("schematic %.12s instead of the image that the pool gives it", n.Variant)
	}
	return "lacks the schematic of its group"
}

func nodeDiffers(n upgradeplan.UpgradeNode, what string) Difference {
	return Difference{Where: "node " + n.Name, What: what, Remedy: RemedyApply, Blocks: true}
}

func versionDrift(n upgradeplan.UpgradeNode, what, have, want string, ifNewer remedy.Remedy) []Difference {
	d := nodeDiffers(n, fmt.Sprintf("%s %s instead of %s", what, have, want))
	switch {
	case want == "" || have == want:
		return nil
	case have == "":
		d.What = fmt.Sprintf("%s has no known version, and is to have %s", what, want)
	case plan.Newer(have, want):
		d.Remedy = "nothing is downgraded; bring all nodes to it with: " + ifNewer
	}
	return []Difference{d}
}

// DataIsLost is what people have to know before machines are replaced.
const DataIsLost = "the data on the volumes of a replaced machine is lost"

// ReplacementLoss is DataIsLost, or its counterpart for machines that are reset.
func ReplacementLoss(resets bool) string {
	if resets {
		return "a replaced machine loses the data on EPHEMERAL, and keeps its user volumes unless you have allowed their loss"
	}
	return DataIsLost
}

// LackingDrift names a setting of the recorded machine config that a node gets only with a new machine.
func LackingDrift(rec cluster.Record, n upgradeplan.UpgradeNode) []Difference {
	if len(n.Lacks) == 0 {
		return nil
	}
	loss := ReplacementLoss(catalog.Of(rec.Spec.Cloud).Resets)
	d := Difference{Where: "node " + n.Name, What: "needs a new machine for " + n.Lacks[0] + "; " + loss, Check: plan.CheckConfig}
	switch {
	case slices.Contains(rec.Pending, cluster.Work{Kind: cluster.WorkPatches, Group: n.Group}):
		d.Remedy, d.Blocks, d.Replaces = RemedyApply, true, true
	case n.Group == cluster.ControlPlaneGroup && !rec.Spec.AddsControlPlanes():
		d.Remedy, d.Tolerated = plan.OnlyByRestore(rec.Ref.Name), true
	default:
		d.Remedy, d.Tolerated = remedy.Renew(rec.Ref.Name, n.Name), true
	}
	return []Difference{d}
}

// NodeObjectDrift compares the labels and taints of a Node object with those that a spec has for its group. Others are
// those of people and controllers.
func NodeObjectDrift(node string, s cluster.Spec, group string, labels map[string]string, taints []cluster.Taint) []Difference {
	var out []Difference
	missingLabels, missingTaints := MissingNodeSettings(s, group, labels, taints)
	for _, l := range missingLabels {
		out = append(out, Difference{
			Where: "node " + node, What: "lacks the label " + l.Key + "=" + l.Value, Remedy: RemedyApply, Correctable: true, Check: plan.CheckLabels,
		})
	}
	for _, t := range missingTaints {
		text := plan.TaintsText([]cluster.Taint{t})
		d := Difference{Where: "node " + node, What: "lacks the taint " + text, Remedy: RemedyApply, Correctable: true, Check: plan.CheckTaints}
		if !IsRestored(t) {
			d.Correctable, d.Tolerated, d.Remedy = false, true, "unless a controller has removed it: "+remedy.Taint(node, text)
		}
		out = append(out, d)
	}
	return out
}

// IsRestored reports whether a taint that a node lacks may be set again. Controllers remove the others when a node is
// usable, and NoExecute ends pods.
func IsRestored(t cluster.Taint) bool { return t.Effect == "PreferNoSchedule" }

// MissingNodeSettings returns the labels and taints of a group that a Node object lacks, or has with another value.
// Taints that a controller removes when a new node is usable are left out.
func MissingNodeSettings(s cluster.Spec, group string, labels map[string]string, taints []cluster.Taint) ([]cluster.Tag, []cluster.Taint) {
	wanted, wantedTaints := s.ControlPlane.Labels, []cluster.Taint(nil)
	if group != cluster.ControlPlaneGroup {
		g, _ := plan.GroupNamed(s, group)
		wanted, wantedTaints = g.Labels, g.Taints
	}
	var missing []cluster.Tag
	for key, value := range wanted {
		if have, ok := labels[key]; !ok || have != value {
			missing = append(missing, cluster.Tag{Key: key, Value: value})
		}
	}
	slices.SortFunc(missing, func(a, b cluster.Tag) int { return strings.Compare(a.Key, b.Key) })
	return missing, slices.DeleteFunc(slices.Clone(wantedTaints), func(t cluster.Taint) bool {
		return slices.Contains(taints, t) || isStartupTaint(t.Key)
	})
}

// isStartupTaint reports whether a taint is by its name for nodes that are not usable yet, such as Cilium's
// node.cilium.io/agent-not-ready, and those that the Cluster Autoscaler ignores.
func isStartupTaint(key string) bool {
	prefix, name, found := strings.Cut(key, "/")
	if !found {
		prefix, name = "", key
	}
	return strings.Contains(name, "not-ready") || strings.Contains(name, "uninitialized") ||
		prefix == "startup-taint.cluster-autoscaler.kubernetes.io" || prefix == "ignore-taint.cluster-autoscaler.kubernetes.io"
}
