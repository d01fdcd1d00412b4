package store

import (
	"context"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/secrets"
)

const keyStateKey = "store/recovery-key"

// KeyState says whether the key of a store outlasts the machine.
type KeyState string

// States of a key. The first three are stored.
const (
	KeyUnsaved  KeyState = ""
	KeySaved    KeyState = "saved"
	KeyDeclined KeyState = "declined"
	// KeyInService is that of a key which never leaves its key service.
	KeyInService KeyState = "in a key service"
)

// RecoveryKey is the key of a store, as people keep it for the day on which the machine is lost.
type RecoveryKey struct{ store *Store }

// RecoveryKeyOf returns that of a store.
func RecoveryKeyOf(s *Store) RecoveryKey { return RecoveryKey{s} }

// State reads what people have said about it.
func (k RecoveryKey) State(ctx context.Context) (KeyState, error) {
	if !k.store.key.local {
		return KeyInService, nil
	}
	return readOptional[KeyState](ctx, k.store, keyStateKey)
}

// Settle records that a person has saved it, or declines to. Safe to repeat.
func (k RecoveryKey) Settle(ctx context.Context, state KeyState) error {
	return k.store.Sources().writeJSON(ctx, keyStateKey, state)
}

// Text returns it as a key file has it. Errors: Invalid for a key in a key service.
func (k RecoveryKey) Text() (secrets.Value, error) {
	if !k.store.key.local {
		return secrets.Value{}, fault.New(fault.Invalid, "show the recovery key", "the key %s stays in its key service; a recovery needs access to that",
			k.store.key.id)
	}
	return k.store.key.text, nil
}
