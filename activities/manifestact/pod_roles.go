package manifestact

import (
	"context"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/activities/attempt"
	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/model/cluster"
)

// GivePodsRoles returns when new pods get the roles that the record has for their service accounts. It precedes manifests and addons.
func GivePodsRoles(ctx context.Context, api activities.KubeAPI, rec cluster.Record, timing wire.Timing) error {
	if !rec.Spec.IAM.IsSet() {
		return nil
	}
	return attempt.Poll(ctx, "apply the admission policy for roles", timing.Poll, func(ctx context.Context) (bool, string, error) {
		return true, "", api.GivePodsRoles(ctx, rec.Roles)
	})
}
