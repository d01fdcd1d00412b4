package machineconfig

import (
	"strings"
	"testing"

	"github.com/ichor-project/ichor/internal/model/cluster"
)

func without(kind string) string { return "apiVersion: v1alpha1\nkind: " + kind + "\n$patch: delete\n" }

// mixed is a request for a control plane on Talos 1.14, with a contract and patches.
func mixed(t *testing.T, contract string, patches ...string) RenderRequest {
	t.Helper()
	v := versions[1]
	v.contract = contract
	req := testRequest(t, v, cluster.RoleControlPlane)
	for _, p := range patches {
		req.Patches = append(req.Patches, cluster.Patch{Field: "spec.talos.patches[0]", Body: []byte(p)})
	}
	return req
}

// Versions and labels go where a config has such settings, whatever its contract generates.
func TestMixedForms(t *testing.T) {
	const kubelet, scheduler, to = "ghcr.io/siderolabs/kubelet:v1.36.0", "registry.k8s.io/kube-scheduler:v1.36.0", "v1.37.2"
	for contract, patches := range map[string][]string{
		"v1.13": {
			"machine: {kubelet: {$patch: delete}, nodeLabels: {$patch: delete}}\ncluster: {scheduler: {$patch: delete}}",
			"apiVersion: v1alpha1\nkind: KubeletConfig\nimage: " + kubelet,
			"apiVersion: v1alpha1\nkind: KubeSchedulerConfig\nimage: " + scheduler,
			"apiVersion: v1alpha1\nkind: KubeNodeConfig\nlabels: {a: b}",
		},
		"v1.14": {
			without("KubeletConfig"), without("KubeSchedulerConfig"), without("KubeNodeConfig"),
			"machine: {kubelet: {image: '" + kubelet + "'}, nodeLabels: {a: b}}\ncluster: {scheduler: {image: '" + scheduler + "'}}",
		},
	} {
		t.Run(contract, func(t *testing.T) {
			req := mixed(t, contract, patches...)
			req.Components, req.Held = cluster.Components{APIServer: to, Scheduler: to, Kubelet: to}, true
			req.Spec.ControlPlane.Labels = map[string]string{"rack": "one"}
			config := mustRender(t, req).UserData
			i := mustImages(t, config)
			for _, image := range []string{i.APIServer, i.Scheduler, i.Kubelet} {
				if !strings.HasSuffix(image, to) {
					t.Errorf("%s is not moved", image)
				}
			}
			cfg, err := ReadConfig(config.Reveal())
			if err != nil {
				t.Fatal(err)
			}
			if message, node := Validate(cfg), cfg.K8sNodeConfig(); message != "" || node.Labels()["rack"] != "one" || !node.SkipNodeRegistration() {
				t.Errorf("%s; labels %v", message, node.Labels())
			}
			req.Spec.Cloud.Provider, req.Spec.Cloud.Pool.SHA256, req.PodsOnControlPlanes = "machines", "1", true
			if cfg = rendered(t, req); Validate(cfg) != "" || len(cfg.K8sNodeConfig().Taints()) > 0 {
				t.Errorf("a control plane for pods: %s; taints %v", Validate(cfg), cfg.K8sNodeConfig().Taints())
			}
		})
	}
}
