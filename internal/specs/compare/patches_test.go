package compare

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/ichor-project/ichor/internal/clients/talos/machineconfig"
	"github.com/ichor-project/ichor/internal/clients/talos/pki"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/internal/secrets"
)

// patched is a cluster whose patches have their text as their digest.
type patched struct {
	bundle  secrets.Value
	running map[string]map[string]secrets.Value
}

func (p patched) Object(context.Context, string) (secrets.Value, error) { return p.bundle, nil }

func (patched) Document(_ context.Context, src cluster.Source) (secrets.Value, error) {
	return secrets.NewValue([]byte(src.SHA256)), nil
}

func (p patched) Running(_ context.Context, group string) map[string]secrets.Value {
	return p.running[group]
}

func sourcesOf(patch string) []cluster.Source {
	if patch == "" {
		return nil
	}
	return []cluster.Source{{SHA256: patch}}
}

// patchedCluster returns a cluster with a patch for all nodes, whose control plane runs another one.
func patchedCluster(t *testing.T, version, recorded, runs string) (cluster.Record, patched) {
	t.Helper()
	contract := cluster.MinorOf(version)
	bundle, err := pki.NewBundle(contract, time.Unix(0, 0))
	if err != nil {
		t.Fatal(err)
	}
	rec := cluster.Record{
		Ref: cluster.Ref{Name: "demo"}, Endpoint: "https://192.0.2.1:6443", Pinned: cluster.Pinned{Contract: contract, TalosVersion: version},
		Spec: cluster.Spec{
			Talos: cluster.Talos{Version: version, Patches: sourcesOf(recorded)}, Kubernetes: cluster.Kubernetes{Version: "v1.35.2"},
			Network: cluster.Network{CIDR: "10.0.0.0/24"}, NodeGroups: []cluster.NodeGroup{{Name: "web"}},
		},
	}
	set := machineconfig.PatchSet{Role: cluster.RoleControlPlane, Group: cluster.ControlPlaneGroup}
	if runs != "" {
		set.Patches = []cluster.Patch{{Body: []byte(runs)}}
	}
	samples, err := machineconfig.Preview(rec, bundle, []machineconfig.PatchSet{set})
	if err != nil {
		t.Fatal(err)
	}
	return rec, patched{bundle, map[string]map[string]secrets.Value{cluster.ControlPlaneGroup: {"a": samples[0].Config}}}
}

const (
	v13, v14    = "v1.13.5", "v1.14.1"
	otherDomain = "cluster:\n  network:\n    dnsDomain: example.test\n"
	kindIs      = "apiVersion: v1alpha1\nkind: "
	otherIssuer = kindIs + "KubeServiceAccountConfig\nissuer: {issuerURL: 'https://oidc.example.test'}\n"
	ephemeral   = kindIs + "VolumeConfig\nname: EPHEMERAL\n"
	userVolume  = kindIs + "UserVolumeConfig\nname: a\nprovisioning: {diskSelector: {match: system_disk}, minSize: 1GB}\n"
	oneKey      = "encryption: {provider: luks2, keys: [{slot: 0, nodeID: {}}]}\n"
	olderForm   = "machine: {systemDiskEncryption: {ephemeral: {provider: luks2, keys: [{slot: 0, nodeID: {}}]}}}"
)

