package speccmd

import (
	"github.com/spf13/cobra"
	"sigs.k8s.io/yaml"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/starter/cli"
)

func newSpecGet(a *cli.App) *cobra.Command {
	return &cobra.Command{
		Use:   "get NAME",
		Short: "Print the recorded spec of a cluster, in place of a lost file",
		Long: `get prints the spec in a cluster's record as a file that you can edit and apply. Bases, presets
and defaults are filled in. Documents, such as patches, stay in the store, and appear as
references. Addons are pinned: to change one, write its entry anew.

It needs only the store.`,
		Example: `  ichor spec get demo > demo.yaml`,
		Args:    cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			st, rec, err := a.Store.OpenAnyRecord(cmd.Context(), args[0])
			if err != nil {
				return err
			}
			_ = st.Close() // nothing is buffered
			c := cluster.Cluster{
				APIVersion: cluster.APIVersion, Kind: cluster.Kind, Metadata: cluster.Metadata{Name: rec.Ref.Name, Labels: rec.Labels}, Spec: rec.Spec,
			}
			if a.IsJSON() {
				return a.PrintJSON(c)
			}
			text, err := yaml.Marshal(c)
			if err == nil {
				_, err = a.Out.Write(text)
			}
			return err
		},
	}
}
