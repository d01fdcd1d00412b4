package worker

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"

	"go.temporal.io/sdk/client"
	"go.temporal.io/sdk/converter"
	"go.temporal.io/sdk/worker"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/internal/model/cluster"
)

const (
	// healInterval is the time between two passes of a healer. It is no setting: installations rely on each other's.
	healInterval = time.Minute
	// answerPasses is how many passes the owner of a cluster has to answer another namespace. Passes count instead of time, since the owner
	// cannot answer while the store is away.
	answerPasses = 3
	// gracePasses is for how many passes a workflow stays away that a person has ended, who may be about to reset it or to recover the cluster.
	gracePasses = 10
	// parallelClusters limits the clusters that a pass works on at the same time. One that is down takes markTimeout.
	parallelClusters = 64
)

// healer is a worker that, from Start until Stop, keeps the marks of its clusters, copies to the store what only Temporal has, and starts
// what Temporal lacks, after it has ended the runs of older releases. All workers of a namespace do, so each step is safe to repeat.
//
// To it, a Temporal that has lost its data looks like a second installation on the same store. So it asks in the record: an owner that
// lives answers, and bars it. The record decides between an answer and a succession, and fences the former owner if that comes back.
type healer struct {
	worker.Worker
	*ownership
	settings  config
	payloads  converter.DataConverter
	namespace string
	machines  activities.Machines
	clouds    activities.Clouds

	// passes counts those that have read the store.
	passes  int
	streaks streaks
	// olderRuns says that the last search has found runs of older releases, or has failed.
	olderRuns bool

	life    context.Context
	end     context.CancelFunc
	running sync.WaitGroup
}

// withHealer adds a healer to a worker. It also ends with ctx.
func withHealer(ctx context.Context, w worker.Worker, c config, sys Systems, owners *ownership, clouds activities.Clouds) worker.Worker {
	h := &healer{
		Worker: w, ownership: owners, settings: c, namespace: cmp.Or(sys.Namespace, client.DefaultNamespace),
		payloads: cmp.Or(sys.Payloads, converter.GetDefaultDataConverter()), machines: sys.Machines, clouds: clouds,
	}
	h.life, h.end = context.WithCancel(ctx)
	return h
}

// Start implements worker.Worker.
func (h *healer) Start() error {
	if err := h.Worker.Start(); err != nil {
		return err
	}
	h.running.Go(func() {
		for {
			h.warn(h.pass(h.life), "clusters cannot be compared with Temporal")
			h.streaks.endPass()
			select {
			case <-h.life.Done():
				return
			case <-time.After(healInterval):
			}
		}
	})
	return nil
}

// Stop implements worker.Worker.
func (h *healer) Stop() {
	h.end()
	h.running.Wait()
	h.Worker.Stop()
}

func (h *healer) warn(err error, text string, args ...any) {
	if err != nil && h.life.Err() == nil {
		h.log.Warn(text, append(args, "error", err)...)
	}
}

// healedCluster is a cluster after a pass.
type healedCluster struct {
	cluster.Record
	// marked says that the cluster has answered, and has the mark of this namespace. restarted says that the pass has ended its Restart.
	marked, restarted bool
}

func (h *healer) pass(ctx context.Context) error {
	own, err := h.namespaceID(ctx, h.namespace)
	if err != nil {
		return err
	}
	listed, err := h.store.Records(ctx)
	if err != nil {
		return err
	}
	if h.olderRuns || h.passes%schedulePasses == 0 {
		h.olderRuns = h.endOlderRuns(ctx, own)
	}
	var all []*healedCluster
	for _, s := range listed {
		if s.Err != nil || !s.Phase.Managed() {
			h.marks.Delete(s.Ref.UID)
			continue
		}
		all = append(all, &healedCluster{Record: s.Record})
		h.warn(h.answer(ctx, own, s.Record), "another installation has no answer", "cluster", s.Ref.Name) // before any cluster that is down
	}
	var wg sync.WaitGroup
	slots := make(chan struct{}, parallelClusters)
	for _, c := range all {
		slots <- struct{}{}
		wg.Go(func() {
			defer func() { <-slots }()
			h.warn(h.reconcile(ctx, own, c), "a cluster cannot be compared with Temporal", "cluster", c.Ref.Name)
		})
	}
	wg.Wait()
	h.passes++
	return h.reconcileSources(ctx, own, all)
}

