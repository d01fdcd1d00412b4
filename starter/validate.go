package starter

import (
	"fmt"

	"github.com/spf13/cobra"

	"github.com/ichor-project/ichor/docs/reference"
)

func newValidate(a *app) *cobra.Command {
	c := &cobra.Command{
		Use:   "validate -f FILE",
		Short: "Check a spec without Temporal or a cloud",
		Long: `validate checks a spec, including its patches and manifests, without Temporal or a cloud. It
lists every problem with its line and field. An invalid setting that the cluster already
uses causes only a warning.

It downloads the charts and documents that the spec names by URL. If a host is unreachable,
validate warns that they were not checked.`,
		Args: cobra.NoArgs,
	}
	file := fileFlag(c)
	c.RunE = func(cmd *cobra.Command, _ []string) error {
		l, err := a.checkSpec(cmd.Context(), *file, true)
		if err != nil {
			return err
		}
		warnings := warningsOf(l)
		if a.isJSON() {
			answer := map[string]any{"valid": true, "name": l.Cluster.Metadata.Name}
			if len(warnings) > 0 {
				answer["warnings"] = warnings
			}
			return a.printJSON(answer)
		}
		fmt.Fprintf(a.out, "%s is valid: cluster %q\n", a.specName(), l.Cluster.Metadata.Name)
		printRefusals(a.out, "Warnings", warnings)
		return nil
	}
	return c
}

func newSpec(a *app) *cobra.Command {
	c := &cobra.Command{Use: "spec", Short: "Publish a spec for other tools, or print the schema", Args: cobra.NoArgs}
	c.RunE = func(cmd *cobra.Command, _ []string) error { return cmd.Help() }
	c.AddCommand(newSpecPublish(a), newSpecSchema(a))
	return c
}

func newSpecPublish(a *app) *cobra.Command {
	c := &cobra.Command{
		Use:   "publish -f FILE",
		Short: "Store a spec's documents and print the workflow input",
		Long: `publish uploads a spec's documents, such as patches, to the encrypted store. It prints the
spec as JSON, with references to the uploaded documents.

Use the output to start a workflow with another tool, such as the temporal CLI:

  ichor spec publish -f demo.yaml > demo.json
  temporal workflow start --type ProvisionCluster --task-queue ichor \
    --workflow-id cluster/demo/lifecycle --fail-existing --input-file demo.json`,
		Args: cobra.NoArgs,
	}
	file := fileFlag(c)
	c.RunE = func(cmd *cobra.Command, _ []string) error {
		l, err := a.loadSpec(cmd.Context(), *file)
		if err != nil {
			return err
		}
		st, err := a.store.openOrCreateStore(cmd.Context(), true)
		if err != nil {
			return err
		}
		defer func() { _ = st.Close() }() // nothing is buffered
		published, err := publish(cmd.Context(), st, l)
		if err != nil {
			return err
		}
		return a.printJSON(published)
	}
	return c
}

func newSpecSchema(a *app) *cobra.Command {
	return &cobra.Command{
		Use:   "schema",
		Short: "Print the JSON Schema of the spec, for editors",
		Args:  cobra.NoArgs,
		RunE: func(*cobra.Command, []string) error {
			_, err := a.out.Write(reference.ClusterSchema)
			return err
		},
	}
}