func TestEffectsOfPatches(t *testing.T) {
	for _, tc := range []struct{ version, was, want, effects string }{
		{v13, "", "machine: {sysctls: {vm.swappiness: '1'}, kubelet: {extraConfig: {maxPods: 9}}}", "now now"},
		{v13, "", "cluster: {network: {dnsDomain: cluster.local}}", ""},
		{v13, "", "cluster: {etcd: {extraArgs: {a: b}}}", "reboot"},
		{v14, "", "machine: {files: [{op: create, path: /var/a, permissions: 0o644, content: x}]}", "reboot"},
		{v13, "", "machine: {udev: {rules: [a]}}", "reboot"},
		{v14, "", "machine: {udev: {rules: [a]}}", "now"},
		{v14, "", kindIs + "KubeletConfig\nconfig: {maxPods: 9}", "now"},
		{v14, "", kindIs + "SecurityProfileConfig\nworkloadIsolation: false", "reboot"},
		{v14, "", kindIs + "RegistryAuthConfig\nname: docker.io\nusername: a\npassword: b", "reboot reboot"},
		{v13, "", "cluster: {network: {podSubnets: [10.50.0.0/16], serviceSubnets: [10.51.0.0/16]}}", "fixed fixed"},
		{v13, "", "cluster: {controlPlane: {endpoint: 'https://192.0.2.9:6443'}}", "fixed"},
		{v14, "", kindIs + "KubeNetworkConfig\ndnsDomain: example.test", "fixed"},
		{v14, "", kindIs + "KubeEtcdEncryptionConfig\nconfig: {resources: [{resources: [secrets], providers: [{identity: {}}]}]}", "fixed"},
		{v14, "", otherIssuer, "fixed"},
		{v14, "", otherIssuer + "accepted: {issuers: ['https://192.0.2.1:6443'], audiences: ['https://192.0.2.1:6443']}", "now now now"},
		{v13, "", "machine: {install: {disk: /dev/sdb}}", "new-machine"},
		{v13, "machine: {install: {disk: /dev/sdb, extraKernelArgs: [a], grubUseUKICmdline: false}}", "machine: {}", "now now now"},
		{v13, "", ephemeral + oneKey, "new-machine new-machine"},
		{v13, ephemeral + oneKey, ephemeral + strings.Replace(oneKey, "}]", "}, {slot: 1, static: {passphrase: a}}]", 1), "reboot"},
		{v13, ephemeral + oneKey, ephemeral + strings.Replace(oneKey, "nodeID: {}", "static: {passphrase: a}", 1), "new-machine"},
		{v13, olderForm, ephemeral + oneKey, "reboot reboot reboot reboot"},
		{v13, "", userVolume + oneKey, "now now now now"},
		{v13, userVolume, userVolume + oneKey, "new-machine new-machine"},
	} {
		t.Run(tc.want, func(t *testing.T) {
			t.Parallel()
			rec, from := patchedCluster(t, tc.version, "", tc.was)
			rec.Spec.ControlPlane.Patches = sourcesOf(tc.was)
			want := rec.Spec
			want.ControlPlane.Patches = sourcesOf(tc.want)
			groups, err := Patches(t.Context(), rec, want, from)
			var got []string
			for _, g := range groups {
				for _, c := range g.Changes {
					got = append(got, string(c.Effect))
					refused := c.Effect == live.ConfigFixed || c.Effect == live.ConfigNewMachine && strings.HasPrefix(c.Path, "machine.install")
					if refused != strings.HasPrefix(c.Refusal, "its line ") {
						t.Errorf("%+v", c)
					}
				}
			}
			if err != nil || strings.Join(got, " ") != tc.effects {
				t.Errorf("%+v, %v, want %s", groups, err, tc.effects)
			}
		})
	}
	if rule := ruleOf("LaterConfig[a].b", v14); rule.Effect != live.ConfigReboot {
		t.Errorf("an unknown path: %+v", rule)
	}
}

// configWith returns the config of a control plane with a patch.
func configWith(t *testing.T, rec cluster.Record, from patched, patch string) secrets.Value {
	t.Helper()
	set := machineconfig.PatchSet{Role: cluster.RoleControlPlane, Group: cluster.ControlPlaneGroup, Patches: []cluster.Patch{{Body: []byte(patch)}}}
	samples, err := machineconfig.Preview(rec, from.bundle, []machineconfig.PatchSet{set})
	if err != nil {
		t.Fatal(err)
	}
	return samples[0].Config
}

// A machine gets all other changes, and keeps what it was made with.
func TestFit(t *testing.T) {
	const (
		none, fqdn = "machine: {}", "machine: {kubelet: {registerWithFQDN: true}}"
		size       = "provisioning: {maxSize: 8GiB}\n"
		other      = "---\n" + kindIs + "StaticHostConfig\nname: 192.0.2.7\nhostnames: [a]\n"
	)
	plain, encrypted := map[string]bool{"EPHEMERAL": false, "u-a": false}, map[string]bool{"EPHEMERAL": true}
	for _, tc := range []struct {
		name, version, runs, wanted string
		volumes                     map[string]bool
		lacks                       int
	}{
		{"encryption", v13, none, ephemeral + oneKey, plain, 2},
		{"its older form", v13, none, olderForm, plain, 2},
		{"its end", v13, olderForm, none, encrypted, 2},
		{"another form with a size", v13, olderForm, ephemeral + oneKey + size, encrypted, 1},
		{"another key", v13, olderForm, strings.Replace(olderForm, "nodeID: {}", "static: {passphrase: a}", 1), encrypted, 1},
		{"a user volume", v13, userVolume, userVolume + oneKey, plain, 2},
		{"a user volume that is not open", v13, userVolume, userVolume + oneKey, encrypted, 2},
		{"the name", v13, none, fqdn, plain, 1},
		{"the name in its document", v14, kindIs + "KubeNodeConfig\nregisterWithFQDN: true", none, plain, 1},
		{"volumes that are not known", v13, olderForm, none, nil, 2},
		{"an encryption that never took effect", v13, olderForm, none, plain, 0},
		{"one that keeps the volume from opening", v13, olderForm, none, map[string]bool{}, 0},
		{"another form", v13, olderForm, ephemeral + oneKey, encrypted, 0},
		{"a user volume goes", v13, userVolume + oneKey, none, plain, 0},
		{"the installer", v13, none, "machine: {install: {disk: /dev/sdb}}", plain, 0},
	} {
		t.Run(tc.name, func(t *testing.T) {
			t.Parallel()
			rec, from := patchedCluster(t, tc.version, "", "")
			got, lacks, err := Fit(configWith(t, rec, from, tc.runs), configWith(t, rec, from, tc.wanted+"\n"+other), tc.volumes)
			if err != nil || len(lacks) != tc.lacks {
				t.Fatalf("it lacks %v, want %d paths: %v", lacks, tc.lacks, err)
			}
			has := tc.wanted
			if tc.lacks > 0 {
				has = tc.runs
			}
			want, _ := machineconfig.Digest(configWith(t, rec, from, has+"\n"+other))
			if sum, err := machineconfig.Digest(got); err != nil || sum != want {
				t.Errorf("it gets another config than its own with the other change: %v", err)
			}
		})
	}
}

