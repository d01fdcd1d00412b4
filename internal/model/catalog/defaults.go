package catalog

import (
	"strings"

	"github.com/ichor-project/ichor/internal/model/cluster"
)

// Defaults is what a cluster on one cloud gets when its spec leaves it out.
type Defaults struct {
	// Credentials and CIDR are the defaults of spec.cloud.credentials and spec.network.cidr.
	Credentials, CIDR string
	Controller        Controller
}

// Controller is the built-in cloud controller manager; zero if there is none.
type Controller struct {
	// Manifest has CONTROLLER_VERSION in place of the tag of its image.
	Manifest string
	// Releases are sorted, oldest first.
	Releases []Release
	// Secret is where it reads the cloud's credentials, without From. It is zero if it needs none.
	Secret cluster.KubeSecret
	// Files are the keys of Secret, if it needs more than the credentials as they are. The provider writes them, as a cloud.ControllerConfigurer.
	// The first has the credentials.
	Files []string
	// Check says what to check if it does not initialise a node; it may be empty.
	Check string
}

// Release is the tag of a controller's image, with the first minor version of Kubernetes that gets it.
type Release struct{ Kubernetes, Tag string }

// For returns the manifest for a minor version of Kubernetes, such as "v1.36". A controller must not be newer than the API server
// (Kubernetes, version skew policy).
func (c Controller) For(kubernetes string) []byte {
	tag := ""
	for i, r := range c.Releases {
		if i == 0 || r.Kubernetes <= kubernetes { // minors have two digits
			tag = r.Tag
		}
	}
	return []byte(strings.ReplaceAll(c.Manifest, "CONTROLLER_VERSION", tag))
}

// HasCredentials reports whether a key of a Secret is the one from which the controller reads the cloud's credentials.
func (c Controller) HasCredentials(s cluster.KubeSecret) bool {
	want := c.Secret
	if want.From = s.From; len(c.Files) > 0 {
		want.Key = c.Files[0]
	}
	return want.Name != "" && want == s
}
