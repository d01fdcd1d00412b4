package rotate

import (
	"context"

	"github.com/ichor-project/ichor/activities/attempt"
	"github.com/ichor-project/ichor/internal/base/fault"
)

// EncryptSecretsResult counts the Secrets that were encrypted with another key.
type EncryptSecretsResult struct {
	Written int `json:"written"`
}

// EncryptSecrets has each Secret encrypted with the new key. It returns when the API server has found none that still needs it. Safe to repeat.
func (a *Rotations) EncryptSecrets(ctx context.Context, in RotationInput) (EncryptSecretsResult, error) {
	var out EncryptSecretsResult
	report, stop := attempt.Progress(ctx, "encrypting Secrets")
	defer stop()
	_, api, err := a.objects(ctx, in)
	if err != nil {
		return out, err
	}
	out.Written, err = api.RewriteSecrets(ctx, report)
	if fault.Is(err, fault.Invalid) { // a webhook or a policy refuses a change that changes nothing
		err = fault.New(fault.Unsafe, "encrypt Secrets", "%s; the old key stays until all are encrypted with the new one", fault.MessageOf(err))
	}
	return out, err
}
