package lives

import (
	"encoding/json"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"go.temporal.io/sdk/log"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/lives/world"
	"github.com/ichor-project/ichor/workflows/api"
)

// TestGroupObservesItsNodes has a worker and a control plane fail. Their groups notice it by the nodes alone.
func TestGroupObservesItsNodes(t *testing.T) {
	byHand(t, file{planes: 3, max: 3}, func(l *life) {
		cli, logged := volumes{life: l}, l.logOfGroups()

		l.say("A worker node is turned off.")
		all := l.names(workers)
		l.dies(all[0], l.world.SwitchOff)
		l.groupNotices(all[0])
		cli.with("", 0, "groups demo", all[0])
		cli.with("", 0, "status demo", "ichor replace demo "+all[0])
		if text := logged(); !strings.Contains(text, "a node is not ready") {
			t.Errorf("the worker's log does not mention it:\n%s", text)
		}
		if got := l.names(workers); !slices.Equal(got, all) {
			t.Errorf("a node that is not ready changed the machines from %v to %v", all, got)
		}
		cli.with("", 0, "scale demo/worker --wait --delete "+all[0], "1 of 1 ready")

		l.say("A control plane is deleted in the cloud's panel.")
		lost := l.names(planes)[0]
		l.dies(lost, l.world.Vanish)
		l.groupNotices(lost)
		cli.with("", 0, "status demo", "ichor replace demo "+lost)
		for _, text := range []string{"replaces " + lost, "nothing was changed"} {
			cli.with("", 0, "replace demo "+lost, text)
			l.wantGroupOfPlanesWithout(lost)
		}
		l.delete()
	})
}

// TestGroupGivesTaintsToAllNodes adds a taint by the file and removes it again. Existing and new nodes have the same taints.
func TestGroupGivesTaintsToAllNodes(t *testing.T) {
	byHand(t, file{planes: 1, max: 5}, func(l *life) {
		cli, web := volumes{life: l}, cluster.Taint{Key: "example.com/web", Effect: "NoSchedule"}
		for i, setting := range []string{"taints: [{key: example.com/web, effect: NoSchedule}], ", ""} {
			cli.with(strings.Replace(l.file.String(), "count: 2, ", "count: 2, "+setting, 1), 0, "upgrade demo -f -")
			l.ichor("scale", demo+"/"+workers, "--by", "1", "--wait")
			nodes := l.world.NodeObjects(demo)
			if len(nodes) != 4+i {
				t.Fatalf("%d nodes, want %d", len(nodes), 4+i)
			}
			for name, n := range nodes {
				if want := setting != "" && groupOf(name) == workers; slices.Contains(n.Taints, web) != want {
					t.Errorf("%s has the taints %v; it was to have %s: %t", name, n.Taints, web.Key, want)
				}
			}
		}
		cli.with("", 0, "scale demo/worker --to 3 --wait", "3 of 3 ready")
	})
}

// statusOfGroup returns what ichor group prints.
func (l *life) statusOfGroup(group string) (s api.GroupStatus) {
	l.t.Helper()
	a := l.run("group", demo+"/"+group, "-o", "json")
	if a.code != 0 || json.Unmarshal([]byte(a.out), &s) != nil {
		l.t.Fatalf("ichor group: %+v", a)
	}
	return s
}

// groupNotices wants that a node, and no other of its group, soon does not count as ready. The cloud is away meanwhile, so that
// no comparison with it can tell the group.
func (l *life) groupNotices(node string) {
	l.t.Helper()
	l.world.Set(world.CloudAway, true)
	defer l.world.Set(world.CloudAway, false)
	var down []api.GroupMember
	if !l.within(3*time.Minute, func() bool {
		down = slices.DeleteFunc(l.statusOfGroup(groupOf(node)).Members, func(m api.GroupMember) bool { return m.Ready() })
		return len(down) == 1 && down[0].Name == node
	}) {
		l.t.Fatalf("%s is down, but these do not count as ready: %+v", node, down)
	}
}

// logOfGroups replaces the worker by one that logs its warnings. The result reads them.
func (l *life) logOfGroups() func() string {
	f, err := os.Create(filepath.Join(l.t.TempDir(), "worker.log"))
	l.must(err)
	l.t.Cleanup(func() { l.must(f.Close()) })
	l.worker.Stop()
	l.options.Logger = log.NewStructuredLogger(slog.New(slog.NewTextHandler(f, &slog.HandlerOptions{Level: slog.LevelWarn})))
	l.startWorker()
	return func() string {
		text, err := os.ReadFile(f.Name())
		l.must(err)
		return string(text)
	}
}
