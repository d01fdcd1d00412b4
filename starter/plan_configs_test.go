package starter

import (
	"strings"
	"testing"

	"github.com/ichor-project/ichor/internal/service/ops/report"
	"github.com/ichor-project/ichor/testsuite/fixture/opstest"
)

func TestPlanComparesMachineConfigs(t *testing.T) {
	const key = "AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA="
	for _, tc := range []struct {
		name, patch string
		code        int
		want        []string
	}{
		{"a reboot", `cluster: {etcd: {extraArgs: {quota-backend-bytes: "8589934592"}}}`, report.ExitOK, []string{
			"Machine config of the control planes: each node is drained and rebooted",
			"reboot  cluster.etcd.extraArgs.quota-backend-bytes is new: 8589934592",
		}},
		{"a secret", "machine: {env: {A: " + key + "}}", report.ExitOK, []string{"machine.env.A is new: (not shown)"}},
		{"a new machine", "machine: {kubelet: {registerWithFQDN: true}}", report.ExitOK, []string{
			"Machine config of the control planes: replaces machines", "new machine  machine.kubelet.registerWithFQDN is new: true",
			"replaces machines: unless they already have it; the data on the volumes of a replaced machine is lost",
		}},
		{"the key of Secrets", "cluster: {secretboxEncryptionSecret: " + key + "}", report.ExitInvalid, []string{
			"refused  cluster.secretboxEncryptionSecret changes (not shown)",
			"spec.controlPlane.patches[0]: its line 1 changes cluster.secretboxEncryptionSecret, which is fixed", "it cannot take these patches",
		}},
	} {
		t.Run(tc.name, func(t *testing.T) {
			file := specWithManifest(t, manifestText)
			recorded(t, file)
			edit(t, file, "replicas: 3\n", "replicas: 3\n    patches:\n      - inline: '"+tc.patch+"'\n")
			out, _ := ichor(t, tc.code, "plan", "-f", file, "--offline")
			opstest.WantText(t, out, tc.want...)
			asJSON, _ := ichor(t, tc.code, "plan", "-f", file, "--offline", "-o", "json")
			if strings.Contains(out+asJSON, key) || strings.Contains(out, "node group general") {
				t.Errorf("%s\n%s", out, asJSON)
			}
		})
	}
}
