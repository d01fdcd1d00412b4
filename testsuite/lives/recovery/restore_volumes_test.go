package recovery

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/advice"
	"github.com/ichor-project/ichor/testsuite/lives"
	"github.com/ichor-project/ichor/testsuite/lives/world"
)

// restoreLoses requires that a restore keeps a control plane for a volume, and runs the command that it advises after a check of what it has done.
func restoreLoses(l *lives.Life, node, volume string, check func(done []world.Event), args ...string) {
	l.T.Helper()
	l.Disturb()
	l.Floor[lives.Planes], l.Forecast = 0, nil
	since := len(l.World.Events())
	a := l.Tell(slices.Concat([]string{"restore", lives.Demo, "--yes"}, args)...)
	_, accept, _ := strings.Cut(a.ErrOut, "accept the loss with: ")
	accept, _, _ = strings.Cut(accept, " --lose "+volume)
	if a.Code != 4 || !strings.Contains(a.ErrOut, node+" ("+volume+")") || !slices.Contains(l.Names(lives.Planes), node) {
		l.T.Fatalf("the restore exits with %d, and leaves %s:\n%s%s", a.Code, l.Names(lives.Planes), a.Out, a.ErrOut)
	}
	check(l.World.Events()[since:])
	l.Ichor(append(advice.Words(remedy.Losing(remedy.Remedy(accept), volume))[1:], "--yes")...)
	if slices.Contains(l.Names(lives.Planes), node) {
		l.T.Fatalf("%s is left", node)
	}
}

func TestRestoreAsksForLocalVolumes(t *testing.T) {
	nothing := func(l *lives.Life) func([]world.Event) {
		return func(done []world.Event) {
			if len(done) > 0 {
				l.T.Fatalf("it has done %v", done)
			}
		}
	}
	lives.AfterCreation(t, "of the spec, before it begins", lives.File{Planes: 3, Max: 3, Stores: lives.Planes}, func(l *lives.Life) {
		l.LoseQuorum()
		restoreLoses(l, l.Names(lives.Planes)[0], lives.StoreVolume, nothing(l))
	})

	lives.AfterCreation(t, "of the restored objects, before it deletes", lives.File{Planes: 1, Max: 3}, func(l *lives.Life) {
		node := l.Names(lives.Planes)[0]
		l.World.PinVolume(node, lives.Claim)
		l.Ichor("backup", lives.Demo)
		l.Dies(node, l.World.SwitchOff)
		l.Pass(time.Minute)
		l.LosingResults([]string{"CheckOldVolumes"}, func() {
			restoreLoses(l, node, lives.Claim, func([]world.Event) {
				if !l.World.Quorum(lives.Demo) {
					l.T.Fatal("the cluster does not serve meanwhile")
				}
			})
		})
	})

	lives.AfterCreation(t, "but not of machines that are gone", lives.File{Planes: 1, Max: 3, Stores: lives.Planes}, func(l *lives.Life) {
		l.World.PinVolume(l.Names(lives.Planes)[0], lives.Claim)
		l.Ichor("backup", lives.Demo)
		l.Dies(l.Names(lives.Planes)[0], l.World.Vanish)
		l.RestoreLatest()
	})

	for _, datastore := range []string{cluster.DatastoreKine, cluster.DatastoreSQLite} {
		lives.BeforeCreation(t, "with "+datastore, func(l *lives.Life) {
			l.File = lives.File{Planes: 1, Max: 3, Stores: lives.Planes}
			l.ProvideDatastore(datastore)
			l.Deliver(l.File)
			l.Await("the cluster is ready", func() bool { return l.Steady })
			l.Ichor("backup", lives.Demo)
			restoreLoses(l, l.Names(lives.Planes)[0], lives.StoreVolume, nothing(l), "--snapshot", "latest")
		})
	}
}