// answer bars the namespaces that ask for a cluster of this one. It notes where the store is, but only once: workers may mount it differently.
func (h *healer) answer(ctx context.Context, own string, rec cluster.Record) error {
	t := rec.Temporal
	moved := t.Store == "" || h.passes == 0 && t.Store != h.store.Place()
	if t.Ownership(own) != cluster.Manages || len(t.Claimants) == 0 && !moved {
		return nil
	}
	_, _, err := h.store.ChangeRecord(ctx, rec.Ref, func(r *cluster.Record) {
		if r.Temporal.Ownership(own) == cluster.Manages {
			r.Temporal.Refuse(r.Temporal.Claimants...)
			r.Temporal.Store = h.store.Place()
		}
	})
	return err
}

// reconcile decides who manages a cluster. If that is this namespace, it marks the cluster and looks after its workflows.
func (h *healer) reconcile(ctx context.Context, own string, c *healedCluster) error {
	if c.Temporal.Ownership(own) == cluster.Barred {
		return nil
	}
	mark, read := h.readMark(ctx, c.Record)
	rec, _, err := h.store.Record(ctx, c.Ref.Name) // the list may be a minute old
	if err != nil || rec.Ref != c.Ref || !rec.Phase.Managed() {
		return err
	}
	if rec, _, err = h.settle(ctx, own, rec, mark, false); err == nil && rec.Temporal.Ownership(own) == cluster.Undecided {
		rec, err = h.ask(ctx, own, rec)
	}
	if err != nil {
		return err
	}
	if c.Record = rec; rec.Temporal.Ownership(own) != cluster.Manages || rec.Phase != cluster.PhaseReady {
		return nil
	}
	c.marked = read && mark.Namespace == own
	if read && !mark.Equal(rec.Mark()) {
		err := h.writeMark(ctx, rec)
		h.warn(err, "a cluster cannot be marked", "cluster", rec.Ref.Name)
		c.marked = c.marked || err == nil
	}
	return h.reconcileWorkflows(ctx, c)
}

// ask finds out whether the namespace that has managed a cluster is lost, and then succeeds it. No owner could answer in a copy of its store,
// and a namespace that has the groups already has lost nothing.
func (h *healer) ask(ctx context.Context, own string, rec cluster.Record) (cluster.Record, error) {
	former, err := h.hasGroups(ctx, rec)
	if err != nil {
		return rec, err
	}
	place := h.store.Place()
	unanswered := slices.Contains(rec.Temporal.Claimants, own) && h.streaks.count(own+" asks for "+rec.Ref.UID) >= answerPasses
	rec, _, err = h.store.ChangeRecord(ctx, rec.Ref, func(r *cluster.Record) {
		switch t := &r.Temporal; {
		case t.Ownership(own) != cluster.Undecided:
		case former && t.ID != "", t.Store != "" && t.Store != place:
			t.Refuse(own)
		case unanswered:
			r.TransferTo(own, place)
		default:
			t.Ask(own)
		}
	})
	if err == nil && rec.Temporal.ID == own {
		h.log.Warn("the Temporal namespace of a cluster is lost, and this one succeeds it", "cluster", rec.Ref.Name)
	}
	return rec, err
}

// streaks count for how many passes in a row something was true. They are safe for concurrent use.
type streaks struct {
	mu        sync.Mutex
	last, now map[string]int
}

// count notes that something is true in this pass, and returns its streak.
func (s *streaks) count(what string) int {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.now == nil {
		s.now = map[string]int{}
	}
	s.now[what] = s.last[what] + 1
	return s.now[what]
}

func (s *streaks) endPass() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.last, s.now = s.now, nil
}
