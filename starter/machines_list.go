package starter

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"text/tabwriter"
	"time"

	"github.com/spf13/cobra"

	"github.com/ichor-project/ichor/internal/cluster"
)

// listedMachine is a row of `ichor machines list`.
type listedMachine struct {
	Name    string             `json:"name"`
	MAC     string             `json:"mac"`
	Address string             `json:"address,omitempty"`
	State   cluster.ClaimState `json:"state"`
	Cluster string             `json:"cluster,omitempty"`
	Group   string             `json:"group,omitempty"`
	Since   time.Time          `json:"since,omitzero"`
	Note    string             `json:"note,omitempty"`
}

func newMachinesList(a *app) *cobra.Command {
	c := &cobra.Command{
		Use:   "list [-f FILE]",
		Short: "Show which cluster has which machine",
		Long: `list shows the machines that the store knows, each as free, claimed, member, releasing or
dirty. With -f it adds the pool's machines that were never used. It contacts neither Temporal
nor the machines, so a free machine may be switched off.

JSON: a list of name, mac, address, state, cluster, group, since and note.`,
		Args: cobra.NoArgs,
	}
	file := poolFileFlag(c)
	c.RunE = func(cmd *cobra.Command, _ []string) (err error) {
		ctx := cmd.Context()
		var pool cluster.Pool
		if *file != "" {
			if pool, err = a.loadPool(ctx, *file); err != nil {
				return err
			}
		}
		st, err := a.store.openStore(ctx)
		if err != nil {
			return err
		}
		defer func() { _ = st.Close() }() // nothing is buffered
		claims, err := st.Claims().All(ctx)
		if err != nil {
			return err
		}
		rows := listMachines(claims, pool)
		switch {
		case a.isJSON():
			return a.printJSON(rows)
		case len(rows) == 0:
			fmt.Fprintln(a.out, "No machines in the store "+st.Location()+". To include those of a pool, add -f FILE.")
			return nil
		}
		return printMachines(a.out, rows)
	}
	return c
}

// hasMAC reports whether a claim is that of the machine with an interface.
func hasMAC(c cluster.Claim, mac string) bool { return c.MAC == mac || slices.Contains(c.MACs, mac) }

// listMachines returns the claims, and the entries without one, by name.
func listMachines(claims []cluster.Claim, pool cluster.Pool) []listedMachine {
	rows, unclaimed := []listedMachine{}, slices.Clone(pool.Spec.Machines)
	for _, c := range claims {
		row := listedMachine{
			Name: c.Name, MAC: c.MAC, Address: c.Use.Address, State: cmp.Or(c.State, cluster.ClaimFree),
			Cluster: c.Use.Cluster.Name, Group: c.Use.Group, Since: c.Since, Note: c.Note,
		}
		same := func(e cluster.PoolMachine) bool { return hasMAC(c, e.Identity().MAC) }
		if i := slices.IndexFunc(pool.Spec.Machines, same); i >= 0 && c.Free() {
			row.Name, row.Address = pool.Spec.Machines[i].Name, pool.Spec.Machines[i].Address
		}
		rows, unclaimed = append(rows, row), slices.DeleteFunc(unclaimed, same)
	}
	for _, e := range unclaimed {
		rows = append(rows, listedMachine{Name: e.Name, MAC: e.Identity().MAC, Address: e.Address, State: cluster.ClaimFree})
	}
	slices.SortStableFunc(rows, func(a, b listedMachine) int { return cmp.Compare(a.Name, b.Name) })
	return rows
}

func printMachines(out io.Writer, rows []listedMachine) error {
	w := tabwriter.NewWriter(out, 0, 4, 2, ' ', 0)
	fmt.Fprintln(w, "NAME\tADDRESS\tMAC\tSTATE\tGROUP\tSINCE\tNOTE")
	for _, r := range rows {
		group, since := "-", "-"
		if r.Cluster != "" {
			group = r.Cluster + "/" + r.Group
		}
		if !r.Since.IsZero() {
			since = r.Since.Local().Format(time.DateTime)
		}
		fmt.Fprintf(w, "%s\t%s\t%s\t%s\t%s\t%s\t%s\n", r.Name, printable(cmp.Or(r.Address, "-")), r.MAC, r.State, group, since, printable(r.Note))
	}
	return w.Flush()
}
