package realcluster

import (
	"context"
	"slices"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/ichor-project/ichor/testsuite/stack"
)

// TestRestore backs etcd up, loses the only control plane with its disk, and restores the backup on a new one.
func TestRestore(t *testing.T) {
	c := ready(t)
	plane, worker := c.server(controlPlanes), c.server(workers)
	c.deployWeb()
	maps := c.kube.CoreV1().ConfigMaps(namespace)
	add(c, maps.Create, &corev1.ConfigMap{ObjectMeta: metav1.ObjectMeta{Name: "before"}})
	c.ichor("backup", name)
	add(c, maps.Create, &corev1.ConfigMap{ObjectMeta: metav1.ObjectMeta{Name: "after"}})

	c.must(c.stack.ByHand(t.Context(), plane, stack.Vanish))
	c.ichor("restore", name, "--snapshot", "latest", "--yes")

	c.wantNodes(2, talosOld, kubernetesOld)
	if now := c.server(workers); now.ID != worker.ID {
		t.Errorf("%s has replaced the worker node %s", now.Name, worker.Name)
	}
	var names []string
	c.eventually("the ConfigMaps are read", func(ctx context.Context) error {
		list, err := maps.List(ctx, metav1.ListOptions{})
		if err != nil {
			return err
		}
		for _, m := range list.Items {
			names = append(names, m.Name)
		}
		return nil
	})
	if !slices.Contains(names, "before") || slices.Contains(names, "after") {
		t.Errorf("ConfigMaps %v, want the one from before the backup and not the one from after it", names)
	}
	c.wantAnswer()
}

func TestDelete(t *testing.T) {
	c := ready(t)
	c.ichor("delete", name, "--yes")
	account, err := c.stack.Account(t.Context())
	c.must(err)
	if account.Count != 0 {
		t.Errorf("the account is not empty: %s", account)
	}
}
