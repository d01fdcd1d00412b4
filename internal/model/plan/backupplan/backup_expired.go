// Package backupplan decides which backups expire, which one a restore takes, and whether backups have stopped.
package backupplan

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/ichor-project/ichor/internal/model/cluster"
)

// BackupAge is what ExpiredBackups needs to know of a backup.
type BackupAge struct {
	Name string
	At   time.Time
	// Proven backups were read back and are complete, and come from a member of etcd with a leader and without
	// the alarm CORRUPT. Others replace none.
	Proven bool
	// Members are the names of the members of etcd, if they are known.
	Members []string
}

// ExpiredBackups returns the names of the backups that newer ones replace, oldest first. The newest
// proven backup of each of the last hours, days and weeks stays, as many as keep says. Only those that
// have a backup count, so that none expires while no new ones are made. A backup that is not proven
// stays until all backups for the last hours, or as many others that are not proven, are newer. The last one
// before a restore stays as long as that of its hour: the later ones lack what the restore has dropped.
//
// The result depends on the backups alone: concurrent and delayed callers keep the same ones.
func ExpiredBackups(all []BackupAge, keep cluster.BackupKeep) []string {
	sorted := slices.SortedFunc(slices.Values(all), func(a, b BackupAge) int {
		return cmp.Or(b.At.Compare(a.At), strings.Compare(b.Name, a.Name))
	})
	stays := map[string]bool{}
	var recent time.Time // the oldest backup that stays for its hour
	for i, period := range []struct {
		of    func(time.Time) int64
		count int
	}{{hourOf, max(keep.Hourly, 1)}, {dayOf, keep.Daily}, {weekOf, keep.Weekly}} {
		last, left := int64(-1), period.count
		var newer []string // the members in the proven backup that follows b
		for _, b := range sorted {
			if !b.Proven {
				continue
			}
			restored := !shareMember(b.Members, newer)
			newer = b.Members
			if period.of(b.At) == last {
				if i == 0 && restored {
					stays[b.Name] = true
				}
				continue
			}
			if left--; left < 0 {
				break
			}
			last, stays[b.Name] = period.of(b.At), true
			if i == 0 {
				recent = b.At
			}
		}
	}
	var out []string
	unproven := 0
	for _, b := range sorted {
		if !b.Proven {
			unproven++
		}
		if !stays[b.Name] && !recent.IsZero() && (b.Proven || b.At.Before(recent) || unproven > max(keep.Hourly, 1)) {
			out = append(out, b.Name)
		}
	}
	slices.Reverse(out)
	return out
}

func hourOf(t time.Time) int64 { return floor(t.Unix(), int64(time.Hour/time.Second)) }

func dayOf(t time.Time) int64 { return floor(t.Unix(), 24*int64(time.Hour/time.Second)) }

// weekOf counts weeks from Monday. The first day of Unix time was a Thursday.
func weekOf(t time.Time) int64 { return floor(dayOf(t)+3, 7) }

// floor divides and rounds down, also below zero.
func floor(n, by int64) int64 {
	if n < 0 {
		return -((-n + by - 1) / by)
	}
	return n / by
}
