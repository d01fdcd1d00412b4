package show

import (
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

func TestResultsAreShortLines(t *testing.T) {
	const key = "backups/demo/8cfcea34f534/etcd/manual-20261224T080000.000Z"
	for name, tc := range map[string]struct {
		message string
		want    []string
	}{
		"short":    {`cluster "demo": 3 nodes were upgraded`, []string{`Cluster "demo": 3 nodes were upgraded`}},
		"brackets": {`a is "b; c" (d; e); f. G`, []string{`A is "b; c" (d; e)`, "  f", "  G"}},
		"commands": {"run: ichor apply -f .; or: ichor status demo. Or: ls .", []string{"Run: ichor apply -f .", "  or: ichor status demo", "  Or: ls ."}},
		"escapes":  {"a\x1b[2J\nb", []string{"A [2J b"}},
		"backup": {
			`a backup of cluster "demo" is stored and verified: ` + key + " (412 objects, 900 KiB, from demo-cp-7hq2c; its etcd has no leader)",
			[]string{
				`A backup of cluster "demo" is stored and verified:`, "    " + key,
				"      412 objects, 900 KiB, from demo-cp-7hq2c", "      its etcd has no leader",
			},
		},
		"rotation": {
			`cluster "demo" has a new talos-ca; create new credentials with: ichor talosconfig demo; not replaced, and still usable: ` +
				"kubernetes-ca (signs kubeconfigs, for any user), bootstrap-token (lets kubelets join)",
			[]string{
				`Cluster "demo" has a new talos-ca`, "  create new credentials with: ichor talosconfig demo", "  not replaced, and still usable:",
				"    kubernetes-ca (signs kubeconfigs, for any user)", "    bootstrap-token (lets kubelets join)",
			},
		},
	} {
		var out strings.Builder
		PrintMessage(&out, tc.message)
		if diff := cmp.Diff(strings.Join(tc.want, "\n")+"\n", out.String()); diff != "" {
			t.Errorf("%s: %s", name, diff)
		}
	}
}
