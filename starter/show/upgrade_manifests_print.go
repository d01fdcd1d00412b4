package show

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"text/tabwriter"

	"github.com/ichor-project/ichor/internal/base/phrase"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/internal/service/ops/report"
	"github.com/ichor-project/ichor/workflows/api"
)

// changeTexts describes the changes that leave an object as it is.
var changeTexts = map[string]string{
	live.ChangeAbsent:    "not created again: it was deleted in the cluster",
	live.ChangeForeign:   "not changed: another tool manages it",
	live.ChangeLeft:      "kept: Talos does not render it any more",
	live.ChangeUnchanged: "not changed",
}

// printManifestDiff prints how an upgrade would change the objects of manifests, and the assumptions behind that.
func printManifestDiff(out io.Writer, r api.UpgradeResult) error {
	d := r.Manifests
	if d == nil {
		return nil
	}
	for _, t := range []struct {
		title   string
		changes []live.ObjectChange
	}{{"Objects of the spec's manifests", d.Changes}, {"Objects that Talos renders", d.Bootstrap}} {
		if err := printObjects(out, t.title, t.changes); err != nil {
			return err
		}
	}
	if len(d.Changes)+len(d.Bootstrap) > 0 {
		fmt.Fprintf(out, "\n%s would not change.", phrase.Count(d.Unchanged, "other object"))
		if d.Omitted > 0 {
			fmt.Fprintf(out, " %s are not shown.", phrase.Count(d.Omitted, "more object"))
		}
		fmt.Fprintln(out)
	}
	for i, n := range d.Notes {
		if i == 0 {
			fmt.Fprintln(out, "\nAssumptions:")
		}
		fmt.Fprintf(out, "  %s\n", phrase.Printable(n))
	}
	return nil
}

func printObjects(out io.Writer, title string, changes []live.ObjectChange) error {
	if len(changes) == 0 {
		return nil
	}
	fmt.Fprintf(out, "\n%s:\n", title)
	w := tabwriter.NewWriter(out, 0, 4, 2, ' ', 0)
	fmt.Fprintln(w, "  OBJECT\tCHANGE\tFIELDS")
	for _, c := range changes {
		fields := slices.Clone(c.Fields)
		for _, k := range c.Kept {
			fields = append(fields, "not touched: "+k)
		}
		if len(fields) == 0 {
			fields = []string{""}
		}
		fmt.Fprintf(w, "  %s\t%s\t%s\n", phrase.Printable(c.String()), cmp.Or(changeTexts[c.Change], c.Change), phrase.Printable(fields[0]))
		for _, f := range fields[1:] {
			fmt.Fprintf(w, "  \t\t%s\n", phrase.Printable(f))
		}
	}
	return w.Flush()
}

// changesObjects reports whether an upgrade without stages would change Kubernetes objects.
func changesObjects(r api.UpgradeResult) bool {
	return r.Manifests != nil && slices.ContainsFunc(slices.Concat(r.Manifests.Changes, r.Manifests.Bootstrap),
		func(c live.ObjectChange) bool { return changeTexts[c.Change] == "" })
}

// PrintBootstrap prints what an upgrade has done to the objects that Talos renders, and to those of former manifests.
func PrintBootstrap(out io.Writer, r api.UpgradeResult) {
	b := r.Bootstrap
	for _, l := range []struct {
		label string
		names []string
	}{
		{"created", b.Created},
		{"changed", b.Changed},
		{"kept", b.Kept},
		{"absent", b.Absent},
		{"foreign", b.Foreign},
		{"left", b.Left},
		{"deleted", r.Pruned.Deleted},
		{"kept", r.Pruned.Kept},
	} {
		for _, n := range l.names {
			fmt.Fprintf(out, "  %-8s %s\n", l.label+":", phrase.Printable(n))
		}
	}
}

// TerminatingError is the error of a run after which pruned objects still exist.
func TerminatingError(r api.UpgradeResult) error {
	if len(r.Pruned.Terminating) == 0 {
		return nil
	}
	return &report.RunError{Message: fmt.Sprintf("cluster %q still has pruned objects, which wait for their finalizers: %s", r.Cluster.Name,
		phrase.SomeNames(r.Pruned.Terminating))}
}
