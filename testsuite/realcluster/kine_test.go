//go:build systems

package realcluster

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/ichor-project/ichor/testsuite/devcloud/vm"
	"github.com/ichor-project/ichor/testsuite/postgres"
	"github.com/ichor-project/ichor/testsuite/stack"
)

const (
	// kineImage is served by the mirror of all registries, under the last part of its name.
	kineImage = "registry.example.com/ichor-kine:built"
	// canary is the password of the database, whose name and user are those of the cluster.
	canary = "canary-5f1c9e"
)

// TestKine keeps a cluster's objects in PostgreSQL, and loses first the only control plane and then the database's last writes.
func TestKine(t *testing.T) {
	c := empty(t)
	db := c.startDatabase()
	c.patience, c.watch = 20*time.Minute, &kineWatch{c: c, lastLease: func(ctx context.Context) (int64, error) {
		return postgres.Value[int64](ctx, db, name, `SELECT coalesce(max(id), 0) FROM kine WHERE name LIKE '/registry/%leases/%'`)
	}}
	c.writeSpec("cloudscale", "--datastore", "kine", "--kine-url", "file:"+c.createDatabase(db), "--kine-ca", "file:"+db.CAFile, "--kine-image", kineImage)
	c.ichor("apply", "-f", initFile, "--yes")
	c.wantSystem(talosBuilt, kubernetesNew)

	plane, worker := c.server(controlPlanes), c.workerServer()
	c.wantKine(plane)
	c.eventually("the worker node has the label that the workload selects", func(ctx context.Context) error {
		patch := fmt.Appendf(nil, `{"metadata":{"labels":{%q:"batch"}}}`, workloadLabel)
		_, err := c.kube.CoreV1().Nodes().Patch(ctx, worker.Name, types.MergePatchType, patch, metav1.PatchOptions{})
		return err
	})
	c.deployWeb()
	c.wantAnswer()

	uid := c.node(worker.Name).UID
	c.addConfigMap("before")
	c.must(c.stack.ByHand(t.Context(), plane, stack.Vanish))
	c.ichor("recover", name, "--yes")

	c.wantNodes(2, talosBuilt, kubernetesNew)
	if now := c.workerServer(); now.ID != worker.ID || c.node(now.Name).UID != uid {
		t.Errorf("the worker node %s is not the server %s with the Node %s any more", now.Name, worker.ID, uid)
	} else {
		c.logf("the worker node is still the server %s with the Node %s", worker.ID, uid)
	}
	c.wantConfigMaps("before")
	c.wantAnswer()
	plane = c.server(controlPlanes)
	c.wantKine(plane)

	c.loseLastWrites(db, plane)
}

// startDatabase runs PostgreSQL at the address at which both the worker and the machines reach this host.
func (c *cluster) startDatabase() *postgres.Server {
	dir := filepath.Join(c.dir, "postgres")
	c.must(os.Mkdir(dir, 0o700))
	db, err := postgres.New(c.t.Context(), dir, postgres.Options{Host: vm.Gateway.String(), Durable: true})
	c.must(err)
	c.t.Cleanup(func() { c.must(db.Stop()) })
	return db
}

// createDatabase returns a file with the URL of a new database. That has no parameters, so the certificate is verified.
func (c *cluster) createDatabase(db *postgres.Server) (file string) {
	url, err := db.CreateDatabase(c.t.Context(), name, canary)
	c.must(err)
	file = filepath.Join(c.dir, "database-url")
	c.must(os.WriteFile(file, []byte(url), 0o600))
	return file
}

// workerServer returns the only server that is no control plane.
func (c *cluster) workerServer() stack.Resource {
	c.t.Helper()
	all := slices.DeleteFunc(c.servers(name), func(s stack.Resource) bool { return strings.HasPrefix(s.Name, controlPlanes) })
	if len(all) != 1 {
		c.t.Fatalf("want one worker node, have %v", all)
	}
	return all[0]
}

