package activities

import (
	"context"
)

// RevokeSecret removes the old secret from the objects of the cluster, which still accept it when no node has it any more: from the authorities
// that extension API servers trust. It is called after the last step. Safe to repeat. Errors: NotYet when the time is over.
func (a *Rotations) RevokeSecret(ctx context.Context, in RotationInput) error {
	r, api, err := a.objects(ctx, in)
	if err != nil {
		return err
	}
	return poll(ctx, "revoke the old "+string(r.Secret), a.Timing.Poll, func(ctx context.Context) (bool, string, error) {
		ctx, cancel := within(ctx, objectsTimeout)
		defer cancel()
		if err := a.revokeAuthority(ctx, r, api); err != nil {
			return false, reasonOf(err), err
		}
		return true, "", nil
	})
}

func (a *Rotations) revokeAuthority(ctx context.Context, r rotating, api RotationAPI) error {
	former, err := a.Secrets.Authority(r.versions.Old, r.Secret)
	if err != nil {
		return err
	}
	current, err := a.Secrets.Authority(r.versions.New, r.Secret)
	if err != nil {
		return err
	}
	return api.ReplaceExtensionTrust(ctx, former, current)
}
