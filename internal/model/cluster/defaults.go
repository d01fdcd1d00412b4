package cluster

import "cmp"

// WithDefaults returns the spec with credentials and with a range for the network that Ichor creates, where it has none. Unlike
// the defaults of Normalise, these depend on the cloud, and an existing cluster keeps its own.
func (s Spec) WithDefaults(credentials, cidr string) Spec {
	s.Cloud.Credentials = cmp.Or(s.Cloud.Credentials, credentials)
	if s.Network.Existing == nil {
		s.Network.CIDR = cmp.Or(s.Network.CIDR, cidr)
	}
	return s
}
