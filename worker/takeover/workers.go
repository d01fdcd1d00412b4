package takeover

import (
	"context"
	"fmt"
	"time"

	enumspb "go.temporal.io/api/enums/v1"
	taskqueuepb "go.temporal.io/api/taskqueue/v1"

	"github.com/ichor-project/ichor/internal/process/installation"
)

const (
	// longestPoll is the time within which a worker that runs polls again: Temporal ends a poll after a minute.
	longestPoll = 75 * time.Second
	// askAgain is the pause between two questions for the workers.
	askAgain = 2 * time.Second
)

// awaitOtherWorkers waits until no worker of another version polls. One would begin the new run without what the former one knew.
func (r *Runs) awaitOtherWorkers(ctx context.Context) error {
	polls := otherPolls{own: installation.ParseIdentity(r.Identity).Version}
	for {
		d, err := r.Temporal.DescribeTaskQueue(ctx, r.Queue, enumspb.TASK_QUEUE_TYPE_WORKFLOW)
		if err != nil {
			return fmt.Errorf("list the workers: %w", err)
		}
		if polls.haveEnded(d.GetPollers(), time.Now()) {
			return nil
		}
		if !sleep(ctx, askAgain) {
			return ctx.Err()
		}
	}
}

// otherPolls follows the polls of workers of other versions. Temporal lists a worker for minutes after it has stopped, and by a clock
// of its own.
type otherPolls struct {
	own string
	// latest is the last such poll by that clock, and noticed when this worker has learned of it.
	latest, noticed time.Time
}

// haveEnded reports whether the list proves that. One that lacks this worker's version proves nothing.
func (p *otherPolls) haveEnded(pollers []*taskqueuepb.PollerInfo, now time.Time) bool {
	listsOwn := false
	for _, poller := range pollers {
		if at := poller.GetLastAccessTime().AsTime(); installation.ParseIdentity(poller.GetIdentity()).Version == p.own {
			listsOwn = true
		} else if at.After(p.latest) {
			p.latest, p.noticed = at, now
		}
	}
	return listsOwn && now.Sub(p.noticed) > longestPoll
}
