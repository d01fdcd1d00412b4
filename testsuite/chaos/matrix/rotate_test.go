//go:build systems

package matrix

import (
	"slices"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/chaos/harness"
	"github.com/ichor-project/ichor/testsuite/promise"
	"github.com/ichor-project/ichor/testsuite/stack"
	"github.com/ichor-project/ichor/workflows/api"
)

// rotating are the activities that replace secrets. Some need a new cluster config, and so Talos 1.14.
var rotating = []string{
	"PlanRotation", "BeginRotation", "AdvanceRotation", "ApplyMachineConfig", "ProveRotation", "RestartClients", "RenewTokens", "EncryptSecrets",
	"FindOtherNodes", "EvictOldPods", "RevokeSecret", "FinishRotation",
}

// TestKillMatrixRotate replaces all secrets of a cluster. The worker is killed three times at each activity. In the end each secret was replaced
// once, and all nodes are ready. Then the cluster is restored from the snapshot of before, whose objects only the old key can read.
func TestKillMatrixRotate(t *testing.T) {
	t.Parallel()
	s := &series{}
	// Control planes with the same secrets share an API server, since starting one for each would take most of the time.
	h := harness.Start(t, harness.Options{Hook: s.hook, SharedAPIServers: true})
	h.Spec.Spec.Talos.Version = "v1.14.1"
	h.MustProvision(t)
	objects, err := h.Kube(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	const kept = "written-before"
	if _, err := objects.CoreV1().Secrets(metav1.NamespaceDefault).Create(t.Context(), &corev1.Secret{
		ObjectMeta: metav1.ObjectMeta{Name: kept}, StringData: map[string]string{"a": "b"},
	}, metav1.CreateOptions{}); err != nil {
		t.Fatal(err)
	}

	s.begin(rotating)
	kills, started := h.Kills(), time.Now()
	var out api.RotateResult
	h.Finish(t, cluster.LifecycleID(harness.Cluster), api.TypeRotateSecrets, api.RotateInput{
		Cluster: harness.Cluster, OldTokens: new(cluster.Duration(time.Second)),
	}, &out)
	for name, moments := range s.left {
		if len(moments) > 0 {
			t.Errorf("%s was not killed %v", name, moments)
		}
	}
	if !slices.Equal(out.Secrets, cluster.SecretNames()) || len(out.Snapshots) != 2 {
		t.Errorf("%+v", out)
	}
	if err := h.CheckNodes(t.Context()); err != nil {
		promise.Of(err).Errorf(t, "after the rotation: %v\n%s", err, h.Explain(t.Context()))
	}
	t.Logf("%s in %s, %d workers killed", out.Message, time.Since(started).Round(time.Second), h.Kills()-kills)

	s.begin([]string{"AcceptFormerKeys", "RevokeAgain"})
	for _, m := range planesOf(t, h)[1:] { // etcd has no quorum then
		if err := h.ByHand(t.Context(), m, stack.Delete); err != nil {
			t.Fatal(err)
		}
	}
	var restored api.RestoreResult
	h.Finish(t, cluster.LifecycleID(harness.Cluster), api.TypeRestoreCluster, api.RestoreInput{
		Cluster: harness.Cluster, Snapshot: out.Snapshots[0],
	}, &restored)
	if objects, err = h.Kube(t.Context()); err != nil {
		t.Fatal(err)
	}
	if got, err := objects.CoreV1().Secrets(metav1.NamespaceDefault).Get(t.Context(), kept, metav1.GetOptions{}); err != nil || string(got.Data["a"]) != "b" {
		t.Errorf("the Secret from before the rotation: %v", err)
	}
	for name, moments := range s.left {
		if len(moments) > 0 {
			t.Errorf("%s was not killed %v", name, moments)
		}
	}
	h.MustDelete(t)
}
