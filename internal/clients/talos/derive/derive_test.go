package derive

import (
	"cmp"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"

	gocmp "github.com/google/go-cmp/cmp"
	"github.com/siderolabs/talos/pkg/machinery/config"
	"github.com/siderolabs/talos/pkg/machinery/config/bundle"
	"github.com/siderolabs/talos/pkg/machinery/config/configpatcher"
	"github.com/siderolabs/talos/pkg/machinery/config/encoder"
	"github.com/siderolabs/talos/pkg/machinery/config/generate"
	machinery "github.com/siderolabs/talos/pkg/machinery/config/generate/secrets"
	"github.com/siderolabs/talos/pkg/machinery/config/machine"
	"github.com/siderolabs/talos/pkg/machinery/config/types/k8s"
	"github.com/spf13/pflag"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/clients/talos/machineconfig"
	"github.com/ichor-project/ichor/internal/clients/talos/rekey"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan/rotationplan"
	"github.com/ichor-project/ichor/internal/secrets"
	"github.com/ichor-project/ichor/testsuite/advice"
	"github.com/ichor-project/ichor/testsuite/fixture/configtest"
	"github.com/ichor-project/ichor/testsuite/tool"
)

// patchesToDerive add, change and remove fields, lists and documents, by contract. The second one is for control planes.
var patchesToDerive = map[string][2]string{
	"v1.13": {`machine:
  sysctls: {vm.swappiness: "0"}
  files: [{path: /var/a, op: create, permissions: 0o644, content: "  indented\n\ttab \n\n"}]
  features: {diskQuotaSupport: false, hostDNS: {$patch: delete}}
  kubelet: {extraArgs: {v: "2"}, extraConfig: {maxPods: 200, evictionHard: {}, serializeImagePulls: false}}
cluster: {network: {podSubnets: [10.8.0.0/16], cni: {name: none}}}
---
{apiVersion: v1alpha1, kind: RegistryAuthConfig, name: registry.example.com, username: u, password: "it's: secret"}
`, `machine: {nodeLabels: {node.kubernetes.io/exclude-from-external-load-balancers: {$patch: delete}}}
cluster:
  proxy: {disabled: true}
  apiServer: {auditPolicy: {apiVersion: audit.k8s.io/v1, kind: Policy, rules: [{level: None}]}, admissionControl: {$patch: delete}}
  inlineManifests: [{name: a, contents: "kind: Namespace\n---\nkind: Secret\n"}]
`},
	"v1.14": {`{apiVersion: v1alpha1, kind: SysctlConfig, params: {vm.swappiness: "0"}}
---
{apiVersion: v1alpha1, kind: KubeNetworkConfig, podSubnets: [10.8.0.0/16]}
---
{apiVersion: v1alpha1, kind: DiscoveryServiceConfig, name: default, $patch: delete}
`, `{apiVersion: v1alpha1, kind: KubeFlannelCNIConfig, $patch: delete}
---
{apiVersion: v1alpha1, kind: KubeAuditPolicyConfig, configuration: {apiVersion: audit.k8s.io/v1, kind: Policy, rules: [{level: None}]}}
`},
}

