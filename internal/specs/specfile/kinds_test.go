package specfile

import (
	"strings"
	"testing"

	"github.com/ichor-project/ichor/internal/model/cluster"
)

func TestKindOf(t *testing.T) {
	const head = "apiVersion: ichor.dev/v1alpha1\n"
	for text, want := range map[string]string{
		head + "kind: ClusterBase\nspec: {}\n":                                  cluster.BaseKind,
		head + "kind: ClusterBase\nspec: {tallos: 1}\n":                         cluster.BaseKind,
		head + "kind: ClusterBase\nspec: {\n":                                   cluster.BaseKind,
		head + "kind: “ClusterBase”\n":                                          cluster.BaseKind,
		head + "spec:\n\tinline: |\n    kind: Cluster\nkind: 'ClusterBase'\n":   cluster.BaseKind,
		`{"apiVersion": "ichor.dev/v1alpha1", "kind": "ClusterBase", "spec": {`: cluster.BaseKind,
		head + "kind: Waves\nwaves: [{name: rest}]\n":                           cluster.WavesKind,
		head + "kind: Waves\nwaves: [{name: rest\n":                             cluster.WavesKind,
		head + "# kind: Waves\nkind: Cluster\nspec: {\n":                        cluster.Kind,
		head + "kind: Cluster\nspec:\n\tinline: |\n    kind: ClusterBase\n":     cluster.Kind,
		head + "kind: Clutser\n":                                                cluster.Kind,
		"apiVersion: example.com/v1\nkind: Waves\n":                             "",
		head + "kind: clusterbase\n":                                            cluster.BaseKind,
		head + "waves: [{name: rest}]\n":                                        cluster.WavesKind,
		head + "kind: Clutser\nspec: {a: 'kind: MachinePool'}\n":                cluster.Kind,
		"machine: {}\n": "",
	} {
		if got := KindOf([]byte(text)); got != want || IsSpec([]byte(text)) != (want == cluster.Kind) {
			t.Errorf("the kind is %q, want %q:\n%s", got, want, text)
		}
	}
}

func TestOtherKindsAreNoSpecs(t *testing.T) {
	for kind, want := range map[string]string{cluster.BaseKind: "is a base, not a cluster spec", cluster.WavesKind: "is a file of waves, not a cluster spec"} {
		_, err := Reader{}.Read(t.Context(), []byte("apiVersion: ichor.dev/v1alpha1\nkind: "+kind+"\nspec: {}\n"))
		if err == nil || !strings.HasPrefix(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", kind, err, want)
		}
	}
}
