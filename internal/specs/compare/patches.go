package compare

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"

	"go.yaml.in/yaml/v4"

	"github.com/ichor-project/ichor/internal/clients/talos/machineconfig"
	"github.com/ichor-project/ichor/internal/model/catalog"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/input"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/internal/secrets"
)

// Existing reads from a cluster that exists.
type Existing interface {
	// Object reads the bundle or a base config by its key.
	Object(ctx context.Context, key string) (secrets.Value, error)
	// Document reads a patch of the recorded or of the wanted spec.
	Document(ctx context.Context, src cluster.Source) (secrets.Value, error)
	// Running returns the machine configs of the nodes of a group by their names; empty ones of those that do not answer.
	Running(ctx context.Context, group string) map[string]secrets.Value
}

// Patches returns what the patches of a wanted spec change in the machine configs of a cluster, for each group in which they change
// something, the control planes first. Both sides are rendered from the recorded base configs, so what Ichor itself changes is
// not among it. A change that no machine can get is refused, unless it goes back to what a node runs. Nodes are asked only then, and
// when machines are replaced. Of a new group only refused changes are listed. A node with patches of its own follows its group, if it
// changes in another way.
// Errors: Invalid when a patch cannot be applied; those of from.
func Patches(ctx context.Context, rec cluster.Record, want cluster.Spec, from Existing) ([]live.GroupConfig, error) {
	k := patchCheck{rec: rec, want: want, from: from, isRun: map[string]bool{}, configs: map[string]map[string]secrets.Value{}}
	var err error
	if k.had, k.gets, err = Pools(ctx, rec.Spec, want, from); err != nil {
		return nil, err
	}
	var all []groupChange
	for _, set := range machineconfig.PatchSets(want, nil) {
		g, err := k.compare(ctx, set.Role, set.Group)
		if err != nil {
			return nil, err
		}
		machines, err := k.machines(ctx, set.Role, g)
		if err != nil {
			return nil, err
		}
		all = append(append(all, g), machines...)
	}
	for i := range all {
		if err := k.ask(ctx, &all[i], all); err != nil {
			return nil, err
		}
	}
	var out []live.GroupConfig
	for _, g := range all {
		var changes []live.ConfigChange
		for _, c := range g.changes {
			if g.refuses(c) && !k.isRun[g.wish(c)] {
				c.Patch, c.Refusal = k.refusal(g, c)
			}
			if !g.isNew || c.Refusal != "" {
				changes = append(changes, c)
			}
		}
		if len(changes) > 0 && !g.repeats(changes, out) {
			out = append(out, live.GroupConfig{
				Group: g.group, Node: g.node, Changes: changes, Reboots: reboots(changes), Replaces: g.replaces, Trial: g.trial(all),
			})
		}
	}
	return out, nil
}

// trial returns the first group or node with the same change of network settings; empty if there is no such change.
func (g groupChange) trial(all []groupChange) string {
	if g.network == "" {
		return ""
	}
	return all[slices.IndexFunc(all, func(o groupChange) bool { return o.network == g.network })].subject()
}

// networkChange identifies what a config changes of the settings that can cut a node off; empty if nothing. It may have secrets.
func networkChange(had, gets secrets.Value, was fields) (string, error) {
	tried, differs, err := machineconfig.WithNetwork(had, gets)
	if err != nil || !differs {
		return "", err
	}
	will, err := configFields(tried)
	var id []byte
	for _, path := range keys(was, will) {
		if differ(was, will, path) {
			id = fmt.Appendf(id, "%q %q %q\n", path, will[path].text, will[path].items)
		}
	}
	return string(id), err
}

// patchCheck compares the machine configs of a recorded and a wanted spec.
type patchCheck struct {
	rec  cluster.Record
	want cluster.Spec
	from Existing
	// isRun has the wanted values that nodes were seen to run.
	isRun map[string]bool
	// had and gets are the pools of both specs.
	had, gets cluster.Pool
	// configs has the answers of from.Running by group.
	configs map[string]map[string]secrets.Value
}

// groupChange is the difference for one group, or for one of its nodes.
type groupChange struct {
	group   string
	node    string
	isNew   bool
	resets  bool
	before  []cluster.Patch
	after   []cluster.Patch
	was     fields
	will    fields
	changes []live.ConfigChange
	// network is the result of networkChange; empty for a new group.
	network string
	// replaces is nil unless a change needs new machines.
	replaces *live.Replacement
}

