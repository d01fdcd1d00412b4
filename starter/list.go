package starter

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"text/tabwriter"
	"time"

	"github.com/spf13/cobra"

	"github.com/ichor-project/ichor/internal/cluster"
	"github.com/ichor-project/ichor/internal/fault"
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
	Health  string   `json:"health,omitempty"`
	Unknown []string `json:"unknown,omitempty"`

	// phase is Phase for people.
	phase string
}

// problemsListed limits the problems in a row.
const problemsListed = 3

func newList(a *app) *cobra.Command {
	c := &cobra.Command{Use: "list", Short: "List clusters and their problems", Args: cobra.NoArgs}
	all := c.Flags().Bool("all", false, "include deleted clusters")
	c.RunE = func(cmd *cobra.Command, _ []string) error {
		st, err := a.store.openStore(cmd.Context())
		if err != nil {
			return err
		}
		defer func() { _ = st.Close() }() // nothing is buffered
		records, err := st.Records(cmd.Context())
		if err != nil {
			return err
		}
		items := []listedCluster{}
		for _, r := range records {
			i := listedCluster{Ref: r.Ref, Phase: r.Phase, Updated: r.UpdatedAt}
			if r.Phase.Managed() {
				i.Health = stateUnknown // until Temporal has answered
			}
			i.phase = state{Phase: r.Phase, unasked: true}.phaseText(time.Time{})
			if r.Err != nil {
				i.Problem = r.Err.Error()
			}
			items = append(items, i)
		}
		items = slices.DeleteFunc(a.withProblems(cmd.Context(), st, items), func(i listedCluster) bool {
			return i.Problem == "" && (i.Phase == cluster.PhaseDeleted && !*all || i.Phase == "")
		})
		if a.isJSON() {
			return a.printJSON(items)
		}
		if len(items) == 0 {
			fmt.Fprintln(a.out, "No clusters in the store "+st.Location()+".")
			return nil
		}
		w := tabwriter.NewWriter(a.out, 0, 4, 2, ' ', 0)
		fmt.Fprintln(w, "NAME\tPHASE\tUPDATED\tUID\tPROBLEM")
		for _, i := range items {
			updated := ""
			if !i.Updated.IsZero() {
				updated = i.Updated.Local().Format(time.DateTime)
			}
			fmt.Fprintf(w, "%s\t%s\t%s\t%s\t%s\n", i.Name, i.phase, updated, i.UID, printable(i.Problem))
		}
		return w.Flush()
	}
	return c
}

// withProblems adds the problems that `ichor status` finds through Temporal, and names without a cluster whose lock is held on another
// task queue. What is not known is printed.
func (a *app) withProblems(ctx context.Context, st *store.Store, items []listedCluster) []listedCluster {
	t, err := a.temporal.dial(ctx)
	if err != nil {
		if len(items) > 0 {
			fmt.Fprintf(a.err, "ichor: cannot check for problems: %v\n", err)
		}
		return items
	}
	defer t.Close()
	foreign := a.queue.foreignRuns(ctx, t, []string{"cluster/", "image/"})
	for _, id := range foreign {
		name := clusterOfID(id)
		if id == cluster.LifecycleID(name) && validName(name) == nil && !slices.ContainsFunc(items, func(i listedCluster) bool { return i.Name == name }) {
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
			rec, _, err := st.Record(ctx, i.Name)
			if err != nil && !fault.Is(err, fault.NotFound) {
				i.Problem = err.Error()
				return
			}
			s := stateOf(i.Name, rec)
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
