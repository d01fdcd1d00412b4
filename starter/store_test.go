package starter

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"go.temporal.io/sdk/client"
	"go.temporal.io/sdk/worker"

	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/process/installation"
	"github.com/ichor-project/ichor/internal/service/ops/report"
	"github.com/ichor-project/ichor/starter/cli"
	"github.com/ichor-project/ichor/testsuite/advice"
	"github.com/ichor-project/ichor/workflows/api"
	lifecycles "github.com/ichor-project/ichor/workflows/lifecycle"
)

// Without ICHOR_STORE the error names both stores, and no second store is created.
func TestForgottenStore(t *testing.T) {
	s := startServer(t)
	own := filepath.Join(t.TempDir(), "store")
	t.Setenv("ICHOR_STORE", "file://"+own)
	c, err := client.Dial(client.Options{
		HostPort: s.addr, Logger: quiet, Identity: installation.Identity("ichor-worker", "file:///var/lib/ichor/store"),
		ConnectionOptions: client.ConnectionOptions{GetSystemInfoTimeout: hang},
	})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	w := worker.New(c, api.TaskQueue, worker.Options{DeadlockDetectionTimeout: time.Minute})
	w.RegisterWorkflow(lifecycles.ProvisionCluster)
	if err := w.Start(); err != nil {
		t.Fatal(err)
	}
	defer w.Stop()
	for deadline := time.Now().Add(hang); ; time.Sleep(20 * time.Millisecond) {
		stores, err := installation.Stores(t.Context(), s.client, api.TaskQueue)
		if err == nil && len(stores) == 1 {
			break
		}
		if time.Now().After(deadline) {
			t.Fatalf("Temporal never shows the worker's store: %v, %v", stores, err)
		}
	}
	usual := cli.WorkerStoreTimeout
	cli.WorkerStoreTimeout = time.Minute
	defer func() { cli.WorkerStoreTimeout = usual }()
	both := []string{"there is no store at file://" + own, "file:///var/lib/ichor/store"}
	s.ichor(t, "list").wants(t, report.ExitUnavailable, both...)
	s.ichor(t, "spec", "publish", "-f", specNamed(t, "demo")).wants(t, report.ExitUnavailable, both...)
	s.ichor(t, "provision", "-f", specNamed(t, "demo")).wants(t, report.ExitUnavailable, both...)
	if _, err := os.Stat(own); err == nil {
		t.Error("a second store was made")
	}
	t.Setenv("ICHOR_STORE", "")
	advice.Follow(t, s.person(t, "list", "--store", "file://"+own), "there is no store", remedy.CreateStore("file://"+own))
	t.Setenv("ICHOR_STORE", "file://"+own)
	s.ichor(t, "kubeconfig", "demo").wants(t, report.ExitNotFound, "file://"+own+" has no such cluster",
		"The workers use the store file:///var/lib/ichor/store")
}
