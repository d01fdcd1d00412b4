package starter

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"k8s.io/apimachinery/pkg/labels"

	"github.com/ichor-project/ichor/internal/base/phrase"
	"github.com/ichor-project/ichor/internal/service/ops"
	"github.com/ichor-project/ichor/internal/service/ops/clusterview"
	"github.com/ichor-project/ichor/internal/service/ops/report"
	"github.com/ichor-project/ichor/starter/cli"
	"github.com/ichor-project/ichor/starter/show"
)

// listFlags select the clusters of ichor list.
type listFlags struct {
	all, behind bool
	selector    labels.Selector
}

func newList(a *cli.App) *cobra.Command {
	c := &cobra.Command{
		Use:   "list",
		Short: "List clusters with their versions, labels and problems",
		Long: `list shows each cluster's phase, its recorded versions with their support, its labels and
its problems. A cluster whose record cannot be read is always listed.

--behind lists the clusters that lack their spec, have a newer patch release, or run a
version whose support has ended, and says why. Kubernetes counts from 60 days before that
end. It exits with 1 if it lists any. What is unknown is printed, and does not affect the
exit code.

JSON: name, uid, phase, updated, health, state, problem, troubles, notes, conditions, unknown,
labels, changing, talos, kubernetes, talosSupport and kubernetesSupport (supported, ending,
ended or unknown), kubernetesSupportEnds, behind (reason, what) and behindUnknown.`,
		Example: `  ichor list -l env=prod
  ichor list -l 'env in (test,staging),!frozen' --behind`,
		Args: cobra.NoArgs,
	}
	var f listFlags
	c.Flags().BoolVar(&f.all, "all", false, "include deleted clusters")
	c.Flags().BoolVar(&f.behind, "behind", false, "list only clusters that are behind, and exit with 1 if there are any")
	selectors := c.Flags().StringArrayP("selector", "l", nil, "list only clusters whose labels match, as in kubectl; repeatable")
	c.RunE = func(cmd *cobra.Command, _ []string) (err error) {
		selector := strings.Join(phrase.NonEmpty(*selectors...), ",")
		if f.selector, err = ops.ParseSelector(selector); err != nil {
			return err
		}
		return f.list(cmd.Context(), a, selector)
	}
	return c
}

func (f listFlags) list(ctx context.Context, a *cli.App, selector string) error {
	listed, err := cli.Invoke(ctx, a.Terminal, a.Runs.Operations(), ops.ListClusters, ops.ListQuery{Selector: selector, All: f.all, Behind: f.behind})
	if err != nil {
		return err
	}
	items := listed.Clusters
	if err := f.print(a.Terminal, listed.Store, items); err != nil || !f.behind || len(items) == 0 {
		return err
	}
	behind := len(slices.DeleteFunc(slices.Clone(items), func(i clusterview.ListedCluster) bool { return len(i.Behind) == 0 }))
	if behind < len(items) {
		return report.FailRun("", "behind: %s; unreadable: %s", phrase.Count(behind, "cluster"), phrase.Count(len(items)-behind, "record"))
	}
	return report.FailRun("", "behind: %s", phrase.Count(behind, "cluster"))
}

func (f listFlags) print(ui *cli.Terminal, location string, items []clusterview.ListedCluster) error {
	switch {
	case ui.IsJSON():
		return ui.PrintJSON(items)
	case len(items) > 0:
		err := show.PrintClusters(ui.Out, items)
		if f.behind {
			show.PrintBehind(ui.Out, items)
		}
		return err
	}
	text := "No clusters in the store " + location
	if !f.selector.Empty() {
		text = "No clusters with the labels " + f.selector.String() + " in the store " + location
	}
	if f.behind {
		text += " are known to be behind"
	}
	fmt.Fprintln(ui.Out, text+".")
	return nil
}