func (g groupChange) refuses(c live.ConfigChange) bool {
	return c.Effect == live.ConfigFixed || c.Effect == live.ConfigNewMachine && !g.isNew && !replaces(c) || g.outlastsReset(c)
}

// wish identifies a path with its wanted value. What is fixed belongs to the whole cluster, the rest to the group.
func (g groupChange) wish(c live.ConfigChange) string {
	v := g.will[c.Path]
	if c.Effect == live.ConfigFixed {
		return fmt.Sprintf("%q %q %q", c.Path, v.text, v.items)
	}
	return g.subject() + " " + c.Path
}

// compare renders both configs of a group, unless its patches stay the same. A new group is compared with what the recorded
// patches for all nodes give.
func (k *patchCheck) compare(ctx context.Context, role cluster.Role, group string) (g groupChange, err error) {
	g.group = group
	// A group whose removal was stopped has machines, although the recorded spec lacks it.
	g.isNew = role == cluster.RoleWorker && !slices.Contains(k.rec.GroupWorkflows, cluster.GroupID(k.rec.Ref.Name, group)) &&
		!slices.ContainsFunc(k.rec.Spec.NodeGroups, func(o cluster.NodeGroup) bool { return o.Name == group })
	had, gets := k.rec.Spec.PatchesOf(role, group), k.want.PatchesOf(role, group)
	if slices.EqualFunc(had, gets, func(a, b cluster.NamedSource) bool { return a.Source.SHA256 == b.Source.SHA256 }) {
		return g, nil
	}
	err = k.diff(ctx, &g, role, nil, nil)
	return g, err
}

// diff completes a difference. had and gets are the patches of its machine.
func (k *patchCheck) diff(ctx context.Context, g *groupChange, role cluster.Role, had, gets []cluster.Patch) error {
	// Labels and taints are those of one spec on both sides. The recorded patches need not be valid with them, nor for a new group.
	from, before, err := k.render(ctx, role, *g, k.rec.Spec.PatchesOf(role, g.group), had, true)
	if err != nil {
		return err
	}
	to, after, err := k.render(ctx, role, *g, k.want.PatchesOf(role, g.group), gets, false)
	if err != nil {
		return err
	}
	if g.was, g.will, err = fieldsOfBoth(from, to); err != nil {
		return err
	}
	g.resets = catalog.Of(k.rec.Spec.Cloud).Resets
	g.before, g.after, g.changes = before, after, configChanges(g.was, g.will, k.want.Talos.Version)
	if !g.isNew && !bytes.Equal(from.Reveal(), to.Reveal()) {
		g.network, err = networkChange(from, to, g.was)
	}
	return err
}

// render makes the config of a group with some patches.
func (k *patchCheck) render(ctx context.Context, role cluster.Role, g groupChange, sources []cluster.NamedSource, own []cluster.Patch,
	unchecked bool,
) (none secrets.Value, _ []cluster.Patch, err error) {
	bundle, err := k.from.Object(ctx, k.rec.Pinned.Bundle)
	if err != nil {
		return none, nil, err
	}
	req, err := machineconfig.RequestOf(k.rec, bundle, role)
	if err != nil {
		return none, nil, err
	}
	req.Spec.NodeGroups, req.Spec.ControlPlane = k.want.NodeGroups, k.want.ControlPlane
	req.Spec.Talos.References, req.Spec.Kubernetes.OIDC = slices.Concat(k.rec.Spec.Talos.References, k.want.Talos.References), k.want.Kubernetes.OIDC
	has, _ := cluster.ParseVersion(req.Pinned.TalosVersion)
	if gets, _ := cluster.ParseVersion(k.want.Talos.Version); gets.Minor > has.Minor { // it knows more kinds of documents
		req.Pinned.TalosVersion = k.want.Talos.Version
	}
	req.Group, req.NodeName, req.Unchecked = g.group, g.sampleName(), unchecked
	for _, b := range k.rec.Pinned.BaseConfig {
		if b.Role != role {
			continue
		}
		if req.Base, err = k.from.Object(ctx, b.Ref); err != nil {
			return none, nil, err
		}
	}
	for _, s := range sources {
		body, err := k.from.Document(ctx, *s.Source)
		if err != nil {
			return none, nil, err
		}
		req.Patches = append(req.Patches, cluster.Patch{Field: s.Field, Body: body.Reveal()})
	}
	req.Patches = append(req.Patches, own...)
	config, err := machineconfig.Render(req)
	return config.UserData, req.Patches, err
}

