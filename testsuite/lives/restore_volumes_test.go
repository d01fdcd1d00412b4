package lives

import (
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/advice"
	"github.com/ichor-project/ichor/testsuite/lives/world"
)

// restoreLoses requires that a restore keeps a control plane for a volume, and runs the command that it advises after a check of what it has done.
func (l *life) restoreLoses(node, volume string, check func(done []world.Event), args ...string) {
	l.t.Helper()
	l.disturb()
	l.floor[planes], l.forecast = 0, nil
	since := len(l.world.Events())
	a := l.tell(slices.Concat([]string{"restore", demo, "--yes"}, args)...)
	_, accept, _ := strings.Cut(a.errOut, "accept the loss with: ")
	accept, _, _ = strings.Cut(accept, " --lose "+volume)
	if a.code != 4 || !strings.Contains(a.errOut, node+" ("+volume+")") || !slices.Contains(l.names(planes), node) {
		l.t.Fatalf("the restore exits with %d, and leaves %s:\n%s%s", a.code, l.names(planes), a.out, a.errOut)
	}
	check(l.world.Events()[since:])
	l.ichor(append(advice.Words(remedy.Losing(remedy.Remedy(accept), volume))[1:], "--yes")...)
	if slices.Contains(l.names(planes), node) {
		l.t.Fatalf("%s is left", node)
	}
}

func TestRestoreAsksForLocalVolumes(t *testing.T) {
	nothing := func(l *life) func([]world.Event) {
		return func(done []world.Event) {
			if len(done) > 0 {
				l.t.Fatalf("it has done %v", done)
			}
		}
	}
	afterCreation(t, "of the spec, before it begins", file{planes: 3, max: 3, stores: planes}, func(l *life) {
		l.loseQuorum()
		l.restoreLoses(l.names(planes)[0], storeVolume, nothing(l))
	})

	afterCreation(t, "of the restored objects, before it deletes", file{planes: 1, max: 3}, func(l *life) {
		node := l.names(planes)[0]
		l.world.PinVolume(node, claim)
		l.ichor("backup", demo)
		l.dies(node, l.world.SwitchOff)
		l.pass(time.Minute)
		l.losingResults([]string{"CheckOldVolumes"}, func() {
			l.restoreLoses(node, claim, func([]world.Event) {
				if !l.world.Quorum(demo) {
					l.t.Fatal("the cluster does not serve meanwhile")
				}
			})
		})
	})

	afterCreation(t, "but not of machines that are gone", file{planes: 1, max: 3, stores: planes}, func(l *life) {
		l.world.PinVolume(l.names(planes)[0], claim)
		l.ichor("backup", demo)
		l.dies(l.names(planes)[0], l.world.Vanish)
		l.restoreLatest()
	})

	for _, datastore := range []string{cluster.DatastoreKine, cluster.DatastoreSQLite} {
		t.Run("with "+datastore, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				l := newLife(t, nil)
				l.file = file{planes: 1, max: 3, stores: planes}
				l.provideDatastore(datastore)
				l.deliver(l.file)
				l.await("the cluster is ready", func() bool { return l.steady })
				l.ichor("backup", demo)
				l.restoreLoses(l.names(planes)[0], storeVolume, nothing(l), "--snapshot", "latest")
			})
		})
	}
}
