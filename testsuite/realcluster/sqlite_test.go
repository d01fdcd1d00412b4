//go:build systems

package realcluster

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/ichor-project/ichor/internal/clients/sqlite"
	spec "github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/secrets"
	"github.com/ichor-project/ichor/testsuite/devcloud/vm"
	"github.com/ichor-project/ichor/testsuite/seaweedfs"
	"github.com/ichor-project/ichor/testsuite/stack"
)

// mostLost is how long before the loss of its machine a write may have been confirmed, and be lost.
const mostLost = 2 * time.Second

// TestSQLite keeps a cluster's objects on its only control plane, and loses that with its disk while objects are written.
func TestSQLite(t *testing.T) {
	c := empty(t)
	gateway, urlFile, caFile := c.startBucket()
	c.writeSpec("cloudscale", "--datastore", "sqlite", "--kine-url", "file:"+urlFile, "--kine-ca", "file:"+caFile, "--kine-image", kineImage)
	c.ichor("apply", "-f", initFile, "--yes")
	c.wantSystem(talosBuilt, kubernetesNew)
	plane, worker := c.server(controlPlanes), c.workerServer()
	c.wantKine(plane)
	uid := c.node(worker.Name).UID
	c.ichor("backup", name)
	c.ichor("status", name)

	var lost time.Time
	uploads := countUploads(gateway)
	confirmed := c.writeEachSecond(30, func() {
		lost = time.Now()
		c.must(c.stack.ByHand(t.Context(), plane, stack.Vanish))
	})
	c.logf("%s", uploads())
	c.ichor("recover", name, "--yes")

	c.wantNodes(2, talosBuilt, kubernetesNew)
	if now := c.workerServer(); now.ID != worker.ID || c.node(now.Name).UID != uid {
		t.Errorf("the worker node %s is not the server %s with the Node %s any more", now.Name, worker.ID, uid)
	}
	var list *corev1.ConfigMapList
	c.eventually("the ConfigMaps are listed", func(ctx context.Context) (err error) {
		list, err = c.kube.CoreV1().ConfigMaps(metav1.NamespaceDefault).List(ctx, metav1.ListOptions{})
		return err
	})
	all := len(confirmed)
	for _, m := range list.Items {
		delete(confirmed, m.Name)
	}
	c.logf("%d of %d confirmed writes are lost", len(confirmed), all)
	for name, at := range confirmed {
		if c.logf("%s was confirmed %s before the loss", name, lost.Sub(at)); lost.Sub(at) > mostLost {
			t.Errorf("%s is lost, although it is older than %s", name, mostLost)
		}
	}
	c.wantKine(c.server(controlPlanes))
}

// writeEachSecond calls then after some confirmed writes, and goes on until that returns. It returns when each was confirmed, by its name.
func (c *cluster) writeEachSecond(writes int, then func()) map[string]time.Time {
	ctx, stop := context.WithTimeout(c.t.Context(), c.patience)
	confirmed, enough := map[string]time.Time{}, make(chan struct{})
	var writer sync.WaitGroup
	defer writer.Wait()
	defer stop()
	writer.Go(func() {
		for n, ticks := 0, time.Tick(time.Second); ctx.Err() == nil; n++ {
			<-ticks
			m := &corev1.ConfigMap{ObjectMeta: metav1.ObjectMeta{Name: fmt.Sprint("second-", n)}}
			if _, err := c.kube.CoreV1().ConfigMaps(metav1.NamespaceDefault).Create(ctx, m, metav1.CreateOptions{}); err != nil {
				continue
			}
			if confirmed[m.Name] = time.Now(); len(confirmed) == writes {
				close(enough)
			}
		}
	})
	select {
	case <-enough:
		then()
	case <-ctx.Done():
		c.t.Fatal("the API server confirms too few writes")
	}
	return confirmed
}

// countUploads watches the uploads of transactions until its result is called, which describes them.
func countUploads(gateway *seaweedfs.Gateway) func() string {
	var (
		mu      sync.Mutex
		count   int
		longest time.Duration
		last    = time.Now()
	)
	gateway.Intercept(func(w http.ResponseWriter, r *http.Request, pass http.Handler) {
		if pass.ServeHTTP(w, r); r.Method == http.MethodPut && strings.Contains(r.URL.Path, "/0000/") {
			mu.Lock()
			defer mu.Unlock()
			count, longest, last = count+1, max(longest, time.Since(last)), time.Now()
		}
	})
	return func() string {
		gateway.Intercept(nil)
		mu.Lock()
		defer mu.Unlock()
		return fmt.Sprintf("the bucket got %d uploads, at most %s apart", count, longest.Round(time.Millisecond))
	}
}

// startBucket runs an S3 server at the address at which both the worker and the machines reach this host, and watches its replica.
func (c *cluster) startBucket() (gateway *seaweedfs.Gateway, urlFile, caFile string) {
	server, err := seaweedfs.New(c.t.Context(), c.stack.Program("tools/weed"), filepath.Join(c.dir, "s3"), canary)
	c.must(err)
	c.t.Cleanup(func() { c.must(server.Stop()) })
	gateway, err = server.Gateway(vm.Gateway.String())
	c.must(err)
	c.t.Cleanup(func() { c.must(gateway.Close()) })
	url := []byte(gateway.URL(seaweedfs.Writer, name))
	bucket, err := secrets.ParseBucket(secrets.NewValue(url), secrets.NewValue(gateway.CA))
	urlFile, caFile = filepath.Join(c.dir, "bucket-url"), filepath.Join(c.dir, "bucket-ca.pem")
	c.must(errors.Join(err, os.WriteFile(urlFile, url, 0o600), os.WriteFile(caFile, gateway.CA, 0o600)))

	c.patience, c.watch = 20*time.Minute, &kineWatch{c: c, lastLease: func(ctx context.Context) (revision int64, err error) {
		keys, err := server.Keys(ctx, name+"/")
		if err != nil || len(keys) == 0 {
			return 0, err
		}
		replica, err := sqlite.Open(bucket, strings.Split(keys[0], "/")[1], func() (string, error) { return os.MkdirTemp(c.dir, "replica") })
		c.must(err)
		all, err := replica.Generations(ctx)
		if err != nil || len(all) == 0 {
			return 0, err
		}
		err = replica.Read(ctx, all[len(all)-1], func(k spec.StoredKey) error {
			if strings.Contains(k.Key, "leases/") {
				revision = k.Modified
			}
			return nil
		})
		return revision, err
	}}
	return gateway, urlFile, caFile
}
