package catalog

import (
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/ichor-project/ichor/internal/model/cluster/decode"
)

func TestControllerFitsKubernetes(t *testing.T) {
	for _, tc := range []struct{ cloud, kubernetes, tag string }{
		{"aws", "v1.31", "v1.31."},
		{"aws", "v1.34", "v1.34."},
		{"aws", "v1.37", "v1.37."},
		{"cloudscale", "v1.31", "1."},
		{"cloudscale", "v1.37", "1."},
		{"openstack", "v1.31", "v1.31."},
		{"openstack", "v1.36", "v1.36."},
		{"openstack", "v1.37", "v1.37."},
	} {
		k, _ := Named(tc.cloud)
		if !strings.Contains(string(k.Defaults.Controller.For(tc.kubernetes)), "cloud-controller-manager:"+tc.tag) {
			t.Errorf("%s, Kubernetes %s: the image has no tag %s…", tc.cloud, tc.kubernetes, tc.tag)
		}
	}
}

// A cluster that has the manifest of the examples moves to the built-in one in place. So the DaemonSet for cloudscale.ch keeps the
// immutable selector of the example, app.kubernetes.io/name, although the vendor's DaemonSet of the same name selects by k8s-app.
func TestControllersHaveTheObjectsOfTheExamples(t *testing.T) {
	tag := regexp.MustCompile(`(image: \S+):\S+`)
	content := func(body []byte) string {
		digest, ok := decode.ContentDigest(tag.ReplaceAll(body, []byte("$1")))
		if !ok {
			t.Fatal("a manifest is not YAML")
		}
		return digest
	}
	for _, name := range []string{"aws", "cloudscale"} {
		example, err := os.ReadFile("../../../examples/manifests/" + name + "-ccm.yaml")
		if err != nil {
			t.Fatal(err)
		}
		if k, _ := Named(name); content(k.Defaults.Controller.For("v1.36")) != content(example) {
			t.Errorf("%[1]s.yaml and examples/manifests/%[1]s-ccm.yaml differ in more than the tag", name)
		}
	}
}
