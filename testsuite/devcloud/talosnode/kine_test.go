package talosnode_test

import (
	"fmt"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/siderolabs/talos/pkg/machinery/api/machine"

	"github.com/ichor-project/ichor/testsuite/devcloud/guest"
	"github.com/ichor-project/ichor/testsuite/devcloud/talosnode"
	"github.com/ichor-project/ichor/testsuite/devcloud/talosnode/nodetest"
)

func kinePatch(tag, url, keys string) string {
	return fmt.Sprintf(`cluster: {apiServer: {extraArgs: {egress-selector-config-file: /var/log/audit/kube/egress.yaml}}}
machine:
  files: [{path: /var/lib/kine/keys, op: create, permissions: 0o444, content: %s}]
  pods:
    - metadata: {name: ichor-kine, namespace: kube-system}
      spec:
        containers:
          - {name: kine, image: "example.com/kine:%s", args: [--keys=/etc/keys], env: [{name: URL, value: %s}], volumeMounts: [{name: k, mountPath: /etc}]}
        volumes: [{name: k, hostPath: {path: /var/lib/kine}}]
`, keys, tag, url)
}

// The pod of kine follows the config at once, and its files at a boot.
func TestKineFollowsTheConfig(t *testing.T) {
	l := nodetest.New(t)
	p := nodetest.NewPKI(t, "v1.13")
	s := l.Server("demo-cp-0", p.ControlPlane(kinePatch("v1", "a", "first")), func(s *guest.Server) { s.Image.TalosVersion = "v1.14.1" })
	n := l.Boot(s)
	c := p.Dial(s.Loopback)
	runs := func(url, keys string) {
		t.Helper()
		nodetest.Eventually(t, "the container", func() error {
			got := l.Kube.Containers()
			for i := range got {
				got[i].Mounts.Volume.ID = ""
			}

			if diff := cmp.Diff([]guest.Container{{
				NodeName: "demo-cp-0", Program: "ichor-kine", Args: []string{"--keys=/etc/keys"}, Env: []string{"URL=" + url},
				Mounts: guest.Mounts{
					Volume: guest.Volume{Files: map[string][]byte{"/var/lib/kine/keys": []byte(keys)}}, HostPaths: map[string]string{"/etc": "/var/lib/kine"},
				},
			}}, got); diff != "" {
				return fmt.Errorf("(-want +got):\n%s", diff)
			}

			return nil
		})
	}

	runs("a", "first") // without etcd
	nodetest.Eventually(t, "bootstrap", func() error { return c.Bootstrap(t.Context(), &machine.BootstrapRequest{}) })
	nodetest.Logged(t, n, "machine is running and ready")

	if api, _ := l.Kube.Control("demo-cp-0"); api.Egress == nil || api.Egress.File != "/var/log/audit/kube/egress.yaml" {
		t.Errorf("the API server has the egress selector %+v", api.Egress)
	}

	apply(t, c, p.ControlPlane(kinePatch("v1", "b", "second")))
	runs("b", "first")

	n.Inject(talosnode.Faults{ImagePullFails: true})
	apply(t, c, p.ControlPlane(kinePatch("v2", "b", "second")))
	nodetest.Logged(t, n, "failed to pull image")

	if pod := l.Kube.StaticPods("demo-cp-0")["ichor-kine"]; pod.Ready || pod.Waiting != "ImagePullBackOff" || len(l.Kube.Containers()) > 0 {
		t.Errorf("without its image the pod is %+v, and these containers run: %+v", pod, l.Kube.Containers())
	}

	n.Inject(talosnode.Faults{})
	n.Reboot()
	runs("b", "second")
}
