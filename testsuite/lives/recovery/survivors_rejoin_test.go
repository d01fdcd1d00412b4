package recovery

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/lives"
)

// The Kubernetes API moves, so the survivors get a new config, one after the other.
func TestRecoveryGoesOnWithoutASurvivorThatLeaves(t *testing.T) {
	lives.AfterCreation(t, "after it was read", lives.File{Planes: 1, Max: 3}, func(l *lives.Life) {
		all := l.Names(lives.Workers)
		l.LoseControlPlanes()
		l.World.DeleteEndpoint(l.Record().Ref)
		since, ended := len(l.World.Events()), make(chan lives.Answer, 1)
		go func() { ended <- l.Run("recover", lives.Demo, "--yes") }()
		stays := -1
		for stays < 0 && len(ended) == 0 {
			time.Sleep(time.Second)
			stays = slices.IndexFunc(all, func(name string) bool { return slices.Contains(l.Configured(since), name) })
		}
		leaves := all[1-max(stays, 0)]
		if stays < 0 || slices.Contains(l.Configured(since), leaves) {
			l.T.Fatalf("%v have got a config, want one of %v: %+v", l.Configured(since), all, <-ended)
		}
		l.Dies(leaves, l.World.Vanish)
		if a := <-ended; a.Code != 0 || !strings.Contains(a.Out, "nor scales down "+all[stays]+"\n") {
			l.T.Fatalf("exit code %d, want 0 and only %s as a survivor:\n%s%s", a.Code, all[stays], a.Out, a.ErrOut)
		}
		l.Await("the cluster is healthy", func() bool { return l.Unhealthy() == "" })
	})
}

func TestRecoveryGivesSurvivorsTheirLabelsAndTaints(t *testing.T) {
	lives.AfterCreation(t, "newer than the backup", lives.File{Planes: 1, Max: 3}, func(l *lives.Life) {
		l.Ichor("backup", lives.Demo)
		backups, err := l.World.Observed().Backups().List(l.T.Context(), l.Record().Ref)
		l.Must(err)
		const settings = "count: 2, labels: {example.com/tier: web}, taints: [{key: example.com/web, effect: NoSchedule}], "
		lives.Volumes{Life: l}.With(strings.Replace(l.File.String(), "count: 2, ", settings, 1), 0, "upgrade demo -f -")
		all := l.Names(lives.Workers)
		l.LoseControlPlanes()
		l.Ichor("recover", lives.Demo, "--backup", backups[len(backups)-1].Key, "--yes")
		for _, name := range all {
			n := l.World.NodeObjects(lives.Demo)[name]
			if !slices.Contains(n.Taints, cluster.Taint{Key: "example.com/web", Effect: "NoSchedule"}) || n.Labels["example.com/tier"] != "web" {
				l.T.Errorf("%s has the labels %v and the taints %v", name, n.Labels, n.Taints)
			}
		}
	})
}
