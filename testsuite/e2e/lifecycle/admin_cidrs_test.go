//go:build systems

package lifecycle

import (
	"testing"

	"github.com/ichor-project/ichor/testsuite/e2e"
)

// TestWorkerOutsideAdminCIDRs leaves the worker's address out of adminCIDRs, a common
// mistake. The error names the field.
func TestWorkerOutsideAdminCIDRs(t *testing.T) {
	t.Parallel()
	// The wait for the machine API takes the sum of these.
	s := e2e.Start(t, e2e.Options{Settings: map[string]string{"ICHOR_RUNNING_DEADLINE": "1m", "ICHOR_JOINED_DEADLINE": "8s"}})
	spec := s.Spec("outside")
	spec.Spec.Network.AdminCIDRs = []string{"198.51.100.0/24"}
	s.Ichor(e2e.NotReady, []string{"adminCIDRs", "Unavailable", "all created resources were removed"}, "provision", "-f", s.Write(spec))
	s.WantEmpty()
}
