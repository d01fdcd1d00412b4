package recovery

import (
	"testing"
	"time"

	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/testsuite/lives"
	"github.com/ichor-project/ichor/testsuite/lives/world"
)

func TestDeleteWhatControllersMade(t *testing.T) {
	lives.WithMade(t, "volumes stay until they are asked for", func(l *lives.Life) {
		l.Says("delete the load balancer of Service default/web\n  keep   the volume of PersistentVolumeClaim default/data", "delete", lives.Demo)
		l.Deletes("", "volume data (PersistentVolumeClaim default/data): to delete it, run: ichor delete demo --delete-volumes",
			"volume kept (PersistentVolumeClaim default/kept): its reclaim policy is Retain")
		l.Leaves("data", "kept")
		l.Deletes("")
		l.Leaves("data", "kept")
		l.Deletes("--delete-volumes", "delete the volume of PersistentVolumeClaim default/data", "(0 machines, 1 resource)")
		l.Leaves("kept")
	})

	lives.WithMade(t, "the newest list counts, and every result is lost once", func(l *lives.Life) {
		l.World.SetVolume(l.Record().Ref, "data", true)
		l.World.SetVolume(l.Record().Ref, "new", false)
		l.LosingResults([]string{"ListMade", "DeleteMade"}, func() { l.Deletes("--delete-volumes") })
		l.Leaves("data", "kept")
	})

	lives.WithMade(t, "the Kubernetes API is dead", func(l *lives.Life) {
		listed := l.Record().ControllerObjects.ListedAt
		l.Dies(l.Machines(lives.Planes)[0].Name, l.World.Kill)
		l.Pass(time.Until(listed.Add(time.Hour))) // with sweeps that get no answer
		l.Deletes("--delete-volumes", "as listed 1h00m ago:", "Kubernetes did not answer", "so load balancers and volumes are as listed 1h0")
		l.Leaves("kept")
	})

	lives.WithMade(t, "the Kubernetes API is silent for a moment", func(l *lives.Life) {
		l.World.SetVolume(l.Record().Ref, "data", true)
		l.World.Crash(l.Machines(lives.Planes)[0].Name)
		l.Deletes("--delete-volumes")
		l.Leaves("data", "kept")
	})

	lives.WithMade(t, "a right is missing, and the worker is killed", func(l *lives.Life) {
		l.World.Set(world.MayNotDeleteMade, true)
		code := make(chan int, 1)
		go func() { code <- l.Run("delete", lives.Demo, "--yes").Code }()
		l.Pass(time.Hour)
		l.Says(string(world.MayNotDeleteMade), "status", lives.Demo)
		l.Worker.Kill()
		l.StartWorker()
		l.World.Heal()
		l.Follow(string(world.MayNotDeleteMade), remedy.Resume(lives.Demo))
		if got := <-code; got != 0 {
			l.T.Fatalf("exit code %d", got)
		}
		l.Leaves("data", "kept")
	})
}
