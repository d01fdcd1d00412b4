package changes

import (
	"archive/zip"
	"encoding/json"
	"io/fs"
	"slices"
	"strings"
	"testing"

	"github.com/ichor-project/ichor/testsuite/canary"
	"github.com/ichor-project/ichor/testsuite/lives"
	"github.com/ichor-project/ichor/testsuite/lives/world"
)

const (
	registryPatch = "{inline: '{apiVersion: v1alpha1, kind: RegistryAuthConfig, name: registry.example.com, username: \"env:USER_NAME\", " +
		"password: \"env:PASSWORD\"}'}"
	tailscalePatch = "{inline: '{apiVersion: v1alpha1, kind: ExtensionServiceConfig, name: tailscale, environment: [\"TS_AUTHKEY=env:TS_AUTHKEY\"]}'}"
	nvidia         = "siderolabs/nvidia-container-toolkit-production, siderolabs/nvidia-open-gpu-kernel-modules-production"
)

func want(s *lives.Initial, what string, holds func(*lives.Initial) bool) {
	s.T.Helper()
	if !holds(s) {
		s.T.Fatal("not so: " + what)
	}
}

func TestSecretsInPatches(t *testing.T) {
	lives.FromInit(t, lives.InitCloudscale, "", func(s *lives.Initial) {
		var secrets canary.Set
		user, first, second := secrets.Plant("user"), secrets.Plant("password"), secrets.Plant("next password")
		var said strings.Builder
		tell := func(code int, line string, texts ...string) {
			a := s.Tell(strings.Fields(line)...)
			if said.WriteString(a.Out + a.ErrOut); a.Code != code {
				t.Fatalf("ichor %s exits with %d:\n%s%s", line, a.Code, a.Out, a.ErrOut)
			}
			s.WantTexts(line, a.Out+a.ErrOut, texts...)
		}
		s.World.SetSecret("env:USER_NAME", user)
		s.World.SetSecret("env:PASSWORD", " ")
		s.Set("talos.patches: [" + registryPatch + "]")
		if tell(lives.ExitInvalid, lives.ApplyInitial, "env:PASSWORD is empty"); len(s.Of("")) > 0 {
			t.Fatal("machines are created without the password")
		}
		s.World.SetSecret("env:PASSWORD", first+"\n")
		tell(0, lives.ApplyInitial)
		want(s, "nodes have the password", inConfigs("", "password: "+first+"\n"))
		s.WantNoDrift()
		s.Export("before", map[string]int{"confirmed": 2})

		s.World.SetSecret("env:PASSWORD", second)
		tell(0, "plan -f demo.yaml --single-control-plane", s.Of(lives.General)[0].Name, "reboot")
		tell(0, lives.ApplyInitial)
		want(s, "nodes have the next password", inConfigs("", "password: "+second+"\n"))
		s.WantNoDrift()

		// The way back does not need the secret.
		s.World.SetSecret("env:PASSWORD", " ")
		tell(0, "support demo --out support.zip")
		s.Set("talos.patches: null")
		tell(0, "plan -f demo.yaml --single-control-plane", "RegistryAuthConfig[registry.example.com].username is removed")
		tell(0, lives.ApplyInitial)
		want(s, "nodes have no password", onAll("", func(_ *lives.Initial, m world.Machine) bool { return !strings.Contains(m.Config, second) }))
		wantNoLeak(s, &secrets, said.String())
	})
}

// wantNoLeak scans what commands have said, all histories, the record and the support archive.
func wantNoLeak(s *lives.Initial, secrets *canary.Set, said string) {
	found := secrets.Scan("output", []byte(said))
	record, err := json.Marshal(s.Record())
	s.Must(err)
	found = append(found, secrets.Scan("record", record)...)
	for _, r := range s.Temporal.Runs() {
		history, err := json.Marshal(s.Temporal.History(r.RunID))
		s.Must(err)
		found = append(found, secrets.Scan(r.Type, history)...)
	}
	archive, err := zip.OpenReader("support.zip")
	s.Must(err)
	defer func() { s.Must(archive.Close()) }()
	for _, f := range archive.File {
		body, err := fs.ReadFile(archive, f.Name)
		s.Must(err)
		found = append(found, secrets.Scan(f.Name, body)...)
	}
	s.Must(canary.Error(found))
}

