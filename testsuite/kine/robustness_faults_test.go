//go:build systems

package kine

import (
	"errors"
	"time"
)

// faults return when the fault is over. Where only the victim suffers, the other control plane must work meanwhile.
var faults = []struct {
	name  string
	cause func(r *trial, victim, other member)
}{
	{"connections break", (*trial).cutConnections},
	{"a machine loses power", (*trial).loseMachine},
	{"the sequence jumps ahead before a compaction", func(r *trial, victim, _ member) { r.compactAll(victim) }},
	{"the server ends sessions", (*trial).endSessions},
	{"a process stands still", func(r *trial, victim, other member) {
		victim.whileStopped(func() {
			r.awaitHealth(other)
			r.pause(1500 * time.Millisecond)
		})
	}},
	{"the primary fails over", (*trial).failOver},
	{"a process is killed", func(_ *trial, victim, _ member) { victim.restart() }},
	{"the network is slow", func(r *trial, victim, _ member) {
		victim.link.delay.Store(r.random.Int64N(int64(50 * time.Millisecond)))
		r.pause(2 * time.Second)
		victim.link.delay.Store(0)
	}},
	{"the table is locked", func(r *trial, _, _ member) {
		defer r.begin("LOCK TABLE kine IN " + []string{"SHARE", "EXCLUSIVE", "ACCESS EXCLUSIVE"}[r.random.IntN(3)] + " MODE")()
		r.pause(2 * requestTimeout)
	}},
	{"a process starts during a VACUUM", func(r *trial, victim, other member) {
		defer r.begin(vacuumLock)()
		victim.restart()
		r.awaitHealth(victim, other)
	}},
	{"a process stands still during a compaction", func(r *trial, victim, other member) {
		victim.whileStopped(func() {
			r.awaitHealth(other)
			r.pause(500 * time.Millisecond)
			r.compactAll(other)
		})
	}},
	{"a server crashes", (*trial).crashServer},
}

// vacuumLock is also that of REINDEX CONCURRENTLY.
const vacuumLock = `LOCK TABLE kine IN SHARE UPDATE EXCLUSIVE MODE`

// begin runs statements of the superuser in a transaction, which stays open until commit is called.
func (d database) begin(sql string) (commit func()) {
	d.t.Helper()
	ctx := d.t.Context()
	conn, err := d.server.Connect(ctx, d.name)
	must(d.t, err)
	d.t.Cleanup(func() { _ = conn.Close(ctx) })
	_, err = conn.Exec(ctx, "BEGIN; "+sql)
	must(d.t, err)
	return func() {
		_, err := conn.Exec(ctx, "COMMIT")
		must(d.t, err)
	}
}

func (m member) restart() {
	m.kill()
	m.start(m.db)
}

func (r *trial) pause(most time.Duration) { time.Sleep(time.Duration(r.random.Int64N(int64(most)))) }

func (r *trial) cutConnections(victim, _ member) {
	for range 6 {
		victim.link.cutAfter.Store(1 + r.random.Int64N(150_000))
		until(r.t, func() error {
			if victim.link.cutAfter.Load() > 0 {
				return errors.New("the control plane reads nothing")
			}
			return nil
		})
	}
}

// loseMachine gives the machine the latency of another zone first, so that its writes are open for as long as they are there.
func (r *trial) loseMachine(victim, other member) {
	victim.link.delay.Store(int64(10 * time.Millisecond))
	r.pause(500 * time.Millisecond)
	victim.link.lose()
	victim.kill()
	victim.link.delay.Store(0)
	r.awaitHealth(other)
	victim.start(victim.db)
}

// compactAll makes room for the revisions that are never compacted, so that all writes before go.
func (r *trial) compactAll(through member) {
	r.exec(`SELECT count(nextval('kine_id_seq')) FROM generate_series(1, $1::int)`, retained)
	r.awaitHealth(through)
	through.compact(r.number(`SELECT max(id) FROM kine`))
}

func (r *trial) endSessions(_, _ member) {
	for range 3 {
		r.exec(`SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE usename = $1 AND pid % $2 = 0`, r.name, 1+r.random.IntN(4))
		r.pause(300 * time.Millisecond)
	}
}

func (r *trial) failOver(victim, other member) {
	if r.standby == nil {
		r.crashServer(victim, other)
		return
	}
	must(r.t, r.server.Crash())
	r.server, r.standby = r.standby, nil
	r.exec(`SELECT pg_promote(wait_seconds => $1)`, int(patience.Seconds()))
}

func (r *trial) crashServer(_, _ member) {
	s := r.server
	if r.random.IntN(2) == 0 && r.standby != nil {
		s = r.standby
	}
	must(r.t, s.Crash())
	r.pause(2 * requestTimeout)
	must(r.t, s.Start(r.t.Context()))
}
