package starter

import (
	"errors"
	"fmt"
	"slices"

	"github.com/spf13/cobra"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/service/ops"
	"github.com/ichor-project/ichor/starter/cli"
	"github.com/ichor-project/ichor/workflows/api"
)

func newRotate(a *cli.App) *cobra.Command {
	c := &cobra.Command{
		Use:   "rotate NAME [SECRET...]",
		Short: "Rotate a cluster's CAs and keys",
		Long: `rotate revokes leaked credentials by replacing a cluster's secrets, without reboots. By
default it rotates all secrets that the Talos version and machine configs allow. If you name
a secret that cannot be rotated, rotate exits with 3. The secrets, in rotation order:

  talos-ca             signs talosconfigs and machine API certificates
  kubernetes-ca        signs kubeconfigs and Kubernetes certificates
  aggregator-ca        signs front-proxy certificates
  service-account-key  signs service account tokens
  bootstrap-token      lets kubelets join
  machine-token        lets worker nodes request machine API certificates
  encryption-key       encrypts Secrets in etcd

Nodes first accept the new secret, then use it, and finally drop the old one. Each phase is
verified on every node. The confirmation and the result list the secrets that are not
rotated.

A new kubernetes-ca or service-account-key restarts the workloads that may use the
Kubernetes API. Old service account tokens stay in use for about an hour; --old-tokens
shortens that.

Upgrades and restores cannot run during a rotation. After a failure or ichor cancel, rotate
prints the command that continues it.`,
		Example: `  ichor rotate demo kubernetes-ca
  ichor rotate demo talos-ca kubernetes-ca --yes`,
		Args: cobra.MinimumNArgs(1),
	}
	old := c.Flags().Duration("old-tokens", 0, "how long old service account tokens stay valid (default: until no pod uses one)")
	pause := c.Flags().Bool("pause-before-signing", false, "wait for ichor resume before signing with the new service-account-key")
	lockOut := c.Flags().Bool("lock-out-other-nodes", false, "rotate even if this locks out nodes that belong to no node group")
	first := c.Flags().Bool("control-planes-first", false, "continue an interrupted machine-token rotation even if worker nodes are unreachable")
	yes := c.Flags().BoolP("yes", "y", false, "skip confirmation; required without a terminal")
	detach := c.Flags().Bool("detach", false, "start the operation and return")
	c.RunE = func(cmd *cobra.Command, args []string) error {
		name, in := args[0], api.RotateInput{Cluster: args[0], PauseBeforeSigning: *pause, LockOutOtherNodes: *lockOut, ControlPlanesFirst: *first}
		for _, s := range args[1:] {
			secret := cluster.SecretName(s)
			if !slices.Contains(cluster.SecretNames(), secret) {
				return cli.UsageError{Err: fmt.Errorf("there is no secret %q; the secrets are %s", s, ops.SecretNames(cluster.SecretNames()))}
			}
			in.Secrets = append(in.Secrets, secret)
		}
		if cmd.Flags().Changed("old-tokens") {
			d := cluster.Duration(*old)
			if d < 0 {
				return cli.UsageError{Err: errors.New("--old-tokens must not be negative")}
			}
			in.OldTokens = &d
		}
		via, r := a.Runs.Operations(), ops.RotateRequest{ClusterRequest: ops.ClusterRequest{Cluster: name}, Input: in}
		if !*yes {
			p, err := cli.Invoke(cmd.Context(), a.Terminal, via, ops.DescribeRotation, r)
			if err != nil {
				return err
			}
			if err := a.Confirmed("rotate secrets of cluster "+name, p.Text, name); err != nil {
				return err
			}
			r.Seen = p.Seen
		}
		return repair(cmd.Context(), a, ops.Rotate, r, *detach)
	}
	return c
}
