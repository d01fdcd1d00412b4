package lives

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/devcloud/talosnode/etcdsim"
	"github.com/ichor-project/ichor/testsuite/lives/world"
	"github.com/ichor-project/ichor/workflows/api"
)

// TestDamagedBackups restores a cluster that has lost its control plane. Backups that are damaged or of another cluster, and a store without its
// key, are refused by name, and nothing changes. If the newest backup has been damaged since it was made, the second attempt uses the one before.
func TestDamagedBackups(t *testing.T) {
	byHand(t, file{planes: 1, max: 3}, func(l *life) {
		l.await("the cluster has its first backup", func() bool {
			var all []cluster.StoredBackup
			l.must(json.Unmarshal([]byte(l.run("backups", demo, "-o", "json").out), &all))
			return slices.ContainsFunc(all, cluster.StoredBackup.Sound)
		})
		var newest struct{ Result api.BackupResult }
		l.must(json.Unmarshal([]byte(l.run("backup", demo, "-o", "json").out), &newest))
		l.dies(l.names(planes)[0], l.world.Vanish)
		before, since := l.record(), len(l.world.Events())

		l.refusesDamagedBackups()
		l.refusesBackupsWithoutTheKey()
		after := l.record()
		if diff := cmp.Diff(before.ControlPlanes, after.ControlPlanes); diff != "" || after.BootstrapMachine != before.BootstrapMachine ||
			after.Phase != before.Phase {
			t.Errorf("the record has changed: it is %s, control planes (-before +after):\n%s", after.Phase, diff)
		}
		l.wantEvents(since, world.Created, 0)

		cli, key := volumes{life: l}, newest.Result.Backup.Key
		l.damageBackup(key, halfOfBackup)
		cli.with("", exitInvalid, "restore demo --yes --snapshot latest", key, "now selects an older backup")
		cli.with("", 0, "restore demo --yes --snapshot latest", "is restored")
		l.delete()
	})
}

// backupRestores are the commands that restore etcd, without the key of a backup at their end. With --from, recover starts its own workflow.
func (l *life) backupRestores() []string {
	return []string{"restore demo --yes --snapshot ", "recover demo --from " + l.world.StoreOptions().URL + " --yes --backup "}
}

func (l *life) refusesDamagedBackups() {
	own, stored := l.backupOfEtcdWith(cluster.MachineName(demo, planes, "a")), 0
	for _, tc := range []struct {
		what, says string
		snapshot   []byte
		// damage changes a part of the backup in the store.
		damage func([]byte) []byte
	}{
		{what: "has a flipped bit", says: "does not match its checksum", snapshot: flippedBackup(own)},
		{what: "is cut short", says: "is cut off", snapshot: halfOfBackup(own)},
		{what: "is of another cluster", says: "belongs to another cluster, with the control planes shop-cp-a", snapshot: l.backupOfEtcdWith("shop-cp-a")},
		{what: "gets a flipped bit in the store", says: "it is damaged", snapshot: own, damage: flippedBackup},
		{what: "is cut short in the store", says: "it is damaged", snapshot: own, damage: halfOfBackup},
	} {
		l.say("A backup %s.", tc.what)
		for _, command := range l.backupRestores() {
			stored++
			b, err := l.world.Observed().Backups().Ensure(l.t.Context(), l.record().Ref, fmt.Sprintf("asked-199901%02dT000000.000Z", stored),
				func(w io.Writer) error {
					_, err := w.Write(tc.snapshot)
					return err
				})
			l.must(err)
			if tc.damage != nil {
				l.damageBackup(b.Key, tc.damage)
			}
			volumes{life: l}.with("", exitInvalid, command+b.Key, tc.says)
		}
	}
}

func (l *life) refusesBackupsWithoutTheKey() {
	const exitNotReady = 6
	keyFile := filepath.Join(l.t.TempDir(), "store.key")
	refuses := func(says string) {
		l.t.Helper()
		for _, command := range l.backupRestores() {
			volumes{life: l}.with("", exitNotReady, command+"latest --store-key file://"+keyFile, says)
		}
	}
	refuses("the key file is missing")
	l.must(os.WriteFile(keyFile, []byte(base64.StdEncoding.EncodeToString(bytes.Repeat([]byte{7}, 32))), 0o600))
	refuses("it was sealed with the key")
}

// backupOfEtcdWith is a complete snapshot, in etcd's own format, of a cluster with one member.
func (l *life) backupOfEtcdWith(member string) []byte {
	var registry etcdsim.Registry
	c, id, err := registry.Bootstrap("ca", member, "https://192.0.2.1:2380", nil)
	l.must(err)
	out, err := c.Snapshot(id, []byte("objects"), 0)
	l.must(err)
	return out
}

// damageBackup changes the first part of a backup in the store.
func (l *life) damageBackup(key string, change func([]byte) []byte) {
	l.t.Helper()
	keys := l.world.StoreKeys()
	i := slices.IndexFunc(keys, func(k string) bool { return strings.HasPrefix(k, key+".parts/") })
	if i < 0 {
		l.t.Fatalf("no part of %q is among %v", key, keys)
	}
	l.world.Damage(keys[i], change)
}

func halfOfBackup(b []byte) []byte { return b[:len(b)/2] }

func flippedBackup(b []byte) []byte {
	out := bytes.Clone(b)
	out[len(out)/2] ^= 1
	return out
}
