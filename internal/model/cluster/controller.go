package cluster

import (
	"slices"
	"strings"
)

// Values of Spec.CloudControllerManager.
const (
	ControllerBuiltin = "builtin"
	ControllerNone    = "none"
)

// ControllerManifest is the name of the manifest with the built-in cloud controller manager.
const ControllerManifest = "cloud-controller-manager"

// IsBuiltin reports whether a manifest is the built-in cloud controller manager.
func (m Manifest) IsBuiltin() bool { return m.BuiltinFor != "" }

// InApplyOrder returns manifests in the order in which they are applied. The built-in cloud controller manager comes first: until
// it has initialised the nodes, no pod runs that another manifest may wait for, such as a webhook.
func InApplyOrder(list []Manifest) []Manifest {
	i := slices.IndexFunc(list, Manifest.IsBuiltin)
	if i <= 0 {
		return list
	}
	return slices.Concat(list[i:i+1], list[:i], list[i+1:])
}

func (s Spec) validateController(p *Problems) {
	if !slices.Contains([]string{"", ControllerBuiltin, ControllerNone}, s.CloudControllerManager) {
		p.Add("spec.cloudControllerManager", "must be builtin or none")
	}
	first := slices.IndexFunc(s.Manifests, Manifest.IsBuiltin)
	for i, m := range s.Manifests {
		switch field := Indexed("spec.manifests", i); {
		case !m.IsBuiltin():
		case s.CloudControllerManager == ControllerNone:
			p.Add(field, "is the built-in cloud controller manager, but spec.cloudControllerManager is none; remove one of the two")
		case i != first:
			p.Add(field+".builtinFor", "is set by Ichor, and only on one manifest; remove it")
		}
	}
}

// ShareField is the field by which a spec allows its controllers to hold the cloud credentials of another cluster.
const ShareField = "spec.cloud.shareCredentials"

// FromCloud begins the reference of a Secret that the cloud's provider writes for its controllers. A reference to credentials follows, so
// that other credentials change the Secret, too.
const FromCloud = "cloud:"

// FromOwn is FromCloud for a file with a credential of the cluster's own, which the credentials that follow create. Where the cloud
// refuses that, the file has these themselves.
const FromOwn = FromCloud + "own:"

// CloudCredentials returns the reference that follows FromCloud or FromOwn. For another Secret it returns From and false.
func (s KubeSecret) CloudCredentials() (string, bool) {
	if s.WantsOwn() {
		return strings.CutPrefix(s.From, FromOwn)
	}
	return strings.CutPrefix(s.From, FromCloud)
}

// WantsOwn reports whether the reference of a Secret begins with FromOwn.
func (s KubeSecret) WantsOwn() bool { return strings.HasPrefix(s.From, FromOwn) }

// OwnCredential is what a record has about the credential of a Secret with FromOwn. Its name and secret follow from the PKI bundle.
type OwnCredential struct {
	// InUse says that the Secret has one. Otherwise it may have the credentials that its reference names.
	InUse bool `json:"inUse,omitempty"`
	// Refusal is the reason for which the cloud has last refused one.
	Refusal string `json:"refusal,omitempty"`
	// Issuers may have credentials of the cluster. Each is recorded before its first create.
	Issuers []CredentialIssuer `json:"issuers,omitempty"`
}

// CredentialIssuer is a user of a cloud.
type CredentialIssuer struct {
	User string `json:"user"`
	// Credentials is the reference by which Ichor has last logged in as that user.
	Credentials string `json:"credentials"`
}
