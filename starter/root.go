package starter

import (
	"fmt"

	"github.com/spf13/cobra"

	"github.com/ichor-project/ichor/internal/base/build"
	"github.com/ichor-project/ichor/starter/accesscmd"
	"github.com/ichor-project/ichor/starter/changecmd"
	"github.com/ichor-project/ichor/starter/cli"
	"github.com/ichor-project/ichor/starter/exportcmd"
	"github.com/ichor-project/ichor/starter/importcmd"
	"github.com/ichor-project/ichor/starter/initcmd"
	"github.com/ichor-project/ichor/starter/localcmd"
	"github.com/ichor-project/ichor/starter/machinecmd"
	"github.com/ichor-project/ichor/starter/nodecmd"
	"github.com/ichor-project/ichor/starter/plancmd"
	"github.com/ichor-project/ichor/starter/sourcecmd"
	"github.com/ichor-project/ichor/starter/speccmd"
)

// newRoot builds the command tree.
func newRoot(a *cli.App) *cobra.Command {
	root := &cobra.Command{
		Use:   "ichor",
		Short: "Create and manage Talos clusters",
		Long: `ichor creates and manages Talos clusters. One file describes a cluster. Operations run as
Temporal workflows, so they continue after a crash or Ctrl-C.

Settings come from flags, then ICHOR_* variables, then the configuration file. Temporal's
address, namespace and TLS are configured as for the temporal CLI. After ichor login,
commands use that server instead of Temporal and the store.

Exit codes: 0 done, 1 failed, 2 usage, 3 invalid spec or request, 4 conflict, locked or
paused, 5 no such cluster or group, 6 unavailable, 7 no answer (the request may still be
applied), 130 interrupted (the operation continues).`,
		Version:       build.Version(),
		SilenceErrors: true,
		SilenceUsage:  true,
		Args:          cobra.NoArgs,
		RunE:          func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
	}
	resolve := a.Config.AddFlags(root.PersistentFlags())
	root.PersistentPreRunE = func(cmd *cobra.Command, _ []string) error {
		err := resolve(a.Getenv)
		if err == nil && a.Config.Output == cli.OutputMarkdown && cmd.CommandPath() != "ichor plan" {
			return cli.UsageError{Err: fmt.Errorf("output: only ichor plan prints markdown; use -o text or -o json with %s", cmd.CommandPath())}
		}
		if err != nil {
			return err
		}
		return cli.ChooseRoute(a, cmd)
	}
	groupCommandsInHelp(root)
	root.CompletionOptions.HiddenDefaultCmd = true
	root.AddCommand(
		localcmd.NewDoctor(a), speccmd.NewValidate(a), speccmd.NewCompare(a), plancmd.NewPlan(a), changecmd.NewApply(a), changecmd.NewProvision(a),
		speccmd.NewSpec(a), newStatus(a), newWatch(a), newResume(a), newList(a),
		newGroups(a), newGroup(a), newScale(a), newPause(a),
		changecmd.NewUpgrade(a), newApprove(a), newSkipNode(a), newCancel(a), newRollback(a), newReplace(a),
		newBackup(a), newBackups(a), newRestore(a), newRecover(a), newUnprotect(a), newRotate(a), newNotify(a),
		accesscmd.NewKubeconfig(a), accesscmd.NewTalosconfig(a), newDelete(a), sourcecmd.NewSource(a), sourcecmd.NewFleet(a), localcmd.NewStore(a),
		localcmd.NewCodecServer(a), speccmd.NewAddons(a),
	)
	root.AddCommand(localcmd.NewUp(a), localcmd.NewDown(a), localcmd.NewConsole(a), initcmd.NewInit(a), machinecmd.NewMachines(a), exportcmd.NewExport(a),
		importcmd.NewImport(a), localcmd.NewServer(a))
	root.AddCommand(accesscmd.NewAudit(a), nodecmd.NewLogs(a), nodecmd.NewSupport(a))
	root.AddCommand(accesscmd.NewLogin(a), accesscmd.NewLogout(a), accesscmd.NewCredential(a), accesscmd.NewAccess(a), accesscmd.NewToken(a))
	return root
}
