package plan

import (
	"fmt"
	"net/netip"
	"reflect"
	"slices"
	"strings"

	"github.com/ichor-project/ichor/internal/base/phrase"
	"github.com/ichor-project/ichor/internal/model/catalog"
	"github.com/ichor-project/ichor/internal/model/cluster"
)

// SettingChange is a setting of a cluster that an upgrade changes, beside the versions and machine
// configs that its stages change.
type SettingChange struct {
	// Field is a path into the spec. It has the name of a node group instead of its index, which may
	// differ between the two specs: "spec.nodeGroups[general].max".
	Field string `json:"field"`
	// From and To are the values as text; empty when there is none.
	From string `json:"from,omitempty"`
	To   string `json:"to,omitempty"`
}

func (c SettingChange) String() string {
	switch {
	case c.From == "":
		return c.Field + " is new: " + c.To
	case c.To == "":
		return c.Field + " is removed, it was " + c.From
	case c.From == c.To: // a group has more machines than its max
		return c.Field + " is " + c.To
	}
	return fmt.Sprintf("%s is %s, it was %s", c.Field, c.To, c.From)
}

// FieldChange is a difference between the recorded spec and a wanted one, with its effect.
type FieldChange struct {
	SettingChange
	Effect Effect `json:"effect"`
	// WithNodes says that a change with EffectNow waits for the turn of the nodes that the same spec changes.
	WithNodes bool `json:"withNodes,omitempty"`
	// Resets says that the machines which it replaces are those of a pool, and so are reset instead of deleted.
	Resets bool `json:"resets,omitempty"`
	// Machines is how many machines the change affects. It is nil when it affects none, and when their
	// number is not known.
	Machines *int `json:"machines,omitempty"`
	// Note is a remark for people. For a refused change it says why, and what to do instead.
	Note string `json:"note,omitempty"`
}

// ChangedFields returns all differences between the recorded spec and the wanted one, in the order of
// the wanted one, and what they do to the cluster. Documents are compared by their digests. sizes has the
// number of machines of each group, as far as it is known.
func ChangedFields(was, want cluster.Spec, sizes map[string]int) []FieldChange {
	var out []FieldChange
	for _, d := range compareSpecs(was, want) {
		c := FieldChange{SettingChange: d.SettingChange, Effect: d.rule.effect, Note: d.rule.note}
		switch {
		case d.key == "talos.version" && Newer(d.From, d.To):
			c.Effect, c.Note = EffectRefused, TalosStays(d.From, d.To)
		case d.key == "kubernetes.version" && Newer(d.From, d.To):
			c.Effect, c.Note = EffectRefused, KubernetesStays(d.From)
		case d.key == "iam.roles" && was.IAM.WantsOwn() && want.IAM.WantsOwn():
			c.Note = namesNewIssuer
		case d.key == "network.podMetadata" || d.key == "controlPlane.namespaces" || d.key == "iam.roles":
			c.Note = isolationNotes[d.To]
		case d.key == "secrets":
			c.Effect, c.Note = secretsEffect(was.Secrets, want.Secrets)
		}
		c.Machines = affected(c.Effect, d, was, want, sizes)
		if note := groupNote(d, want, sizes); note != "" {
			c.Note = note
		}
		if d.key == "controlPlane.replicas" {
			c.ofReplicas(was, want)
		}
		out = append(out, c)
	}
	return withSizes(withControlPlanes(out, was, want, sizes), want, sizes)
}

// isolationNotes say by the new value of a field what pods lose or gain.
var isolationNotes = map[string]string{
	cluster.PodMetadataDeny: "pods outside the host's network can no longer reach the metadata service, and so lose the node's cloud role; " +
		"set it to allow while they need that",
	cluster.PodMetadataAllow: "each pod can read its node's machine config, which on a control plane has all of the cluster's keys",
	cluster.NamespacesPrivileged: "only kube-system and namespaces whose Pod Security is privileged can place pods on dedicated control planes; " +
		"other DaemonSets leave them",
	cluster.NamespacesAll:        "whoever may create a pod can place it on a control plane",
	cluster.RolesServiceAccounts: leavesSharedRoles + "; " + namesNewIssuer,
	cluster.RolesControlPlanes:   leavesSharedRoles,
	cluster.RolesShared:          "all machines have the worker's instance profiles, whose permissions reach the volumes and load balancers of other clusters",
}

