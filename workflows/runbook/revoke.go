package runbook

import (
	"time"

	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/activities/rotate"
	"github.com/ichor-project/ichor/internal/cluster"
)

// revokeWithin limits RevokeAgain. A webhook may need worker nodes that are still broken.
const revokeWithin = 3 * time.Minute

// RevokeAgain keeps a restored snapshot from bringing back the secrets that rotations have revoked. A failure must not fail the restore, so it
// returns what the result has to say then, and otherwise nothing. Records of older releases have none, so that their histories need no marker.
func (l *Runbook) RevokeAgain(ctx workflow.Context, revoked cluster.Revoked) string {
	if revoked.IsZero() {
		return ""
	}
	err := Do(ctx, &l.Caller, l.Waiting("revoke previous secrets", revokeWithin), ARotations.RevokeAgain, rotate.RevokeAgainInput{Ref: l.Ref()})
	if err == nil {
		return ""
	}
	command := "kubectl -n kube-system delete --ignore-not-found"
	for _, id := range revoked.Tokens {
		command += " secret/" + cluster.TokenSecretPrefix + id
	}
	if revoked.Authorities {
		command += " configmap/" + cluster.ExtensionTrust
	}
	return ". Secrets that a rotation has revoked may be accepted again (" + MessageOf(err) + "); run: " + command
}
