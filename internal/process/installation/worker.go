package installation

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	enumspb "go.temporal.io/api/enums/v1"
	"go.temporal.io/api/taskqueue/v1"
	"go.temporal.io/api/workflowservice/v1"
	"go.temporal.io/sdk/client"

	"github.com/ichor-project/ichor/internal/base/build"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/base/remedy"
)

// Worker is what the identity of a process tells; what it does not is empty.
type Worker struct{ Version, Store string }

// ParseIdentity reads what Identity wrote.
func ParseIdentity(identity string) Worker {
	var w Worker
	identity, w.Store, _ = strings.Cut(identity, storeSeparator)
	_, w.Version, _ = strings.Cut(identity, " ")
	return w
}

// A worker that waits for tasks asks at least once a minute.
const workerPollInterval = 70 * time.Second

// ActiveWorkers are the workers that wait for tasks; the server remembers others for minutes.
func ActiveWorkers(q *workflowservice.DescribeTaskQueueResponse) []*taskqueue.PollerInfo {
	var out []*taskqueue.PollerInfo
	for _, p := range q.GetPollers() {
		if time.Since(p.GetLastAccessTime().AsTime()) < workerPollInterval {
			out = append(out, p)
		}
	}
	return out
}

// RequireUpdatedWorkers fails if the workers of a task queue are of an older release than this program: they would refuse or drop the fields
// that they do not know. One updated worker is enough, since a stopped one is still listed for a minute. Without workers it does not fail, since
// work waits for them. Error: Unavailable.
func RequireUpdatedWorkers(ctx context.Context, c client.Client, taskQueue string) error {
	const op = "check the version of the workers"
	d, err := c.DescribeTaskQueue(ctx, taskQueue, enumspb.TASK_QUEUE_TYPE_WORKFLOW)
	if err != nil {
		return fault.Wrap(fault.Unavailable, op, err)
	}
	workers := ActiveWorkers(d)
	if len(workers) == 0 || slices.ContainsFunc(workers, func(p *taskqueue.PollerInfo) bool { return !isOutdated(p.GetIdentity()) }) {
		return nil
	}
	return fault.New(fault.Unavailable, op, "they have version %s, and this program has %s; update ichor-worker first, which for a local installation is: %s",
		cmp.Or(ParseIdentity(workers[0].GetIdentity()).Version, "unknown"), build.Version(), remedy.Up())
}

// isOutdated reports whether an identity is that of an ichor-worker of an older release. A version without numbers is older than all.
func isOutdated(identity string) bool {
	numbers := func(version string) []int {
		n := make([]int, 3)
		if _, err := fmt.Sscanf(version, "%d.%d.%d", &n[0], &n[1], &n[2]); err != nil {
			return nil
		}
		return n
	}
	return strings.HasPrefix(identity, "ichor-worker@") && slices.Compare(numbers(ParseIdentity(identity).Version), numbers(build.Version())) < 0
}
