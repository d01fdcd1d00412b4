package backup

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/ichor-project/ichor/internal/cluster"
	"github.com/ichor-project/ichor/testsuite/devcloud/talosnode/etcdsim"
	"github.com/ichor-project/ichor/testsuite/e2e"
	"github.com/ichor-project/ichor/testsuite/promise"
	"github.com/ichor-project/ichor/testsuite/stack"
	"github.com/ichor-project/ichor/workflows/api"
)

// restores are the commands that restore etcd, without the key of a backup at their end. With --from, recover starts its own workflow.
func restores(s *e2e.System, name string) [][]string {
	return [][]string{{"restore", name, "--yes", "--snapshot"}, {"recover", name, "--from", "file://" + filepath.Join(s.Dir(), "store"), "--yes", "--backup"}}
}

// TestDamagedBackups restores a cluster that has lost its control plane. Backups that are damaged or of another cluster, and a store without its
// key, are refused by name, and nothing changes. If the newest backup has been damaged since it was made, the second attempt uses the one before.
func TestDamagedBackups(t *testing.T) {
	t.Parallel()
	const name = "careful"
	s := e2e.Start(t, e2e.Options{})
	s.Ichor(e2e.OK, nil, "provision", "-f", s.Write(s.Spec(name)))
	s.UntilBackedUp(name)
	newest := backUp(s, name)
	for _, node := range s.NodesOf(name, cluster.ControlPlaneGroup) {
		s.ByHand(name, node, stack.Delete)
	}
	st := s.Store()
	before, _, err := st.Record(t.Context(), name)
	if err != nil {
		t.Fatal(err)
	}
	made, err := s.Births(t.Context(), name+"-")
	if err != nil {
		t.Fatal(err)
	}

	own := snapshotWith(t, cluster.MachineName(name, cluster.ControlPlaneGroup, "a"))
	flipped := bytes.Clone(own)
	flipped[len(flipped)/2] ^= 1
	stored := 0
	for _, tc := range []struct {
		what, says string
		snapshot   []byte
		// spoil changes a file of the backup in the store.
		spoil func([]byte) []byte
	}{
		{what: "a flipped bit", says: "does not match its checksum", snapshot: flipped},
		{what: "cut short", says: "is cut off", snapshot: own[:len(own)/2]},
		{what: "of another cluster", says: "belongs to another cluster, with the control planes shop-cp-a", snapshot: snapshotWith(t, "shop-cp-a")},
		{what: "a flipped bit in the store", says: "it is damaged", snapshot: own, spoil: func(b []byte) []byte {
			b[len(b)/2] ^= 1
			return b
		}},
		{what: "cut short in the store", says: "it is damaged", snapshot: own, spoil: func(b []byte) []byte { return b[:len(b)/2] }},
	} {
		stack.Step(t, tc.what, func(t *testing.T) {
			s := s.On(t)
			for _, command := range restores(s, name) {
				stored++
				b, err := st.Backups().Ensure(t.Context(), before.Ref, fmt.Sprintf("asked-202601%02dT000000.000Z", stored), func(w io.Writer) error {
					_, err := w.Write(tc.snapshot)
					return err
				})
				if err != nil {
					t.Fatal(err)
				}
				if tc.spoil != nil {
					spoil(s, b.Key, tc.spoil)
				}
				s.Ichor(e2e.Invalid, []string{tc.says}, append(command, b.Key)...)
			}
		})
	}
	stack.Step(t, "the key is lost", func(t *testing.T) {
		s, file := s.On(t), filepath.Join(s.Dir(), "store.key")
		key, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		if err := os.Remove(file); err != nil {
			t.Fatal(err)
		}
		for _, command := range restores(s, name) {
			s.Ichor(e2e.NotReady, []string{"the key file is missing"}, append(command, "latest")...)
		}
		other := base64.StdEncoding.EncodeToString(bytes.Repeat([]byte{7}, 32))
		if err := os.WriteFile(file, []byte(other), 0o600); err != nil {
			t.Fatal(err)
		}
		for _, command := range restores(s, name) {
			s.Ichor(e2e.NotReady, []string{"it was sealed with the key"}, append(command, "latest")...)
		}
		if err := os.WriteFile(file, key, 0o600); err != nil {
			t.Fatal(err)
		}
	})

	after, _, err := st.Record(t.Context(), name)
	if err != nil {
		t.Fatal(err)
	}
	if diff := cmp.Diff(before.ControlPlanes, after.ControlPlanes); diff != "" || after.BootstrapMachine != before.BootstrapMachine ||
		after.Phase != before.Phase {
		t.Errorf("the record has changed: it is %s, control planes (-before +after):\n%s", after.Phase, diff)
	}
	if now, err := s.Births(t.Context(), name+"-"); err != nil || now.Created != made.Created {
		promise.NoDuplicate.If(err == nil).Errorf(t, "%d machines were made, %v", now.Created-made.Created, err)
	}
	spoil(s, newest.Key, func(b []byte) []byte { return b[:len(b)/2] })
	s.Ichor(e2e.Invalid, []string{newest.Key, "now selects an older backup"}, "restore", name, "--yes", "--snapshot", "latest")
	s.Ichor(e2e.OK, []string{"is restored"}, "restore", name, "--yes", "--snapshot", "latest")
	s.Ichor(e2e.OK, nil, "delete", "--yes", name)
	s.WantEmpty()
}

// snapshotWith is a complete snapshot of an etcd with one member.
func snapshotWith(t *testing.T, member string) []byte {
	t.Helper()
	var registry etcdsim.Registry
	c, id, err := registry.Bootstrap("ca", member, "https://192.0.2.1:2380", nil)
	if err != nil {
		t.Fatal(err)
	}
	out, err := c.Snapshot(id, []byte("objects"), 0)
	if err != nil {
		t.Fatal(err)
	}
	return out
}

// spoil changes the data of a backup in the store's folder.
func spoil(s *e2e.System, key string, change func([]byte) []byte) {
	s.T.Helper()
	parts, err := filepath.Glob(filepath.Join(s.Dir(), "store", filepath.FromSlash(key)+".parts", "*", "*"))
	if err != nil || len(parts) == 0 {
		s.T.Fatalf("the backup has the files %v, %v", parts, err)
	}
	body, err := os.ReadFile(parts[0])
	if err == nil {
		err = os.WriteFile(parts[0], change(body), 0o600)
	}
	if err != nil {
		s.T.Fatal(err)
	}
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
