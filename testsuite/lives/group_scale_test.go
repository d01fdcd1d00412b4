package lives

import (
	"fmt"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/workflows/api"
)

func TestGroupAnswersRequests(t *testing.T) {
	byHand(t, file{planes: 1, max: 5}, func(l *life) {
		l.groupRefusesSizes()
		l.groupTakesTwoAtOnce()
	})
}

// groupRefusesSizes makes requests that are refused and change nothing.
func (l *life) groupRefusesSizes() {
	cli, since, resources := volumes{life: l}, len(l.world.Events()), l.world.Resources()
	cli.with("", exitInvalid, "scale demo/worker --to 6", "demo/worker", "5")
	cli.with("", exitInvalid, "scale demo/worker --to 0", "demo/worker")
	cli.with("", exitInvalid, "scale demo/worker --by 4", "demo/worker")
	cli.with("", exitInvalid, "scale demo/worker --delete "+l.names(workers)[0]+",nobody", "nobody")
	cli.with("", exitInvalid, "scale demo/cp --to 2", "demo/cp")
	l.ichor("pause", demo+"/"+workers, "--reason", "ask Ada")
	cli.with("", exitConflict, "scale demo/worker --to 3", "ask Ada")
	cli.with("", 0, "groups demo", "paused since", "ask Ada")
	l.ichor("resume", demo+"/"+workers)
	l.pass(time.Minute)
	if did := l.world.Events()[since:]; len(did) > 0 || !slices.Equal(l.world.Resources(), resources) {
		l.t.Errorf("after the refusals: %v, and the cloud has %v", did, l.world.Resources())
	}
	l.wantGroupOfWorkers(2)
}

// groupTakesTwoAtOnce has a person set 4, and then the autoscaler add 1. Both requests wait for the same worker. The autoscaler's
// comes first, since Temporal has acknowledged its signal; the other order would end with 5.
func (l *life) groupTakesTwoAtOnce() {
	var sent sync.WaitGroup
	var person answer
	earlier := len(l.statusOfGroup(workers).Requests)
	l.worker.Stop()
	sent.Go(func() { person = l.run("scale", demo+"/"+workers, "--to", "4", "--request-id", "person") })
	synctest.Wait()
	l.must(l.client.SignalWorkflow(l.t.Context(), cluster.GroupID(demo, workers), "", api.SignalIncreaseSize,
		map[string]any{"requestID": "autoscaler", "origin": "autoscaler", "delta": 1}))
	l.startWorker()
	sent.Wait()
	var got []string
	for _, r := range l.statusOfGroup(workers).Requests[earlier:] {
		got = append(got, fmt.Sprintf("%s: target %d, accepted %t", r.RequestID, r.Target, r.Accepted))
	}
	if want := []string{"autoscaler: target 3, accepted true", "person: target 4, accepted true"}; person.code != 0 || !slices.Equal(got, want) {
		l.t.Fatalf("ichor scale: %+v; the results are %q, want %q", person, got, want)
	}
	cli := volumes{life: l}
	cli.with("", 0, "watch demo/worker", "4 of 4 ready")
	l.wantGroupOfWorkers(4)
	cli.with("", 0, "scale demo/worker --to 2 --wait", "2 of 2 ready")
}

// wantGroupOfWorkers wants that the group and the cloud have the same ready machines, as many as the target.
func (l *life) wantGroupOfWorkers(target int) {
	l.t.Helper()
	s := l.statusOfGroup(workers)
	var ready []string
	for _, m := range s.Members {
		if m.Phase == api.MemberReady {
			ready = append(ready, m.Name)
		}
	}
	if s.Target != target || len(ready) != target {
		l.t.Fatalf("the target is %d, and %v are ready; want %d", s.Target, ready, target)
	}
	l.wantServing(workers, ready...)
}
