package lives

import (
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/gitops"
	"github.com/ichor-project/ichor/testsuite/advice"
)

// cutShort damages the last object of the store whose key matches a pattern, and returns its key.
func (l *life) cutShort(pattern string) string {
	l.t.Helper()
	matches := regexp.MustCompile("^" + pattern).MatchString
	keys := slices.DeleteFunc(l.world.StoreKeys(), func(key string) bool { return !matches(key) })
	l.world.Damage(keys[len(keys)-1], halfOfBackup)
	return keys[len(keys)-1]
}

func TestRecoveryWithDamagedObjects(t *testing.T) {
	byHand(t, file{planes: 1, max: 3}, func(l *life) {
		l.ichor("backup", demo)
		l.dies(l.names(planes)[0], l.world.Vanish)
		record, bundle := l.cutShort("clusters/demo/record/"), l.cutShort("clusters/demo/.*/bundle$")
		l.says(record+" is damaged", "doctor")
		l.ichor("recover", demo, "--yes")
		advice.Follow(t, l.person("doctor"), bundle+" is damaged", remedy.RepairStore())

		l.ichor("backup", demo)
		l.cutShort("copies/" + l.cutShort("clusters/demo/record/"))
		if a := l.run("status", demo); a.code != 1 || strings.Contains(a.errOut, "--help") {
			t.Errorf("status exits with %d: %s", a.code, a.errOut)
		}
		l.follow("it is damaged", remedy.RepairStore())
		l.delete()
	})
}

func TestADamagedRecordStopsNoOtherClusterOfItsSource(t *testing.T) {
	waves := wavesFile("{name: all, soak: 0s, maxParallel: 100%}")
	inFleet(t, time.Time{}, waves, map[string]*member{"a": {env: "test"}, "b": {env: "test"}}, func(f *fleetLife) {
		f.cutShort("sources/" + fleet + "/.*/status$")
		f.cutShort("copies/" + f.cutShort("clusters/a/record/"))
		f.push("Both clusters get a patch.", func(m *member) { m.sysctl++ })
		has := func(name string) func() bool {
			return func() bool { c := f.followed(name); return c.State == gitops.FollowApplied && c.Commit == f.head }
		}
		f.await("b has it", has("b"))
		f.says(string(remedy.RepairStore()), "list")
		advice.Follow(t, f.person("source", "show", fleet), "it is damaged", remedy.RepairStore())
		f.await("a has it", has("a"))
	})
}
