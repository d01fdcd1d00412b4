package cloudscale

import (
	"context"

	sdk "github.com/cloudscale-ch/cloudscale-go-sdk/v8"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/model/cluster"
)

// olderServers lists the servers of a cluster whose tags have the older keys. Callers that wait for the rate limit
// share the request.
func (a *account) olderServers(ctx context.Context, uid string) ([]sdk.Server, error) {
	out, err := listKey(ctx, a.calls, "servers", a.sdk.Servers, cluster.TagCluster, uid)
	if err == nil || fault.Is(err, fault.Invalid) {
		a.noOlder.Store(uid, len(out) == 0)
	}
	return out, err
}

// serversOfCluster lists all servers of a cluster, or most of them for cloud.ForComparison.
func (a *account) serversOfCluster(ctx context.Context, uid string) (all []sdk.Server, err error) {
	if none, _ := a.noOlder.Load(uid); none != true || !cloud.IsComparison(ctx) {
		all, err = a.olderServers(ctx, uid)
	}
	return withNewer(ctx, a.calls, "servers", a.sdk.Servers, cluster.TagCluster, uid, all, err)
}