func TestPortsOpenAndClose(t *testing.T) {
	const client = "198.51.100.9"
	lives.FromInit(t, lives.InitAWS, "", func(s *lives.Initial) {
		answer := func(port uint16, n int) {
			t.Helper()
			if got := s.World.Answering(client, port); len(got) != n {
				t.Fatalf("%v answer on port %d, want %d nodes", got, port, n)
			}
		}
		s.Set("nodeGroups[].patches: [{inline: '{apiVersion: v1alpha1, kind: NetworkRuleConfig, name: web, " +
			"portSelector: {ports: [443], protocol: tcp}, ingress: [{subnet: 0.0.0.0/0}]}'}]")
		const advised = `[{port: 443, from: ["0.0.0.0/0"]}]`
		s.Exits(lives.ExitInvalid, lives.ApplyInitial, advised)
		s.Set("nodeGroups[].patches: null\nnodeGroups[].ports: " + advised)
		s.Exits(0, lives.ApplyInitial)
		answer(443, 1)

		// Ports restart no API server, so they need no consent.
		s.Set("nodeGroups[].ports: null\nnetwork.ports: [{port: 8000, endPort: 8010, from: [198.51.100.0/24]}]")
		s.LosingResults([]string{"PlanNetworkChange"}, func() { s.Exits(0, "apply -f demo.yaml --yes") })
		answer(8010, 2)
		answer(8011, 0)
		if open := s.World.OpenPorts(); len(open) != 1 {
			t.Fatalf("the security group admits %v", open)
		}
		s.WantNoDrift()
	})
}

func TestDNSNameReachesKubeconfigsAfterCertificates(t *testing.T) {
	const name = "api.shop.example.com"
	lives.FromInit(t, lives.InitCloudscale, "--control-planes 3", func(s *lives.Initial) {
		s.Exits(0, lives.ApplyInitial)
		named := func() bool { return strings.Contains(s.Exits(0, "kubeconfig demo"), "https://"+name+":6443") }
		s.Set("endpoint.dnsName: API.shop.example.com.")
		s.Exits(0, lives.ApplyInitial+" --detach")
		s.Soon("a control plane has the name", func() bool {
			return slices.ContainsFunc(s.Of(lives.Planes), func(m world.Machine) bool { return strings.Contains(m.Config, name) })
		})
		if named() {
			t.Fatal("a kubeconfig has the name before all certificates")
		}
		s.Await("the change has ended", s.Idle)
		if want(s, "control planes have the name", inConfigs(lives.Planes, name)); !named() {
			t.Fatal("a kubeconfig lacks the name")
		}
	})
}

// The cluster begins with the credential provider for ECR, which the group then loses.
func TestExtensionsGetTheirSettings(t *testing.T) {
	lives.FromInit(t, lives.InitAWS, "", func(s *lives.Initial) {
		s.Exits(0, lives.ApplyInitial)
		want(s, "kubelets ask for ECR's credentials", inConfigs("", "*.dkr.ecr.*.amazonaws.com"))

		s.Set("nodeGroups[].extensions: [" + nvidia + "]\nnodeGroups[].labels: {ichor.dev/gpu: t4}")
		s.Exits(0, lives.ApplyInitial)
		want(s, "the group loads NVIDIA's modules", inConfigs(lives.General, "nvidia_uvm"))
		s.WantNoDrift()

		s.Set("nodeGroups[].extensions: [siderolabs/ecr-credential-provider, siderolabs/tailscale]")
		s.Exits(lives.ExitInvalid, lives.ApplyInitial, "spec.nodeGroups[0].patches: "+tailscalePatch)
		s.Set("nodeGroups[].patches: [" + tailscalePatch + "]")
		s.Exits(0, lives.ApplyInitial)
		want(s, "the group has the key", inConfigs(lives.General, "TS_AUTHKEY=value-of-env:TS_AUTHKEY"))
		want(s, "kubelets ask for ECR's credentials", inConfigs("", "*.dkr.ecr.*.amazonaws.com"))
		s.WantNoDrift()
	})
}
