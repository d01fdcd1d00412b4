package lives

import (
	"fmt"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ichor-project/ichor/internal/cluster"
	"github.com/ichor-project/ichor/workflows/api"
)

func TestGroupAnswersRequests(t *testing.T) {
	byHand(t, file{planes: 1, max: 5}, func(l *life) {
		l.groupRefusesSizes()
		l.groupTakesTwoAtOnce("person", "autoscaler")
		l.groupTakesTwoAtOnce("autoscaler", "person")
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

// groupTakesTwoAtOnce has a person set 3 while the autoscaler adds 1. Both requests wait for the same worker. The target follows from
// the order of the group's results.
func (l *life) groupTakesTwoAtOnce(senders ...string) {
	var sent sync.WaitGroup
	var person answer
	earlier := len(l.statusOfGroup(workers).Requests)
	l.worker.Stop()
	for i, sender := range senders {
		id := fmt.Sprint(sender, "-", i)
		if sender == "person" {
			sent.Go(func() { person = l.run("scale", demo+"/"+workers, "--to", "3", "--request-id", id) })
		} else {
			l.must(l.client.SignalWorkflow(l.t.Context(), cluster.GroupID(demo, workers), "", api.SignalIncreaseSize,
				map[string]any{"requestID": id, "origin": sender, "delta": 1}))
		}
		synctest.Wait()
	}
	l.startWorker()
	sent.Wait()
	results, want := l.statusOfGroup(workers).Requests[earlier:], 2
	if person.code != 0 || len(results) != 2 {
		l.t.Fatalf("ichor scale: %+v; the results are %+v", person, results)
	}
	for _, r := range results {
		if want++; r.RequestID == fmt.Sprint("person-", slices.Index(senders, "person")) {
			want = 3
		}
		if r.Target != want || !r.Accepted {
			l.t.Fatalf("the results are %+v; want the target %d for %s", results, want, r.RequestID)
		}
	}
	cli := volumes{life: l}
	cli.with("", 0, "watch demo/worker", fmt.Sprintf("%d of %d ready", want, want))
	l.wantGroupOfWorkers(want)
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
