package show

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/ichor-project/ichor/internal/base/phrase"
	"github.com/ichor-project/ichor/internal/service/ops"
)

// FoundText counts what a comparison has found.
func FoundText(differences, unknown int) string {
	if unknown == 0 {
		return phrase.Count(differences, "difference")
	}
	return fmt.Sprintf("%s, %d unknown", phrase.Count(differences, "difference"), unknown)
}

// PrintDriftReport prints how a cluster differs from its record.
func PrintDriftReport(out io.Writer, d ops.Drift) error {
	fmt.Fprintf(out, "Recorded versions of cluster %s: %s\n\n", d.Cluster, VersionsText(d.Want))
	w := tabwriter.NewWriter(out, 0, 4, 2, ' ', 0)
	fmt.Fprintln(w, "NODE\tTALOS\tSCHEMATIC\tKUBELET\tAPISERVER\tCONTROLLER\tSCHEDULER\tCONFIG\tDIFFERS IN")
	dash := func(s string) string { return cmp.Or(s, "-") }
	for _, n := range d.Nodes {
		config := "-"
		switch {
		case n.Problem != "":
		case n.ConfigSHA256 == n.WantSHA256:
			config = "ok " + phrase.Short(n.ConfigSHA256)
		default:
			config = "drifted " + phrase.Short(n.ConfigSHA256)
		}
		fmt.Fprintf(w, "%s\t%s\t%s\t%s\t%s\t%s\t%s\t%s\t%s\n", n.Name, dash(n.Talos), dash(phrase.Short(cmp.Or(n.Variant, n.Schematic))), dash(n.Kubelet),
			dash(n.APIServer), dash(n.ControllerManager), dash(n.Scheduler), config, dash(phrase.Printable(strings.Join(n.Differs, ", "))))
	}
	if err := errors.Join(w.Flush(), PrintDriftFound(out, d)); err != nil || d.Running == nil {
		return err
	}
	fmt.Fprintf(out, "\n%s has been running since %s. Nodes that it has not reached yet differ.\n", d.Running.Type,
		d.Running.Started.Local().Format(time.DateTime))
	return nil
}

// PrintDriftFound prints what differs with its remedy, and what is not known.
func PrintDriftFound(out io.Writer, d ops.Drift) error {
	if len(d.Differences) > 0 {
		fmt.Fprintln(out)
		w := tabwriter.NewWriter(out, 0, 4, 2, ' ', 0)
		fmt.Fprintln(w, "WHERE\tDIFFERENCE\tREMEDY")
		for _, x := range d.Differences {
			fmt.Fprintf(w, "%s\t%s\t%s\n", phrase.Printable(x.Where), phrase.Printable(x.What), phrase.Printable(string(x.Remedy)))
		}
		if err := w.Flush(); err != nil {
			return err
		}
	}
	if len(d.Unknown) > 0 {
		fmt.Fprintln(out, "\nUnknown:")
		for _, u := range d.Unknown {
			fmt.Fprintf(out, "  %s\n", phrase.Printable(u))
		}
	}
	return nil
}