// ask finds out which of the refused values of a group its nodes run, and which nodes have to be replaced. For a new group it asks
// those of the other node groups.
func (k *patchCheck) ask(ctx context.Context, g *groupChange, all []groupChange) error {
	var r live.Replacement
	if i := slices.IndexFunc(g.changes, replaces); i >= 0 && !g.isNew {
		r.For, g.replaces = g.changes[i], &r
	} else if !slices.ContainsFunc(g.changes, g.refuses) {
		return nil
	}
	var running map[string]secrets.Value
	running, r.Exact = k.nodesOf(ctx, *g, all)
	var lacked []string // one node that has the wanted volume does not give it to the others
	for _, name := range slices.Sorted(maps.Keys(running)) {
		if running[name].Empty() {
			r.Nodes, r.Exact = append(r.Nodes, name), false
			continue
		}
		runs, err := configFields(running[name])
		if err != nil {
			return err
		}
		if slices.ContainsFunc(configChanges(runs, g.will, ""), replaces) {
			r.Nodes = append(r.Nodes, name)
		}
		for _, c := range g.changes {
			if !differ(runs, g.will, c.Path) {
				k.isRun[g.wish(c)] = true
			} else if g.outlastsReset(c) {
				lacked = append(lacked, g.wish(c))
			}
		}
	}
	for _, wish := range lacked {
		delete(k.isRun, wish)
	}
	return nil
}

// refusal returns the patch that causes a change, and why the change is refused.
func (k *patchCheck) refusal(g groupChange, c live.ConfigChange) (patch, reason string) {
	does, undo := "changes", "revert it"
	if field, line := setBy(g.after, g.before, c.Path); field != "" {
		patch, does = field, fmt.Sprintf("its line %d changes", line)
	} else if field, line := setBy(g.before, g.after, c.Path); field != "" {
		patch, does, undo = field, fmt.Sprintf("line %d of the recorded patch is gone, which changes", line), "restore it"
	}
	patch = cmp.Or(patch, "spec.talos.patches")
	if g.outlastsReset(c) {
		return patch, fmt.Sprintf("%s %s, %s", does, c.Path, keptVolumeRefusal(c))
	}
	rule := ruleOf(c.Path, k.want.Talos.Version)
	why := rule.Why
	if rule.Unless == tokensStayValid {
		rule.Instead = keepTokens(g.was, g.will)
	}
	if rule.Instead != "" {
		return patch, fmt.Sprintf("%s %s, but %s; %s", does, c.Path, why, rule.Instead)
	}
	return patch, fmt.Sprintf("%s %s, which is fixed for the life of the cluster: %s; %s, or create a second cluster", does, c.Path, why, undo)
}

// setBy returns the last patch, and the line in it, that sets or deletes a path. Patches that others has, too, are left out.
func setBy(patches, others []cluster.Patch, path string) (field string, line int) {
	for _, p := range slices.Backward(patches) {
		if slices.ContainsFunc(others, func(o cluster.Patch) bool { return bytes.Equal(o.Body, p.Body) }) {
			continue
		}
		d := yaml.NewDecoder(bytes.NewReader(p.Body))
		// It has been applied, so the only error is its end.
		for doc := new(yaml.Node); d.Decode(doc) == nil && len(doc.Content) > 0; doc = new(yaml.Node) {
			root := doc.Content[0]
			at := scalarAt(root, "kind")
			if name := scalarAt(root, "name"); name != "" {
				at = element(at, name)
			}
			if line := lineOf(root, at, path); line > 0 {
				return p.Field, line
			}
		}
	}
	return "", 0
}

// lineOf returns the line in which a mapping at some path sets or deletes another path; 0 if it does not.
func lineOf(node *yaml.Node, at, path string) int {
	if at != "" && !within(path, at) {
		return 0
	}
	if scalarAt(node, "$patch") != "" {
		return node.Line
	}
	for i := 0; node.Kind == yaml.MappingNode && i+1 < len(node.Content); i += 2 {
		key, value := node.Content[i], node.Content[i+1]
		below := input.JoinField(at, key.Value)
		if within(path, below) && (value.Kind != yaml.MappingNode || below == path) {
			return key.Line
		}
		if line := lineOf(value, below, path); line > 0 {
			return line
		}
	}
	return 0
}

// scalarAt returns the value of a key of a mapping; empty if there is none.
func scalarAt(node *yaml.Node, key string) string {
	for i := 0; node.Kind == yaml.MappingNode && i+1 < len(node.Content); i += 2 {
		if node.Content[i].Value == key {
			return node.Content[i+1].Value
		}
	}
	return ""
}
