package recovery

import (
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/gitops"
	"github.com/ichor-project/ichor/testsuite/advice"
	"github.com/ichor-project/ichor/testsuite/lives"
)

// cutShort damages the last object of the store whose key matches a pattern, and returns its key.
func cutShort(l *lives.Life, pattern string) string {
	l.T.Helper()
	matches := regexp.MustCompile("^" + pattern).MatchString
	keys := slices.DeleteFunc(l.World.StoreKeys(), func(key string) bool { return !matches(key) })
	l.World.Damage(keys[len(keys)-1], halfOfBackup)
	return keys[len(keys)-1]
}

func TestRecoveryWithDamagedObjects(t *testing.T) {
	lives.ByHand(t, lives.File{Planes: 1, Max: 3}, func(l *lives.Life) {
		l.Ichor("backup", lives.Demo)
		l.Dies(l.Names(lives.Planes)[0], l.World.Vanish)
		record, bundle := cutShort(l, "clusters/demo/record/"), cutShort(l, "clusters/demo/.*/bundle$")
		l.Says(record+" is damaged", "doctor")
		l.Ichor("recover", lives.Demo, "--yes")
		advice.Follow(t, l.Person("doctor"), bundle+" is damaged", remedy.RepairStore())

		l.Ichor("backup", lives.Demo)
		cutShort(l, "copies/"+cutShort(l, "clusters/demo/record/"))
		if a := l.Run("status", lives.Demo); a.Code != 1 || strings.Contains(a.ErrOut, "--help") {
			t.Errorf("status exits with %d: %s", a.Code, a.ErrOut)
		}
		l.Follow("it is damaged", remedy.RepairStore())
		l.Delete()
	})
}

func TestADamagedRecordStopsNoOtherClusterOfItsSource(t *testing.T) {
	waves := lives.WavesFile("{name: all, soak: 0s, maxParallel: 100%}")
	lives.InFleet(t, time.Time{}, waves, map[string]*lives.Member{"a": {Env: "test"}, "b": {Env: "test"}}, func(f *lives.FleetLife) {
		cutShort(f.Life, "sources/"+lives.Fleet+"/.*/status$")
		cutShort(f.Life, "copies/"+cutShort(f.Life, "clusters/a/record/"))
		f.Push("Both clusters get a patch.", func(m *lives.Member) { m.Sysctl++ })
		has := func(name string) func() bool {
			return func() bool { c := f.Followed(name); return c.State == gitops.FollowApplied && c.Commit == f.Head }
		}
		f.Await("b has it", has("b"))
		f.Says(string(remedy.RepairStore()), "list")
		advice.Follow(t, f.Person("source", "show", lives.Fleet), "it is damaged", remedy.RepairStore())
		f.Await("a has it", has("a"))
	})
}
