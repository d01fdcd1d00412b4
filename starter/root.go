package starter

import (
	"fmt"

	"github.com/spf13/cobra"

	"github.com/ichor-project/ichor/internal/build"
)

// newRoot builds the command tree.
func newRoot(a *app) *cobra.Command {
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
	resolve := a.cfg.addFlags(root.PersistentFlags())
	root.PersistentPreRunE = func(cmd *cobra.Command, _ []string) error {
		err := resolve(a.getenv)
		if err == nil && a.cfg.Output == outputMarkdown && cmd.CommandPath() != "ichor plan" {
			return usageError{Err: fmt.Errorf("output: only ichor plan prints markdown; use -o text or -o json with %s", cmd.CommandPath())}
		}
		if err != nil {
			return err
		}
		return chooseRoute(a, cmd)
	}
	groupCommandsInHelp(root)
	root.CompletionOptions.HiddenDefaultCmd = true
	root.AddCommand(
		newDoctor(a), newValidate(a), newCompare(a), newPlan(a), newApply(a), newProvision(a), newSpec(a), newStatus(a), newWatch(a), newResume(a), newList(a),
		newGroups(a), newGroup(a), newScale(a), newPause(a),
		newUpgrade(a), newApprove(a), newSkipNode(a), newCancel(a), newRollback(a), newReplace(a),
		newBackup(a), newBackups(a), newSnapshot(a), newRestore(a), newRecover(a), newUnprotect(a), newRotate(a), newNotify(a),
		newKubeconfig(a), newTalosconfig(a), newDelete(a), newSource(a), newFleet(a), newStore(a), newCodecServer(a), newAddons(a),
	)
	root.AddCommand(newUp(a), newDown(a), newConsole(a), newInit(a), newMachines(a), newExport(a), newImport(a), newServer(a))
	root.AddCommand(newAudit(a))
	root.AddCommand(newLogin(a), newLogout(a), newCredential(a))
	return root
}
