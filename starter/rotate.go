package starter

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/ichor-project/ichor/internal/cluster"
	"github.com/ichor-project/ichor/internal/plan"
	"github.com/ichor-project/ichor/workflows/api"
)

func newRotate(a *app) *cobra.Command {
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
		what := "all CAs and keys that can be rotated"
		for _, s := range args[1:] {
			secret := cluster.SecretName(s)
			if !slices.Contains(cluster.SecretNames(), secret) {
				return usageError{fmt.Errorf("there is no secret %q; the secrets are %s", s, secretNames(cluster.SecretNames()))}
			}
			in.Secrets = append(in.Secrets, secret)
			what = strings.Join(args[1:], ", ")
		}
		if cmd.Flags().Changed("old-tokens") {
			d := cluster.Duration(*old)
			if d < 0 {
				return usageError{errors.New("--old-tokens must not be negative")}
			}
			in.OldTokens = &d
		}
		if !*yes {
			if err := a.confirmRotation(cmd.Context(), in); err != nil {
				return err
			}
		}
		return a.repair(cmd.Context(), name, name, api.TypeRotateSecrets, name+": rotate "+what, in, *detach)
	}
	return c
}

// confirmRotation asks, and says what stays open with the contract of the cluster.
func (a *app) confirmRotation(ctx context.Context, in api.RotateInput) error {
	if err := validName(in.Cluster); err != nil {
		return err
	}
	st, rec, err := a.store.openRecord(ctx, in.Cluster)
	if err != nil {
		return err
	}
	_ = st.Close() // nothing is buffered
	var replaced []cluster.SecretName
	refusals := map[string]string{}
	for _, name := range cluster.SecretNames() {
		switch why := plan.NotRotatable(rec.Pinned, name); {
		case why != "":
			refusals[string(name)] = "\n    It cannot be replaced: " + why
		case len(in.Secrets) == 0 || slices.Contains(in.Secrets, name):
			replaced = append(replaced, name)
		}
	}
	var text strings.Builder
	fmt.Fprintf(&text, "This replaces %s of cluster %q, except what a config patch sets. Credentials signed by the old ones stop working.\n",
		cmp.Or(secretNames(replaced), "no secret"), in.Cluster)
	text.WriteString("These are not replaced, so anyone who has a copy can still use them:\n")
	for _, e := range plan.Exposures(replaced) {
		fmt.Fprintf(&text, "  %s: %s%s\n", e.Name, e.Allows, refusals[e.Name])
	}
	return a.confirmed("rotate secrets of cluster "+in.Cluster, text.String()+"The cluster keeps running.", in.Cluster)
}

func secretNames(names []cluster.SecretName) string {
	var out []string
	for _, s := range names {
		out = append(out, string(s))
	}
	return strings.Join(out, ", ")
}
