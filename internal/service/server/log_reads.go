package server

import (
	"context"
	"fmt"
	"net/http"
	"sync"
	"time"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/people/access"
	"github.com/ichor-project/ichor/internal/people/audit"
	"github.com/ichor-project/ichor/internal/service/ops"
)

func readsLog(a access.Action) bool { return a == access.Logs || a == access.AllLogs }

// logAskedBy returns the log that the address of a node's page names; without a service if there is none.
func logAskedBy(r *http.Request) (q ops.LogQuery) {
	if q.Cluster, q.Node = r.PathValue("cluster"), r.PathValue("node"); q.Node != "" {
		q.Service = r.URL.Query().Get("log")
	}
	return q
}

func (g *guard) logEntry(q ops.LogQuery, on target) audit.Entry {
	sub := subjectOf(ops.Call{Request: &q})
	return audit.Entry{Actor: g.actor(), Action: sub.action, Cluster: on.Name, UID: on.uid, Labels: on.Labels, Detail: sub.Detail}
}

// recordLogRead must succeed before a person gets the lines of a log. It follows the read, so that invented names cause no entries. Those who
// follow a log ask every two seconds, so the request id is the hour: repetitions count once, on any server.
func (g *guard) recordLogRead(ctx context.Context, e audit.Entry) error {
	e.RequestID = time.Now().UTC().Truncate(repeatedEvery).Format(time.RFC3339)
	read := cluster.Digest(fmt.Appendf(nil, "%q", []string{e.RequestID, e.Actor.ID, e.Cluster, e.UID, e.Detail}))
	if g.s.logReads.has(read) {
		return nil
	}
	_, err := g.s.trail.Do(ctx, e, func(audit.Entry) (audit.Run, error) { return audit.Run{}, nil })
	if err == nil {
		g.s.logReads.add(read)
	}
	return g.s.storeFault(err)
}

// recordedReads are the reads of logs that this server knows to be in the trail, so that their repetitions cost no reads of the store.
type recordedReads struct {
	mu  sync.Mutex
	all expiringMap[bool]
}

func (r *recordedReads) has(read string) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	_, ok := r.all.get(read)
	return ok
}

func (r *recordedReads) add(read string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.all.put(read, true)
}