func TestPatchesNameTheMachinesToReplace(t *testing.T) {
	rec, from := patchedCluster(t, v13, "", "")
	want := rec.Spec
	want.ControlPlane.Patches = sourcesOf(olderForm)
	lacks, has := from.running[cluster.ControlPlaneGroup]["a"], configWith(t, rec, from, olderForm)
	for text, nodes := range map[string]map[string]secrets.Value{
		"[a] exact: true, any: true":  {"a": lacks, "b": has},
		"[] exact: true, any: false":  {"b": has},
		"[a] exact: false, any: true": {"a": {}, "b": has},
		"[] exact: false, any: true":  nil,
	} {
		from.running[cluster.ControlPlaneGroup] = nodes
		groups, err := Patches(t.Context(), rec, want, from)
		if err != nil || len(groups) != 1 || groups[0].Replaces == nil {
			t.Fatalf("%+v, %v", groups, err)
		}
		if r := groups[0].Replaces; fmt.Sprintf("%v exact: %t, any: %t", r.Nodes, r.Exact, r.Any()) != text {
			t.Errorf("%+v, want %s", r, text)
		}
	}
}

func TestRefusedPatches(t *testing.T) {
	const (
		changes = "spec.talos.patches[0]: its line 3 changes cluster.network.dnsDomain"
		gone    = "spec.talos.patches[0]: line 3 of the recorded patch is gone"
	)
	for _, tc := range []struct {
		name, recorded, runs, want, newGroup string
		silent, leaving                      bool
		refused                              []string
	}{
		{name: "added", want: otherDomain, refused: []string{changes}},
		{name: "removed", recorded: otherDomain, runs: otherDomain, refused: []string{gone}},
		{name: "kept", recorded: otherDomain, runs: otherDomain, want: otherDomain + "machine: {sysctls: {a: b}}"},
		{name: "back to what a node runs", recorded: otherDomain},
		{name: "no node answers", recorded: otherDomain, silent: true, refused: []string{gone}},
		{name: "a new group may be encrypted", newGroup: ephemeral + oneKey},
		{name: "a group that was being removed has machines", newGroup: "machine: {install: {disk: /dev/sdb}}", leaving: true, refused: []string{
			"spec.nodeGroups[1].patches[0]: its line 1 changes machine.install.disk",
		}},
		{name: "a new group is in the same cluster", newGroup: otherDomain, refused: []string{strings.Replace(changes, "talos", "nodeGroups[1]", 1)}},
	} {
		t.Run(tc.name, func(t *testing.T) {
			t.Parallel()
			rec, from := patchedCluster(t, v13, tc.recorded, tc.runs)
			if tc.silent {
				from.running = nil
			}
			if tc.leaving {
				rec.GroupWorkflows = []string{cluster.GroupID("demo", "new")}
			}
			want := rec.Spec
			want.Talos.Patches = sourcesOf(tc.want)
			want.NodeGroups = []cluster.NodeGroup{{Name: "web"}, {Name: "new", Patches: sourcesOf(tc.newGroup)}}
			groups, err := Patches(t.Context(), rec, want, from)
			var got []string
			for _, r := range live.RefusedConfigs(groups) {
				text, _, _ := strings.Cut(fmt.Sprint(r), ",")
				got = append(got, text)
			}
			if diff := cmp.Diff(tc.refused, got); err != nil || diff != "" {
				t.Errorf("%v (-want +got):\n%s", err, diff)
			}
		})
	}
}

// A cluster without workers may have settings of control planes in its patches for all nodes. They move when it gets its first group.
func TestRecordedPatchesNeedNotFitANewGroup(t *testing.T) {
	for version, patch := range map[string]string{v13: "cluster: {etcd: {extraArgs: {a: b}}}", v14: kindIs + "KubeAPIServerConfig\nextraArgs: {a: b}"} {
		rec, from := patchedCluster(t, version, patch, patch)
		want := rec.Spec
		rec.Spec.NodeGroups = nil
		want.Talos.Patches, want.ControlPlane.Patches = nil, sourcesOf(patch)
		if groups, err := Patches(t.Context(), rec, want, from); err != nil || len(groups) > 0 {
			t.Errorf("%s: %+v, %v", version, groups, err)
		}
	}
}

// New machines would not get kernel arguments from a patch either.
func TestAdviceForSettingsOfTheInstaller(t *testing.T) {
	rec, from := patchedCluster(t, v13, "", "")
	want := rec.Spec
	want.Talos.Patches = sourcesOf("machine: {install: {extraKernelArgs: [a], grubUseUKICmdline: false}}")
	groups, err := Patches(t.Context(), rec, want, from)
	if got := fmt.Sprint(live.RefusedConfigs(groups)); err != nil || !strings.Contains(got, "kernelArgs and extensions of spec.talos") {
		t.Errorf("%s, %v", got, err)
	}
}
