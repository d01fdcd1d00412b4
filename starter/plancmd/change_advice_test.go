package plancmd

import (
	"strings"
	"testing"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/workflows/api"
)

func TestUpgradeNamesTheFieldsThatItOutdates(t *testing.T) {
	var recorded, given cluster.Spec
	recorded.Talos.Version, recorded.Talos.Extensions, given.Talos.Version = "v1.13.5", []string{"a", "b"}, "v1.14.1"
	for name, tc := range map[string]struct {
		change func(*api.UpgradeInput)
		want   string
	}{
		"the recorded versions": {func(in *api.UpgradeInput) { in.TalosVersion, in.Extensions = "v1.13.5", []string{"b", "a"} }, ""},
		"those of the file":     {func(in *api.UpgradeInput) { in.TalosVersion, in.Spec = "v1.14.1", &given }, ""},
		"no extensions":         {func(in *api.UpgradeInput) { in.Extensions = []string{} }, "spec.talos.extensions to []."},
		"both versions": {
			func(in *api.UpgradeInput) { in.TalosVersion, in.KubernetesVersion = "v1.14.1", "v1.36.4" },
			"spec.talos.version to v1.14.1, and spec.kubernetes.version to v1.36.4.",
		},
	} {
		var in api.UpgradeInput
		tc.change(&in)
		if _, got, _ := strings.Cut(OutdatedSpecAdvice(recorded, in), ": set "); got != tc.want {
			t.Errorf("%s: %q, want %q", name, got, tc.want)
		}
	}
}
