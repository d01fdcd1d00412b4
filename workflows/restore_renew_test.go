package workflows

import (
	"context"
	"slices"
	"strings"
	"testing"

	"github.com/ichor-project/ichor/activities/etcdact"
	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/model/cluster"
)

func (r *restoring) DeleteLostNodes(context.Context, etcdact.DeleteLostNodesInput) (etcdact.DeleteLostNodesResult, error) {
	return etcdact.DeleteLostNodesResult{}, r.did("forget lost nodes")
}

// The snapshot may have nodes that were removed since, and the kube-proxy of an older Kubernetes.
func TestRestoreRenewsNodesAndBootstrapManifests(t *testing.T) {
	r := newRestoring()
	r.synced = someObjects
	if out, err := r.run(t, "etcd/one"); err != nil || !slices.Contains(r.log, "forget lost nodes") || !slices.Contains(r.log, "sync ") ||
		len(r.record.Pending) > 0 {
		t.Errorf("%v, %v, due %v: %s", err, r.log, r.record.Pending, out.Message)
	}
	r = newRestoring()
	r.synced = wire.SyncBootstrapResult{Reason: "no control plane has the record's config"}
	if out, err := r.run(t, "etcd/one"); err != nil || !slices.Equal(r.record.Pending, []cluster.Work{{Kind: cluster.WorkBootstrap}}) ||
		!strings.Contains(out.Message, r.synced.Reason) {
		t.Errorf("%v, due %v: %s", err, r.record.Pending, out.Message)
	}
}
