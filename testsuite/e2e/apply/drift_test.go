//go:build systems

package apply

import (
	"slices"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan/driftplan"
	"github.com/ichor-project/ichor/testsuite/e2e"
	"github.com/ichor-project/ichor/testsuite/promise"
	"github.com/ichor-project/ichor/testsuite/stack"
)

// TestDrift changes a cluster without Ichor: in the cloud's console and with kubectl. The groups compare themselves with
// the cloud so rarely that only the commands notice.
func TestDrift(t *testing.T) {
	t.Parallel()
	const name, key, admins = "drifted", "example.com/web", e2e.OldOffice + "/32"
	s := e2e.Start(t, e2e.Options{Settings: map[string]string{"ICHOR_RECONCILE_INTERVAL": "1h", "ICHOR_NODE_INTERVAL": "1h"}})
	spec, two := s.Spec(name), 2
	spec.Spec.Network.AdminCIDRs = []string{"127.0.0.1/32", admins}
	general := &spec.Spec.NodeGroups[0]
	general.Min, general.Max, general.Count = 1, 3, &two
	general.Labels, general.Taints = map[string]string{key: "yes"}, []cluster.Taint{{Key: key, Effect: string(corev1.TaintEffectPreferNoSchedule)}}
	spec.Spec.Manifests = append(slices.Clone(spec.Spec.Manifests), e2e.ConfigMap("kept"))
	file := s.Write(spec)
	s.Ichor(e2e.OK, []string{"is ready: 3 nodes"}, "apply", "-f", file, "--yes")
	s.Ichor(e2e.OK, nil, "status", name, "--drift")

	nodes := s.NodesOf(name, general.Name)
	gone, changed := nodes[0], nodes[1]
	s.ByHand(name, gone, stack.Vanish)
	if err := s.CloseAPI(t.Context(), s.Provider, admins); err != nil {
		t.Fatal(err)
	}
	api := s.Kube(name).CoreV1()
	s.Until("the node has neither label nor taint", func() bool {
		n, err := api.Nodes().Get(t.Context(), changed, metav1.GetOptions{})
		if err != nil {
			return false
		}
		delete(n.Labels, key)
		n.Spec.Taints = nil
		_, err = api.Nodes().Update(t.Context(), n, metav1.UpdateOptions{})
		return err == nil // otherwise its kubelet was faster
	})
	if err := api.ConfigMaps("default").Delete(t.Context(), "kept", metav1.DeleteOptions{}); err != nil {
		t.Fatal(err)
	}

	s.Ichor(e2e.Failed, []string{
		"node " + gone, "its machine was deleted", "does not admit " + admins + " to the Kubernetes API",
		"lacks the label " + key + "=yes", "lacks the taint " + key + ":PreferNoSchedule", "ConfigMap default/kept", "is missing",
	}, "status", name, "--drift")
	if now := s.NodesOf(name, general.Name); !slices.Equal(now, []string{changed}) {
		promise.NoSurplus.If(len(now) > 1).Errorf(t, "reading the drift has changed the machines to %v", now)
	}

	s.Ichor(e2e.Failed, []string{
		"Drift that apply corrects:", "corrected: ", "machine " + gone, "node " + changed, "ConfigMap default/kept: is missing", "spec: 1 difference;",
	}, "apply", "-f", file)
	s.WantNodes(name, 3)
	if open, err := s.OpenTo(t.Context(), s.Provider, admins); err != nil || !open {
		t.Errorf("%s is admitted again: %t, %v", admins, open, err)
	}
	n, err := api.Nodes().Get(t.Context(), changed, metav1.GetOptions{})
	if err != nil || n.Labels[key] != "yes" || !slices.ContainsFunc(n.Spec.Taints, func(t corev1.Taint) bool { return t.Key == key }) {
		t.Errorf("%s has the labels %v and the taints %v, %v", changed, n.Labels, n.Spec.Taints, err)
	}

	// What people delete in Kubernetes stays deleted until they want it back.
	r := s.Ichor(e2e.OK, []string{"ConfigMap default/kept", "--reapply"}, "status", name, "--drift")
	if strings.Count(r.Stdout, string(driftplan.RemedyApply)) != 1 {
		t.Errorf("there is more: %s", r)
	}
	s.Ichor(e2e.OK, []string{"corrected: manifests"}, "apply", "-f", file, "--reapply")
	s.Ichor(e2e.OK, nil, "status", name, "--drift")
	s.Ichor(e2e.OK, []string{"nothing was changed"}, "apply", "-f", file)
	s.Ichor(e2e.OK, nil, "delete", "--yes", name)
	s.WantEmpty()
}
