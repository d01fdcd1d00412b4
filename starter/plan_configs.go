package starter

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync"
	"text/tabwriter"

	"github.com/ichor-project/ichor/internal/cluster"
	"github.com/ichor-project/ichor/internal/compare"
	"github.com/ichor-project/ichor/internal/ops"
	"github.com/ichor-project/ichor/internal/phrase"
	"github.com/ichor-project/ichor/internal/plan"
	"github.com/ichor-project/ichor/internal/secrets"
	"github.com/ichor-project/ichor/internal/secrets/store"
	"github.com/ichor-project/ichor/internal/talos"
)

// compareConfigs adds to a plan what its patches change in machine configs, as a worker will check them.
func (p *planAnswer) compareConfigs(ctx context.Context, via Systems, rec cluster.Record, l loaded, st *store.Store) (err error) {
	from := existingCluster{via: via, st: st, rec: rec, documents: l.Documents, addresses: p.addresses}
	if p.Configs, err = compare.Patches(ctx, rec, p.wanted.Spec, from); err != nil {
		return err
	}
	for _, r := range cluster.RefusedConfigs(p.Configs) {
		p.Unchangeable = append(p.Unchangeable, r.String())
		p.Verdict = "the cluster exists with another spec: it cannot take these patches"
	}
	return p.explainPool(ctx, rec, from)
}

// replacements are the changes of machine configs that replace machines, one for each group.
func replacements(groups []cluster.GroupConfig) []plan.FieldChange {
	var out []plan.FieldChange
	for _, g := range groups {
		r := g.Replaces
		if !r.Any() {
			continue
		}
		c := plan.FieldChange{Effect: plan.EffectReplace, Note: phrase.SomeNames(r.Nodes)}
		c.Field = "spec.nodeGroups[" + g.Group + "]"
		if g.Group == cluster.ControlPlaneGroup {
			c.Field = "spec.controlPlane"
		}
		c.From, c.To = r.For.Path+": "+cmp.Or(r.For.From, "none"), r.For.Path+": "+cmp.Or(r.For.To, "none")
		if r.Exact {
			c.Machines = new(len(r.Nodes))
		} else {
			c.Note = strings.TrimPrefix(c.Note+", unless they already have it", ", ")
		}
		out = append(out, c)
	}
	return out
}

// replacesMachines reports whether a plan replaces machines, for a changed field or since an earlier change has left them.
func (p planAnswer) replacesMachines() bool {
	lacks := func(d plan.Difference) bool { return d.Replaces }
	return slices.ContainsFunc(p.Drift, lacks) || slices.ContainsFunc(p.Changes, ops.Replaces)
}

// existingCluster implements compare.Existing. documents are those of a spec that is not published.
type existingCluster struct {
	via       Systems
	st        *store.Store
	rec       cluster.Record
	documents map[string][]byte
	addresses map[string]map[string]string // of nodes, by group and name
}

func (e existingCluster) Object(ctx context.Context, key string) (secrets.Value, error) {
	return e.st.GetObject(ctx, key)
}

func (e existingCluster) Document(ctx context.Context, src cluster.Source) (secrets.Value, error) {
	for _, body := range e.documents {
		if cluster.Digest(body) == src.SHA256 {
			return secrets.NewValue(body), nil
		}
	}
	return e.st.GetBody(ctx, src.Ref, src.SHA256)
}

func (e existingCluster) Running(ctx context.Context, group string) map[string]secrets.Value {
	bundle, err := e.Object(ctx, e.rec.Pinned.Bundle)
	if err != nil {
		return nil // no node can be asked
	}
	ctx, cancel := context.WithTimeout(ctx, ops.QueryTimeout)
	defer cancel()
	configs := map[string]secrets.Value{}
	var all sync.WaitGroup
	var mu sync.Mutex
	for name, address := range e.addresses[group] {
		all.Go(func() {
			config, _ := e.via.nodeConfig(ctx, bundle, address) // a node that does not answer has none
			mu.Lock()
			defer mu.Unlock()
			configs[name] = config
		})
	}
	all.Wait()
	return configs
}

func (s Systems) nodeConfig(ctx context.Context, bundle secrets.Value, address string) (secrets.Value, error) {
	if s.NodeConfig != nil {
		return s.NodeConfig(ctx, bundle, address)
	}
	return talos.Machines{}.Config(ctx, bundle, address)
}

// printConfigs lists the changed paths of the machine config of each group, and then why some are refused.
func printConfigs(out io.Writer, groups []cluster.GroupConfig, updates *cluster.UpgradeStrategy) error {
	w := tabwriter.NewWriter(out, 0, 4, 2, ' ', 0)
	for _, g := range groups {
		title, _ := configTitle(g, updates)
		fmt.Fprintf(w, "\n%s\n", title)
		for _, c := range g.Changes {
			text := changeText(plan.SettingChange{Field: c.Path, From: c.From, To: c.To})
			if c.From == c.To {
				text = c.Path + " changes " + c.To
			}
			fmt.Fprintf(w, "  %s\t%s\n", configEffect(g, c), phrase.Printable(text))
		}
	}
	if err := w.Flush(); err != nil {
		return err
	}
	var refusals []plan.Refusal
	for _, r := range cluster.RefusedConfigs(groups) {
		refusals = append(refusals, plan.Refusal{Field: r.Field, Reason: r.Reason})
	}
	printRefusals(out, "Refused", refusals)
	return nil
}

// configTitle says what its changed machine config does to a group, and whether that replaces or reboots its nodes.
func configTitle(g cluster.GroupConfig, updates *cluster.UpgradeStrategy) (title string, disrupts bool) {
	what := "no reboot"
	switch own, _ := updates.Of(g.Group); {
	case len(cluster.RefusedConfigs([]cluster.GroupConfig{g})) > 0:
		what = "refused"
	case g.Replaces.Any():
		what, disrupts = "replaces machines", true
	case own.Surge > 0:
		what, disrupts = "each machine is replaced, as spec.updates says", true
	case g.Reboots:
		what, disrupts = "each node is drained and rebooted, unless it runs this already", true
	}
	if g.Trial != "" && what != "refused" {
		what += "; one node tries the network settings first"
	}
	return "Machine config of " + nodesText(g) + ": " + what, disrupts
}

func groupText(group string) string {
	if group == cluster.ControlPlaneGroup {
		return "the control planes"
	}
	return "node group " + group
}

// configEffect says when a changed path takes effect.
func configEffect(g cluster.GroupConfig, c cluster.ConfigChange) string {
	if c.Refusal != "" {
		return "refused"
	}
	if c.Effect == cluster.ConfigNewMachine && g.Replaces.Any() {
		return "new machine"
	}
	return map[cluster.ConfigEffect]string{
		cluster.ConfigAtOnce: "at once", cluster.ConfigReboot: "reboot", cluster.ConfigNewMachine: "reverted", cluster.ConfigFixed: "reverted",
	}[c.Effect]
}

// printChangedConfigs ends the result of an apply with the paths that it has changed in machine configs.
func printChangedConfigs(out io.Writer, groups []cluster.GroupConfig) {
	for _, g := range groups {
		var paths []string
		for _, c := range g.Changes {
			paths = append(paths, c.Path)
		}
		if len(paths) > 0 {
			fmt.Fprintf(out, "  config:  %s: %s\n", nodesText(g), phrase.Printable(phrase.SomeNames(paths)))
		}
	}
}
