package controller

import (
	"strconv"

	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/clients/kube"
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

// tryAgain returns the command that sets retry to a number that is neither its value nor the last one that was handled.
func tryAgain(o *kube.ClusterObject, is found) remedy.Remedy {
	has, _ := strconv.ParseInt(o.Annotations[retry], 10, 64) // other texts count as 0
	handled, _ := strconv.ParseInt(is.retried, 10, 64)
	return remedy.RetryObject(o.Namespace, o.Name, max(has, handled, 0)+1)
}
