package cloudscale

import (
	"context"
	"sync"
	"time"

	sdk "github.com/cloudscale-ch/cloudscale-go-sdk/v8"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/model/cluster"
)

// olderServers remembers clusters in which no server has the older keys of tags. Only the first release sent
// them, so comparisons need not ask for them each time.
type olderServers struct {
	mu   sync.Mutex
	none map[string]time.Time // when it was read, by the cluster's uid
	now  func() time.Time     // nil means time.Now
}

// olderServersLife is how long a comparison relies on that. A worker of the first release may still run.
const olderServersLife = time.Hour

func (o *olderServers) clock() time.Time {
	if o.now == nil {
		return time.Now()
	}
	return o.now()
}

// absent reports whether the cluster had no such servers a short while ago.
func (o *olderServers) absent(uid string) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	at, known := o.none[uid]
	return known && o.clock().Sub(at) < olderServersLife
}

// read records a list that was requested at some time.
func (o *olderServers) read(uid string, at time.Time, none bool) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.none == nil {
		o.none = map[string]time.Time{}
	}
	delete(o.none, uid)
	if none {
		o.none[uid] = at
	}
}

// olderServers lists the servers of a cluster whose tags have the older keys. Callers that wait for the rate limit
// share the request.
func (a *account) olderServers(ctx context.Context, uid string) ([]sdk.Server, error) {
	began := a.older.clock()
	out, err := listKey(ctx, a.calls, "servers", a.sdk.Servers, cluster.TagCluster, uid)
	if err == nil || fault.Is(err, fault.Invalid) {
		a.older.read(uid, began, len(out) == 0)
	}
	return out, err
}

// serversOfCluster lists all servers of a cluster, or most of them for cloud.ForComparison.
func (a *account) serversOfCluster(ctx context.Context, uid string) (all []sdk.Server, err error) {
	if !cloud.IsComparison(ctx) || !a.older.absent(uid) {
		all, err = a.olderServers(ctx, uid)
	}
	return withNewer(ctx, a.calls, "servers", a.sdk.Servers, cluster.TagCluster, uid, all, err)
}
