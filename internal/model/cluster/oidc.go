package cluster

import "cmp"

// OIDC lets people sign in to the Kubernetes API with the ID tokens of an OpenID Connect provider.
type OIDC struct {
	// IssuerURL is the provider's https URL, as its tokens name it.
	IssuerURL string `json:"issuerURL" text:"free"`
	// ClientID is the audience that tokens must have.
	ClientID string `json:"clientID" text:"free"`
	// UsernameClaim is the claim with the name of the user; default "email".
	UsernameClaim string `json:"usernameClaim,omitempty" text:"free"`
	// GroupsClaim is the claim with the user's groups; default "groups".
	GroupsClaim string `json:"groupsClaim,omitempty" text:"free"`
	// Prefix precedes the names of users and groups in Kubernetes, so that the provider
	// cannot name those of the system; default "oidc:".
	Prefix string `json:"prefix,omitempty" text:"free"`
	// CA has the certificates of the provider's CA in PEM; by default public CAs are trusted.
	CA string `json:"ca,omitempty" text:"verbatim"`
}

// WithDefaults fills in the optional fields, unless all are empty.
func (o OIDC) WithDefaults() OIDC {
	if o != (OIDC{}) {
		o.UsernameClaim, o.GroupsClaim, o.Prefix = cmp.Or(o.UsernameClaim, "email"), cmp.Or(o.GroupsClaim, "groups"), cmp.Or(o.Prefix, "oidc:")
	}
	return o
}
