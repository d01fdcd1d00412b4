package worker

import (
	"fmt"
	"strings"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/internal/cluster"
	"github.com/ichor-project/ichor/internal/fault"
	"github.com/ichor-project/ichor/testsuite/devcloud/talosnode"
)

func TestObjectsNameNoOtherDatastore(t *testing.T) {
	w := newObjectWorld(t, allowed)
	w.created()
	w.apply(w.spec(func(s *cluster.Spec) {
		s.ControlPlane.Patches = []cluster.Source{{Inline: "cluster: {apiServer: {extraArgs: {etcd_servers: 'postgres://kine:s3cr3t@db'}}}"}}
	}))
	w.follow()
	w.wants(metav1.ConditionFalse, reasonInvalid, "spec.controlPlane.patches[0]: sets the flag etcd-servers", 1)
	if shown := fmt.Sprint(w.object.Status); strings.Contains(shown, "s3cr3t") {
		t.Errorf("the status has the password: %s", shown)
	}
}

// Every creation passes WaitEtcd before the cluster is ready.
func TestKineInTheImageOfEtcdEndsTheWait(t *testing.T) {
	f := newFleet(t, 1)
	f.nodes[0].Inject(talosnode.Faults{EtcdIsKine: true})
	_, err := act(t, f.etcd.WaitEtcd, activities.WaitEtcdInput{Ref: f.ref, Nodes: []cluster.NodeAddress{f.targets[0].Node}})
	if !fault.Is(err, fault.Invalid) || !strings.Contains(err.Error(), "server other than etcd") || !strings.Contains(err.Error(), cluster.DatastoreGuide) {
		t.Error(err)
	}
}
