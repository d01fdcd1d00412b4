package starter

import (
	"strings"
	"testing"

	"github.com/ichor-project/ichor/internal/service/ops/report"
	"github.com/ichor-project/ichor/testsuite/fixture/opstest"
)

// TestTriedVersionWithoutQuotes is for tried/01-version-without-quotes: a single problem shows a valid version.
func TestTriedVersionWithoutQuotes(t *testing.T) {
	for _, tc := range []struct{ typed, want string }{
		{"1.36", `spec.kubernetes.version (line 13): must be a complete version such as v1.36.3, not "v1.36"`},
		{`"1.36"`, `spec.kubernetes.version (line 13): must be a complete version such as v1.36.3, not "v1.36"`},
		{`"v1.36. 3"`, `spec.kubernetes.version (line 13): must be a complete version such as v1.36.3, not "v1.36. 3"`},
		{`"v1.36.3 "`, ""},
		{"1.36.3", ""},
	} {
		file := specWithManifest(t, manifestText)
		edit(t, file, "version: v1.36.3", "version: "+tc.typed)
		code := report.ExitOK
		if tc.want != "" {
			code = report.ExitInvalid
		}
		_, errOut := ichor(t, code, "validate", "-f", file)
		opstest.WantText(t, errOut, tc.want)
		if n := strings.Count(errOut, "(line "); tc.want != "" && n != 1 {
			t.Errorf("%s: %d answers:\n%s", tc.typed, n, errOut)
		}
	}
}

// patched validates a spec with a config patch for all nodes, control planes or a group.
func patched(t *testing.T, code int, contract, before, patch string) string {
	t.Helper()
	file := specWithManifest(t, manifestText)
	versions := releases[contract]
	edit(t, file, "v1.13.5", versions[0], "v1.36.3", versions[1])
	patch = "patches:\n        - inline: |\n            " + strings.ReplaceAll(patch, "\n", "\n            ") + "\n"
	switch before {
	case "talos":
		edit(t, file, "version: "+versions[0]+"\n", "version: "+versions[0]+"\n    "+patch)
	case "controlPlane":
		edit(t, file, "flavor: flex-4-2\n", "flavor: flex-4-2\n    "+patch)
	case "group":
		edit(t, file, "max: 6\n", "max: 6\n      "+patch)
	}
	_, errOut := ichor(t, code, "validate", "-f", file)
	return errOut
}

// TestTriedRoleLabelInAPatch is for tried/02-role-label-in-a-patch: labels that a node group must not have are also
// refused in its patches, since the node would get none of its labels.
func TestTriedRoleLabelInAPatch(t *testing.T) {
	const why = "is a label that Kubernetes forbids nodes to set on themselves (NodeRestriction); use a prefix of your own or node.kubernetes.io/"
	file := specWithManifest(t, manifestText)
	edit(t, file, "max: 6\n", "max: 6\n      labels: {node-role.kubernetes.io/worker: \"\"}\n")
	_, errOut := ichor(t, report.ExitInvalid, "validate", "-f", file)
	opstest.WantText(t, errOut, why)

	const older, newer = `machine: {nodeLabels: {node-role.kubernetes.io/worker: ""}}`, "apiVersion: v1alpha1\nkind: KubeNodeConfig\nlabels: " +
		"{node-role.kubernetes.io/worker: \"\"}"
	for _, tc := range []struct{ contract, at, patch, want string }{
		{"v1.13", "group", older, `spec.nodeGroups[0].patches[0] (line 27): machine.nodeLabels["node-role.kubernetes.io/worker"] ` + why},
		{"v1.13", "talos", older, `spec.talos.patches[0] (line 13): machine.nodeLabels["node-role.kubernetes.io/worker"] ` + why},
		{"v1.14", "group", newer, `spec.nodeGroups[0].patches[0] (line 27): KubeNodeConfig.labels["node-role.kubernetes.io/worker"] ` + why},
		{
			"v1.13", "group", "machine: {kubelet: {extraArgs: {node-labels: \"a=b,node-role.kubernetes.io/worker=\"}}}",
			"the kubelet's flag node-labels: node-role.kubernetes.io/worker " + why,
		},
		{"v1.13", "group", "machine: {nodeTaints: {example.com/batch: NoSchedule}}", "machine.nodeTaints cannot be set by a worker of Talos v1.13, since"},
	} {
		opstest.WantText(t, patched(t, report.ExitInvalid, tc.contract, tc.at, tc.patch), tc.want)
	}
	// Control planes set labels as administrators of the cluster. Other labels are allowed everywhere.
	patched(t, report.ExitOK, "v1.13", "controlPlane", older)
	patched(t, report.ExitOK, "v1.13", "group", "machine: {nodeLabels: {example.com/disk: fast, node.kubernetes.io/pool: a}}")
	patched(t, report.ExitOK, "v1.14", "group", "apiVersion: v1alpha1\nkind: KubeNodeConfig\ntaints: {example.com/batch: NoSchedule}")
}

// TestTriedTimeServerInAPatch is for tried/04-time-server-in-a-patch: the refusal of the older form shows the valid
// one.
func TestTriedTimeServerInAPatch(t *testing.T) {
	const form = "{apiVersion: v1alpha1, kind: TimeSyncConfig, ntp: {servers: [192.0.2.10]}}"
	for contract := range releases {
		errOut := patched(t, report.ExitInvalid, contract, "talos", "machine: {time: {servers: [192.0.2.10]}}")
		opstest.WantText(t, errOut, "spec.talos.patches[0] (line 13): ", "machine.time has a document of its own in Ichor's configs: write the patch as "+form)
		patched(t, report.ExitOK, contract, "talos", form)
	}
	// The same holds for all settings that later contracts have moved.
	opstest.WantText(t, patched(t, report.ExitInvalid, "v1.14", "group", "machine: {nodeLabels: {example.com/disk: fast}}"),
		"write the patch as {apiVersion: v1alpha1, kind: KubeNodeConfig, labels: {example.com/disk: fast}}")
}

