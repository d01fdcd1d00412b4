package starter

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/spf13/cobra"
	"k8s.io/apimachinery/pkg/labels"

	"github.com/ichor-project/ichor/internal/cluster"
	"github.com/ichor-project/ichor/internal/plan"
	"github.com/ichor-project/ichor/internal/remedy"
	"github.com/ichor-project/ichor/internal/secrets/store"
)

// listedCluster is a row of `ichor list`.
type listedCluster struct {
	cluster.Ref
	Phase   cluster.Phase `json:"phase,omitempty"`
	Updated time.Time     `json:"updated,omitzero"`
	// Problem is why the record cannot be read, or the first few Problems on one line.
	Problem  string    `json:"problem,omitempty"`
	Problems []problem `json:"troubles,omitempty"`
	// Health and Unknown are those of `ichor status`.
	Health  string            `json:"health,omitempty"`
	Unknown []string          `json:"unknown,omitempty"`
	Labels  map[string]string `json:"labels,omitempty"`
	// Talos and Kubernetes are the recorded versions, which nodes get during an upgrade.
	Talos      string `json:"talos,omitempty"`
	Kubernetes string `json:"kubernetes,omitempty"`
	plan.Standing

	// phase is Phase for people.
	phase  string
	record cluster.Record
}

// problemsListed limits the problems in a row.
const problemsListed = 3

// listFlags select the clusters of ichor list.
type listFlags struct {
	all, behind bool
	selector    labels.Selector
}

func newList(a *app) *cobra.Command {
	c := &cobra.Command{
		Use:   "list",
		Short: "List clusters with their versions, labels and problems",
		Long: `list shows each cluster's phase, its recorded versions with their support, its labels and
its problems. A cluster whose record cannot be read is always listed.

--behind lists the clusters that lack their spec, have a newer patch release, or run a
version whose support has ended, and says why. Kubernetes counts from 60 days before that
end. It exits with 1 if it lists any. What is unknown is printed, and does not affect the
exit code.

JSON: name, uid, phase, updated, health, problem, troubles, unknown, labels, talos,
kubernetes, talosSupport and kubernetesSupport (supported, ending, ended or unknown),
kubernetesSupportEnds, behind (reason, what) and behindUnknown.`,
		Example: `  ichor list -l env=prod
  ichor list -l 'env in (test,staging),!frozen' --behind`,
		Args: cobra.NoArgs,
	}
	var f listFlags
	c.Flags().BoolVar(&f.all, "all", false, "include deleted clusters")
	c.Flags().BoolVar(&f.behind, "behind", false, "list only clusters that are behind, and exit with 1 if there are any")
	selectors := c.Flags().StringArrayP("selector", "l", nil, "list only clusters whose labels match, as in kubectl; repeatable")
	c.RunE = func(cmd *cobra.Command, _ []string) (err error) {
		if f.selector, err = labels.Parse(strings.Join(nonEmpty(*selectors...), ",")); err != nil {
			return usageError{fmt.Errorf("--selector: %s; write it like env=prod,team!=shop", printable(err.Error()))}
		}
		return f.list(cmd.Context(), a)
	}
	return c
}

// list filters by what the store has, and asks Temporal only about the clusters that are left.
func (f listFlags) list(ctx context.Context, a *app) error {
	st, err := a.store.openStore(ctx)
	if err != nil {
		return err
	}
	defer func() { _ = st.Close() }() // nothing is buffered
	records, err := st.Records(ctx)
	if err != nil {
		return err
	}
	recorded := map[string]bool{}
	for _, r := range records {
		recorded[r.Ref.Name] = true
	}
	items := rowsOf(ctx, st, slices.DeleteFunc(records, func(r store.Summary) bool {
		return r.Err == nil && !f.selector.Matches(labels.Set(r.Record.Labels))
	}))
	if f.behind {
		printBehindUnknown(a.err, items)
		items = slices.DeleteFunc(items, func(i listedCluster) bool { return len(i.Behind) == 0 && i.Problem == "" })
	}
	unrecorded := func(name string) bool { return !recorded[name] && !f.behind && f.selector.Empty() }
	items = slices.DeleteFunc(a.withProblems(ctx, st, items, unrecorded), func(i listedCluster) bool {
		return i.Problem == "" && (i.Phase == cluster.PhaseDeleted && !f.all || i.Phase == "")
	})
	if err := f.print(a.console, st.Location(), items); err != nil || !f.behind || len(items) == 0 {
		return err
	}
	behind := len(slices.DeleteFunc(slices.Clone(items), func(i listedCluster) bool { return len(i.Behind) == 0 }))
	if behind < len(items) {
		return failRun("", "behind: %s; unreadable: %s", count(behind, "cluster"), count(len(items)-behind, "record"))
	}
	return failRun("", "behind: %s", count(behind, "cluster"))
}

