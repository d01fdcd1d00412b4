package world

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/secrets"
)

// DatabaseUnrouted keeps the worker from all databases. Control planes still reach them.
const DatabaseUnrouted Fault = "the worker has no route to the database"

// storageFaults are what a machine suffers from a database.
type storageFaults struct {
	// noDatabase says that it has no route to one.
	noDatabase bool
	// behind says that the watches of its API server see no writes.
	behind bool
	// stalledUntil is until when its kubelet reaches no API server.
	stalledUntil time.Time
	// forgottenIn is the boot whose Node object was lost. A kubelet registers only when it starts.
	forgottenIn string
}

func (w *World) changeNamed(names []string, f func(*machine)) {
	w.change(func() {
		for _, m := range w.existing() {
			if slices.Contains(names, m.Name) {
				f(m)
			}
		}
	})
}

// CutOffDatabase takes the route to databases from control planes, or gives it back.
func (w *World) CutOffDatabase(off bool, names ...string) {
	w.changeNamed(names, func(m *machine) { m.storage.noDatabase = off })
}

// StallKubelets keeps nodes from registering and from being ready for a time, as API servers do that fail or are starting.
func (w *World) StallKubelets(d time.Duration, names ...string) {
	w.changeNamed(names, func(m *machine) { m.storage.stalledUntil = time.Now().Add(d) })
	w.after(d, func() {})
}

// isStalled reports whether the kubelet of a machine does not report, and lets its Node object show that.
func (m *machine) isStalled(n *nodeObject) bool {
	if n == nil && m.storage.forgottenIn == m.bootID() {
		return true
	}
	stalled := time.Now().Before(m.storage.stalledUntil)
	if stalled && n != nil {
		n.Ready, n.Reason = false, "NodeStatusUnknown: Kubelet stopped posting node status."
	}
	return stalled
}

// forgetNodes notes which Node objects of a database an earlier state lacks.
func (d *Database) forgetNodes(earlier *kubeState) {
	for _, m := range d.w.existing() {
		if d.state.nodes[m.Name] != nil && earlier.nodes[m.Name] == nil {
			m.storage.forgottenIn = m.bootID()
		}
	}
}

// Age moves the time at which the database went back into the past.
func (d *Database) Age(by time.Duration) { d.w.change(func() { d.wentBack = d.wentBack.Add(-by) }) }

// KineLog returns the log of a container of the control plane at an address; empty for any other than kine's.
func (w *World) KineLog(address, container string) (out string) {
	w.change(func() {
		for _, m := range w.existing() {
			if m.Address() != address || container != "kube-system/ichor-kine-"+m.Name+":kine" {
				continue
			}
			if out = "serving the database"; !w.hasStorage(m) {
				out = "not serving the database"
			}
		}
	})
	return out
}

// defaultConnections is PostgreSQL's max_connections without those of superusers.
const defaultConnections = 97

// SharingPooler is the host of a pooler in transaction mode.
const SharingPooler = "pooler.example.com"

// LimitConnections sets the CONNECTION LIMIT of its role.
func (d *Database) LimitConnections(n int) { d.w.change(func() { d.connections = n }) }

// Stall lets the probes of the database hang for a reason, or work again for none. StallKubelets has the effect on nodes.
func (d *Database) Stall(why fault.Reason) { d.w.change(func() { d.stall = why }) }

// HoldWatches keeps the watches of some API servers from seeing writes, or ends that.
func (w *World) HoldWatches(on bool, names ...string) {
	w.changeNamed(names, func(m *machine) { m.storage.behind = on })
}

func (a databaseAPI) Probe(ctx context.Context, db secrets.Database) error {
	var why fault.Reason
	if err := a.w.to(ToDatabase, db.Address()).read(ctx, a.on(db, func(d *Database) error { why = d.stall; return nil })); err != nil || why == "" {
		return err
	}
	<-ctx.Done()
	text := map[fault.Reason]string{fault.NoWrites: "confirms no writes", fault.OpenWrite: "has an open write that stops all watches"}[why]
	return &fault.Error{Kind: fault.Unavailable, Reason: why, Message: "the database " + db.Address() + " " + text}
}

func (a databaseAPI) RequireSessions(ctx context.Context, db secrets.Database) error {
	return a.w.to(ToDatabase, db.Address()).read(ctx, a.on(db, func(*Database) error {
		if strings.HasPrefix(db.Address(), SharingPooler) {
			return fault.New(fault.Invalid, "", "%s: the database %s is behind a pooler that shares sessions", cluster.KineURLField, db.Address())
		}
		return nil
	}))
}
