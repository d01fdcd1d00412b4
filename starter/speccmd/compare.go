package speccmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"regexp"
	"strings"

	"github.com/spf13/cobra"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/base/phrase"
	"github.com/ichor-project/ichor/internal/service/ops/report"
	"github.com/ichor-project/ichor/internal/specs/compare"
	"github.com/ichor-project/ichor/starter/cli"
)

// NewCompare returns the command compare.
func NewCompare(a *cli.App) *cobra.Command {
	c := &cobra.Command{
		Use:        "compare FILE FILE",
		SuggestFor: []string{"diff-clouds"},
		Short:      "Compare two specs, for example for two clouds",
		Long: `compare renders the machine configs of two specs offline and classifies each difference:
cloud-specific, set in the specs, or unexplained (a bug in Ichor).

Exit codes: 1 if any difference is not cloud-specific, 3 if a file is invalid.

One file may be - for standard input. Node groups and manifests are matched by name; cluster
names are ignored. Values that only a running cluster has, such as the PKI, are replaced by
placeholders. Fields that may contain secrets are compared but not shown.

JSON: a, b, compared, differences (class, nodes, field, a, b, because, why), standIns,
notCompared, and the counts cloud, file and unexplained.`,
		Args: cobra.ExactArgs(2),
	}
	c.RunE = func(cmd *cobra.Command, args []string) error { return compareSpecs(cmd.Context(), a, args[0], args[1]) }
	return c
}

func compareSpecs(ctx context.Context, a *cli.App, files ...string) error {
	if files[0] == "-" && files[1] == "-" {
		return cli.UsageError{Err: errors.New("only one of the two can be standard input")}
	}
	var sides []compare.File
	var bad cli.BadFiles
	for _, name := range files {
		l, err := a.LoadSpec(ctx, name)
		if err != nil {
			bad = append(bad, cli.BadFile{File: a.SpecName(), Err: err})
			continue
		}
		sides = append(sides, compare.File{Name: a.SpecName(), Cluster: l.Cluster, Bodies: l.Documents})
	}
	if len(bad) > 0 {
		return bad
	}
	r, err := compare.Compare(sides[0], sides[1])
	if fault.Is(err, fault.Invalid) {
		return &report.RunError{Kind: fault.Invalid, Message: err.Error()}
	}
	if err != nil {
		return err
	}
	if a.IsJSON() {
		err = a.PrintJSON(struct {
			compare.Result
			Cloud       int `json:"cloud"`
			File        int `json:"file"`
			Unexplained int `json:"unexplained"`
		}{r, r.Count(compare.Forced), r.Count(compare.Asked), r.Count(compare.Unexplained)})
	} else {
		printComparison(a.Out, r)
	}
	if err != nil {
		return err
	}
	return verdict(r)
}

// verdict returns an error if there are differences that the clouds do not require.
func verdict(r compare.Result) error {
	if n := r.Count(compare.Unexplained); n > 0 {
		return &report.RunError{Message: fmt.Sprintf("%s differ although neither the clouds nor the files require it; this is a bug in Ichor, please report it",
			phrase.Count(n, "field"))}
	}
	if n := r.Count(compare.Asked); n > 0 {
		return &report.RunError{Message: fmt.Sprintf("%s and %s specify different clusters: %s", r.A.File, r.B.File, phrase.Count(n, "difference"))}
	}
	return nil
}

func printComparison(out io.Writer, r compare.Result) {
	for i, s := range []compare.Side{r.A, r.B} {
		fmt.Fprintf(out, "%c %s: cluster %s on %s, zone %s; Talos %s, config contract %s, Kubernetes %s\n",
			"-+"[i], s.File, s.Cluster, s.Provider, s.Zone, s.Talos, s.Contract, s.Kubernetes)
	}
	for _, part := range []struct {
		class compare.Class
		title string
	}{
		{compare.Forced, "Required by the clouds"},
		{compare.Asked, "Specified by the files"},
		{compare.Unexplained, "Unexplained"},
	} {
		if list := r.Of(part.class); len(list) > 0 {
			fmt.Fprintf(out, "\n%s (%d)\n", part.title, len(list))
			printDifferences(out, list)
		}
	}
	fmt.Fprintln(out)
	for _, c := range r.Compared {
		fmt.Fprintf(out, "Machine config of %s: %d of %d fields are the same\n", c.Nodes, c.Same, c.Fields)
	}
	for _, s := range r.Placeholders {
		fmt.Fprintf(out, "Replaced by a placeholder: %s\n", s)
	}
	for _, s := range r.NotCompared {
		fmt.Fprintf(out, "Not compared: %s\n", s)
	}
}

// maxFieldsPerReason is how many machine config fields are listed that have one reason:
// another version changes a hundred.
const maxFieldsPerReason = 12

// printDifferences groups differences by their reasons, in the order of the first of
// each.
func printDifferences(out io.Writer, list []compare.Difference) {
	groups := map[string][]compare.Difference{}
	var order []string
	for _, d := range list {
		why := reason(d)
		if _, known := groups[why]; !known {
			order = append(order, why)
		}
		groups[why] = append(groups[why], d)
	}
	for _, why := range order {
		fmt.Fprintf(out, "  %s:\n", why)
		for i, d := range groups[why] {
			if i == maxFieldsPerReason && len(d.Because) > 0 {
				fmt.Fprintf(out, "    and %s more; -o json has them all\n", phrase.Count(len(groups[why])-i, "field"))
				break
			}
			printDifference(out, d)
		}
	}
}

func printDifference(out io.Writer, d compare.Difference) {
	field := d.Field
	if len(d.Nodes) > 0 {
		field += " (" + strings.Join(d.Nodes, ", ") + ")"
	}
	left, right := brief(d.A), brief(d.B)
	if len(left)+len(right) <= 60 {
		fmt.Fprintf(out, "    %s: %s -> %s\n", field, left, right)
		return
	}
	fmt.Fprintf(out, "    %s:\n      - %s\n      + %s\n", field, left, right)
}

// reason is why there is a difference, on one line.
func reason(d compare.Difference) string {
	parts := d.Why
	if len(d.Because) > 0 {
		parts = append([]string{"because of " + strings.Join(d.Because, ", ")}, parts...)
	}
	if len(parts) == 0 {
		return "different values in the files"
	}
	return strings.Join(parts, "; ")
}

// digits are those of a schematic; the first twelve are shown, as everywhere.
var digits = regexp.MustCompile(`[0-9a-f]{64}`)

func brief(s *string) string {
	if s == nil {
		return "(nothing)"
	}
	return phrase.Printable(digits.ReplaceAllStringFunc(*s, phrase.Short))
}
