package lives

import (
	"encoding/json"
	"net/http"
	"slices"
	"sync"
	"testing"
	"time"

	"go.temporal.io/sdk/client"

	"github.com/ichor-project/ichor/activities/notify"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/lives/world"
)

// webhook takes the place of the network, and has the type and state of each message.
type webhook struct {
	mu  sync.Mutex
	got []string
}

func (w *webhook) RoundTrip(r *http.Request) (*http.Response, error) {
	defer r.Body.Close()
	var m notify.NoticeDocument
	if err := json.NewDecoder(r.Body).Decode(&m); err != nil {
		return nil, err
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.got = append(w.got, string(m.Type)+" "+m.State)
	return &http.Response{StatusCode: http.StatusOK, Body: http.NoBody}, nil
}

// notify gives the cluster's spec a receiver. The result lets time pass, and requires exactly these new messages.
func (l *life) notify() (told func(time.Duration, ...string)) {
	w, network := &webhook{}, http.DefaultTransport
	http.DefaultTransport = w
	l.t.Cleanup(func() { http.DefaultTransport = network })
	if a := l.runWith(l.file.String()+"  notify: [{kind: webhook, url: 'env:HOOK'}]\n", "apply", "-f", "-", "--yes"); a.code != 0 {
		l.t.Fatal(a.out, a.errOut)
	}
	l.pass(3 * time.Minute)
	return func(d time.Duration, want ...string) {
		l.t.Helper()
		l.pass(d)
		w.mu.Lock()
		defer w.mu.Unlock()
		if !slices.Equal(w.got, want) {
			l.t.Fatalf("the messages are %q, want %q", w.got, want)
		}
		w.got = nil
	}
}

func TestFailuresOfIchorAreTold(t *testing.T) {
	afterCreation(t, "the store is away", file{planes: 1, max: 3}, func(l *life) {
		told := l.notify()
		l.world.Set(world.StoreAway, true)
		l.away = true
		told(2 * time.Minute)
		l.world.Set(world.StoreAway, false)
		told(8 * time.Minute)

		l.worker.Kill() // the next one has never read the record
		l.world.Set(world.StoreAway, true)
		l.startWorker()
		told(10*time.Minute, "StoreUnavailable begun")
		told(130*time.Minute, "BackupFailed begun")
		l.world.Set(world.StoreAway, false)
		told(2*time.Minute, "StoreUnavailable over")
		told(time.Hour, "BackupFailed over")
	})
	afterCreation(t, "the schedule is paused, then deleted", file{planes: 1, max: 3}, func(l *life) {
		told := l.notify()
		schedule := l.client.ScheduleClient().GetHandle(l.t.Context(), cluster.SnapshotID(demo))
		l.must(schedule.Pause(l.t.Context(), client.SchedulePauseOptions{}))
		told(135*time.Minute, "BackupFailed begun")
		l.says("backups are paused", "list")
		l.must(schedule.Delete(l.t.Context()))
		before := len(l.world.StoreKeys())
		l.await("a backup is stored", func() bool {
			stored := len(l.world.StoreKeys()) > before
			if !stored {
				told(0)
			}
			return stored
		})
		told(time.Minute, "BackupFailed over")
	})
}
