package starter

import (
	"github.com/spf13/cobra"

	"github.com/ichor-project/ichor/starter/cli"
)

// newSnapshot is the name of backup in older releases.
func newSnapshot(a *cli.App) *cobra.Command {
	return cli.OlderCommand(&cobra.Command{
		Use:   "snapshot NAME",
		Short: "Older name of ichor backup",
		Long:  `snapshot does the same as ichor backup, and prints the same.`,
		Args:  cobra.ExactArgs(1),
		RunE:  func(cmd *cobra.Command, args []string) error { return backUp(cmd.Context(), a, args[0]) },
	}, "backup")
}
