package validate

import "testing"

func TestForbiddenLabel(t *testing.T) {
	for key, want := range map[string]bool{
		"tier": false, "example.com/a": false, "kubernetes.io/os": false, "topology.kubernetes.io/zone": false,
		"node.kubernetes.io/anything": false, "kubelet.kubernetes.io/x": false, "x.node.kubernetes.io/y": false,
		"node-role.kubernetes.io/worker": true, "kubernetes.io/other": true, "foo.k8s.io/x": true,
		"node-restriction.kubernetes.io/x": true, "notkubernetes.io/x": false,
	} {
		if got := ForbiddenLabel(key) != ""; got != want {
			t.Errorf("%s: %v", key, got)
		}
	}
}