// TestTriedFeatureGateThatIsGone is for tried/15-feature-gate-that-is-gone: flags and feature gates that a component
// does not know are refused before anything is created.
func TestTriedFeatureGateThatIsGone(t *testing.T) {
	for _, tc := range []struct{ contract, at, patch, want string }{
		{
			"v1.13", "group", `machine: {kubelet: {extraArgs: {no-such-flag: "1"}}}`,
			"sets the flag no-such-flag of kubelet, which does not exist, so kubelet would not start",
		},
		{
			"v1.13", "group", `machine: {kubelet: {extraArgs: {max_podz: "1"}}}`,
			"sets the flag max-podz of kubelet, which does not exist, so kubelet would not start; did you mean max-pods?",
		},
		{
			"v1.13", "controlPlane", "cluster: {apiServer: {extraArgs: {feature-gates: UserNamespacesPodSecurityStandards=true}}}",
			"sets the feature gate UserNamespacesPodSecurityStandards of kube-apiserver, which Kubernetes 1.35 has removed, so kube-apiserver " +
				"would not start; remove it",
		},
		{
			"v1.14", "talos", "apiVersion: v1alpha1\nkind: KubeletConfig\nconfig: {featureGates: {SidecarContainers: true}}",
			"sets the feature gate SidecarContainers of kubelet, which Kubernetes 1.37 has removed",
		},
		{
			"v1.13", "controlPlane", "cluster: {apiServer: {extraArgs: {enable-admission-plugins: NodeRestrict}}}",
			"sets the admission plugin NodeRestrict of kube-apiserver, which does not exist",
		},
	} {
		opstest.WantText(t, patched(t, report.ExitInvalid, tc.contract, tc.at, tc.patch), tc.want)
	}
	patched(t, report.ExitOK, "v1.13", "controlPlane", "cluster: {apiServer: {extraArgs: {feature-gates: UserNamespacesHostNetworkSupport=true}}}")
	patched(t, report.ExitOK, "v1.13", "group",
		`machine: {kubelet: {extraArgs: {v: "2", rotate-server-certificates: "true"}, extraConfig: {featureGates: {SidecarContainers: true}}}}`)
}

// TestPatchesAfterAnUpgrade: a cluster that was made with Talos 1.13 takes its patches in that form for ever.
func TestPatchesAfterAnUpgrade(t *testing.T) {
	file := specWithManifest(t, manifestText)
	edit(t, file, "version: v1.13.5", "version: v1.13.5\n    patches: [{inline: \"machine: {kubelet: {extraConfig: {maxPods: 200}}}\"}]")
	recorded(t, file)
	edit(t, file, "version: v1.13.5", "version: v1.14.1")
	out, _ := ichor(t, report.ExitOK, "plan", "-f", file, "--offline")
	opstest.WantText(t, out, "spec.talos.version: v1.13.5 -> v1.14.1")
}

// TestPatchesOfWorkersThatSendOneDocument: with --cloudscale-user-data=first-document, new clusters have the
// contract v1.13 also with Talos 1.14. Patches for it are refused without the contract, and the refusal says what
// to write.
func TestPatchesOfWorkersThatSendOneDocument(t *testing.T) {
	const older = "machine: {kubelet: {extraConfig: {maxPods: 200}}}"
	const advice = "write contract: v1.13"
	opstest.WantText(t, patched(t, report.ExitInvalid, "v1.14", "talos", older), "write the patch as {apiVersion: v1alpha1, kind: KubeletConfig",
		"spec.talos.contract (line 10)", advice)
	patched(t, report.ExitOK, "v1.13", "talos", older)

	file := specWithManifest(t, manifestText)
	edit(t, file, "version: v1.13.5", "version: v1.14.1\n    contract: v1.13\n    patches: [{inline: \""+older+"\"}]", "v1.36.3", "v1.37.0")
	ichor(t, report.ExitOK, "validate", "-f", file)

	// Other mistakes do not depend on the contract.
	if errOut := patched(t, report.ExitInvalid, "v1.14", "talos", "machine: {noSuchField: a}"); strings.Contains(errOut, advice) {
		t.Errorf("the advice does not help here:\n%s", errOut)
	}
}

func TestKubernetesThatDoesNotExist(t *testing.T) {
	for version, tc := range map[string]struct {
		code int
		says string
	}{
		"v1.36.77": {report.ExitInvalid, "Kubernetes has no release v1.36.77; the newest of v1.36 that this Ichor knows is v1.36."},
		"v1.36.99": {report.ExitInvalid, "Kubernetes has no release v1.36.99"},
		"v1.36.29": {report.ExitOK, "if it does not exist, nodes cannot pull its images"},
	} {
		file := specWithManifest(t, manifestText)
		edit(t, file, "v1.36.3", version)
		out, errOut := ichor(t, tc.code, "validate", "-f", file)
		opstest.WantText(t, out+errOut, "spec.kubernetes.version", tc.says)
	}
	recorded(t, specWithManifest(t, manifestText))
	_, errOut := ichor(t, report.ExitInvalid, "upgrade", "demo", "--kubernetes", "v1.36.77", "--dry-run")
	opstest.WantText(t, errOut, "Kubernetes has no release v1.36.77")
}
