//go:build systems

package backup

import (
	"encoding/json"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/e2e"
	"github.com/ichor-project/ichor/workflows/api"
)

// TestRecoverAfterRotation recovers a cluster from a backup that is older than its key for Secrets. They can be read, also when a
// rotation has removed the former keys again.
func TestRecoverAfterRotation(t *testing.T) {
	t.Parallel()
	const name = "rekeyed"
	s := e2e.Start(t, e2e.Options{Settings: e2e.UpgradeSettings})
	spec := s.Upgradable(name, 1)
	spec.Spec.Talos.Version = e2e.NewTalos // older configs have one key, which stays
	s.Ichor(e2e.OK, nil, "provision", "-f", s.Write(spec))
	secrets := s.Kube(name).CoreV1().Secrets("default")
	kept := &corev1.Secret{ObjectMeta: metav1.ObjectMeta{Name: "kept"}, StringData: map[string]string{"a": "b"}}
	if _, err := secrets.Create(t.Context(), kept, metav1.CreateOptions{}); err != nil {
		t.Fatal(err)
	}
	made := backUp(s, name)
	s.Ichor(e2e.OK, nil, "rotate", name, string(cluster.EncryptionKey), "--yes")
	s.LoseAll()
	s.Ichor(e2e.OK, []string{"ichor rotate " + name}, "recover", name, "--backup", made.Key, "--yes")
	for range 2 {
		got, err := s.Kube(name).CoreV1().Secrets("default").Get(t.Context(), kept.Name, metav1.GetOptions{})
		if err != nil || string(got.Data["a"]) != "b" {
			t.Errorf("the Secret from before the rotation: %v", err)
		}
		s.Ichor(e2e.OK, nil, "rotate", name, string(cluster.EncryptionKey), "--yes")
	}
	s.Ichor(e2e.OK, nil, "delete", name, "--yes")
	s.WantEmpty()
}

// backUp backs up a cluster.
func backUp(s *e2e.System, name string) cluster.StoredBackup {
	s.T.Helper()
	var out struct{ Result api.BackupResult }
	if err := json.Unmarshal([]byte(s.Ichor(e2e.OK, nil, "backup", name, "-o", "json").Stdout), &out); err != nil {
		s.T.Fatal(err)
	}
	return out.Result.Backup
}