// RolesNote says what a cluster notices when it gets a value of spec.iam.roles.
func RolesNote(roles string) string { return isolationNotes[roles] }

const namesNewIssuer = "API servers restart and name a new issuer in tokens, which verifiers outside the cluster must accept"

const leavesSharedRoles = "nodes, and pods that use their role, lose the policies that you gave the worker's instance profile; " +
	"list those in spec.iam.nodePolicies or spec.iam.serviceAccounts"

// affected returns how many machines a difference affects, nil when there are none or it is not known.
func affected(e Effect, d difference, was, want cluster.Spec, sizes map[string]int) *int {
	groups := []string{d.group}
	switch {
	case e == EffectCreate:
		g, _ := GroupNamed(want, d.group)
		return new(g.InitialCount())
	case d.partial || !slices.Contains([]Effect{EffectConfig, EffectReboot, EffectReplace, EffectDelete}, e):
		return nil
	case d.group == "":
		groups = []string{cluster.ControlPlaneGroup}
		field := strings.TrimPrefix(d.key, "talos.")
		for _, g := range was.NodeGroups {
			_, stays := GroupNamed(want, g.Name) // the nodes of a group that goes get nothing
			if stays && (!cluster.IsImageField(field) || g.Inherits(field)) {
				groups = append(groups, g.Name)
			}
		}
	}
	sum := 0
	for _, g := range groups {
		n, known := sizes[g]
		if !known {
			return nil
		}
		sum += n
	}
	return &sum
}

// groupNote is a remark that depends on the machines or the values of a group; empty when there is none.
func groupNote(d difference, want cluster.Spec, sizes map[string]int) string {
	g, _ := GroupNamed(want, d.group)
	n, known := sizes[d.group]
	noExecute := func(t cluster.Taint) bool { return t.Effect == "NoExecute" }
	switch {
	case d.group == cluster.ControlPlaneGroup && d.rule.effect == EffectReplace && !want.AddsControlPlanes():
		return "apply only records it; " + string(OnlyByRestore("NAME"))
	case d.key == "nodeGroups[].min" && known && n < g.Min:
		return fmt.Sprintf("the group has %d, so it creates %s", n, phrase.Count(g.Min-n, "machine"))
	case d.key == "nodeGroups[].taints" && slices.ContainsFunc(g.Taints, noExecute):
		return "pods that do not tolerate NoExecute are evicted first, as disruption budgets allow; those of DaemonSets end at once"
	}
	return ""
}

// SettingChanges returns the differences between the recorded spec and the wanted one, in the order of
// the wanted one: added and removed node groups, and settings of groups and of the network. Versions,
// patches and manifests are left out, since the stages and the comparison of manifests show them.
func SettingChanges(was, want cluster.Spec) []SettingChange {
	var out []SettingChange
	for _, d := range compareSpecs(was, want) {
		if !d.rule.staged && d.rule.effect != EffectRefused && d.rule.effect != EffectNone {
			out = append(out, d.SettingChange)
		}
	}
	return out
}

// ReplacedGroups returns the names of the node groups whose machines a change of the spec replaces.
func ReplacedGroups(was, want cluster.Spec) []string {
	var out []string
	for _, d := range compareSpecs(was, want) {
		if d.rule.effect == EffectReplace && !slices.Contains(out, d.group) {
			out = append(out, d.group)
		}
	}
	return out
}

// ReconfiguredGroups returns the names of the groups whose running nodes get another config or system. An empty name stands for all.
func ReconfiguredGroups(was, want cluster.Spec) []string {
	var out []string
	for _, d := range compareSpecs(was, want) {
		if d.rule.effect == EffectConfig || d.rule.effect == EffectReboot {
			out = append(out, d.group)
		}
	}
	return out
}

