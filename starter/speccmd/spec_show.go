package speccmd

import (
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"strconv"
	"strings"
	"text/tabwriter"

	"github.com/spf13/cobra"

	"github.com/ichor-project/ichor/internal/base/phrase"
	"github.com/ichor-project/ichor/internal/model/cluster/decode"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/internal/specs/specfile"
	"github.com/ichor-project/ichor/starter/cli"
	"github.com/ichor-project/ichor/starter/show"
)

func newSpecShow(a *cli.App) *cobra.Command {
	c := &cobra.Command{
		Use:   "show -f FILE",
		Short: "Print each value of a spec with the file and line that set it",
		Long: `show merges a spec with its bases, and prints each value with its origin: a file and line, or
default. It does not check the values, expand presets or download anything. Paths of documents
are relative to FILE. Inline documents and the queries of URLs are hidden.

JSON: values (field, value, and file and line, or default) and warnings.`,
		Args: cobra.NoArgs,
	}
	file := cli.FileFlag(c)
	c.RunE = func(cmd *cobra.Command, _ []string) error {
		data, err := a.OpenSpec(*file)
		if err != nil {
			return err
		}
		values, found, err := specfile.Origins(cmd.Context(), a.Store.SpecReader(cli.FilesOf(*file)), data)
		if err != nil {
			return err
		}
		for i, v := range values {
			if !v.Default {
				values[i].File = cmp.Or(v.File, *file)
			}
		}
		warnings := cli.AsRefusals(found)
		if a.IsJSON() {
			return a.PrintJSON(struct {
				Values   []decode.Origin `json:"values"`
				Warnings []plan.Refusal  `json:"warnings,omitempty"`
			}{values, warnings})
		}
		err = printOrigins(a.Out, values)
		show.PrintRefusals(a.Out, "Warnings", warnings)
		return err
	}
	return c
}

// printOrigins prints the values last, since they may be long.
func printOrigins(out io.Writer, values []decode.Origin) error {
	w := tabwriter.NewWriter(out, 0, 4, 2, ' ', 0)
	fmt.Fprintln(w, "FIELD\tORIGIN\tVALUE")
	for _, v := range values {
		origin := "default"
		if !v.Default {
			origin = v.File + ":" + strconv.Itoa(v.Line)
		}
		var text strings.Builder
		enc := json.NewEncoder(&text)
		enc.SetEscapeHTML(false)
		if err := enc.Encode(v.Value); err != nil {
			return err
		}
		value := strings.TrimSpace(text.String())
		if plain, err := strconv.Unquote(value); err == nil && plain != "" {
			value = plain
		}
		fmt.Fprintf(w, "%s\t%s\t%s\n", phrase.Printable(v.Field), phrase.Printable(origin), phrase.Printable(value))
	}
	return w.Flush()
}
