package lives

import (
	"testing"
	"time"

	"github.com/ichor-project/ichor/testsuite/lives/world"
)

func TestRepairKeepsLocalVolumes(t *testing.T) {
	for _, group := range []string{workers, planes} {
		afterCreation(t, group, file{planes: 3, max: 3, repairsPlanes: true}, func(l *life) {
			node, since := l.machines(group)[0].Name, len(l.world.Events())
			l.world.PinVolume(node, "db/data-0")
			l.dies(node, l.world.Kill)
			l.pass(2 * time.Hour)
			l.wantEvents(since, world.Created, 0)
			l.wantEvents(since, world.Deleted, 0)
			l.says("db/data-0", "status", demo)
			l.says("ichor replace demo "+node, "status", demo)
			l.ichor("replace", demo, node)
			l.wantEvents(since, world.Deleted, 1)
		})
	}
}
