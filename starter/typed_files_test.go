package starter

import (
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	provider "github.com/ichor-project/ichor/grpcprovider/server"
	"github.com/ichor-project/ichor/grpcprovider/standalone"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/decode"
	"github.com/ichor-project/ichor/internal/secrets/store"
	"github.com/ichor-project/ichor/internal/service/ops/report"
	"github.com/ichor-project/ichor/starter/plancmd"
	"github.com/ichor-project/ichor/testsuite/fixture/opstest"
)

const unfilledText = "is a placeholder that was never filled in"

// TestTypedFiles reads each file of testdata/typed with the command that it is for. Each differs in one way from
// 00-clean.yaml, 00-clean-groups.yaml or a strategy, as after a typical mistake or a change by an editor.
func TestTypedFiles(t *testing.T) {
	recorded(t, "testdata/typed/b5-manifest-lf.yaml")
	clean := digestOf(t, "00-clean.yaml")
	seen := map[string]bool{
		"00-clean.yaml": true, "00-clean-groups.yaml": true, "ccm-lf.yaml": true, "ccm-crlf.yaml": true, "talos": true,
		".gitattributes": true,
	}
	for _, tc := range []struct {
		file string
		// read returns the problems of a file. Without any, the file must have the meaning of the clean one.
		read func(t *testing.T, file string) string
		want []string
	}{
		{"a1-userdata-without-at.yaml", groups, nil},
		{"a2-userdata-file-reference.yaml", groups, []string{"nodeGroups[0].userData (line 10): names a file that cannot be read"}},
		{"a3-min-missing.yaml", spec(clean), []string{"spec.nodeGroups[0].min (line 22): is required"}},
		{"a4-min-empty-groups.yaml", groups, []string{"nodeGroups[0].min (line 7): is empty"}},
		{"a6-smart-quotes.yaml", spec(clean), []string{"spec.controlPlane.flavor (line 20): is in curly quotes (“ and ”)"}},
		{"a7-credentials-trailing-space.yaml", spec(clean), nil},
		{
			"a8-placeholders.yaml", spec(clean),
			[]string{"spec.controlPlane.flavor (line 20): " + unfilledText, "spec.nodeGroups[0].flavor (line 23): " + unfilledText},
		},
		{"a10-config.yaml", configuration, []string{"there is no store at file:///srv/ichor/store"}},
		{"b1-trailing-marker.yaml", spec(clean), nil},
		{"b3-merge-key.yaml", changed(func(c *cluster.Cluster) {
			second := c.Spec.NodeGroups[0]
			second.Name = "second"
			c.Spec.NodeGroups = append(c.Spec.NodeGroups, second)
		}), nil},
		{"b4-strategy-number.yaml", strategy, []string{"reach Temporal"}},
		{"b5-manifest-lf.yaml", samePlan, nil},
		{"b5-manifest-crlf.yaml", samePlan, nil},
		{"b7-version-without-v.yaml", spec(clean), nil},
		{"b8-taint-as-kubectl.yaml", changed(func(c *cluster.Cluster) {
			c.Spec.NodeGroups[0].Taints = []cluster.Taint{{Key: "example.com/gpu", Value: "true", Effect: "NoSchedule"}}
		}), nil},
		{"b9-kubectl-metadata.yaml", spec(clean), nil},
		{"b10-yes.yaml", spec(clean), nil},
		{"b11-yaml-directive.yaml", spec(clean), nil},
		{"c1-no-space-after-colon.yaml", spec(clean), []string{"line 8: a space is missing after the colon"}},
		{"c4-nbsp-zone.yaml", spec(clean), nil},
		{"c6-chain-unquoted.yaml", spec(clean), []string{"line 9: ", "put the value in quotes"}},
		{"c7-cp1252-comment.yaml", spec(clean), []string{"line 8: is not UTF-8; save the file as UTF-8"}},
		{"c8-utf16-without-mark.yaml", spec(clean), []string{"line 1: has a zero byte", "save the file as UTF-8"}},
		{"c10-version-float.yaml", spec(clean), []string{"spec.kubernetes.version (line 13): must be a complete version such as v1.36.3"}},
		{"c11-letters-counted-twice.yaml", spec(clean), []string{"metadata.name (line 4): must be a DNS label: lower-case letters a to z, digits and '-'"}},
		{"c12-json-comment.json", spec(clean), []string{"line 1: JSON has no comments"}},
		{
			"c13-two-rounds.yaml", spec(clean),
			[]string{"spec.cloud.zon (line 8): unknown field; did you mean zone?", "spec.controlPlane.replicas (line 19): must be 1, 3 or 5"},
		},
		{"c14-userdata-at-unquoted.yaml", groups, []string{"line 10: ", "put the value in quotes"}},
		{"c16-prices.yaml", prices, []string{`flavors.flex-4-2 (line 2): has a comma; write a decimal point: 0.11`}},
		{"c17-config-twice.yaml", configuration, []string{"output (line 2): is given twice, first in line 1"}},
	} {
		seen[tc.file] = true
		t.Run(tc.file, func(t *testing.T) {
			got := tc.read(t, filepath.Join("testdata/typed", tc.file))
			if len(tc.want) == 0 && got != "" {
				t.Errorf("got:\n%s", got)
			}
			opstest.WantText(t, got, tc.want...)
		})
	}
	files, err := os.ReadDir("testdata/typed")
	if err != nil {
		t.Fatal(err)
	}
	for _, f := range files {
		if !seen[f.Name()] {
			t.Errorf("nothing is wanted of %s", f.Name())
		}
	}
}

