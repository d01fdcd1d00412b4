package starter

import (
	"bytes"
	"context"
	"crypto/x509"
	"encoding/base64"
	"encoding/json"
	"encoding/pem"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"go.yaml.in/yaml/v4"

	"github.com/ichor-project/ichor/internal/clients/talos/pki"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/secrets"
	"github.com/ichor-project/ichor/internal/secrets/store"
	"github.com/ichor-project/ichor/internal/service/ops/clusterview"
	"github.com/ichor-project/ichor/internal/service/ops/report"
	"github.com/ichor-project/ichor/starter/cli"
	"github.com/ichor-project/ichor/testsuite/fixture/opstest"
	"github.com/ichor-project/ichor/testsuite/proc"
	"github.com/ichor-project/ichor/testsuite/stack"
)

// recorded makes a store with a ready cluster from a spec file, and more clusters with the same spec.
func recorded(t *testing.T, file string, others ...string) {
	t.Helper()
	t.Setenv("ICHOR_STORE", "file://"+filepath.Join(t.TempDir(), "store"))
	t.Setenv("HOME", t.TempDir())
	t.Setenv("XDG_CONFIG_HOME", t.TempDir())
	t.Setenv("TEMPORAL_ADDRESS", proc.Refusing(t))
	ctx := t.Context()
	st, err := store.Create(ctx, store.Options{URL: os.Getenv("ICHOR_STORE")})
	if err != nil {
		t.Fatal(err)
	}
	defer func() {
		if err := st.Close(); err != nil {
			t.Error(err)
		}
	}()
	if err := stack.AcceptLoss(ctx, st); err != nil {
		t.Fatal(err)
	}
	putRecord(t, st, file)
	for _, name := range others {
		putRecord(t, st, specNamed(t, name))
	}
}

func putRecord(t *testing.T, st *store.Store, file string) {
	t.Helper()
	ctx := t.Context()
	a := quietApp()
	l, err := a.LoadSpec(ctx, file)
	if err != nil {
		t.Fatal(err)
	}
	published, err := cli.Publish(ctx, st, l)
	if err != nil {
		t.Fatal(err)
	}
	ref := cluster.Ref{Name: published.Metadata.Name, UID: "0123456789ab"}
	bundle, _, err := st.EnsureBundle(ctx, ref, func() (secrets.Value, error) { return pki.NewBundle("v1.13", time.Now()) })
	if err != nil {
		t.Fatal(err)
	}
	n := published.Normalise()
	if _, err := st.PutRecord(ctx, cluster.Record{
		Ref: ref, Phase: cluster.PhaseReady, Spec: n.Spec, SpecDigest: published.Digest(),
		Pinned:   cluster.Pinned{Contract: "v1.13", TalosVersion: "v1.13.5", KubernetesVersion: "v1.36.3", Bundle: bundle},
		Endpoint: "https://198.51.100.1:6443", GroupWorkflows: []string{cluster.GroupID(ref.Name, "cp")},
		ControlPlanes: []cluster.NodeAddress{{MachineID: "abcde", Name: ref.Name + "-cp-abcde", Address: "203.0.113.7"}},
		CreatedAt:     time.Now(), UpdatedAt: time.Now(),
	}, 0); err != nil {
		t.Fatal(err)
	}
}

// ichor runs a command to its end.
func ichor(t *testing.T, code int, args ...string) (stdout, stderr string) {
	t.Helper()
	var out, errOut bytes.Buffer
	if got := run(context.Background(), args, strings.NewReader(""), &out, &errOut); got != code {
		t.Errorf("ichor %s: exit code %d, want %d\n%s%s", strings.Join(args, " "), got, code, out.String(), errOut.String())
	}
	return out.String(), errOut.String()
}

func TestTheRecordIsEnoughWithoutTemporal(t *testing.T) {
	file := specNamed(t, "demo")
	recorded(t, file)

	out, _ := ichor(t, report.ExitOK, "status", "demo")
	opstest.WantText(t, out, "demo (uid 0123456789ab)", "unknown (recorded as ready)", "Talos v1.13.5", "https://198.51.100.1:6443",
		"demo-cp-abcde, machine API at 203.0.113.7", "reach Temporal at "+os.Getenv("TEMPORAL_ADDRESS"))
	out, _ = ichor(t, report.ExitOK, "status", "demo", "-o", "json")
	var s clusterview.ClusterStatus
	if err := json.Unmarshal([]byte(out), &s); err != nil || s.Phase != cluster.PhaseReady || s.Health != report.StateUnknown || len(s.Unknown) != 1 {
		t.Errorf("status as JSON: %+v, %v", s, err)
	}
	out, _ = ichor(t, report.ExitOK, "list")
	opstest.WantText(t, out, "demo", "unknown (recorded as ready)", "0123456789ab")
	out, _ = ichor(t, report.ExitOK, "list", "-o", "json")
	opstest.WantText(t, out, `"phase": "ready"`, `"health": "unknown"`)

	out, _ = ichor(t, report.ExitOK, "plan", "-f", file)
	opstest.WantText(t, out, "No changes: the cluster exists and its spec is the same")
}

