package recovery

import (
	"slices"
	"testing"
	"time"

	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/advice"
	"github.com/ichor-project/ichor/testsuite/lives"
	"github.com/ichor-project/ichor/testsuite/lives/world"
)

func TestKeptVolumesAreRemembered(t *testing.T) {
	lives.WithMade(t, "the name is used again", func(l *lives.Life) {
		first := l.Record().Ref.UID
		l.Deletes("")
		l.PrintsText(true, "demo: the cloud still has 2 volumes", "list")

		l.Say("A creation is rolled back, the next cluster is deleted with its own volumes, and is recovered.")
		l.CreateUntil("it has a record", func(rec cluster.Record) bool { return rec.Ref.UID != first })
		cancelsCreation(l)
		l.Ichor("apply", "-f", "-", "--yes")
		l.World.SetVolume(l.Record().Ref, "later", false)
		l.Deletes("--delete-volumes", "PersistentVolumeClaim default/data of the deleted cluster "+first)
		l.Leaves("data", "kept")
		l.Ichor("recover", lives.Demo, "--yes")

		machines := l.AllNames()
		l.LosingResults([]string{"DeleteMade"}, func() {
			advice.Follow(l.T, lives.AnswersYes(l.Person("status", lives.Demo)), "default/data of the deleted", remedy.DeleteVolumesOf(lives.Demo, first))
		})
		if left := l.World.Made(); !slices.Equal(left, []string{"kept"}) || !slices.Equal(l.AllNames(), machines) || l.Record().Phase != cluster.PhaseReady {
			l.T.Fatalf("the cluster is %s with %v, and the volumes are %v", l.Record().Phase, l.AllNames(), left)
		}
		l.PrintsText(true, "default/kept of the deleted cluster "+first+"): its reclaim policy is Retain", "status", lives.Demo)
	})

	lives.WithMade(t, "a deletion does not take their run for its own", func(l *lives.Life) {
		first := l.Record().Ref.UID
		l.Deletes("")
		l.Ichor("apply", "-f", "-", "--yes")
		l.World.Set(world.CloudAway, true)
		ended := make(chan lives.Answer)
		go func() { ended <- l.RunWith("", "delete", lives.Demo, "--yes", "--delete-volumes-of", first) }()
		time.Sleep(20 * time.Second)
		time.AfterFunc(20*time.Second, l.World.Heal)
		a := l.Run("delete", lives.Demo, "--yes")
		if <-ended; a.Code != 0 || l.Record().Phase != cluster.PhaseDeleted {
			l.T.Fatalf("the cluster is %s after:\n%s%s", l.Record().Phase, a.ErrOut, a.Out)
		}
	})

	lives.WithMade(t, "they are deleted in the cloud", func(l *lives.Life) {
		l.Deletes("")
		l.World.DeleteVolume("data")
		l.World.DeleteVolume("kept")
		l.World.Set(world.CloudAway, true)
		time.Sleep(25 * time.Hour)
		l.PrintsText(true, "2 volumes", "list")
		l.World.Heal()
		time.Sleep(25 * time.Hour)
		l.PrintsText(false, "volume", "list")
	})
}