// digestOf returns the digest of a spec, which depends on its meaning only.
func digestOf(t *testing.T, file string) string {
	t.Helper()
	out, _ := ichor(t, report.ExitOK, "plan", "-o", "json", "--offline", "-f", filepath.Join("testdata/typed", file))
	var p plancmd.Plan
	if err := json.Unmarshal([]byte(out), &p); err != nil {
		t.Fatal(err)
	}
	return p.Digest
}

// spec reads a spec. It is refused, or has the digest of the clean one.
func spec(clean string) func(t *testing.T, file string) string {
	return func(t *testing.T, file string) string {
		var errOut strings.Builder
		switch code := run(t.Context(), []string{"validate", "-f", file}, strings.NewReader(""), &errOut, &errOut); code {
		case report.ExitInvalid:
			return errOut.String()
		case report.ExitOK:
		default:
			t.Fatalf("exit code %d: %s", code, errOut.String())
		}
		if digestOf(t, filepath.Base(file)) != clean {
			return "it means something else than the clean file"
		}
		return ""
	}
}

// changed reads a spec with a change, without which it has the meaning of the clean one.
func changed(change func(*cluster.Cluster)) func(t *testing.T, file string) string {
	return func(t *testing.T, file string) string {
		ichor(t, report.ExitOK, "validate", "-f", file)
		got, want := decoded(t, file), decoded(t, "testdata/typed/00-clean.yaml")
		change(&want)
		return cmp.Diff(want, got)
	}
}

func decoded(t *testing.T, file string) cluster.Cluster {
	t.Helper()
	data, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	c, _, err := decode.Cluster(data)
	if err != nil {
		t.Fatal(err)
	}
	return c
}

// samePlan plans a spec whose manifest is that of the recorded cluster.
func samePlan(t *testing.T, file string) string {
	out, _ := ichor(t, report.ExitOK, "plan", "-f", file)
	if strings.Contains(out, "No changes") {
		return ""
	}
	return out
}

func strategy(t *testing.T, file string) string {
	_, errOut := ichor(t, report.ExitUnavailable, "upgrade", "demo", "--strategy", file)
	return errOut
}

// configuration lists clusters with the settings of a file.
func configuration(t *testing.T, file string) string {
	t.Setenv("ICHOR_STORE", "")
	var errOut strings.Builder
	if code := run(t.Context(), []string{"--config", file, "list"}, strings.NewReader(""), &errOut, &errOut); code == report.ExitOK {
		t.Error("it is taken")
	}
	if _, err := os.Stat("/srv/ichor"); err == nil {
		t.Error("a store was made")
	}
	return errOut.String()
}

// groups reads a file of node groups. It is refused, or has the meaning of the clean one.
func groups(t *testing.T, file string) string {
	st, err := store.Create(t.Context(), store.Options{URL: "file://" + filepath.Join(t.TempDir(), "store")})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = st.Close() })
	want, err := standalone.Load(t.Context(), "testdata/typed/00-clean-groups.yaml", st)
	if err != nil {
		t.Fatal(err)
	}
	got, err := standalone.Load(t.Context(), file, st)
	if err != nil {
		return err.Error()
	}
	return cmp.Diff(want, got)
}

func prices(_ *testing.T, file string) string {
	if _, err := provider.LoadPrices(file); err != nil {
		return err.Error()
	}
	return ""
}
