package machinecmd

import (
	"fmt"

	"github.com/spf13/cobra"

	"github.com/ichor-project/ichor/internal/service/ops"
	"github.com/ichor-project/ichor/starter/cli"
)

func newMachinesAllowReset(a *cli.App) *cobra.Command {
	c := &cobra.Command{
		Use:   "allow-reset NAME MACHINE",
		Short: "Allow a reset that loses a volume or a machine",
		Long: `allow-reset stores your consent to the next reset of a machine of the cluster NAME, and resets
nothing itself. Ichor refuses a reset that destroys a user volume, or after which it could not
find or take the machine again. The refusal prints the flags to use.

The consent holds for one reset, whoever asks for it: a command, a Git source, repair or the
autoscaler. It adds to an earlier one, and lasts until that reset or --revoke.

JSON: cluster, node and consent, with lose, retire and sameAddress.`,
		Example: `  ichor machines allow-reset home node3 --lose u-data`,
		Args:    cobra.ExactArgs(2),
	}
	var r ops.AllowResetRequest
	c.Flags().StringSliceVar(&r.Consent.Lose, "lose", nil, "a volume whose data may be lost, such as u-data; repeatable")
	c.Flags().BoolVar(&r.Consent.Retire, "retire", false, "reset it even if Ichor cannot find or take it again")
	c.Flags().BoolVar(&r.Consent.SameAddress, "same-address", false, "confirm that DHCP gives it the address that is static in its config")
	c.Flags().BoolVar(&r.Revoke, "revoke", false, "withdraw the consent")
	c.RunE = func(cmd *cobra.Command, args []string) error {
		r.Cluster, r.Node = args[0], args[1]
		out, err := cli.Invoke(cmd.Context(), a.Terminal, a.Runs.Operations(), ops.AllowReset, r)
		switch {
		case err != nil:
			return err
		case a.IsJSON():
			return a.PrintJSON(out)
		}
		fmt.Fprintf(a.Out, "Machine %s of cluster %q: %s.\n", out.Node, out.Cluster, out.Consent)
		return nil
	}
	return c
}
