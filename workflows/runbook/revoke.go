package runbook

import (
	"strings"
	"time"

	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/activities/rotate"
	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/cluster"
)

// revokeWithin limits each part of RedoRotations. A webhook may need worker nodes that are still broken.
const revokeWithin = 3 * time.Minute

// RedoRotations does to the objects of a restored snapshot what later rotations have done. A failure must not fail the restore, so it
// returns what the result has to say, which follows a sentence.
func (l *Runbook) RedoRotations(ctx workflow.Context, revoked cluster.Revoked) string {
	return revokeAgain(ctx, l, revoked) + renewTokens(ctx, l)
}

// renewTokens asks the cluster itself, since the record does not say whether the service account key was rotated.
func renewTokens(ctx workflow.Context, l *Runbook) string {
	renewed, err := Call(ctx, &l.Caller, l.Waiting("renew tokens of service accounts", revokeWithin), A.Rotations.RenewRestoredTokens,
		rotate.RevokeAgainInput{Ref: l.Ref()})
	switch {
	case err != nil:
		return ". The tokens in Secrets of service accounts could not be checked (" + MessageOf(err) + "); if the backup is older than the " +
			"service-account-key, renew each with: " + string(remedy.RenewToken("NAMESPACE", "NAME"))
	case len(renewed) > 0:
		return ". The backup is older than the service-account-key, so these Secrets have new tokens, which their clients need: " + strings.Join(renewed, ", ")
	}
	return ""
}

// revokeAgain removes the secrets that rotations have revoked.
func revokeAgain(ctx workflow.Context, l *Runbook, revoked cluster.Revoked) string {
	if revoked.IsZero() {
		return ""
	}
	err := Do(ctx, &l.Caller, l.Waiting("revoke previous secrets", revokeWithin), A.Rotations.RevokeAgain, rotate.RevokeAgainInput{Ref: l.Ref()})
	if err == nil {
		return ""
	}
	var objects []string
	for _, id := range revoked.Tokens {
		objects = append(objects, "secret/"+cluster.TokenSecretPrefix+id)
	}
	if revoked.Authorities {
		objects = append(objects, "configmap/"+cluster.ExtensionTrust)
	}
	return ". Secrets that a rotation has revoked may be accepted again (" + MessageOf(err) + "); run: " + string(remedy.RevokeAgain(objects...))
}
