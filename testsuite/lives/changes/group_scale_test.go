package changes

import (
	"fmt"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/lives"
	"github.com/ichor-project/ichor/workflows/api"
)

func TestGroupAnswersRequests(t *testing.T) {
	lives.ByHand(t, lives.File{Planes: 1, Max: 5}, func(l *lives.Life) {
		groupRefusesSizes(l)
		groupTakesTwoAtOnce(l)
	})
}

// groupRefusesSizes makes requests that are refused and change nothing.
func groupRefusesSizes(l *lives.Life) {
	cli, since, resources := lives.Volumes{Life: l}, len(l.World.Events()), l.World.Resources()
	cli.With("", lives.ExitInvalid, "scale demo/worker --to 6", "demo/worker", "5")
	cli.With("", lives.ExitInvalid, "scale demo/worker --to 0", "demo/worker")
	cli.With("", lives.ExitInvalid, "scale demo/worker --by 4", "demo/worker")
	cli.With("", lives.ExitInvalid, "scale demo/worker --delete "+l.Names(lives.Workers)[0]+",nobody", "nobody")
	cli.With("", lives.ExitInvalid, "scale demo/cp --to 2", "demo/cp")
	l.Ichor("pause", lives.Demo+"/"+lives.Workers, "--reason", "ask Ada")
	cli.With("", lives.ExitConflict, "scale demo/worker --to 3", "ask Ada")
	cli.With("", 0, "groups demo", "paused since", "ask Ada")
	l.Ichor("resume", lives.Demo+"/"+lives.Workers)
	l.Pass(time.Minute)
	if did := l.World.Events()[since:]; len(did) > 0 || !slices.Equal(l.World.Resources(), resources) {
		l.T.Errorf("after the refusals: %v, and the cloud has %v", did, l.World.Resources())
	}
	l.WantGroupOfWorkers(2)
}

// groupTakesTwoAtOnce has a person set 4, and then the autoscaler add 1. Both requests wait for the same worker. The autoscaler's
// comes first, since Temporal has acknowledged its signal; the other order would end with 5.
func groupTakesTwoAtOnce(l *lives.Life) {
	var sent sync.WaitGroup
	var person lives.Answer
	earlier := len(l.StatusOfGroup(lives.Workers).Requests)
	l.Worker.Stop()
	sent.Go(func() { person = l.Run("scale", lives.Demo+"/"+lives.Workers, "--to", "4", "--request-id", "person") })
	synctest.Wait()
	l.Must(l.Client.SignalWorkflow(l.T.Context(), cluster.GroupID(lives.Demo, lives.Workers), "", api.SignalIncreaseSize,
		map[string]any{"requestID": "autoscaler", "origin": "autoscaler", "delta": 1}))
	l.StartWorker()
	sent.Wait()
	var got []string
	for _, r := range l.StatusOfGroup(lives.Workers).Requests[earlier:] {
		got = append(got, fmt.Sprintf("%s: target %d, accepted %t", r.RequestID, r.Target, r.Accepted))
	}
	if want := []string{"autoscaler: target 3, accepted true", "person: target 4, accepted true"}; person.Code != 0 || !slices.Equal(got, want) {
		l.T.Fatalf("ichor scale: %+v; the results are %q, want %q", person, got, want)
	}
	cli := lives.Volumes{Life: l}
	cli.With("", 0, "watch demo/worker", "4 of 4 ready")
	l.WantGroupOfWorkers(4)
	cli.With("", 0, "scale demo/worker --to 2 --wait", "2 of 2 ready")
}
