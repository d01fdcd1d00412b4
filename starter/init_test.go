package starter

import (
	"os"
	"testing"

	"github.com/ichor-project/ichor/internal/service/ops/report"
	"github.com/ichor-project/ichor/testsuite/fixture/clitest"
	"github.com/ichor-project/ichor/testsuite/fixture/opstest"
	"github.com/ichor-project/ichor/testsuite/proc"
)

func TestInitRefusesANameWithAFile(t *testing.T) {
	t.Chdir(t.TempDir())
	if err := os.WriteFile("shop.yaml", nil, 0o600); err != nil {
		t.Fatal(err)
	}
	_, stderr := ichor(t, report.ExitConflict, "init", "shop")
	opstest.WantText(t, stderr, "shop.yaml: the file exists")
	ichor(t, report.ExitUsage, "init", "../shop")
	clitest.WantFolder(t, "shop.yaml")
}

func TestInitSaysHowToGetAWorker(t *testing.T) {
	s := startServer(t)
	t.Chdir(t.TempDir())
	args := []string{"init", "shop", "--cloud", "cloudscale", "--admin-cidrs", "192.0.2.1"}
	s.ichor(t, args...).wants(t, report.ExitUnavailable, "no worker is running", "ichor-worker --task-queue ichor")
	_, stderr := ichor(t, report.ExitUnavailable, append(args, "--address", proc.Refusing(t))...)
	opstest.WantText(t, stderr, "reach Temporal at")
	clitest.WantFolder(t)
}
