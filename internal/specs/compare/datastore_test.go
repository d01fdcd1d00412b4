package compare

import (
	"fmt"
	"strings"
	"testing"

	"github.com/ichor-project/ichor/internal/model/cluster/live"
)

// An older release has given the patch to all control planes.
func TestRefusedPatchesCanBeRemoved(t *testing.T) {
	const password = "s3cr3t"
	for _, tc := range []struct{ version, patch string }{
		{v13, "cluster: {apiServer: {extraArgs: {etcd-servers: 'postgres://a:" + password + "@b'}}}"},
		{v14, kindIs + "KubeAPIServerConfig\nextraArgs: {etcd-servers: 'mysql://a:" + password + "@tcp(b)/c'}"},
		{v13, "cluster: {apiServer: {extraArgs: {encryption-provider-config: /a}}}"},
		{v13, "cluster: {apiServer: {extraArgs: {etcd-servers-overrides: '/pods#https://a:" + password + "@b'}}}"},
		{v13, "cluster: {etcd: {extraArgs: {data-dir: /a}}}"},
		{v13, "cluster: {etcd: {$patch: delete}}"},
		{v14, "cluster: {etcd: {$patch: delete}}"},
	} {
		t.Run(tc.patch, func(t *testing.T) {
			t.Parallel()
			rec, from := patchedCluster(t, tc.version, "", tc.patch)
			want := rec.Spec
			rec.Spec.ControlPlane.Patches = sourcesOf(tc.patch)
			groups, err := Patches(t.Context(), rec, want, from)
			if err != nil || len(groups) != 1 || len(live.RefusedConfigs(groups)) > 0 || strings.Contains(fmt.Sprint(groups), password) {
				t.Errorf("%+v, %v", groups, err)
			}
		})
	}
}

func TestTheDataOfKubernetesStaysWhereItIs(t *testing.T) {
	for _, patch := range []string{
		"cluster: {apiServer: {extraArgs: {etcd-prefix: /a}}}", "cluster: {apiServer: {extraArgs: {etcd_prefix: /a}}}", "cluster: {etcd: {$patch: delete}}",
	} {
		rec, from := patchedCluster(t, v13, "", "")
		want := rec.Spec
		want.ControlPlane.Patches = sourcesOf(patch)
		if groups, err := Patches(t.Context(), rec, want, from); err != nil || len(live.RefusedConfigs(groups)) == 0 {
			t.Errorf("%s: %+v, %v", patch, groups, err)
		}
	}
}