// wantKine checks that a control plane runs kine without showing the password, and that its etcd has never had an object.
func (c *cluster) wantKine(plane stack.Resource) {
	c.t.Helper()
	pod, err := json.Marshal(c.wantMirrorPod("ichor-kine", plane, 0))
	c.must(err)
	if bytes.Contains(pod, []byte(canary)) || !bytes.Contains(pod, []byte(kineImage)) {
		c.t.Errorf("want the mirror pod with the image, and without the password: %s", pod)
	}
	node := c.dial(plane)
	var snapshot bytes.Buffer
	c.eventually("Talos' etcd has sent a snapshot", func(ctx context.Context) error {
		snapshot.Reset()
		return node.EtcdSnapshot(ctx, &snapshot)
	})
	// The file is not compressed: it shows the address of the member, and would show keys.
	keys := bytes.Count(snapshot.Bytes(), []byte("/registry"))
	if keys > 0 || !bytes.Contains(snapshot.Bytes(), []byte(":2380")) {
		c.t.Error("want a snapshot with a member, and without a key below /registry")
	}
	c.logf("its %d bytes name /registry %d times", snapshot.Len(), keys)
}

// wantMirrorPod waits until the container of a static pod is ready, after at least so many restarts.
func (c *cluster) wantMirrorPod(static string, plane stack.Resource, restarts int32) (pod *corev1.Pod) {
	c.t.Helper()
	c.eventually(fmt.Sprintf("the mirror pod of %s is Ready after at least %d restarts", static, restarts), func(ctx context.Context) (err error) {
		if pod, err = c.kube.CoreV1().Pods(metav1.NamespaceSystem).Get(ctx, static+"-"+plane.Name, metav1.GetOptions{}); err != nil {
			return err
		}
		if len(pod.Status.ContainerStatuses) == 0 {
			return errors.New("it has no status")
		}
		if s := pod.Status.ContainerStatuses[0]; !s.Ready || s.RestartCount < restarts {
			return fmt.Errorf("ready: %t, restarts: %d", s.Ready, s.RestartCount)
		}
		return nil
	})
	return pod
}

// loseLastWrites takes the database back to an earlier copy. kine must then end the API server, which runs in another pod.
func (c *cluster) loseLastWrites(db *postgres.Server, plane stack.Resource) {
	earlier, err := db.Copy(c.t.Context(), filepath.Join(c.dir, "postgres-earlier"))
	c.must(err)
	c.must(earlier.Stop())
	c.addConfigMap("later")
	c.wantConfigMaps("before", "later")
	restarts := c.wantMirrorPod("kube-apiserver", plane, 0).Status.ContainerStatuses[0].RestartCount

	c.must(db.GoBackTo(c.t.Context(), earlier))
	c.logf("the database has gone back")
	const killed = 128 + 9 // SIGKILL
	ended := c.wantMirrorPod("kube-apiserver", plane, restarts+1).Status.ContainerStatuses[0].LastTerminationState.Terminated
	if ended == nil || ended.ExitCode != killed {
		c.t.Errorf("kube-apiserver has ended with %v, want the exit code %d", ended, killed)
	}
	c.wantConfigMaps("before")
	// The kubelet kills an API server, too, if its probes fail.
	c.eventually("kine has logged the restart", func(ctx context.Context) error {
		switch log, err := c.watch.(*kineWatch).kineLog(ctx); {
		case err != nil:
			return err
		case strings.Contains(log, canary):
			c.t.Error("kine has logged the password")
		case !strings.Contains(log, "restarted kube-apiserver"):
			return errors.New("it has not")
		}
		return nil
	})
}

// own is the label of the ConfigMaps that addConfigMap creates.
const own = "example.com/own"

func (c *cluster) addConfigMap(name string) {
	c.t.Helper()
	add(c, c.kube.CoreV1().ConfigMaps(namespace).Create, &corev1.ConfigMap{ObjectMeta: metav1.ObjectMeta{Name: name, Labels: map[string]string{own: ""}}})
}

// wantConfigMaps waits until those of addConfigMap are exactly these, both in a consistent list and in the API server's cache.
func (c *cluster) wantConfigMaps(want ...string) {
	c.t.Helper()
	c.eventually(fmt.Sprintf("the ConfigMaps are %v", want), func(ctx context.Context) error {
		for _, version := range []string{"", "0"} {
			list, err := c.kube.CoreV1().ConfigMaps(namespace).List(ctx, metav1.ListOptions{LabelSelector: own, ResourceVersion: version})
			if err != nil {
				return err
			}
			var names []string
			for _, m := range list.Items {
				names = append(names, m.Name)
			}
			if slices.Sort(names); !slices.Equal(names, want) {
				return fmt.Errorf("they are %v at the resource version %q", names, version)
			}
		}
		return nil
	})
}
