package cluster_test

import (
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/validate"
)

func TestValidateDatastore(t *testing.T) {
	withImage := func(image string) string { return "datastore: kine\n  kine: {url: 'env:URL', image: '" + image + "'}" }
	digest := "@sha256:" + strings.Repeat("a", 64)
	for text, want := range map[string][]string{
		"datastore: etcd":        nil,
		"datastore: mysql":       {"spec.datastore"},
		"datastore: sqlite":      {"spec.controlPlane.replicas", cluster.KineURLField, "spec.kine.image"},
		"datastore: kine":        {cluster.KineURLField, "spec.kine.image"},
		"kine: {url: 'env:URL'}": {"spec.kine"},

		withImage("registry.example.com:5000/team/ichor-kine:v1.2"): nil,
		withImage("ichor-kine" + digest):                            nil,
		withImage("registry.example.com/ichor-kine:v1" + digest):    nil,
		withImage("registry.example.com:5000/ichor-kine"):           {"spec.kine.image"},
		withImage("https://registry.example.com/ichor-kine:v1"):     {"spec.kine.image"},
		withImage("registry.example.com/Kine:v1"):                   {"spec.kine.image"},
	} {
		var got []string
		for _, p := range validate.Cluster(decoded(t, minimal+"  "+text+"\n")) {
			got = append(got, p.Field)
		}
		if diff := cmp.Diff(want, got); diff != "" {
			t.Errorf("%s (-want +got):\n%s", text, diff)
		}
	}
}
