package backupplan

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"pgregory.net/rapid"

	"github.com/ichor-project/ichor/internal/model/cluster"
)

func backupAt(text string, proven bool) BackupAge {
	at, err := time.Parse("Mon 2006-01-02 15:04", text)
	if err != nil {
		panic(err)
	}
	return BackupAge{Name: text, At: at, Proven: proven}
}

func TestLastBackupBeforeARestoreStays(t *testing.T) {
	of := func(clock, member string) BackupAge {
		b := backupAt("Wed 2026-12-09 "+clock, true)
		b.Members = []string{member}
		return b
	}
	all := []BackupAge{of("10:00", "a"), of("10:05", "a"), of("10:30", "b"), of("10:50", "b")}
	if diff := cmp.Diff([]string{all[0].Name, all[2].Name}, ExpiredBackups(all, cluster.DefaultBackupKeep)); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
	all = append(all, of("11:05", "b"))
	if got := ExpiredBackups(all, cluster.BackupKeep{Hourly: 1, Daily: 7}); len(got) != 4 {
		t.Errorf("after their hour only %v expire", got)
	}
}

func TestExpiredBackups(t *testing.T) {
	all := []BackupAge{
		backupAt("Sun 2026-11-29 23:10", true), backupAt("Mon 2026-11-30 00:10", true), backupAt("Sun 2026-12-06 12:10", true),
		backupAt("Wed 2026-12-09 01:10", true), backupAt("Wed 2026-12-09 02:10", true), backupAt("Wed 2026-12-09 02:40", true),
		backupAt("Thu 2026-12-10 00:10", true),
	}
	for name, tc := range map[string]struct {
		keep cluster.BackupKeep
		more []BackupAge
		want []string
	}{
		"all of the defaults stay but one of the same hour and one of the same week": {
			keep: cluster.DefaultBackupKeep, want: []string{"Wed 2026-12-09 02:10"},
		},
		"hours": {
			keep: cluster.BackupKeep{Hourly: 2},
			want: []string{"Sun 2026-11-29 23:10", "Mon 2026-11-30 00:10", "Sun 2026-12-06 12:10", "Wed 2026-12-09 01:10", "Wed 2026-12-09 02:10"},
		},
		"weeks begin on Monday": {
			keep: cluster.BackupKeep{Weekly: 3},
			want: []string{"Mon 2026-11-30 00:10", "Wed 2026-12-09 01:10", "Wed 2026-12-09 02:10", "Wed 2026-12-09 02:40"},
		},
		"the newest always stays": {
			want: []string{
				"Sun 2026-11-29 23:10", "Mon 2026-11-30 00:10", "Sun 2026-12-06 12:10", "Wed 2026-12-09 01:10", "Wed 2026-12-09 02:10",
				"Wed 2026-12-09 02:40",
			},
		},
		"what is not proven replaces nothing": {
			keep: cluster.DefaultBackupKeep,
			more: []BackupAge{backupAt("Thu 2026-12-10 00:50", false), backupAt("Fri 2026-12-11 00:10", false), backupAt("Sun 2026-11-29 23:40", false)},
			want: []string{"Wed 2026-12-09 02:10"},
		},
		"what is not proven stays while it is recent": {
			keep: cluster.BackupKeep{Hourly: 2, Daily: 7, Weekly: 4},
			more: []BackupAge{backupAt("Wed 2026-12-09 02:45", false), backupAt("Wed 2026-12-09 01:40", false)},
			want: []string{"Wed 2026-12-09 01:10", "Wed 2026-12-09 01:40", "Wed 2026-12-09 02:10"},
		},
	} {
		t.Run(name, func(t *testing.T) {
			if diff := cmp.Diff(tc.want, ExpiredBackups(append(slices.Clone(all), tc.more...), tc.keep)); diff != "" {
				t.Errorf("(-want +got):\n%s", diff)
			}
		})
	}
	if got := ExpiredBackups([]BackupAge{backupAt("Wed 2026-12-09 01:10", false), backupAt("Wed 2026-12-09 02:10", false)}, cluster.BackupKeep{}); got != nil {
		t.Errorf("without a proven one %v expire", got)
	}
}

// someBackups are backups at irregular times over some weeks, oldest first.
func someBackups(t *rapid.T) []BackupAge {
	at := time.Date(2026, 12, 1, 0, 0, 0, 0, time.UTC).Add(time.Duration(rapid.IntRange(0, 7*24*60).Draw(t, "start")) * time.Minute)
	var out []BackupAge
	for i, gap := range rapid.SliceOfN(rapid.OneOf(rapid.IntRange(1, 90), rapid.Just(60), rapid.IntRange(60, 5000)), 1, 300).Draw(t, "gaps") {
		at = at.Add(time.Duration(gap) * time.Minute)
		out = append(out, BackupAge{Name: fmt.Sprintf("%04d", i), At: at, Proven: rapid.IntRange(0, 9).Draw(t, "proven") > 0})
	}
	return out
}

func someKeep(t *rapid.T) cluster.BackupKeep {
	n := func(name string) int { return rapid.IntRange(0, 30).Draw(t, name) }
	return cluster.BackupKeep{Hourly: n("hourly"), Daily: n("daily"), Weekly: n("weekly")}
}

func without(all []BackupAge, names []string) []BackupAge {
	return slices.DeleteFunc(slices.Clone(all), func(b BackupAge) bool { return slices.Contains(names, b.Name) })
}

// Whatever backups there are: the newest proven one stays, at most as many proven ones as were asked for,
// a second call finds nothing more, and the order of the list does not matter.
func TestExpiredBackupsKeepWhatIsNeeded(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		all, keep := someBackups(t), someKeep(t)
		expired := ExpiredBackups(all, keep)
		if other := ExpiredBackups(rapid.Permutation(all).Draw(t, "order"), keep); !slices.Equal(expired, other) {
			t.Fatalf("%v in one order, %v in another", expired, other)
		}
		left := without(all, expired)
		if again := ExpiredBackups(left, keep); len(again) > 0 {
			t.Fatalf("a second call finds %v", again)
		}
		proven := func(list []BackupAge) []BackupAge {
			return slices.DeleteFunc(slices.Clone(list), func(b BackupAge) bool { return !b.Proven })
		}
		before, after := proven(all), proven(left)
		if len(before) == 0 {
			if len(expired) > 0 {
				t.Fatalf("%v expire although none is proven", expired)
			}
			return
		}
		if len(after) == 0 || after[len(after)-1].Name != before[len(before)-1].Name {
			t.Fatalf("the newest is gone: %v", after)
		}
		if most := max(keep.Hourly, 1) + keep.Daily + keep.Weekly; len(after) > most {
			t.Fatalf("%d stay, at most %d are wanted", len(after), most)
		}
	})
}

// Deleting after each backup leaves the same ones as deleting once at the end: nothing that will be
// needed for a day or a week expires too early.
func TestBackupsExpireNotTooEarly(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		all, keep := someBackups(t), someKeep(t)
		var kept []BackupAge
		for _, b := range all {
			kept = append(kept, b)
			kept = without(kept, ExpiredBackups(kept, keep))
		}
		if want := without(all, ExpiredBackups(all, keep)); !slices.EqualFunc(kept, want, func(a, b BackupAge) bool { return a.Name == b.Name }) {
			t.Fatalf("one after the other leaves %v, at once %v", kept, want)
		}
	})
}
