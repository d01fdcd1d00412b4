package lives

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/lives/world"
)

// withMade runs a story of a cluster with the Service web, and with the claims data and kept, which has the reclaim policy Retain. A
// sweep has listed them.
func withMade(t *testing.T, name string, story func(*life)) {
	afterCreation(t, name, file{planes: 1, max: 3}, func(l *life) {
		before := l.record()
		l.world.AddBalancer(before.Ref, "web")
		l.world.SetVolume(before.Ref, "data", false)
		l.world.SetVolume(before.Ref, "kept", true)
		l.await("a sweep has listed them", func() bool { return len(l.record().Made.Volumes) == 2 })
		if !l.record().UpdatedAt.Equal(before.UpdatedAt) {
			l.t.Error("the list counts as a change of the cluster")
		}
		l.disturb()
		clear(l.floor)
		story(l)
	})
}

// deletes runs a deletion that has to succeed and to print some texts.
func (l *life) deletes(flags string, texts ...string) {
	l.t.Helper()
	a := l.tell(append([]string{"delete", demo, "--yes"}, strings.Fields(flags)...)...)
	for _, text := range append(texts, "deleted") {
		if a.code != 0 || !strings.Contains(a.errOut+a.out, text) {
			l.t.Fatalf("exit code %d, want 0 and %q:\n%s%s", a.code, text, a.errOut, a.out)
		}
	}
}

// leaves wants a deleted cluster of which only these volumes are left.
func (l *life) leaves(volumes ...string) {
	l.t.Helper()
	l.check()
	if got := append(l.world.Made(), l.world.Resources()...); !slices.Equal(got, volumes) || l.record().Phase != cluster.PhaseDeleted {
		l.t.Fatalf("the cluster is %s and has left %v, want %v", l.record().Phase, got, volumes)
	}
}

func TestDeleteWhatControllersMade(t *testing.T) {
	withMade(t, "volumes stay until they are asked for", func(l *life) {
		l.says("delete the load balancer of Service default/web\n  keep   the volume of PersistentVolumeClaim default/data", "delete", demo)
		l.deletes("", "volume data (PersistentVolumeClaim default/data): to delete it, run: ichor delete demo --delete-volumes",
			"volume kept (PersistentVolumeClaim default/kept): its reclaim policy is Retain")
		l.leaves("data", "kept")
		l.deletes("")
		l.leaves("data", "kept")
		l.deletes("--delete-volumes", "delete the volume of PersistentVolumeClaim default/data", "(0 machines, 1 resource)")
		l.leaves("kept")
	})

	withMade(t, "the newest list counts, and every result is lost once", func(l *life) {
		l.world.SetVolume(l.record().Ref, "data", true)
		l.world.SetVolume(l.record().Ref, "new", false)
		l.losingResults([]string{"ListMade", "DeleteMade"}, func() { l.deletes("--delete-volumes") })
		l.leaves("data", "kept")
	})

	withMade(t, "the Kubernetes API is dead", func(l *life) {
		listed := l.record().Made.ListedAt
		l.dies(l.machines(planes)[0].Name, l.world.Kill)
		l.pass(time.Until(listed.Add(time.Hour))) // with sweeps that get no answer
		l.deletes("--delete-volumes", "as listed 1h00m ago:", "Kubernetes did not answer", "so load balancers and volumes are as listed 1h0")
		l.leaves("kept")
	})

	withMade(t, "the Kubernetes API is silent for a moment", func(l *life) {
		l.world.SetVolume(l.record().Ref, "data", true)
		l.world.Crash(l.machines(planes)[0].Name)
		l.deletes("--delete-volumes")
		l.leaves("data", "kept")
	})

	withMade(t, "a right is missing, and the worker is killed", func(l *life) {
		l.world.Set(world.MayNotDeleteMade, true)
		code := make(chan int, 1)
		go func() { code <- l.run("delete", demo, "--yes").code }()
		l.pass(time.Hour)
		l.says(string(world.MayNotDeleteMade), "status", demo)
		l.worker.Kill()
		l.startWorker()
		l.world.Heal()
		l.follow(string(world.MayNotDeleteMade), remedy.Resume(demo))
		if got := <-code; got != 0 {
			l.t.Fatalf("exit code %d", got)
		}
		l.leaves("data", "kept")
	})
}
