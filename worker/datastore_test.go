package worker

import (
	"strings"
	"testing"

	"github.com/ichor-project/ichor/activities/etcdact"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/devcloud/talosnode"
)

// Every creation passes WaitEtcd before the cluster is ready.
func TestKineInTheImageOfEtcdEndsTheWait(t *testing.T) {
	f := newFleet(t, 1)
	f.nodes[0].Inject(talosnode.Faults{EtcdIsKine: true})
	_, err := act(t, f.etcd.WaitEtcd, etcdact.WaitEtcdInput{Ref: f.ref, Nodes: []cluster.NodeAddress{f.targets[0].Node}})
	if !fault.Is(err, fault.Invalid) || !strings.Contains(err.Error(), "server other than etcd") || !strings.Contains(err.Error(), cluster.DatastoreGuide) {
		t.Error(err)
	}
}
