package backupplan

import (
	"fmt"
	"testing"

	"github.com/ichor-project/ichor/internal/model/cluster"
)

func TestLatestBackup(t *testing.T) {
	led := func(revision int64, members ...string) cluster.StoredBackup {
		return cluster.StoredBackup{Proof: &cluster.BackupProof{EtcdSnapshot: cluster.EtcdSnapshot{Revision: revision, Members: members}}}
	}
	alone := func(revision int64, members ...string) cluster.StoredBackup {
		b := led(revision, members...)
		b.Key = cluster.Leaderless
		return b
	}
	alarmed := func(revision int64, alarm string) cluster.StoredBackup {
		b := led(revision)
		b.Proof.Alarms = []string{alarm}
		return b
	}
	unchecked, damaged := cluster.StoredBackup{}, cluster.StoredBackup{Proof: &cluster.BackupProof{Damage: "cut off"}}
	type list = []cluster.StoredBackup
	for name, tc := range map[string]struct {
		all  list
		want int // -1 for none
	}{
		"none":                                     {nil, -1},
		"only damaged ones":                        {list{damaged}, -1},
		"the last":                                 {list{led(1), led(2), damaged, unchecked}, 1},
		"without changes":                          {list{led(2), led(2)}, 1},
		"a member that was cut off days ago":       {list{led(100), alone(7), alone(7)}, 0},
		"one that has outlived all that it knew":   {list{led(100, "d", "e"), alone(7, "a", "b")}, 0},
		"a member that has lost its leader":        {list{led(100), alone(101)}, 1},
		"the best of those without a leader":       {list{led(100), alone(105), alone(102)}, 1},
		"a follower that catches up":               {list{led(100, "a", "b"), led(7, "a", "c")}, 0},
		"and another one later":                    {list{led(100), led(7), led(101), led(8)}, 2},
		"a restore that has set the revision back": {list{led(2e9, "a"), led(1e9, "b")}, 1},
		"the same on the same machines":            {list{led(100, "a"), led(7, "a"), led(8, "a")}, 2},
		"a full etcd":                              {list{led(1), alarmed(2, cluster.AlarmNoSpace)}, 1},
		"a corrupt etcd":                           {list{led(1), alarmed(2, cluster.AlarmCorrupt)}, 0},
		"nothing better":                           {list{unchecked, alarmed(2, cluster.AlarmCorrupt), damaged}, 1},
	} {
		for i := range tc.all {
			tc.all[i].Name = fmt.Sprint(i)
		}
		got := "-1"
		if b := LatestBackup(tc.all); b != nil {
			got = b.Name
		}
		if got != fmt.Sprint(tc.want) {
			t.Errorf("%s: chose %s, want %d", name, got, tc.want)
		}
	}
}
