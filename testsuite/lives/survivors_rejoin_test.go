package lives

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ichor-project/ichor/internal/model/cluster"
)

// The Kubernetes API moves, so the survivors get a new config, one after the other.
func TestRecoveryGoesOnWithoutASurvivorThatLeaves(t *testing.T) {
	afterCreation(t, "after it was read", file{planes: 1, max: 3}, func(l *life) {
		all := l.names(workers)
		l.loseControlPlanes()
		l.world.DeleteEndpoint(l.record().Ref)
		since, ended := len(l.world.Events()), make(chan answer, 1)
		go func() { ended <- l.run("recover", demo, "--yes") }()
		stays := -1
		for stays < 0 && len(ended) == 0 {
			time.Sleep(time.Second)
			stays = slices.IndexFunc(all, func(name string) bool { return slices.Contains(l.configured(since), name) })
		}
		leaves := all[1-max(stays, 0)]
		if stays < 0 || slices.Contains(l.configured(since), leaves) {
			l.t.Fatalf("%v have got a config, want one of %v: %+v", l.configured(since), all, <-ended)
		}
		l.dies(leaves, l.world.Vanish)
		if a := <-ended; a.code != 0 || !strings.Contains(a.out, "nor scales down "+all[stays]+"\n") {
			l.t.Fatalf("exit code %d, want 0 and only %s as a survivor:\n%s%s", a.code, all[stays], a.out, a.errOut)
		}
		l.await("the cluster is healthy", func() bool { return l.unhealthy() == "" })
	})
}

func TestRecoveryGivesSurvivorsTheirLabelsAndTaints(t *testing.T) {
	afterCreation(t, "newer than the backup", file{planes: 1, max: 3}, func(l *life) {
		l.ichor("backup", demo)
		backups, err := l.world.Observed().Backups().List(l.t.Context(), l.record().Ref)
		l.must(err)
		const settings = "count: 2, labels: {example.com/tier: web}, taints: [{key: example.com/web, effect: NoSchedule}], "
		volumes{life: l}.with(strings.Replace(l.file.String(), "count: 2, ", settings, 1), 0, "upgrade demo -f -")
		all := l.names(workers)
		l.loseControlPlanes()
		l.ichor("recover", demo, "--backup", backups[len(backups)-1].Key, "--yes")
		for _, name := range all {
			n := l.world.NodeObjects(demo)[name]
			if !slices.Contains(n.Taints, cluster.Taint{Key: "example.com/web", Effect: "NoSchedule"}) || n.Labels["example.com/tier"] != "web" {
				l.t.Errorf("%s has the labels %v and the taints %v", name, n.Labels, n.Taints)
			}
		}
	})
}
