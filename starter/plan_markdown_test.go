package starter

import (
	"strings"
	"testing"

	"github.com/ichor-project/ichor/internal/service/ops/report"
	"github.com/ichor-project/ichor/testsuite/fixture/opstest"
)

func TestOnlyPlanPrintsMarkdown(t *testing.T) {
	const key = "AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA="
	file := specWithManifest(t, manifestText)
	recorded(t, file)
	out, _ := ichor(t, report.ExitOK, "plan", "-f", file, "--offline", "-o", "markdown")
	opstest.WantText(t, out, "`: no changed field; the cluster was not compared in full")

	edit(t, file, "replicas: 3\n", "replicas: 3\n    patches:\n      - inline: 'cluster: {secretboxEncryptionSecret: "+key+"}'\n")
	out, _ = ichor(t, report.ExitInvalid, "plan", "-f", file, "--offline", "-o", "markdown")
	opstest.WantText(t, out, "`: refused", "cluster.secretboxEncryptionSecret (refused)\n-   (not shown)\n+   (not shown)")
	if strings.Contains(out, key) {
		t.Error(out)
	}

	_, stderr := ichor(t, report.ExitUsage, "apply", "-f", file, "-o", "markdown")
	opstest.WantText(t, stderr, "only ichor plan prints markdown; use -o text or -o json with ichor apply")
}