// ImmutableChanges returns the fields in which the wanted spec differs from the recorded one and which
// no upgrade can change. Groups have their index in the wanted spec.
func ImmutableChanges(was, want cluster.Spec) []Refusal {
	var out []Refusal
	for _, d := range compareSpecs(was, want) {
		if d.rule.effect == EffectRefused {
			out = append(out, Refusal{Field: d.path, Kind: RefusedUnsupported, Reason: "cannot be changed by an upgrade; " + d.rule.note})
		}
	}
	return out
}

// SameSpec reports whether nothing differs between two specs. A record can have the digest of a spec of which it
// lacks a part: a worker of an older release keeps only the fields that it knows.
func SameSpec(was, want cluster.Spec) bool {
	return len(compareSpecs(withoutRendered(was), withoutRendered(want))) == 0
}

// withoutRendered leaves out the manifests of addons: as in the digest of a spec, these count by what they were made of.
func withoutRendered(s cluster.Spec) cluster.Spec {
	s.Addons = slices.Clone(s.Addons)
	for i := range s.Addons {
		if r := &s.Addons[i].Rendered; r.From != "" {
			r.Manifest = cluster.Source{}
		}
	}
	return s
}

// difference is a field, or an element of a list, that differs between two specs.
type difference struct {
	SettingChange
	rule fieldRule
	key  string // in fieldRules; empty for an element of a list
	// path is that of Field, with the index of a node group in the wanted spec.
	path string
	// group is the node group or the control plane, if the field belongs to one.
	group string
	// partial says that not all machines of the group are affected, and it is not known how many are.
	partial bool
}

// compareSpecs returns the differences between two specs in the order of the wanted one.
//
//workflowcheck:ignore The checker cannot see that reflection only reads the two values.
func compareSpecs(was, want cluster.Spec) []difference {
	was, want = WithSameDefaults(was, want)
	out := compareFields(difference{SettingChange: SettingChange{Field: "spec"}, path: "spec"}, reflect.ValueOf(was), reflect.ValueOf(want))
	for i, d := range out {
		out[i] = d.within(was, want)
	}
	return out
}

// within completes a difference whose effect depends on other fields.
func (d difference) within(was, want cluster.Spec) difference {
	const crowded = "those beyond an even share of their zone"
	switch {
	case d.key == "iam.roles" && d.From != "" && d.From != cluster.RolesServiceAccounts && d.To != cluster.RolesServiceAccounts: // the issuers stay
		d.rule = fieldRule{effect: EffectNow, seen: by(CheckRecord)}
	case slices.Contains(d.rule.seen, CheckAntiAffinity) && catalog.Of(was.Cloud).NoPlacement:
		d.rule = fieldRule{effect: EffectRefused, note: "it has no effect on a pool, whose machines would be erased for nothing; keep the previous value"}
	case !slices.Contains(d.rule.seen, CheckSpread) || !spreads(was, want):
	case d.partial:
		d.rule.note += ", and " + crowded
	case d.rule.effect == EffectNewMachines:
		d.partial, d.rule.effect, d.rule.note = true, EffectReplace, crowded
	}
	return d
}

