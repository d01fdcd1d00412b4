package world

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/workflows/api"
)

// Violations returns the promises that Ichor has broken, each noted at the moment at which it did.
func (w *World) Violations() []string {
	w.mu.Lock()
	defer w.mu.Unlock()
	return slices.Clone(w.violations)
}

func (w *World) violate(m *machine, format string, args ...any) {
	w.violations = append(w.violations, time.Now().UTC().Format(time.DateTime)+" "+m.Name+": "+fmt.Sprintf(format, args...))
}

// tooRecent is for how long Ichor need not have noticed a fault.
const tooRecent = 30 * time.Second

// stops notes an act that takes a machine out of service, and what that costs.
func (w *World) stops(ctx context.Context, kind Kind, m *machine) {
	e := w.note(callerOf(ctx), kind, m)
	if !m.up() || !w.inService(e) {
		return
	}
	if m.etcd != nil && m.etcd.needs(m) {
		w.violate(m, "etcd loses its quorum: %s", e)
	}
	if n := w.nodeObject(m); n != nil && n.pod && m.healthy() {
		w.violate(m, "its pod was not evicted, so the disruption budget had no say: %s", e)
	}
}

// keepsData lets a machine with local volumes be deleted only with its cluster, or after people have given them up.
func (w *World) keepsData(ctx context.Context, m *machine) {
	by := Event{Cluster: m.cluster(), By: callerOf(ctx)}
	claims := slices.Clone(w.pinned[m.Name])
	if m.box == nil && w.nodeObject(m) != nil {
		for _, v := range w.madeVolumes(m) {
			claims = append(claims, v.id)
		}
	}
	if len(claims) > 0 && !w.givenUp[m.Name] && w.inService(by) {
		w.violate(m, "%s deletes it with the volumes of %s", by.By.WorkflowType, claims)
	}
}

// GiveUp notes that people accept the loss of the volumes of a node.
func (w *World) GiveUp(node string) {
	w.change(func() {
		if w.givenUp == nil {
			w.givenUp = map[string]bool{}
		}
		w.givenUp[node] = true
	})
}

// inService reports whether the cluster of an event is meant to serve: it is ready, and is not being restored.
func (w *World) inService(e Event) bool {
	rec, _, err := w.stores.observed.Record(context.Background(), e.Cluster.Name)
	return err == nil && rec.Ref == e.Cluster && rec.Phase == cluster.PhaseReady && e.By.WorkflowType != api.TypeRestoreCluster
}

// needs reports whether etcd has a quorum, and has none without a machine. That of a single member cannot be kept.
func (e *etcd) needs(m *machine) bool {
	voters := e.voters()
	others := count(voters, func(o *machine) bool { return o != m && (e.runsOn(o) || time.Since(o.struck) < tooRecent) })
	return len(voters) > 1 && e.leader() != nil && slices.Contains(voters, m) && others < plan.Quorum(len(voters))
}

func (w *World) onlyMachine(m *machine) {
	for _, o := range w.existing() {
		if o != m && o.Ref.ID == m.Ref.ID && o.Ref.Owner == m.Ref.Owner {
			w.violate(m, "it is the second machine of member %s", m.Ref.ID)
		}
	}
}

func (w *World) onlyEtcd(m *machine) {
	for _, o := range w.machines {
		if o != m && o.cluster() == m.cluster() && o.etcd != nil && o.etcd.runsOn(o) && o.etcd.leader() != nil {
			w.violate(m, "it starts a second etcd beside that of %s", o.Name)
			return
		}
	}
}

func (w *World) notDown(m *machine, what, from, to string) {
	if from != "" && to != "" && plan.Newer(from, to) {
		w.violate(m, "%s goes down from %s to %s", what, from, to)
	}
}

func (w *World) componentsNotDown(m *machine, from, to *config) {
	for name, version := range to.versions {
		w.notDown(m, name, from.versions[name], version)
	}
}

func count[T any](all []T, is func(T) bool) (n int) {
	for _, x := range all {
		if is(x) {
			n++
		}
	}
	return n
}
