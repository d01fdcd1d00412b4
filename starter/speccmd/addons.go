package speccmd

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"text/tabwriter"

	"github.com/spf13/cobra"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/preset"
	"github.com/ichor-project/ichor/starter/cli"
)

// NewAddons returns the command addons.
func NewAddons(a *cli.App) *cobra.Command {
	c := &cobra.Command{Use: "addons", Short: "List addon presets and render addons", Args: cobra.NoArgs}
	c.RunE = func(cmd *cobra.Command, _ []string) error { return cmd.Help() }
	c.AddCommand(newAddonsList(a), newAddonsRender(a))
	return c
}

func newAddonsList(a *cli.App) *cobra.Command {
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
			if a.IsJSON() {
				return a.PrintJSON(all)
			}
			w := tabwriter.NewWriter(a.Out, 0, 4, 2, ' ', 0)
			fmt.Fprintln(w, "PRESET\tVERSION\tTRIED\tCLOUD\tWHAT IT IS\tNEEDS")
			for _, name := range names {
				p := all[name]
				fmt.Fprintf(w, "%s\t%s\t%s\t%s\t%s\t%s\n", name, p.Addon.Chart.Version, cmp.Or(p.Tried.Version, "no"),
					cmp.Or(strings.Join(p.Clouds, ", "), "all"), p.Summary, strings.Join(p.AllNeeds(""), "; "))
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

func newAddonsRender(a *cli.App) *cobra.Command {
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
	file := cli.FileFlag(c)
	only := c.Flags().String("addon", "", "print only the addon with this name")
	c.RunE = func(cmd *cobra.Command, _ []string) error {
		l, err := a.LoadSpec(cmd.Context(), *file)
		if err != nil {
			return err
		}
		var out []renderedAddon
		for i, addon := range l.Cluster.Spec.Addons {
			if *only != "" && addon.Name != *only {
				continue
			}
			made, err := a.Store.SpecReader(nil).Render(cmd.Context(), l, i)
			if made.Undecided != "" {
				err = fault.New(fault.Invalid, "addon "+addon.Name, "%s", made.Undecided)
			}
			if err != nil {
				return err
			}
			out = append(out, renderedAddon{Name: addon.Name, Chart: addon.Chart, Manifest: string(made.Manifest)})
		}
		if len(out) == 0 && *only != "" {
			return fault.New(fault.NotFound, "render addons", "%s has no addon %s", a.SpecName(), *only)
		}
		if a.IsJSON() {
			return a.PrintJSON(out)
		}
		for _, r := range out {
			fmt.Fprintf(a.Out, "# Addon %s, chart %s\n%s", r.Name, r.Chart, r.Manifest)
		}
		return nil
	}
	return c
}
