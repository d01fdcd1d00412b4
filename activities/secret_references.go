package activities

import (
	"context"
	"slices"
	"strings"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/decode"
	"github.com/ichor-project/ichor/internal/secrets"
)

// CheckSecret fails if the reference of a Secret cannot be read, or is new and names a file that another tool has encrypted. One that is
// in use passes, so that it stops neither another change nor a recovery.
func CheckSecret(ctx context.Context, from secrets.Resolver, s cluster.KubeSecret, inUse []cluster.KubeSecret) error {
	value, err := from.Resolve(ctx, RefOf(s))
	if err != nil || !isFromFile(s) || slices.Contains(inUse, s) {
		return err
	}
	if why := decode.ForeignFile(value.Reveal()); why != "" {
		return fault.New(fault.Invalid, "", "%s %s", s.From, why)
	}
	return nil
}

func isFromFile(s cluster.KubeSecret) bool { return strings.HasPrefix(s.From, "file:") }

// SecretsInUse returns the Secrets of a cluster that is ready or is being recovered, if CheckSecret needs them for a spec. Errors: those of the store.
func SecretsInUse(ctx context.Context, store Store, name string, spec cluster.Spec) ([]cluster.KubeSecret, error) {
	if !slices.ContainsFunc(spec.Secrets, isFromFile) {
		return nil, nil
	}
	rec, _, err := store.Record(ctx, name)
	switch {
	case fault.Is(err, fault.NotFound):
		return nil, nil
	case err != nil || rec.Phase != cluster.PhaseReady && rec.Recovery == nil:
		return nil, err
	}
	return rec.Spec.Secrets, nil
}

// SecretName names a key of a Secret as "namespace/name#key".
func SecretName(s cluster.KubeSecret) string { return s.Namespace + "/" + s.Name + "#" + s.Key }

// RefOf returns the reference from which a Secret of a spec gets its value.
func RefOf(s cluster.KubeSecret) secrets.Ref { return secrets.Ref(s.From) }
