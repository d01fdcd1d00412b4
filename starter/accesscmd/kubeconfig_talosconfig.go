package accesscmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/spf13/cobra"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/clients/talos/pki"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan/rotationplan"
	"github.com/ichor-project/ichor/internal/people/access"
	"github.com/ichor-project/ichor/internal/people/audit"
	"github.com/ichor-project/ichor/internal/people/credentials"
	"github.com/ichor-project/ichor/internal/secrets"
	"github.com/ichor-project/ichor/starter/cli"
)

// defaultTTL is a working day. To create new credentials takes a second, so they need not be valid for long.
const defaultTTL = 12 * time.Hour

// NewKubeconfig returns the command kubeconfig.
func NewKubeconfig(a *cli.App) *cobra.Command {
	return accessCommand(a, "kubeconfig NAME", "Create a kubeconfig", cluster.KubernetesCA,
		func(rec cluster.Record, access pki.Access) (secrets.Value, error) {
			if rec.Endpoint == "" {
				return secrets.Value{}, fault.New(fault.NotFound, "make the kubeconfig", "cluster %q has no endpoint yet (phase %s)", rec.Ref.Name, rec.Phase)
			}
			return pki.Kubeconfig(access, cluster.EndpointForPeople(rec))
		})
}

// NewTalosconfig returns the command talosconfig.
func NewTalosconfig(a *cli.App) *cobra.Command {
	return accessCommand(a, "talosconfig NAME", "Create a talosconfig", cluster.TalosCA,
		func(rec cluster.Record, access pki.Access) (secrets.Value, error) {
			var endpoints []string
			for _, n := range rec.ControlPlanes {
				endpoints = append(endpoints, n.Address)
			}
			if len(endpoints) == 0 {
				return secrets.Value{}, fault.New(fault.NotFound, "make the talosconfig", "cluster %q has no control plane yet (phase %s)", rec.Ref.Name,
					rec.Phase)
			}
			return pki.Talosconfig(access, endpoints, nil)
		})
}

func accessCommand(a *cli.App, use, short string, authority cluster.SecretName, mint func(cluster.Record, pki.Access) (secrets.Value, error)) *cobra.Command {
	c := &cobra.Command{
		Use:   use,
		Short: short,
		Long: short + `. With the store's key it has an administrator's credentials, which
are signed with the stored CA, without contacting Temporal or nodes. Anyone who has them
is an administrator until they expire.

After ichor login it has personal credentials of one hour, with the rights of your role. A
kubeconfig renews them by calling ichor; a talosconfig needs the role admin, and must be
created again.

With --write, the credentials become the current context of the file. Other contexts stay,
but comments do not. The name gets a number if the file uses it for credentials that are
not from Ichor, or that are valid for more than a day longer.`,
		Args: cobra.ExactArgs(1),
	}
	ttl := c.Flags().Duration("ttl", defaultTTL, "how long an administrator's credentials are valid")
	file := credentialsFile{kind: c.Name(), merge: credentials.MergeKubeconfig}
	if authority == cluster.TalosCA {
		file.merge = credentials.MergeTalosconfig
	}
	c.Flags().StringVar(&file.path, "write", "", "merge into this file (mode 0600) instead of writing to standard output")
	c.Flags().BoolVar(&file.force, "force", false, "with --write, drop unknown fields of the file, or replace a file of another kind")
	c.RunE = func(cmd *cobra.Command, args []string) error {
		if *ttl <= 0 {
			return cli.UsageError{Err: errors.New("--ttl must be positive")}
		}
		var v secrets.Value
		var err error
		if a.Config.Route.Server != nil {
			v, err = personalConfig(cmd.Context(), a, authority, args[0])
		} else {
			v, err = mintAccess(cmd.Context(), a.Store, args[0], *ttl, func(rec cluster.Record, admin pki.Access) (v secrets.Value, err error) {
				if r := rec.Rotation; r != nil && r.Secret == authority && rotationplan.SecretsOf(rotationplan.ClientPhase(*r))[0] == rotationplan.OldSecret {
					warnOfRotation(a.Err, authority)
				}
				entry := audit.Entry{Action: access.Action(cmd.Name()), Cluster: args[0], Detail: "administrator for " + ttl.String()}
				err = a.Store.Trail.Do(cmd.Context(), entry, func() error {
					v, err = mint(rec, admin)
					return err
				})
				return v, err
			})
		}
		if err != nil {
			return err
		}
		if file.path == "" {
			_, err := a.Out.Write(v.Reveal())
			return err
		}
		return file.add(v, a.Err)
	}
	return c
}

func warnOfRotation(w io.Writer, authority cluster.SecretName) {
	fmt.Fprintf(w, "The %s is being rotated. These credentials will stop working; create new ones after the rotation.\n", authority)
}

func mintAccess(
	ctx context.Context, a cli.StoreAccess, name string, ttl time.Duration, mint func(cluster.Record, pki.Access) (secrets.Value, error),
) (secrets.Value,
	error,
) {
	st, rec, err := a.OpenAnyRecord(ctx, name)
	if err != nil {
		return secrets.Value{}, err
	}
	defer func() { _ = st.Close() }() // nothing is buffered
	if rec.Pinned.Bundle == "" || rec.Phase == cluster.PhaseDeleted {
		return secrets.Value{}, fault.New(fault.NotFound, "create credentials", "the store has no CAs of cluster %q (phase %s)", name,
			rec.Phase)
	}
	bundle, err := st.GetObject(ctx, rec.Pinned.Bundle)
	if err != nil {
		return secrets.Value{}, err
	}
	return mint(rec, pki.Access{Bundle: bundle, Cluster: name, TTL: ttl, Now: time.Now()})
}
