package cluster_test

import (
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/ichor-project/ichor/internal/model/cluster/validate"
)

func TestValidateIAM(t *testing.T) {
	const at, policy = "spec.iam.serviceAccounts", "'arn:aws:iam::aws:policy/service-role/Some'"
	web := func(more string) string { return "serviceAccounts: [{namespace: shop, name: web" + more + "}]" }
	for text, want := range map[string][]string{
		"roles: controlPlanes, nodePolicies: [" + policy + "]": nil,
		"roles: own": {"spec.iam.roles"},
		"roles: shared, nodePolicies: [" + policy + "]":                                     {"spec.iam.nodePolicies"},
		"nodePolicies: [AmazonS3ReadOnlyAccess]":                                            {"spec.iam.nodePolicies[0]"},
		"roles: controlPlanes, " + web(""):                                                  {at},
		web(", allow: [{actions: ['s3:Get*'], resources: ['*', 'arn:aws:s3:::photos/*']}]"): nil,
		web(", allow: [{actions: [GetObject], resources: [photos]}]"):                       {at + "[0].allow[0].actions[0]", at + "[0].allow[0].resources[0]"},
		web(", allow: [{actions: ['s3:GetObject']}]"):                                       {at + "[0].allow[0].resources"},
		web("}, {namespace: shop, name: web"):                                               {at + "[1]"},
		"serviceAccounts: [{namespace: '*', name: 'a:b'}]":                                  {at + "[0].namespace", at + "[0].name"},
	} {
		var got []string
		for _, p := range validate.Cluster(decoded(t, minimal+"  iam: {"+text+"}\n")) {
			got = append(got, p.Field)
		}
		if diff := cmp.Diff(want, got); diff != "" {
			t.Errorf("%s (-want +got):\n%s", text, diff)
		}
	}
}
