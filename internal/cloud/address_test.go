package cloud_test

import (
	"testing"

	"github.com/ichor-project/ichor/internal/cloud"
)

func TestAddress(t *testing.T) {
	const public, private = "192.0.2.1", "10.0.0.1"
	for name, test := range map[string]struct {
		machine cloud.Machine
		want    string
	}{
		"both addresses":                  {cloud.Machine{State: cloud.MachineRunning, Public: public, Private: private}, public},
		"both, before it runs":            {cloud.Machine{State: cloud.MachineCreating, Public: public, Private: private}, public},
		"only a private one":              {cloud.Machine{State: cloud.MachineRunning, Private: private}, private},
		"a public one may still come":     {cloud.Machine{State: cloud.MachineCreating, Private: private}, ""},
		"a public one may have been lost": {cloud.Machine{State: cloud.MachineStopped, Private: private}, ""},
	} {
		if got := test.machine.Address(); got != test.want {
			t.Errorf("%s: the address is %q, want %q", name, got, test.want)
		}
	}
}
