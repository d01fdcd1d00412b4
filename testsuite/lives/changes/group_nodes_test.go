package changes

import (
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"go.temporal.io/sdk/log"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/lives"
	"github.com/ichor-project/ichor/testsuite/lives/world"
	"github.com/ichor-project/ichor/workflows/api"
)

// TestGroupObservesItsNodes has a worker and a control plane fail. Their groups notice it by the nodes alone.
func TestGroupObservesItsNodes(t *testing.T) {
	lives.ByHand(t, lives.File{Planes: 3, Max: 3}, func(l *lives.Life) {
		cli, logged := lives.Volumes{Life: l}, logOfGroups(l)

		l.Say("A worker node is turned off.")
		all := l.Names(lives.Workers)
		l.Dies(all[0], l.World.SwitchOff)
		groupNotices(l, all[0])
		cli.With("", 0, "groups demo", all[0])
		cli.With("", 0, "status demo", "ichor replace demo "+all[0])
		if text := logged(); !strings.Contains(text, "a node is not ready") {
			t.Errorf("the worker's log does not mention it:\n%s", text)
		}
		if got := l.Names(lives.Workers); !slices.Equal(got, all) {
			t.Errorf("a node that is not ready changed the machines from %v to %v", all, got)
		}
		cli.With("", 0, "scale demo/worker --wait --delete "+all[0], "1 of 1 ready")

		l.Say("A control plane is deleted in the cloud's panel.")
		lost := l.Names(lives.Planes)[0]
		l.Dies(lost, l.World.Vanish)
		groupNotices(l, lost)
		cli.With("", 0, "status demo", "ichor replace demo "+lost)
		for _, text := range []string{"replaces " + lost, "nothing was changed"} {
			cli.With("", 0, "replace demo "+lost, text)
			l.WantGroupOfPlanesWithout(lost)
		}
		l.Delete()
	})
}

// TestGroupGivesTaintsToAllNodes adds a taint by the file and removes it again. Existing and new nodes have the same taints.
func TestGroupGivesTaintsToAllNodes(t *testing.T) {
	lives.ByHand(t, lives.File{Planes: 1, Max: 5}, func(l *lives.Life) {
		cli, web := lives.Volumes{Life: l}, cluster.Taint{Key: "example.com/web", Effect: "NoSchedule"}
		for i, setting := range []string{"taints: [{key: example.com/web, effect: NoSchedule}], ", ""} {
			cli.With(strings.Replace(l.File.String(), "count: 2, ", "count: 2, "+setting, 1), 0, "upgrade demo -f -")
			l.Ichor("scale", lives.Demo+"/"+lives.Workers, "--by", "1", "--wait")
			nodes := l.World.NodeObjects(lives.Demo)
			if len(nodes) != 4+i {
				t.Fatalf("%d nodes, want %d", len(nodes), 4+i)
			}
			for name, n := range nodes {
				if want := setting != "" && lives.GroupOf(name) == lives.Workers; slices.Contains(n.Taints, web) != want {
					t.Errorf("%s has the taints %v; it was to have %s: %t", name, n.Taints, web.Key, want)
				}
			}
		}
		cli.With("", 0, "scale demo/worker --to 3 --wait", "3 of 3 ready")
	})
}

// groupNotices wants that a node, and no other of its group, soon does not count as ready. The cloud is away meanwhile, so that
// no comparison with it can tell the group.
func groupNotices(l *lives.Life, node string) {
	l.T.Helper()
	l.World.Set(world.CloudAway, true)
	defer l.World.Set(world.CloudAway, false)
	var down []api.GroupMember
	if !l.Within(3*time.Minute, func() bool {
		down = slices.DeleteFunc(l.StatusOfGroup(lives.GroupOf(node)).Members, func(m api.GroupMember) bool { return m.Ready() })
		return len(down) == 1 && down[0].Name == node
	}) {
		l.T.Fatalf("%s is down, but these do not count as ready: %+v", node, down)
	}
}

// logOfGroups replaces the worker by one that logs its warnings. The result reads them.
func logOfGroups(l *lives.Life) func() string {
	f, err := os.Create(filepath.Join(l.T.TempDir(), "worker.log"))
	l.Must(err)
	l.T.Cleanup(func() { l.Must(f.Close()) })
	l.Worker.Stop()
	l.Options.Logger = log.NewStructuredLogger(slog.New(slog.NewTextHandler(f, &slog.HandlerOptions{Level: slog.LevelWarn})))
	l.StartWorker()
	return func() string {
		text, err := os.ReadFile(f.Name())
		l.Must(err)
		return string(text)
	}
}
