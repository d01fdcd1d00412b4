package starter

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"text/tabwriter"

	"github.com/spf13/cobra"

	"github.com/ichor-project/ichor/internal/cluster"
	"github.com/ichor-project/ichor/internal/fault"
	"github.com/ichor-project/ichor/internal/ops/report"
	"github.com/ichor-project/ichor/internal/phrase"
	"github.com/ichor-project/ichor/internal/preset"
	"github.com/ichor-project/ichor/internal/preview"
	"github.com/ichor-project/ichor/internal/remedy"
	"github.com/ichor-project/ichor/internal/secrets"
	"github.com/ichor-project/ichor/internal/secrets/store"
)

func newAddons(a *app) *cobra.Command {
	c := &cobra.Command{Use: "addons", Short: "List addon presets and render addons", Args: cobra.NoArgs}
	c.RunE = func(cmd *cobra.Command, _ []string) error { return cmd.Help() }
	c.AddCommand(newAddonsList(a), newAddonsRender(a))
	return c
}

func newAddonsList(a *app) *cobra.Command {
	return &cobra.Command{
		Use:   "list",
		Short: "List the presets for spec.addons",
		Long: `list shows the presets: Helm charts that are preconfigured for Ichor's clusters.

TRIED is the version that was tested on a simulated cluster, where no containers run. To use
a preset, name it in the spec:

  addons:
    - preset: cert-manager`,
		Args: cobra.NoArgs,
		RunE: func(*cobra.Command, []string) error {
			all := preset.All()
			names := slices.Sorted(maps.Keys(all))
			if a.isJSON() {
				return a.printJSON(all)
			}
			w := tabwriter.NewWriter(a.out, 0, 4, 2, ' ', 0)
			fmt.Fprintln(w, "PRESET\tVERSION\tTRIED\tCLOUD\tWHAT IT IS\tNEEDS")
			for _, name := range names {
				p := all[name]
				fmt.Fprintf(w, "%s\t%s\t%s\t%s\t%s\t%s\n", name, p.Addon.Chart.Version, cmp.Or(p.Tried.Version, "no"),
					cmp.Or(strings.Join(p.Clouds, ", "), "all"), p.Summary, strings.Join(p.AllNeeds(), "; "))
			}
			return w.Flush()
		},
	}
}

// renderedAddon is an element of the JSON output of ichor addons render.
type renderedAddon struct {
	Name     string        `json:"name"`
	Chart    cluster.Chart `json:"chart"`
	Manifest string        `json:"manifest"`
}

func newAddonsRender(a *app) *cobra.Command {
	c := &cobra.Command{
		Use:   "render -f FILE",
		Short: "Print the Kubernetes objects of a spec's addons",
		Long: `render prints the Kubernetes objects of spec.addons in installation order.

It contacts no cluster, so Helm's lookup function finds nothing and charts generate new
passwords.

An unchanged addon that an older Ichor installed is printed as that version rendered it.

JSON: a list of name, chart and manifest.`,
		Example: `  ichor addons render -f demo.yaml
  ichor addons render -f demo.yaml --addon cilium > manifests/cilium.yaml`,
		Args: cobra.NoArgs,
	}
	file := fileFlag(c)
	only := c.Flags().String("addon", "", "print only the addon with this name")
	c.RunE = func(cmd *cobra.Command, _ []string) error {
		l, err := a.loadSpec(cmd.Context(), *file)
		if err != nil {
			return err
		}
		var out []renderedAddon
		for i, addon := range l.Cluster.Spec.Addons {
			if *only != "" && addon.Name != *only {
				continue
			}
			made, err := a.store.specReader(nil).Render(cmd.Context(), l, i)
			if made.Undecided != "" {
				err = fault.New(fault.Invalid, "addon "+addon.Name, "%s", made.Undecided)
			}
			if err != nil {
				return err
			}
			out = append(out, renderedAddon{Name: addon.Name, Chart: addon.Chart, Manifest: string(made.Manifest)})
		}
		if len(out) == 0 && *only != "" {
			return fault.New(fault.NotFound, "render addons", "%s has no addon %s", a.specName(), *only)
		}
		if a.isJSON() {
			return a.printJSON(out)
		}
		for _, r := range out {
			fmt.Fprintf(a.out, "# Addon %s, chart %s\n%s", r.Name, r.Chart, r.Manifest)
		}
		return nil
	}
	return c
}

// loginVariable begins the names of the variables that are sent to chart repositories.
const loginVariable = "CHARTS_LOGIN"

// chartLogins resolves the logins of charts. A spec names both the secret and the server that gets it, and people read specs of
// others. So the person who types the command decides what may be sent, by the name of the variable.
type chartLogins struct{ secrets.Resolver }

func (l chartLogins) Resolve(ctx context.Context, ref secrets.Ref) (secrets.Value, error) {
	if ref.Scheme() != "env" || !strings.HasPrefix(ref.Path(), loginVariable) {
		return secrets.Value{}, fault.New(fault.Unsafe, "read a login", "a chart login must be an environment variable whose name starts with "+
			loginVariable)
	}
	return l.Resolver.Resolve(ctx, ref)
}

// addonsFor returns the recorded addons of a cluster for another version of Kubernetes, with their charts in the store.
func (a storeAccess) addonsFor(ctx context.Context, st *store.Store, rec cluster.Record, kubernetes string) ([]cluster.Addon, error) {
	l, err := a.specReader(nil).ForKubernetes(ctx, rec, kubernetes)
	if err != nil {
		return nil, fault.New(fault.Invalid, "check the addons for Kubernetes "+kubernetes,
			"%v; change them in the spec, and apply it with the new version", err)
	}
	published, err := publish(ctx, st, l)
	return published.Spec.Addons, err
}

// consentAddons names the addons that the spec of -f lacks, after a person has confirmed their removal.
func (u *changeFlags) consentAddons(a *app, rec cluster.Record, l *loaded) ([]string, error) {
	if l == nil || u.plan {
		return nil, nil
	}
	gone := preview.RemovalsOf(rec, l.Cluster.Spec, nil).Names(preview.Addon)
	for _, name := range gone {
		if u.yes {
			break
		}
		text := fmt.Sprintf("The spec no longer has the addon %q of cluster %q: its Helm release will be uninstalled.", name, rec.Ref.Name)
		if err := a.confirmed("remove addon "+name, text, name); err != nil {
			return nil, err
		}
	}
	return gone, nil
}

// addonsError is the error of a run in which addons have failed; nil if none has.
func addonsError(name string, failed []string) error {
	if len(failed) == 0 {
		return nil
	}
	return &report.RunError{Message: fmt.Sprintf("%s of cluster %q failed: %s; fix the cause, then run: %s", phrase.Count(len(failed), "addon"), name,
		phrase.SomeNames(failed), remedy.ContinueApply(remedy.File))}
}
