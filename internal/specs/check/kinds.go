package check

import (
	"slices"
	"strings"
)

// builtInGroups are the API groups that Kubernetes serves itself, beside the core group.
var builtInGroups = strings.Fields(`admissionregistration.k8s.io apiextensions.k8s.io apiregistration.k8s.io apps authentication.k8s.io
	authorization.k8s.io autoscaling batch certificates.k8s.io coordination.k8s.io discovery.k8s.io events.k8s.io flowcontrol.apiserver.k8s.io
	internal.apiserver.k8s.io networking.k8s.io node.k8s.io policy rbac.authorization.k8s.io resource.k8s.io scheduling.k8s.io storage.k8s.io
	storagemigration.k8s.io`)

// CustomKinds returns the kinds of a manifest's objects that are in no API group of Kubernetes, sorted and written as APIs writes them.
func CustomKinds(manifest []byte) []string {
	objects, _ := Objects(manifest) // an error is reported elsewhere
	var out []string
	for _, o := range objects {
		if group, _, named := strings.Cut(o.APIVersion, "/"); named && !slices.Contains(builtInGroups, group) {
			out = append(out, o.APIVersion+"/"+o.Kind)
		}
	}
	slices.Sort(out)
	return slices.Compact(out)
}