// Scripts tell a wrong call from an outage by the exit code.
func TestExitCodesWithoutTemporal(t *testing.T) {
	recorded(t, specNamed(t, "demo"))
	_, errOut := ichor(t, report.ExitUsage, "approve", "demo", "--request-id", "two words")
	opstest.WantText(t, errOut, "--request-id must be")
	for _, args := range [][]string{{"watch", "demo/a"}, {"cancel", "demo"}, {"delete", "demo", "--yes"}, {"scale", "demo/a", "--to", "1", "--wait"}} {
		if out, errOut := ichor(t, report.ExitUnavailable, args...); out != "" || strings.Count(errOut, "reach Temporal") != 1 {
			t.Errorf("%v:\n%s%s", args, out, errOut)
		}
	}
}

func TestAnotherSpecIsRefusedFieldByField(t *testing.T) {
	file := specNamed(t, "demo")
	recorded(t, file)
	doc, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	changed := filepath.Join(t.TempDir(), "changed.yaml")
	if err := os.WriteFile(changed, []byte(strings.NewReplacer("max: 2", "max: 5", "canary-body", "other-body").Replace(string(doc))), 0o600); err != nil {
		t.Fatal(err)
	}
	out, _ := ichor(t, report.ExitOK, "plan", "-f", changed)
	opstest.WantText(t, out, "spec.nodeGroups[a].max: 2 -> 5", "spec.manifests[ccm]: ", "The cluster exists with another spec")
	_, errOut := ichor(t, report.ExitConflict, "provision", "-f", changed)
	opstest.WantText(t, errOut, "exists (uid 0123456789ab, phase ready) with another spec", "spec.nodeGroups[0].max is 5, was 2")
	if strings.Contains(errOut, "body") && strings.Contains(errOut, "canary") {
		t.Errorf("a body is shown: %s", errOut)
	}
}

// Credentials of an authority that nodes will refuse soon come with a warning, others do not.
func TestCredentialsOfAnOldAuthority(t *testing.T) {
	recorded(t, specNamed(t, "demo"))
	for _, tc := range []struct {
		phase cluster.RotationPhase
		warns bool
	}{{"", true}, {cluster.RotationAccept, true}, {cluster.RotationUse, false}} {
		st, err := store.Open(t.Context(), store.Options{URL: os.Getenv("ICHOR_STORE")})
		if err != nil {
			t.Fatal(err)
		}
		rec, revision, err := st.Record(t.Context(), "demo")
		if err != nil {
			t.Fatal(err)
		}
		rec.Rotation = &cluster.Rotation{Secret: cluster.KubernetesCA, ControlPlanes: tc.phase}
		if _, err := st.PutRecord(t.Context(), rec, revision); err != nil {
			t.Fatal(err)
		}
		if err := st.Close(); err != nil {
			t.Fatal(err)
		}
		if _, errOut := ichor(t, report.ExitOK, "kubeconfig", "demo"); strings.Contains(errOut, "kubernetes-ca is being rotated") != tc.warns {
			t.Errorf("phase %q: %q", tc.phase, errOut)
		}
		if _, errOut := ichor(t, report.ExitOK, "talosconfig", "demo"); errOut != "" {
			t.Errorf("the talosconfig in phase %q: %q", tc.phase, errOut)
		}
	}
}

func TestCredentialsAreMintedAndExpire(t *testing.T) {
	recorded(t, specNamed(t, "demo"))
	out, errOut := ichor(t, report.ExitOK, "kubeconfig", "demo", "--ttl", "2h")
	opstest.WantText(t, out, "server: https://198.51.100.1:6443")
	if errOut != "" {
		t.Errorf("standard error: %s", errOut)
	}
	var cfg struct {
		Users []struct {
			User struct {
				Cert string `yaml:"client-certificate-data"`
			} `yaml:"user"`
		} `yaml:"users"`
	}
	if err := yaml.Unmarshal([]byte(out), &cfg); err != nil || len(cfg.Users) != 1 {
		t.Fatalf("not a kubeconfig: %v", err)
	}
	raw, err := base64.StdEncoding.DecodeString(cfg.Users[0].User.Cert)
	if err != nil {
		t.Fatal(err)
	}
	block, _ := pem.Decode(raw)
	if block == nil {
		t.Fatal("the certificate is not PEM")
	}
	cert, err := x509.ParseCertificate(block.Bytes)
	if err != nil {
		t.Fatal(err)
	}
	if left := time.Until(cert.NotAfter); left > 2*time.Hour || left < time.Hour {
		t.Errorf("the certificate is valid for %s, want two hours", left)
	}

	file := filepath.Join(t.TempDir(), "talosconfig")
	if err := os.WriteFile(file, nil, 0o644); err != nil {
		t.Fatal(err)
	}
	out, _ = ichor(t, report.ExitOK, "talosconfig", "demo", "--write", file)
	if out != "" {
		t.Errorf("--write still prints: %s", out)
	}
	data, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	opstest.WantText(t, string(data), "203.0.113.7", "context: demo")
	info, err := os.Stat(file)
	if err != nil || info.Mode().Perm() != 0o600 {
		t.Errorf("mode %v, %v; want 0600", info.Mode(), err)
	}
}
