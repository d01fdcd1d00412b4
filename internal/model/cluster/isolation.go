package cluster

import "cmp"

// Values of Network.PodMetadata and of ControlPlane.Namespaces. A recorded spec without one is of a cluster that lacks the protection.
const (
	PodMetadataDeny      = "deny"
	PodMetadataAllow     = "allow"
	NamespacesPrivileged = "privileged"
	NamespacesAll        = "all"
)

// ControlPlaneRole is the key of the label of control planes, and of the taint of dedicated ones.
const ControlPlaneRole = "node-role.kubernetes.io/control-plane"

// WithIsolation returns the spec with the defaults of the fields that keep pods from the cluster's keys, where they apply.
func (s Spec) WithIsolation() Spec {
	if !s.Cloud.HasPool() {
		s.Network.PodMetadata = cmp.Or(s.Network.PodMetadata, PodMetadataDeny)
	}
	if !s.Talos.IsPlain() {
		s.ControlPlane.Namespaces = cmp.Or(s.ControlPlane.Namespaces, NamespacesPrivileged)
	}
	return s
}

// HasIsolation reports whether the spec has one of these fields.
func (s Spec) HasIsolation() bool {
	return s.Network.PodMetadata != "" || s.ControlPlane.Namespaces != ""
}

// DeniesMetadata reports whether pods are kept from the cloud's metadata service.
func (n Network) DeniesMetadata() bool { return n.PodMetadata == PodMetadataDeny }

// WithoutIsolation returns the cluster as a release without these fields has read its file.
func (c Cluster) WithoutIsolation() Cluster {
	c.Spec.Network.PodMetadata, c.Spec.ControlPlane.Namespaces, c.Spec.IAM = "", "", IAM{}
	return c
}

// PodSecurity says which namespaces the API server takes for privileged, beside those with that label.
type PodSecurity struct {
	// Exempt ones are privileged whatever their label is.
	Exempt []string
	// Enforces is false if those without a label are privileged.
	Enforces bool
}
