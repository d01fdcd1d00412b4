package starter

import (
	"strings"
	"testing"

	"github.com/ichor-project/ichor/internal/service/ops/report"
	"github.com/ichor-project/ichor/testsuite/fixture/opstest"
)

// The question names what the contract cannot replace, what was not asked for, and what is never replaced.
func TestRotateNamesWhatStaysOpen(t *testing.T) {
	recorded(t, specNamed(t, "demo"))
	_, question := ichor(t, report.ExitUsage, "rotate", "demo")
	opstest.WantText(t, question, "This replaces talos-ca, kubernetes-ca", "service-account-key: tokens stay valid", "contract v1.13 hold one key",
		"etcd-ca: its key can read", "machine-token: ", "needs a reboot to change it; upgrade to v1.14", "--yes")
	if strings.Contains(question, "kubeconfigs stay valid") {
		t.Errorf("a secret that is replaced is named as open:\n%s", question)
	}
	_, question = ichor(t, report.ExitUsage, "rotate", "demo", "talos-ca")
	opstest.WantText(t, question, "This replaces talos-ca of", "kubernetes-ca: kubeconfigs stay valid")
}
