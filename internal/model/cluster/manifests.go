package cluster

import (
	"slices"
	"strings"
)

// FormerManifests returns the manifests that a cluster had and another spec lacks, each content once. Their objects may still be in
// the cluster.
func FormerManifests(rec Record, spec Spec) []Manifest {
	var out []Manifest
	for _, m := range slices.Concat(rec.Former.Manifests, rec.Spec.Manifests) {
		same := func(o Manifest) bool { return o.SHA256 == m.SHA256 }
		if !slices.ContainsFunc(spec.Manifests, same) && !slices.ContainsFunc(out, same) {
			out = append(out, m)
		}
	}
	return out
}

// keptKinds are never deleted with the manifest that had them: all that they contain would go, too.
var keptKinds = []string{"Namespace", "CustomResourceDefinition", "PersistentVolume", "PersistentVolumeClaim"}

// IsKeptKind reports whether objects of a kind stay when the manifest that had them is removed.
func IsKeptKind(kind string) bool { return slices.Contains(keptKinds, kind) }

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
