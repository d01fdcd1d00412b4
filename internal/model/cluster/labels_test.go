package cluster_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/validate"
)

func TestLabelsAreValidated(t *testing.T) {
	numbered := func(n int) map[string]string {
		out := map[string]string{}
		for i := range n {
			out[fmt.Sprint("l", i)] = ""
		}
		return out
	}
	for _, tc := range []struct {
		labels map[string]string
		want   string
	}{
		{map[string]string{"env": "prod", "topology.kubernetes.io/region": "Zurich_1", "frozen": "", "long": strings.Repeat("a", 63)}, ""},
		{numbered(validate.MaxLabels), ""},
		{numbered(validate.MaxLabels + 1), "metadata.labels: has 65 labels; the limit is 64"},
		{map[string]string{"my env": "prod"}, "metadata.labels.my env: must have a name of 1 to 63"},
		{map[string]string{"": "prod"}, `metadata.labels[""]: must have a name`},
		{map[string]string{"Example.com/env": "prod"}, `metadata.labels["Example.com/env"]: has a prefix that is not a DNS subdomain`},
		{map[string]string{"env": "a,b"}, "metadata.labels.env: has a value that is not a label value"},
		{map[string]string{"env": strings.Repeat("a", 64)}, "metadata.labels.env: has a value that is not a label value"},
	} {
		var got []string
		for _, p := range validate.Cluster((cluster.Cluster{Metadata: cluster.Metadata{Name: "demo", Labels: tc.labels}})) {
			if strings.HasPrefix(p.Field, "metadata") {
				got = append(got, p.String())
			}
		}
		if text := strings.Join(got, "\n"); len(got) > 1 || !strings.HasPrefix(text, tc.want) || tc.want == "" && text != "" {
			t.Errorf("%v: the problems are %q, want %q", tc.labels, got, tc.want)
		}
	}
}

func TestLabelsKeepTheDigest(t *testing.T) {
	plain := cluster.Cluster{Metadata: cluster.Metadata{Name: "demo"}}
	labelled := plain
	labelled.Metadata.Labels = map[string]string{"env": "prod"}
	if labelled.Digest() != plain.Digest() {
		t.Error("labels change the digest")
	}
	labelled.Normalise().Metadata.Labels["env"] = "test"
	if labelled.Metadata.Labels["env"] != "prod" {
		t.Error("a normalised spec shares its labels")
	}
}
