//go:build systems

package alerts

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"testing"

	"github.com/ichor-project/ichor/testsuite/e2e"
)

var ruleGroups = regexp.MustCompile("(?ms)^```yaml\ngroups:\n(.*?)^```")

// TestAlertRulesOfTheGuide has the real promtool parse all rules of the guide, and evaluate those of sources on testdata/rules_test.yaml.
func TestAlertRulesOfTheGuide(t *testing.T) {
	t.Parallel()
	page, err := os.ReadFile(filepath.Join(e2e.Root, "docs", "guides", "monitoring.md"))
	if err != nil {
		t.Fatal(err)
	}
	rules, dir := []byte("groups:\n"), t.TempDir()
	for _, m := range ruleGroups.FindAllSubmatch(page, -1) {
		rules = append(rules, m[1]...)
	}
	if err := os.CopyFS(dir, os.DirFS("testdata")); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(dir, "rules.yaml"), rules, 0o600); err != nil {
		t.Fatal(err)
	}
	if out, err := exec.CommandContext(t.Context(), "promtool", "test", "rules", filepath.Join(dir, "rules_test.yaml")).CombinedOutput(); err != nil {
		t.Fatalf("promtool, which make deps installs with Prometheus: %v\n%s", err, out)
	}
}
