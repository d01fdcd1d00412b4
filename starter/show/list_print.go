package show

import (
	"cmp"
	"fmt"
	"io"
	"strings"
	"text/tabwriter"
	"time"

	"k8s.io/apimachinery/pkg/labels"

	"github.com/ichor-project/ichor/internal/base/phrase"
	"github.com/ichor-project/ichor/internal/service/ops/clusterview"
	"github.com/ichor-project/ichor/internal/service/ops/report"
)

// PrintClusters prints the table of ichor list. Scripts rely on its first four columns, and on PROBLEM being the last.
func PrintClusters(out io.Writer, items []clusterview.ListedCluster) error {
	w := tabwriter.NewWriter(out, 0, 4, 2, ' ', 0)
	fmt.Fprintln(w, "NAME\tPHASE\tUPDATED\tUID\tTALOS\tTALOS-SUPPORT\tKUBERNETES\tKUBERNETES-SUPPORT\tLABELS\tSTATE\tPROBLEM")
	for _, i := range items {
		updated := ""
		if !i.Updated.IsZero() {
			updated = i.Updated.Local().Format(time.DateTime)
		}
		fmt.Fprintf(w, "%s\t%s\t%s\t%s\t", i.Name, i.PhaseText, updated, i.UID)
		talos, kubernetes := i.Changing.Describe(i.Talos, i.Kubernetes)
		for _, cell := range []string{
			talos, string(i.TalosSupport), kubernetes, cmp.Or(i.KubernetesSupportEnds, string(i.KubernetesSupport)), LabelsText(i.Labels), string(i.State),
		} {
			fmt.Fprintf(w, "%s\t", phrase.Printable(cmp.Or(cell, "-")))
		}
		texts := phrase.NonEmpty(i.Problem)
		for n := 0; i.State == report.Degraded && n < len(i.Notes); n++ {
			texts = append(texts, i.Notes[n].String())
		}
		fmt.Fprintln(w, phrase.Printable(strings.Join(texts, " | ")))
	}
	return w.Flush()
}

// LabelsText writes labels as a selector for them.
func LabelsText(all map[string]string) string { return labels.Set(all).String() }

// PrintBehind says why each cluster is behind.
func PrintBehind(out io.Writer, items []clusterview.ListedCluster) {
	for _, i := range items {
		if len(i.Behind) > 0 {
			fmt.Fprintf(out, "\n%s:\n", i.Name)
		}
		for _, l := range i.Behind {
			fmt.Fprintf(out, "  %s\n", phrase.Printable(l.What))
		}
	}
}