func (f listFlags) print(ui *console, location string, items []listedCluster) error {
	switch {
	case ui.isJSON():
		return ui.printJSON(items)
	case len(items) > 0:
		err := printClusters(ui.out, items)
		if f.behind {
			printBehind(ui.out, items)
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
	fmt.Fprintln(ui.out, text+".")
	return nil
}

// rowsOf returns what the store says of some clusters.
func rowsOf(ctx context.Context, st *store.Store, records []store.Summary) []listedCluster {
	following, now := st.Sources().Following(ctx, store.Readable(records)...), time.Now()
	talos, unread := st.Versions().Talos(ctx)
	items := []listedCluster{}
	for _, r := range records {
		i := listedCluster{
			Ref: r.Ref, Phase: r.Phase, Updated: r.UpdatedAt, Labels: r.Record.Labels, record: r.Record,
			Talos: r.Record.Pinned.TalosVersion, Kubernetes: r.Record.Pinned.KubernetesVersion,
			Standing: plan.StandingOf(r.Record, following[r.Ref.Name], talos, now),
			phase:    state{Phase: r.Phase, unasked: true}.phaseText(time.Time{}),
		}
		if r.Phase.Managed() {
			i.Health = stateUnknown // until Temporal has answered
		}
		if r.Err != nil {
			i.Problem = r.Err.Error()
		}
		if unread != nil && r.Phase == cluster.PhaseReady {
			i.BehindUnknown = append(i.BehindUnknown, "the releases of Talos: "+unread.Error())
		}
		items = append(items, i)
	}
	return items
}

// withProblems adds the problems that `ichor status` finds through Temporal, and unrecorded names whose lock is held on another
// task queue. What is not known is printed.
func (a *app) withProblems(ctx context.Context, st *store.Store, items []listedCluster, unrecorded func(name string) bool) []listedCluster {
	dialed, err := a.temporal.dial(ctx)
	if err != nil {
		if len(items) > 0 {
			fmt.Fprintf(a.err, "ichor: cannot check for problems: %v\n", err)
		}
		return items
	}
	t := &describedOnce{Client: dialed}
	defer t.Close()
	foreign := a.queue.foreignRuns(ctx, t, []string{"cluster/", "image/"})
	for _, id := range foreign {
		if name := clusterOfID(id); id == cluster.LifecycleID(name) && validName(name) == nil && unrecorded(name) {
			items = append(items, listedCluster{Ref: cluster.Ref{Name: name}})
		}
	}
	free := make(chan struct{}, queriesAtOnce)
	var wg sync.WaitGroup
	for at := range items {
		i := &items[at]
		if i.Problem != "" || i.Phase == cluster.PhaseDeleted && !slices.Contains(foreign, cluster.LifecycleID(i.Name)) {
			continue
		}
		free <- struct{}{}
		wg.Go(func() {
			defer func() { <-free }()
			s := stateOf(i.Name, i.record)
			s.brief = true
			s.query(ctx, a, t, st, foreign)
			now := time.Now()
			s.conclude(now)
			i.setProblems(s.Problems)
			i.Health, i.Unknown, i.phase = s.Health, s.Unknown, s.phaseText(now)
		})
	}
	wg.Wait()
	for _, i := range items {
		if len(i.Unknown) > 0 && i.Problem == "" {
			fmt.Fprintf(a.err, "ichor: the status of %s is incomplete: %s\n", i.Name, printable(i.Unknown[0]))
		}
	}
	return items
}

func (i *listedCluster) setProblems(all []problem) {
	var texts []string
	for _, p := range all[:min(len(all), problemsListed)] {
		texts = append(texts, p.String())
	}
	if more := len(all) - problemsListed; more > 0 {
		texts = append(texts, fmt.Sprintf("and %d more: %s", more, remedy.Status(i.Name)))
	}
	i.Problems, i.Problem = all, strings.Join(texts, " | ")
}
