//go:build systems

package cloud

import (
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/ichor-project/ichor/testsuite/e2e"
)

// initWritesASpec runs ichor init with the offer and the prices of a real worker. The account has all that the spec needs.
func initWritesASpec(t *testing.T, s *e2e.System) {
	dir := t.TempDir()
	run := func(args ...string) string {
		cmd := exec.CommandContext(t.Context(), s.Program("ichor"),
			append([]string{"init", "--cloud", s.Provider.Name, "--zone", s.Provider.Zones[0], "--admin-cidrs", "127.0.0.0/8"}, args...)...)
		cmd.Dir, cmd.Env = dir, s.Env()
		out, err := cmd.CombinedOutput()
		if err != nil {
			t.Fatalf("ichor init: %v\n%s", err, out)
		}
		return string(out)
	}
	aws := s.Provider.Name == "aws"
	price := map[bool]string{true: "The machines cost about 58 USD a month at list prices, without disks, addresses, the load balancer and traffic.\n"}[aws]
	if got, want := run("shop"), "Wrote shop.yaml.\n"+price+"Create the cluster with: ichor apply -f shop.yaml\n"; got != want {
		t.Errorf("ichor init printed\n%swant\n%s", got, want)
	}
	s.Ichor(0, nil, "validate", "-f", filepath.Join(dir, "shop.yaml"))
	if aws {
		const remedy = "ICHOR_AWS_INSTANCE_PROFILE=NAME"
		s.RestartWorker("ICHOR_AWS_INSTANCE_PROFILE=", "ICHOR_AWS_CONTROL_PLANE_PROFILE=")
		if got := run("own"); strings.Contains(got, remedy) || !strings.Contains(got, "ichor apply") {
			t.Errorf("a cluster with roles of its own is said to need the worker's instance profile:\n%s", got)
		}
		allowRoles := func(allow bool) {
			if err := s.AllowAWSRoles(t.Context(), allow); err != nil {
				t.Fatal(err)
			}
		}
		allowRoles(false)
		if got := run("bare"); strings.Count(got, remedy) != 1 || strings.Contains(got, "ichor apply") {
			t.Errorf("the missing instance profile is not reported once, or apply is recommended:\n%s", got)
		}
		bare := filepath.Join(dir, "bare.yaml")
		s.Ichor(e2e.Failed, []string{remedy}, "doctor", "-f", bare)
		s.Ichor(e2e.Invalid, []string{"Missing, and needed now", remedy}, "plan", "-f", bare)
		s.Ichor(e2e.Invalid, []string{remedy}, "apply", "-f", bare, "--yes")
		allowRoles(true)
		s.RestartWorker()
	}
	s.WantEmpty()
}