// nodesToDerive renders two control planes and two groups of two, after these secrets were replaced.
func nodesToDerive(t *testing.T, v configtest.Version, rotated []cluster.SecretName) (secrets.Value, []ConfiguredNode) {
	t.Helper()
	req := configtest.Request(t, v, cluster.RoleControlPlane)
	req.Spec.NodeGroups = append(req.Spec.NodeGroups, cluster.NodeGroup{Name: "batch"})
	req.Pinned.InstallerImage = "factory.example.com/installer/1:" + v.Talos
	bases := map[cluster.Role]secrets.Value{}
	for _, req.Role = range []cluster.Role{cluster.RoleControlPlane, cluster.RoleWorker} {
		bases[req.Role] = mustHave(machineconfig.RenderBase(req))(t)
	}
	for _, name := range rotated {
		both := rekey.Versions{Old: req.Bundle, New: mustHave(rekey.RenewSecret(req.Bundle, v.Contract, name, configtest.Now))(t)}
		for role := range bases {
			bases[role] = mustHave(rekey.SetSecret(bases[role], name, both, rotationplan.SecretsOf(cluster.RotationDrop)))(t)
		}
		req.Bundle = both.New
	}
	var nodes []ConfiguredNode
	for _, req.NodeName = range []string{"cp-1", "cp-2", "workers-1", "workers-2", "batch-1", "batch-2"} {
		req.Group, _, _ = strings.Cut(req.NodeName, "-")
		req.Role, req.Patches = cluster.RoleWorker, []cluster.Patch{{Field: "all", Body: []byte(patchesToDerive[v.Contract][0])}}
		if req.Group == cluster.ControlPlaneGroup {
			req.Role, req.Patches = cluster.RoleControlPlane, append(req.Patches, cluster.Patch{Field: "cp", Body: []byte(patchesToDerive[v.Contract][1])})
		}
		req.Base = bases[req.Role]
		nodes = append(nodes, ConfiguredNode{Name: req.NodeName, Group: req.Group, Role: req.Role, Config: configtest.Render(t, req).UserData})
	}
	return req.Bundle, nodes
}

func mustHave[T any](v T, err error) func(*testing.T) T {
	return func(t *testing.T) T {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
		return v
	}
}

func putFile(t *testing.T, name string, body []byte) {
	t.Helper()
	if err := cmp.Or(os.MkdirAll(filepath.Dir(name), 0o700), os.WriteFile(name, body, 0o600)); err != nil {
		t.Fatal(err)
	}
}

// machineryAsTalosctl runs the two commands of a Derivation with the calls and defaults of talosctl v1.14. That of bin/tools is of v1.13.
func machineryAsTalosctl(t *testing.T, dir string) func([]string) string {
	return func(words []string) string {
		f := pflag.NewFlagSet(words[0], pflag.ContinueOnError)
		text := func(name string) *string { return f.String(name, "not given", "") }
		keys, contract, kubernetes, output := text("with-secrets"), text("talos-version"), text("kubernetes-version"), text("output")
		disk, image, patches := text("install-disk"), text("install-image"), f.StringArray("patch", nil, "")
		text("output-types")
		for _, name := range []string{"with-docs", "with-examples", "force"} {
			f.Bool(name, false, "")
		}
		mustHave(f, f.Parse(words[3:]))(t)
		if words[1] == "machineconfig" {
			for i, p := range *patches {
				(*patches)[i] = "@" + filepath.Join(dir, p[1:])
			}
			in := configpatcher.WithBytes(mustHave(os.ReadFile(filepath.Join(dir, f.Arg(0))))(t))
			patched := mustHave(configpatcher.Apply(in, mustHave(configpatcher.LoadPatches(*patches))(t)))(t)
			putFile(t, filepath.Join(dir, *output), mustHave(patched.Bytes())(t))
			return ""
		}
		version, b := mustHave(config.ParseContractFromVersion(*contract))(t), mustHave(machinery.LoadBundle(filepath.Join(dir, *keys)))(t)
		all := mustHave(bundle.NewBundle(bundle.WithVerbose(false), bundle.WithInputOptions(&bundle.InputOptions{
			ClusterName: f.Arg(0), Endpoint: f.Arg(1), KubeVersion: strings.TrimPrefix(*kubernetes, "v"), GenOptions: []generate.Option{
				generate.WithVersionContract(version), generate.WithSecretsBundle(mustHave(b, b.Validate(version))(t)), generate.WithInstallDisk(*disk),
				generate.WithInstallImage(*image), generate.WithAdditionalSubjectAltNames([]string{}), generate.WithDNSDomain("cluster.local"),
				generate.WithClusterDiscovery(true),
			},
		})))(t)
		for _, kind := range []machine.Type{machine.TypeControlPlane, machine.TypeWorker} {
			putFile(t, filepath.Join(dir, *output, kind.String()+".yaml"), mustHave(all.Serialize(encoder.CommentsDisabled, kind))(t))
		}
		return ""
	}
}