// WithSameDefaults returns both specs with defaults, so that equal settings are equal. Where the wanted spec gives no
// value, it gets the recorded one if the default would follow from another field.
func WithSameDefaults(was, want cluster.Spec) (cluster.Spec, cluster.Spec) {
	written := want
	before, after := cluster.Cluster{Spec: was}.Normalise(), cluster.Cluster{Spec: want}.Normalise()
	for _, c := range []*cluster.Cluster{&before, &after} {
		for _, s := range c.Sources() {
			if s.Source.SHA256 != "" {
				*s.Source = cluster.Source{SHA256: s.Source.SHA256}
			}
		}
	}
	if c := written.Talos.Contract; c == "" || c == cluster.MinorOf(written.Talos.Version) {
		after.Spec.Talos.Contract = before.Spec.Talos.Contract
	}
	if cp := &after.Spec.ControlPlane; slices.Contains(cp.Zones, cp.Zone) {
		cp.Zone = before.Spec.ControlPlane.Zone // it follows from the zones
	}
	for i, g := range written.NodeGroups {
		old, ok := GroupNamed(before.Spec, g.Name)
		now := &after.Spec.NodeGroups[i]
		if ok && g.Count == nil {
			now.Count = old.Count
		}
		if ok && slices.Contains(now.Zones, now.Zone) {
			now.Zone = old.Zone
		}
	}
	return before.Spec, after.Spec
}

// compareFields compares two structures of a spec. at has their place.
func compareFields(at difference, was, want reflect.Value) []difference {
	var out []difference
	for i := range was.NumField() {
		name, _, _ := strings.Cut(was.Type().Field(i).Tag.Get("json"), ",")
		d := at
		d.key, d.Field, d.path = strings.TrimPrefix(at.key+"."+name, "."), at.Field+"."+name, at.path+"."+name
		if slices.Contains([]string{"controlPlane", "kine", "iam", "kubernetes.oidc"}, d.key) {
			d.group = cluster.ControlPlaneGroup
		}
		a, b := was.Field(i).Interface(), want.Field(i).Interface()
		rule, known := fieldRules[d.key]
		groups, areGroups := a.([]cluster.NodeGroup)
		manifests, areManifests := a.([]cluster.Manifest)
		addons, areAddons := a.([]cluster.Addon)
		planes, areControlPlanes := a.(cluster.ControlPlane)
		if had, ok := a.(cluster.Endpoint); ok {
			gets := b.(cluster.Endpoint)
			out = append(out, compareDNSNames(d, had.DNSName, gets.DNSName)...)
			had.DNSName, gets.DNSName = "", ""
			a, b = had, gets
		}
		switch {
		case areGroups:
			out = append(out, compareGroups(d, groups, want.Field(i).Interface().([]cluster.NodeGroup))...)
		case areManifests:
			out = append(out, compareManifests(d, manifests, want.Field(i).Interface().([]cluster.Manifest))...)
		case areAddons:
			out = append(out, compareAddons(d, addons, b.([]cluster.Addon))...)
		case areControlPlanes:
			for _, f := range compareFields(d, was.Field(i), want.Field(i)) {
				out = append(out, f.placed(AsGroup(planes), AsGroup(b.(cluster.ControlPlane))))
			}
		case !known && was.Field(i).Kind() == reflect.Struct:
			out = append(out, compareFields(d, was.Field(i), want.Field(i))...)
		case reflect.DeepEqual(a, b):
		default:
			d.rule, d.From, d.To = rule, valueText(a), valueText(b)
			if !known {
				d.rule = unknownField
			}
			out = append(out, d)
		}
	}
	return out
}

// compareDNSNames compares the one field of the endpoint that can change.
func compareDNSNames(d difference, was, want string) []difference {
	if was == want {
		return nil
	}
	d.key, d.Field, d.path, d.group = d.key+".dnsName", d.Field+".dnsName", d.path+".dnsName", cluster.ControlPlaneGroup
	d.rule, d.From, d.To = fieldRules[d.key], was, want
	return []difference{d}
}

// compareGroups compares node groups by name.
func compareGroups(at difference, was, want []cluster.NodeGroup) []difference {
	var out []difference
	before, after := cluster.Spec{NodeGroups: was}, cluster.Spec{NodeGroups: want}
	element := func(name string, index int) difference {
		d := at
		d.key, d.group, d.Field, d.path = "nodeGroups[]", name, at.Field+"["+name+"]", fmt.Sprintf("%s[%d]", at.path, index)
		return d
	}
	for i, g := range want {
		d := element(g.Name, i)
		if old, ok := GroupNamed(before, g.Name); ok {
			for _, f := range compareFields(d, reflect.ValueOf(old), reflect.ValueOf(g)) {
				out = append(out, f.placed(old, g))
			}
			continue
		}
		d.rule, d.To = groupAdded, fmt.Sprintf("%s, %d at first", groupText(g), g.InitialCount())
		out = append(out, d)
	}
	for _, g := range RemovedGroups(before, after) {
		d := element(g.Name, 0)
		d.rule, d.From, d.path = groupRemoved, groupText(g), at.path
		out = append(out, d)
	}
	return out
}

