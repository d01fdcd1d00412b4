package preset

import (
	"bytes"
	"embed"

	"github.com/ichor-project/ichor/internal/cluster"
)

//go:embed controllers/*.yaml
var controllers embed.FS

// cloudscaleReference names the variable that the tools of cloudscale.ch read, too.
const cloudscaleReference = "env:CLOUDSCALE_API_TOKEN"

// Cloud is what a cluster on one cloud gets when its spec leaves it out.
type Cloud struct {
	// Credentials and CIDR are the defaults of spec.cloud.credentials and spec.network.cidr.
	Credentials, CIDR string
	// Secret is where the cloud controller manager reads the cloud's credentials, without From. It is zero if the controller
	// needs none.
	Secret cluster.KubeSecret

	name string
	// releases are those of the cloud controller manager, oldest first.
	releases []release
}

// release is the tag of a controller's image, with the first minor version of Kubernetes that gets it.
type release struct{ kubernetes, tag string }

// CloudNamed returns the defaults for a cloud; ok is false if it has none.
//
// AWS releases its controller for each minor version of Kubernetes (KEP-1771); the tags are those of registry.k8s.io, which
// kubernetes/k8s.io lists. A controller must not be newer than the API server (Kubernetes, version skew policy). One release of
// cloudscale.ch's controller serves all versions (its README, "Kubernetes Support Policy").
func CloudNamed(name string) (k Cloud, ok bool) {
	k, ok = map[string]Cloud{
		"aws": {
			Credentials: "chain:", CIDR: "10.200.0.0/16",
			releases: []release{
				{"v1.31", "v1.31.9"},
				{"v1.32", "v1.32.8"},
				{"v1.33", "v1.33.4"},
				{"v1.34", "v1.34.3"},
				{"v1.35", "v1.35.2"},
				{"v1.36", "v1.36.1"},
				{"v1.37", "v1.37.0"},
			},
		},
		"cloudscale": {
			Credentials: cloudscaleReference, CIDR: "10.200.0.0/24",
			Secret:   cluster.KubeSecret{Namespace: "kube-system", Name: "cloudscale", Key: "access-token"},
			releases: []release{{"v1.31", "1.3.0"}},
		},
	}[name]
	k.name = name
	return k, ok
}

// Controller returns the manifest of the cloud controller manager for a minor version of Kubernetes, such as "v1.36".
func (k Cloud) Controller(kubernetes string) []byte {
	body, err := controllers.ReadFile("controllers/" + k.name + ".yaml")
	if err != nil {
		panic("preset: " + err.Error()) // a test reads all
	}
	tag := k.releases[0].tag
	for _, r := range k.releases {
		if r.kubernetes <= kubernetes { // minors have two digits
			tag = r.tag
		}
	}
	return bytes.ReplaceAll(body, []byte("CONTROLLER_VERSION"), []byte(tag))
}
