package starter

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	clientconfig "github.com/siderolabs/talos/pkg/machinery/client/config"
	"k8s.io/client-go/tools/clientcmd"

	"github.com/ichor-project/ichor/internal/service/ops/report"
	"github.com/ichor-project/ichor/testsuite/fixture/clitest"
	"github.com/ichor-project/ichor/testsuite/fixture/opstest"
)

func otherKubeconfig(context, cluster, user string) string {
	return fmt.Sprintf(`apiVersion: v1
kind: Config
current-context: %[1]s
contexts: [{name: %[1]s, context: {cluster: %[2]s, user: %[3]s}}]
clusters: [{name: %[2]s, cluster: {server: "https://127.0.0.1:1", certificate-authority: relative/ca.crt}}]
users: [{name: %[3]s, user: {token: only-copy}}]
`, context, cluster, user)
}

func TestKubeconfigIsMerged(t *testing.T) {
	recorded(t, specNamed(t, "demo"))
	for _, tc := range []struct{ context, cluster, user, want string }{
		{"a", "b", "c", "admin@demo"}, {"admin@demo", "b", "c", "admin@demo-1"}, {"a", "demo", "c", "admin@demo-1"}, {"a", "b", "admin@demo", "admin@demo-1"},
	} {
		file := clitest.UsersFile(t, otherKubeconfig(tc.context, tc.cluster, tc.user))
		before := clientcmd.GetConfigFromFileOrDie(file)
		if _, note := ichor(t, report.ExitOK, "kubeconfig", "demo", "--write", file); strings.Contains(note, tc.want) != (tc.want != "admin@demo") {
			t.Errorf("%+v: it prints %q", tc, note)
		}
		first := clientcmd.GetConfigFromFileOrDie(file)
		first.Contexts[tc.want].Namespace, first.CurrentContext = "shop", tc.context
		first.Clusters[first.Contexts[tc.want].Cluster].Server = "https://127.0.0.1:2" // as before a recovery
		if err := clientcmd.WriteToFile(*first, file); err != nil {
			t.Fatal(err)
		}
		ichor(t, report.ExitOK, "kubeconfig", "demo", "--write", file, "--force")

		after := clientcmd.GetConfigFromFileOrDie(file)
		own := after.Contexts[after.CurrentContext]
		if after.CurrentContext != tc.want || own.Namespace != "shop" || after.Clusters[own.Cluster].Server != "https://198.51.100.1:6443" ||
			cmp.Equal(after.AuthInfos[own.AuthInfo], first.AuthInfos[own.AuthInfo]) {
			t.Errorf("%+v: the context %s is not renewed: %+v", tc, after.CurrentContext, own)
		}
		delete(after.Contexts, tc.want)
		delete(after.Clusters, own.Cluster)
		delete(after.AuthInfos, own.AuthInfo)
		after.CurrentContext = tc.context
		if diff := cmp.Diff(before, after); diff != "" {
			t.Errorf("%+v: %s", tc, diff)
		}
	}
}

func TestTalosconfigIsMerged(t *testing.T) {
	recorded(t, specNamed(t, "demo"))
	for other, want := range map[string]string{"lab": "demo", "demo": "demo-1"} {
		file := clitest.UsersFile(t, fmt.Sprintf("context: %[1]s\ncontexts: {%[1]s: {endpoints: [192.0.2.1], key: only-copy}}\n", other))
		link := filepath.Join(t.TempDir(), "link")
		if err := os.Symlink(file, link); err != nil {
			t.Fatal(err)
		}
		ichor(t, report.ExitOK, "talosconfig", "demo", "--write", link)
		ichor(t, report.ExitOK, "talosconfig", "demo", "--write", link, "--ttl", "1h")
		got, err := clientconfig.Open(file)
		if err != nil {
			t.Fatal(err)
		}
		if len(got.Contexts) != 2 || got.Context != want || got.Contexts[other].Key != "only-copy" || got.Contexts[want].Endpoints[0] != "203.0.113.7" {
			t.Errorf("beside %s: the context is %s of %v", other, got.Context, slices.Sorted(maps.Keys(got.Contexts)))
		}
	}
}

func TestLongLivedCredentialsStay(t *testing.T) {
	recorded(t, specNamed(t, "demo"))
	for _, kind := range []string{"kubeconfig", "talosconfig"} {
		file := clitest.UsersFile(t, "")
		ichor(t, report.ExitOK, kind, "demo", "--write", file, "--ttl", "8760h")
		_, note := ichor(t, report.ExitOK, kind, "demo", "--write", file)
		opstest.WantText(t, note, "demo-1")
	}
}

func TestRenamedContextStaysWithItsCluster(t *testing.T) {
	recorded(t, specNamed(t, "demo"))
	file := clitest.UsersFile(t, "")
	ichor(t, report.ExitOK, "kubeconfig", "demo", "--write", file)
	other := clientcmd.GetConfigFromFileOrDie(file) // as from another installation
	other.Clusters["demo"].Server, other.Clusters["demo"].CertificateAuthorityData = "https://127.0.0.1:1", []byte("other")
	other.Contexts["staging"] = other.Contexts["admin@demo"]
	delete(other.Contexts, "admin@demo")
	if err := clientcmd.WriteToFile(*other, file); err != nil {
		t.Fatal(err)
	}
	ichor(t, report.ExitOK, "kubeconfig", "demo", "--write", file)
	got := clientcmd.GetConfigFromFileOrDie(file)
	if !cmp.Equal(got.Clusters["demo"], other.Clusters["demo"]) || !cmp.Equal(got.AuthInfos["admin@demo"], other.AuthInfos["admin@demo"]) {
		t.Errorf("the context staging leads to %s", got.Clusters["demo"].Server)
	}
}

func TestCredentialsReplaceOtherFilesOnlyByForce(t *testing.T) {
	recorded(t, specNamed(t, "demo"))
	kube, talos := otherKubeconfig("a", "b", "c"), "context: a\ncontexts: {a: {key: only-copy}}\n"
	for kind, configs := range map[string][2]string{"kubeconfig": {kube, talos}, "talosconfig": {talos, kube}} {
		own, other := configs[0], configs[1]
		for _, text := range []string{"only-copy", "# only-copy", "password: only-copy", other, own + "---\n" + own, own + own, own + "note: a\n", own + "["} {
			file := clitest.UsersFile(t, text)
			_, refusal := ichor(t, report.ExitConflict, kind, "demo", "--write", file)
			if now, _ := os.ReadFile(file); string(now) != text || !strings.Contains(refusal, "--force") || strings.Contains(refusal, "only-copy") {
				t.Errorf("%s into %q: %s", kind, text, refusal)
			}
			ichor(t, report.ExitOK, kind, "demo", "--write", file, "--force")
			ichor(t, report.ExitOK, kind, "demo", "--write", file)
		}
		file := clitest.UsersFile(t, own+"Contexts: a\n")
		_, refusal := ichor(t, report.ExitConflict, kind, "demo", "--write", file)
		ichor(t, report.ExitOK, kind, "demo", "--write", file, "--force")
		if now, _ := os.ReadFile(file); !strings.Contains(string(now), "only-copy") || !strings.Contains(refusal, "Contexts") {
			t.Errorf("the %s has lost a context for an unknown field, or that is not named: %s", kind, refusal)
		}
		ichor(t, report.ExitOK, kind, "demo", "--write", filepath.Join(t.TempDir(), "new", "config"))
		ichor(t, report.ExitUsage, kind, "demo", "--write", t.TempDir(), "--force")
	}
}
