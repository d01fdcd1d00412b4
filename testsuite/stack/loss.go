package stack

import (
	"context"
	"errors"
	"path/filepath"

	"github.com/ichor-project/ichor/internal/secrets/store"
)

// AcceptLoss declines the mirror and the recovery key of a store, as a person does who only tries Ichor. It keeps a mirror that is set.
func AcceptLoss(ctx context.Context, st *store.Store) error {
	m, err := st.Mirror().Status(ctx)
	if err == nil && m.Missing() {
		err = st.Mirror().Decline(ctx)
	}
	return errors.Join(err, store.RecoveryKeyOf(st).Settle(ctx, store.KeyDeclined))
}

// AcceptLoss does so for the store of the stack, if there is one. StartWorker calls it.
func (s *Stack) AcceptLoss(ctx context.Context) error {
	st, err := store.Open(ctx, store.Options{URL: "file://" + filepath.Join(s.opts.Dir, "store")})
	if errors.Is(err, store.ErrNoStore) {
		return nil
	}
	if err != nil {
		return err
	}
	return errors.Join(AcceptLoss(ctx, st), st.Close())
}
