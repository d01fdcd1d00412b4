package recovery

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/devcloud/talosnode/etcdsim"
	"github.com/ichor-project/ichor/testsuite/lives"
	"github.com/ichor-project/ichor/testsuite/lives/world"
	"github.com/ichor-project/ichor/workflows/api"
)

// TestDamagedBackups restores a cluster that has lost its control plane. Backups that are damaged or of another cluster, and a store without its
// key, are refused by name, and nothing changes. If the newest backup has been damaged since it was made, the second attempt uses the one before.
func TestDamagedBackups(t *testing.T) {
	lives.ByHand(t, lives.File{Planes: 1, Max: 3}, func(l *lives.Life) {
		l.Await("the cluster has its first backup", func() bool {
			var all []cluster.StoredBackup
			l.Must(json.Unmarshal([]byte(l.Run("backups", lives.Demo, "-o", "json").Out), &all))
			return slices.ContainsFunc(all, cluster.StoredBackup.Usable)
		})
		var newest struct{ Result api.BackupResult }
		l.Must(json.Unmarshal([]byte(l.Run("backup", lives.Demo, "-o", "json").Out), &newest))
		l.Dies(l.Names(lives.Planes)[0], l.World.Vanish)
		before, since := l.Record(), len(l.World.Events())

		refusesDamagedBackups(l)
		refusesBackupsWithoutTheKey(l)
		after := l.Record()
		if diff := cmp.Diff(before.ControlPlanes, after.ControlPlanes); diff != "" || after.BootstrapMachine != before.BootstrapMachine ||
			after.Phase != before.Phase {
			t.Errorf("the record has changed: it is %s, control planes (-before +after):\n%s", after.Phase, diff)
		}
		l.WantEvents(since, world.Created, 0)

		cli, key := lives.Volumes{Life: l}, newest.Result.Backup.Key
		l.DamageBackup(key, halfOfBackup)
		cli.With("", lives.ExitInvalid, "restore demo --yes --snapshot latest", key, "now selects an older backup")
		cli.With("", 0, "restore demo --yes --snapshot latest", "is restored")
		l.Delete()
	})
}

// backupRestores are the commands that restore etcd, without the key of a backup at their end. With --from, recover starts its own workflow.
func backupRestores(l *lives.Life) []string {
	return []string{"restore demo --yes --snapshot ", "recover demo --from " + l.World.StoreOptions().URL + " --yes --backup "}
}

func refusesDamagedBackups(l *lives.Life) {
	own, stored := backupOfEtcdWith(l, cluster.MachineName(lives.Demo, lives.Planes, "a")), 0
	for _, tc := range []struct {
		what, says string
		snapshot   []byte
		// damage changes a part of the backup in the store.
		damage func([]byte) []byte
	}{
		{what: "has a flipped bit", says: "does not match its checksum", snapshot: lives.FlippedBackup(own)},
		{what: "is cut short", says: "is cut off", snapshot: halfOfBackup(own)},
		{what: "is of another cluster", says: "belongs to another cluster, with the control planes shop-cp-a", snapshot: backupOfEtcdWith(l, "shop-cp-a")},
		{what: "gets a flipped bit in the store", says: "it is damaged", snapshot: own, damage: lives.FlippedBackup},
		{what: "is cut short in the store", says: "it is damaged", snapshot: own, damage: halfOfBackup},
	} {
		l.Say("A backup %s.", tc.what)
		for _, command := range backupRestores(l) {
			stored++
			b, err := l.World.Observed().Backups().Ensure(l.T.Context(), l.Record().Ref, fmt.Sprintf("asked-199901%02dT000000.000Z", stored),
				func(w io.Writer) error {
					_, err := w.Write(tc.snapshot)
					return err
				})
			l.Must(err)
			if tc.damage != nil {
				l.DamageBackup(b.Key, tc.damage)
			}
			lives.Volumes{Life: l}.With("", lives.ExitInvalid, command+b.Key, tc.says)
		}
	}
}

func refusesBackupsWithoutTheKey(l *lives.Life) {
	const exitNotReady = 6
	keyFile := filepath.Join(l.T.TempDir(), "store.key")
	refuses := func(says string) {
		l.T.Helper()
		for _, command := range backupRestores(l) {
			lives.Volumes{Life: l}.With("", exitNotReady, command+"latest --store-key file://"+keyFile, says)
		}
	}
	refuses("the key file is missing")
	l.Must(os.WriteFile(keyFile, []byte(base64.StdEncoding.EncodeToString(bytes.Repeat([]byte{7}, 32))), 0o600))
	refuses("it was sealed with the key")
}

// backupOfEtcdWith is a complete snapshot, in etcd's own format, of a cluster with one member.
func backupOfEtcdWith(l *lives.Life, member string) []byte {
	var registry etcdsim.Registry
	c, id, err := registry.Bootstrap("ca", member, "https://192.0.2.1:2380", nil)
	l.Must(err)
	out, err := c.Snapshot(id, []byte("objects"), 0)
	l.Must(err)
	return out
}

func halfOfBackup(b []byte) []byte { return b[:len(b)/2] }