// The commands give each node its config after all secrets were replaced. The name of the encryption key is then not the one that
// Talos generates, under which it would decrypt no Secret.
func TestDerivedCommandsGiveTheConfigs(t *testing.T) {
	const byTalosctl = "real talosctl" // which is that of Talos 1.13
	versions := map[string]int{"v1.13": 0, "v1.14": 1}
	if tool.Talosctl {
		versions[byTalosctl] = 0
	}
	for name, at := range versions {
		t.Run(name, func(t *testing.T) {
			v := configtest.Versions[at]
			rotated := rotatable(v.Contract)
			keys, nodes := nodesToDerive(t, v, rotated)
			d, dir := mustHave(Derive(keys, nodes))(t), t.TempDir()
			if d.Contract != v.Contract || d.Kubernetes != v.Kubernetes {
				t.Errorf("it is generated as %+v", d.Generation)
			}
			putFile(t, filepath.Join(dir, BundleFile), keys.Reveal())
			for _, p := range d.Patches {
				putFile(t, filepath.Join(dir, p.File()), p.Body.Reveal())
			}
			types := machineryAsTalosctl(t, dir)
			if name == byTalosctl {
				types = advice.Programs(t, dir)
			}
			for _, line := range d.Commands() {
				types(advice.Words(remedy.Remedy(line)))
			}
			read := func(name string) secrets.Value {
				return secrets.NewValue(mustHave(os.ReadFile(filepath.Join(dir, name)))(t))
			}
			for _, n := range nodes {
				if mustHave(machineconfig.Digest(read("generated/"+n.Name+".yaml")))(t) != mustHave(machineconfig.Digest(n.Config))(t) {
					t.Errorf("%s gets another config", n.Name)
				}
			}
			if slices.Contains(rotated, cluster.EncryptionKey) {
				want := encryptionKeys(t, nodes[0].Config)
				if reflect.DeepEqual(encryptionKeys(t, read("plain/controlplane.yaml")), want) ||
					!reflect.DeepEqual(encryptionKeys(t, read("generated/cp-1.yaml")), want) {
					t.Error("only the patched config should have the encryption key under its name")
				}
			}
		})
	}
}

func TestDerivedPatchesHaveTheWidestScope(t *testing.T) {
	for _, v := range configtest.Versions {
		keys, nodes := nodesToDerive(t, v, nil)
		d := mustHave(Derive(keys, nodes))(t)
		for text, want := range map[string][]string{
			"vm.swappiness":     {"patches/all.yaml"},
			"level: None":       {"patches/role/controlplane.yaml"},
			"example.com/pool":  {"patches/group/workers.yaml"},
			"hostname: batch-2": {"patches/node/batch-2.yaml"},
			"LS0tLS1CRUdJTi":    nil, // the beginning of a key or a certificate, in base64
			"-----BEGIN":        nil,
		} {
			var got []string
			for _, p := range d.Patches {
				if strings.Contains(string(p.Body.Reveal()), text) {
					got = append(got, p.File())
				}
			}
			if diff := gocmp.Diff(want, got); diff != "" {
				t.Errorf("%s: the patches with %q (-want +got):\n%s", v.Contract, text, diff)
			}
		}
		d.Patches = d.Patches[:len(d.Patches)-1]
		if got := d.firstUnproven(mustHave(d.configs(keys))(t)); got != "batch-2" {
			t.Errorf("%s: without its patch, the node without a proof is %q", v.Contract, got)
		}
		if _, err := Derive(keys, nodes[2:]); !fault.Is(err, fault.Invalid) {
			t.Errorf("without a control plane: %v", err)
		}
	}
}

// rotatable are the secrets that can be replaced in configs of a contract, with the newest Talos.
func rotatable(contract string) []cluster.SecretName {
	pinned := cluster.Pinned{Contract: contract, TalosVersion: "v1.14.1"}
	return slices.DeleteFunc(cluster.SecretNames(), func(name cluster.SecretName) bool { return rotationplan.NotRotatable(pinned, name) != "" })
}

func encryptionKeys(t *testing.T, config secrets.Value) any {
	t.Helper()
	for _, doc := range mustHave(machineconfig.ReadConfig(config.Reveal()))(t).Documents() {
		if d, ok := doc.(*k8s.KubeEtcdEncryptionConfigV1Alpha1); ok {
			return d
		}
	}
	t.Fatal("the config encrypts no Secrets")
	return nil
}
