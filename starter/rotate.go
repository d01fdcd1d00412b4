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
		Short: "Replace certificate authorities and keys of a cluster",
		Long: `rotate replaces secrets of a cluster while it runs, without a reboot, and shows the
progress. Afterwards all nodes refuse what the old secrets have signed. That is the only way
to make a leaked kubeconfig or talosconfig useless before it expires.

  talos-ca             signs talosconfigs and the certificates of the machine API
  kubernetes-ca        signs kubeconfigs and the certificates of Kubernetes
  aggregator-ca        signs the certificates with which API servers vouch for users
  service-account-key  signs the tokens of service accounts
  bootstrap-token      lets kubelets join
  machine-token        gets worker nodes the certificates of their machine API
  encryption-key       encrypts Kubernetes Secrets in etcd

Without SECRET, rotate replaces all that the cluster's Talos and machine configs allow. With
several, it replaces them in this order, one after the other. The question and the result name
what is not replaced, with what it leaves open.

The nodes first accept the new secret, then use it, and drop the old one last. Ichor proves
each phase on every node before the next one begins. Programs in the cluster that may use the
Kubernetes API are restarted for a new kubernetes-ca or service-account-key. Until no pod uses a token of the old
service-account-key, about an hour passes; --old-tokens shortens that.

Upgrades and restorations wait meanwhile. After a failure or ichor cancel, the command to
continue is shown. It has the names of the secrets that are left.`,
		Example: `  ichor rotate demo kubernetes-ca
  ichor rotate demo talos-ca kubernetes-ca --yes`,
		Args: cobra.MinimumNArgs(1),
	}
	old := c.Flags().Duration("old-tokens", 0, "how long tokens of the old service-account-key are still accepted; default until no pod uses one")
	pause := c.Flags().Bool("pause-before-signing", false, "wait for ichor resume before the new service-account-key signs the first token")
	lockOut := c.Flags().Bool("lock-out-other-nodes", false, "go on although nodes that are in no node group do not get the new secrets")
	first := c.Flags().Bool("control-planes-first", false, "continue a stopped replacement of machine-token although worker nodes do not answer")
	yes := c.Flags().BoolP("yes", "y", false, "do not ask for confirmation; required where standard input is no terminal")
	detach := c.Flags().Bool("detach", false, "start the workflow and return")
	c.RunE = func(cmd *cobra.Command, args []string) error {
		name, in := args[0], api.RotateInput{Cluster: args[0], PauseBeforeSigning: *pause, LockOutOtherNodes: *lockOut, ControlPlanesFirst: *first}
		what := "all certificate authorities and keys that can be replaced"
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
	st, rec, err := storeAccess{a}.openRecord(ctx, in.Cluster)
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
	fmt.Fprintf(&text, "This replaces %s of cluster %q, except what a config patch sets. All credentials that the old ones have signed end.\n",
		cmp.Or(secretNames(replaced), "no secret"), in.Cluster)
	text.WriteString("These are not replaced, and stay open to a person who has kept them:\n")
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
