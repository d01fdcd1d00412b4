//go:build systems

package realcloud

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/ichor-project/ichor/internal/process/local"
	"github.com/ichor-project/ichor/testsuite/e2e"
	"github.com/ichor-project/ichor/testsuite/openstack"
	"github.com/ichor-project/ichor/testsuite/proc"
	"github.com/ichor-project/ichor/testsuite/promise"
	"github.com/ichor-project/ichor/testsuite/stack"
)

func TestMain(m *testing.M) { e2e.Main(m, "real-cloud") }

const speed = 20

// The contract suite is left to openstack/live.
func TestClusterInAProjectWithDefaultQuotas(t *testing.T) {
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	dir := t.TempDir()
	s := stack.Test(t, stack.Options{
		Bin: e2e.Bin, CloudOnly: true, Speed: speed, Settings: stack.OpenStack.Scaled(speed), OpenStack: &openstack.ProjectOptions{DefaultQuotas: true},
	})
	// The supervisor of ichor up would outlive a killed test.
	down := exec.Command("/bin/sh", "-c", `read -r line; exec "$0" down`, s.Program("ichor"))
	down.Env, down.SysProcAttr = []string{"HOME=" + dir, local.FolderVariable + "=" + filepath.Join(dir, "run/local")}, &syscall.SysProcAttr{Setsid: true}
	input, err := down.StdinPipe()
	must(err)
	must(down.Start())
	t.Cleanup(func() { _, _ = input.Close(), down.Wait() })

	var out strings.Builder
	run := exec.CommandContext(t.Context(), s.Program("real-cloud"),
		"-cloud", "openstack", "-only", "cluster", "-yes", "-admin-cidrs", "127.0.0.0/8", "-dir", dir)
	// A request for any host but this one fails at the proxy.
	run.Env, run.Stdout, run.Stderr = append(s.Env(), "HTTPS_PROXY=http://"+proc.Refusing(t)), &out, &out
	if err := proc.Run(run); err != nil || !strings.Contains(out.String(), "Account: "+s.OpenStack.ID) {
		t.Fatalf("%v:\n%s", err, &out)
	}

	left, err := s.OpenStack.Resources(t.Context())
	must(err)
	if len(left) > 0 {
		promise.NoSurplus.Errorf(t, "the project still has %v", left)
	}
	reports, err := filepath.Glob(filepath.Join(dir, "*.md"))
	if len(reports) != 1 {
		t.Fatalf("the reports are %v, %v", reports, err)
	}
	report, err := os.ReadFile(reports[0])
	must(err)
	if strings.Contains(string(report), s.OpenStack.CredentialSecret) {
		promise.Secret.Errorf(t, "the report has the secret of the application credential")
	}
	for _, step := range []string{"import the image and create the cluster", "scale down", "upgrade", "delete the cluster", "check that nothing is left"} {
		if !strings.Contains(string(report), "## "+step+": passed") {
			t.Errorf("%q has not passed:\n%s", step, report)
		}
	}
}
