package plancmd

import (
	"strings"
	"testing"

	"github.com/ichor-project/ichor/internal/model/cluster/live"
)

func TestResultNamesChangedConfigs(t *testing.T) {
	var out strings.Builder
	PrintChangedConfigs(&out, []live.GroupConfig{{Group: "web", Changes: []live.ConfigChange{{Path: "machine.sysctls.vm.swappiness"}}}, {Group: "db"}})
	if got, want := out.String(), "  config:  node group web: machine.sysctls.vm.swappiness\n"; got != want {
		t.Errorf("%q, want %q", got, want)
	}
}
