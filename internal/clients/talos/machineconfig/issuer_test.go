package machineconfig

import (
	"slices"
	"testing"

	"github.com/ichor-project/ichor/internal/model/catalog"
	"github.com/ichor-project/ichor/internal/model/cluster"
)

// The audiences never change, and a cluster without spec.iam keeps the configs that it has.
func TestIssuersOfTokens(t *testing.T) {
	for _, v := range versions {
		req := testRequest(t, v, cluster.RoleControlPlane)
		req.Spec.Cloud = cluster.Cloud{Provider: "aws", Zone: "eu-central-1a"}
		own := catalog.IssuerOf(req.Cluster, req.Spec.Cloud)
		patch := "cluster: {apiServer: {extraArgs: {service-account-issuer: 'https://own.test'}}}"
		if v.contract != "v1.13" {
			patch = "{apiVersion: v1alpha1, kind: KubeServiceAccountConfig, issuer: {issuerURL: 'https://own.test'}, " +
				"accepted: {audiences: ['" + req.Endpoint + "']}}"
		}
		for _, tc := range []struct {
			roles, patch string
			signs        bool
			want         []string
		}{
			{want: []string{req.Endpoint}},
			{roles: cluster.RolesShared, want: []string{req.Endpoint, own}},
			{roles: cluster.RolesServiceAccounts, want: []string{req.Endpoint, own}},
			{roles: cluster.RolesServiceAccounts, signs: true, want: []string{own, req.Endpoint}},
			{roles: cluster.RolesServiceAccounts, signs: true, patch: patch, want: []string{"https://own.test"}},
		} {
			if req.Spec.IAM.Roles, req.Signs, req.Patches = tc.roles, tc.signs, nil; tc.patch != "" {
				req.Patches = []cluster.Patch{{Field: "patch", Body: []byte(tc.patch)}}
			}
			cfg := load(t, mustRender(t, req).UserData.Reveal())
			got, audiences := issuersOf(cfg), cfg.K8sServiceAccountConfig().APIAudiences()
			if !slices.Equal(got, tc.want) || !slices.Contains(audiences, req.Endpoint) {
				t.Errorf("%s, %+v: the issuers are %v, and the audiences %v", v.contract, tc, got, audiences)
			}
		}
	}
}
