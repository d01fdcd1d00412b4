//go:build systems

package realcluster

import (
	"context"
	"errors"
	"slices"
	"strconv"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	ichor "github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/testsuite/stack"
)

// TestRestore fills etcd until it takes no write, backs it up, loses the only control plane with its disk, and restores the backup on
// a new one, which has the same quota.
func TestRestore(t *testing.T) {
	c := ready(t)
	plane, worker := c.server(controlPlanes), c.server(workers)
	c.deployWeb()
	maps := c.kube.CoreV1().ConfigMaps(namespace)
	add(c, maps.Create, &corev1.ConfigMap{ObjectMeta: metav1.ObjectMeta{Name: "before"}})
	c.fillEtcd(plane)
	c.ichor("backup", name)
	c.eventually("the filler is deleted", func(ctx context.Context) error { // a full etcd takes deletions
		if err := maps.Delete(ctx, "filler", metav1.DeleteOptions{}); !apierrors.IsNotFound(err) {
			return err
		}
		return nil
	})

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
	if !slices.Contains(names, "before") || !slices.Contains(names, "filler") {
		t.Errorf("ConfigMaps %v, want those from before the backup, also the one that was deleted after it", names)
	}
	add(c, maps.Create, &corev1.ConfigMap{ObjectMeta: metav1.ObjectMeta{Name: "after"}})
	if alarms, err := c.dial(c.server(controlPlanes)).EtcdAlarms(t.Context()); err != nil || len(alarms) > 0 {
		t.Errorf("the restored etcd has the alarms %v, %v", alarms, err)
	}
	c.wantAnswer()
}

// fillEtcd changes the ConfigMap filler until etcd has reached its quota, and has raised the alarm that refuses all writes.
func (c *cluster) fillEtcd(plane stack.Resource) {
	maps, node, writes := c.kube.CoreV1().ConfigMaps(namespace), c.dial(plane), 0
	filler := &corev1.ConfigMap{ObjectMeta: metav1.ObjectMeta{Name: "filler"}}
	add(c, maps.Create, filler)
	c.eventually("etcd has the alarm NOSPACE", func(ctx context.Context) error {
		var refused error
		for ; refused == nil && writes < 1000; writes++ { // many times the quota
			filler.Data = map[string]string{"text": strconv.Itoa(writes) + strings.Repeat("x", 900<<10)}
			_, refused = maps.Update(ctx, filler, metav1.UpdateOptions{})
		}
		if refused == nil {
			c.t.Fatal("etcd does not have the quota of testdata/control-plane.yaml; run the scenario Create")
		}
		alarms, err := node.EtcdAlarms(ctx)
		if slices.ContainsFunc(alarms, func(a live.EtcdAlarm) bool { return a.Type == ichor.AlarmNoSpace }) {
			return nil
		}
		return errors.Join(refused, err)
	})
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
