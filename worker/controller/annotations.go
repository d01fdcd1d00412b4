package controller

import (
	"fmt"

	"github.com/ichor-project/ichor/internal/kube"
)

// Annotations of Cluster objects with which people stop and resume changes.
const (
	// suspend with "true" lets no operation on the cluster begin.
	suspend = "ichor.dev/suspend"
	// retry with a new value tries again what has failed or was cancelled.
	retry = "ichor.dev/retry"
)

// Annotations of Cluster objects with which people consent to deletions.
const (
	// removeGroups lists node groups that may be deleted, comma-separated; cluster.ControlPlaneGroup allows fewer control planes.
	removeGroups = "ichor.dev/remove-groups"
	// allowRemovals with "true" allows to delete all that the spec lacks: node groups, machines above a lower max, and
	// objects of removed manifests.
	allowRemovals = "ichor.dev/allow-removals"
	// deleteCluster with the cluster's name lets the deletion of the object delete the cluster. It is also the
	// finalizer of such objects.
	deleteCluster = "ichor.dev/delete-cluster"
)

// annotate is the beginning of the command that annotates an object. Flux takes back what other field managers have set.
func annotate(o *kube.ClusterObject) string {
	return fmt.Sprintf("kubectl -n %s annotate --overwrite --field-manager=flux-client-side-apply clusters.ichor.dev %s ", o.Namespace, o.Name)
}
