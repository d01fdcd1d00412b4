package machineconfig

import (
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/ichor-project/ichor/internal/model/cluster/live"
)

func TestPatchWithout(t *testing.T) {
	settings := []live.RefusedSetting{
		{Component: "kube-apiserver", Kind: "flag", Name: "tls-min-version"},
		{Component: "kube-apiserver", Kind: "feature gate", Name: "Old"},
		{Component: "kube-apiserver", Kind: "admission plugin", Name: "Plugin"},
		{Component: "kubelet", Kind: "feature gate", Name: "Old"},
		{Component: "kubelet", Kind: "field", Name: "oldField"},
	}
	api := func(args string) string { return "{cluster: {apiServer: {extraArgs: {" + args + "}}}}" }
	for patch, want := range map[string]string{
		api("v: 2"):                                  "",
		api("tls_min_version: x, v: 2"):              api("v: 2"),
		api("feature-gates: Old=true"):               api(""),
		api("feature-gates: 'Older=true,Old=false'"): api("feature-gates: 'Older=true'"),
		api("feature-gates: [Old=true, B=true]"):     api("feature-gates: [B=true]"),
		api("enable-admission-plugins: 'A,Plugin'"):  api("enable-admission-plugins: 'A'"),

		"{cluster: {scheduler: {extraArgs: {tls-min-version: x, feature-gates: Old=true}}}}": "",
		"{machine: {kubelet: {extraConfig: {oldField: 1, featureGates: {Old: true}}}}}":      "{machine: {kubelet: {extraConfig: {featureGates: {}}}}}",
		"{a: b}\n---\n{extraArgs: {tls-min-version: x}, kind: KubeAPIServerConfig}":          "{a: b}\n---\n{extraArgs: {}, kind: KubeAPIServerConfig}",
	} {
		got, err := PatchWithout([]byte(patch), settings)
		if diff := cmp.Diff(want, strings.TrimSpace(strings.TrimPrefix(string(got), "---\n"))); diff != "" || err != nil {
			t.Errorf("%s: %v\n%s", patch, err, diff)
		}
	}
}