// placed completes the difference of a field that says where machines are: those in zones and of flavors that the
// group does not have any more are replaced.
func (d difference) placed(was, want cluster.NodeGroup) difference {
	flavors, zones := FlavorsAndZones(want)
	lacks := func(list []string, value string) bool { return value != "" && !slices.Contains(list, value) }
	switch d.key {
	case "nodeGroups[].zone", "nodeGroups[].zones", "controlPlane.zone", "controlPlane.zones":
		had := ZonesOf(was)
		left := slices.DeleteFunc(ZonesOf(was), func(z string) bool { return !lacks(zones, z) })
		switch {
		case len(left) == 0:
			d.rule.effect = EffectNewMachines
		case len(left) < len(had):
			d.partial, d.rule.note = true, "those in "+strings.Join(left, ", ")
		}
	case "nodeGroups[].alternatives":
		if slices.ContainsFunc(was.Alternatives, func(a cluster.Alternative) bool { return lacks(flavors, a.Flavor) || lacks(zones, a.Zone) }) {
			d.partial, d.rule = true, fieldRule{effect: EffectReplace, note: "those of alternatives that are removed"}
		}
	}
	return d
}

// compareManifests compares manifests by name and content.
func compareManifests(at difference, was, want []cluster.Manifest) []difference {
	named := func(list []cluster.Manifest, name string) int {
		return slices.IndexFunc(list, func(m cluster.Manifest) bool { return m.Name == name })
	}
	var out []difference
	for _, m := range want {
		d := at
		d.Field, d.rule, d.To = at.Field+"["+m.Name+"]", manifestApplied, manifestText(m)
		i := named(was, m.Name)
		if i >= 0 {
			d.From = manifestText(was[i])
		}
		if i < 0 || was[i] != m {
			out = append(out, d)
		}
	}
	for _, m := range was {
		if named(want, m.Name) < 0 {
			d := at
			d.Field, d.rule, d.From = at.Field+"["+m.Name+"]", manifestRemoved, manifestText(m)
			out = append(out, d)
		}
	}
	return out
}

// LocksOut reports whether a change of adminCIDRs takes away the access of an address that has it. For
// an address without access it is false: the caller then reaches the cluster from another address, such
// as that of a gateway.
func LocksOut(from string, was, want cluster.Spec) bool {
	addr, err := netip.ParseAddr(from)
	in := func(cidrs ...string) bool {
		return slices.ContainsFunc(cidrs, func(c string) bool { p, err := netip.ParsePrefix(c); return err == nil && p.Contains(addr) })
	}
	return err == nil && in(was.Network.AdminCIDRs...) && !in(want.Network.AdminCIDRs...) && !in(want.Network.PrivateCIDR())
}

// RemovedGroups returns the node groups of a spec that another one does not have.
func RemovedGroups(was, want cluster.Spec) []cluster.NodeGroup {
	return slices.DeleteFunc(slices.Clone(was.NodeGroups), func(g cluster.NodeGroup) bool {
		_, ok := GroupNamed(want, g.Name)
		return ok
	})
}

// GroupNamed returns the node group of a spec with a name.
func GroupNamed(s cluster.Spec, name string) (cluster.NodeGroup, bool) {
	i := slices.IndexFunc(s.NodeGroups, func(g cluster.NodeGroup) bool { return g.Name == name })
	if i < 0 {
		return cluster.NodeGroup{}, false
	}
	return s.NodeGroups[i], true
}
