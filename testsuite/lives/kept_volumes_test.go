package lives

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/advice"
	"github.com/ichor-project/ichor/testsuite/lives/world"
)

// printsText wants a text from a command that succeeds, or not.
func (l *life) printsText(want bool, text string, args ...string) {
	l.t.Helper()
	if a := l.run(args...); a.code != 0 || strings.Contains(a.out+a.errOut, text) != want {
		l.t.Fatalf("ichor %v exits with %d, and should have %q: %t\n%s%s", args, a.code, text, want, a.out, a.errOut)
	}
}

func TestKeptVolumesAreRemembered(t *testing.T) {
	withMade(t, "the name is used again", func(l *life) {
		first := l.record().Ref.UID
		l.deletes("")
		l.printsText(true, "demo: the cloud still has 2 volumes", "list")

		l.say("A creation is rolled back, the next cluster is deleted with its own volumes, and is recovered.")
		l.createUntil("it has a record", func(rec cluster.Record) bool { return rec.Ref.UID != first })
		l.cancelsCreation()
		l.ichor("apply", "-f", "-", "--yes")
		l.world.SetVolume(l.record().Ref, "later", false)
		l.deletes("--delete-volumes", "PersistentVolumeClaim default/data of the deleted cluster "+first)
		l.leaves("data", "kept")
		l.ichor("recover", demo, "--yes")

		machines := l.allNames()
		l.losingResults([]string{"DeleteMade"}, func() {
			advice.Follow(l.t, answersYes(l.person("status", demo)), "default/data of the deleted", remedy.DeleteVolumesOf(demo, first))
		})
		if left := l.world.Made(); !slices.Equal(left, []string{"kept"}) || !slices.Equal(l.allNames(), machines) || l.record().Phase != cluster.PhaseReady {
			l.t.Fatalf("the cluster is %s with %v, and the volumes are %v", l.record().Phase, l.allNames(), left)
		}
		l.printsText(true, "default/kept of the deleted cluster "+first+"): its reclaim policy is Retain", "status", demo)
	})

	withMade(t, "a deletion does not take their run for its own", func(l *life) {
		first := l.record().Ref.UID
		l.deletes("")
		l.ichor("apply", "-f", "-", "--yes")
		l.world.Set(world.CloudAway, true)
		ended := make(chan answer)
		go func() { ended <- l.runWith("", "delete", demo, "--yes", "--delete-volumes-of", first) }()
		time.Sleep(20 * time.Second)
		time.AfterFunc(20*time.Second, l.world.Heal)
		a := l.run("delete", demo, "--yes")
		if <-ended; a.code != 0 || l.record().Phase != cluster.PhaseDeleted {
			l.t.Fatalf("the cluster is %s after:\n%s%s", l.record().Phase, a.errOut, a.out)
		}
	})

	withMade(t, "they are deleted in the cloud", func(l *life) {
		l.deletes("")
		l.world.DeleteVolume("data")
		l.world.DeleteVolume("kept")
		l.world.Set(world.CloudAway, true)
		time.Sleep(25 * time.Hour)
		l.printsText(true, "2 volumes", "list")
		l.world.Heal()
		time.Sleep(25 * time.Hour)
		l.printsText(false, "volume", "list")
	})
}
