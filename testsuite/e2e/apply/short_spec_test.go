//go:build systems

package apply

import (
	"slices"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/e2e"
)

// shortSpec removes the cloud controller manager, its Secret, the credentials and the range of the network from the file. The
// built-in controller takes over the objects, and nothing else changes.
func shortSpec(e *e2e.Edited) {
	controller := func() metav1.Object {
		set, err := e.Kube(changed).AppsV1().DaemonSets("kube-system").Get(e.T.Context(), e.Provider.Name+"-cloud-controller-manager", metav1.GetOptions{})
		if err != nil {
			e.T.Fatal(err)
		}
		return set
	}
	before, machines, boots := controller(), e.MachinesOf(changed), e.AllBoots(changed)
	e.Edit(func(s *cluster.Spec) {
		s.Manifests = slices.DeleteFunc(slices.Clone(s.Manifests), func(m cluster.Manifest) bool { return m.Name == e.Provider.Name+"-ccm" })
		s.Secrets, s.Cloud.Credentials, s.Network.CIDR = nil, "", ""
	})
	e.Apply([]string{"spec.manifests[cloud-controller-manager] is new: built-in for Kubernetes"}, "--prune")
	if now := controller(); now.GetUID() != before.GetUID() || now.GetDeletionTimestamp() != nil {
		e.T.Error("the controller was deleted")
	}
	e.WantNothingToDo()
	e.WantKept(machines, boots)
}
