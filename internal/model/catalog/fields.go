package catalog

import (
	"slices"

	"github.com/ichor-project/ichor/internal/model/cluster"
)

// Fields of the spec that only some clouds have.
const (
	FieldRegion           = "spec.cloud.region"
	FieldVolumeType       = "spec.cloud.volumeType"
	FieldPublicNetwork    = "spec.network.publicNetwork"
	FieldPublicAddresses  = "spec.network.publicAddresses"
	FieldNameServers      = "spec.network.nameServers"
	FieldBalancerProvider = "spec.endpoint.loadBalancer.provider"
	FieldIAM              = "spec.iam"
)

// Has reports whether the cloud has one of those fields.
func (k Cloud) Has(field string) bool { return slices.Contains(k.OwnFields, field) }

// KeepsClients reports whether nodes see the addresses of the clients of a load balancer, which may be nil.
func (k Cloud) KeepsClients(lb *cluster.LoadBalancer) bool {
	return lb != nil && slices.Contains(k.Transparent, lb.Provider)
}

// OpensNodes reports whether control planes have to accept connections to the Kubernetes API from any address: nodes reach a public load
// balancer from public addresses, which are not known in advance.
func (k Cloud) OpensNodes(lb *cluster.LoadBalancer) bool { return k.KeepsClients(lb) && !lb.Private }

// IssuerOf returns the URL that the OIDC issuer of a cluster has, if it gets one; empty on clouds without FieldIAM.
func IssuerOf(ref cluster.Ref, c cluster.Cloud) string {
	k, _ := Named(c.Provider)
	if k.Issuer == nil {
		return ""
	}
	return k.Issuer(ref.UID, k.RegionOf(c.Zone))
}
