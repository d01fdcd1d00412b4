package postgres

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/secrets"
)

// probeWrite waits for all that a write of kine waits for. It is one message, so that a lost worker leaves no transaction open.
const probeWrite = `BEGIN ISOLATION LEVEL READ COMMITTED; LOCK TABLE kine IN ROW EXCLUSIVE MODE; UPDATE ichor_cluster SET name = name; COMMIT`

// openWrites selects the transactions that have drawn a revision and have not ended: all, or those of a former result. It names the session
// of one that does not merely wait for another.
const openWrites = `
	SELECT array_agg(virtualtransaction), coalesce(min(pid) FILTER (WHERE pg_blocking_pids(pid) = '{}'), min(pid), 0) FROM pg_locks
	WHERE database = (SELECT oid FROM pg_database WHERE datname = current_database()) AND relation = 'kine_id_seq'::regclass
		AND mode = 'RowExclusiveLock' AND granted AND coalesce(virtualtransaction = ANY ($1::text[]), true)`

// openWritesEvery is the time between two reads of openWrites.
const openWritesEvery = 50 * time.Millisecond

// Probe returns nil when a database with a cluster's tables has committed a write, and the writes before it have ended, so that watches
// can go on. It changes no value, and waits until ctx ends. Errors also: Unavailable with the reason NoWrites or OpenWrite.
func Probe(ctx context.Context, db secrets.Database) error {
	return inSession(ctx, db, func(conn *pgx.Conn) error {
		_, err := conn.Exec(ctx, probeWrite)
		switch answer, answered := errors.AsType[*pgconn.PgError](err); {
		case err == nil:
			return awaitWrites(ctx, db, conn)
		case answered:
			return noWrites(db, answer.Message)
		case ctx.Err() != nil:
			return noWrites(db, "its synchronous standby may be gone, or the table kine may be locked")
		}
		return err
	})
}

func awaitWrites(ctx context.Context, db secrets.Database, conn *pgx.Conn) error {
	var (
		open    []string
		session int
	)
	for {
		err := conn.QueryRow(ctx, openWrites, pgx.QueryExecModeExec, open).Scan(&open, &session)
		switch {
		case open != nil && ctx.Err() != nil:
			return &fault.Error{Kind: fault.Unavailable, Reason: fault.OpenWrite, Message: fmt.Sprintf(
				"the database %s has an open write that stops all watches until its session ends, as by SELECT pg_terminate_backend(%d)",
				db.Address(), session)}
		case open == nil || err != nil:
			return err
		}
		time.Sleep(openWritesEvery)
	}
}

func noWrites(db secrets.Database, why string) error {
	return &fault.Error{Kind: fault.Unavailable, Reason: fault.NoWrites, Message: "the database " + db.Address() + " confirms no writes: " + why}
}

// RequireSessions fails unless each connection has a session of its own, which keeps its settings and prepared statements. Errors also: Invalid.
func RequireSessions(ctx context.Context, db secrets.Database) error {
	return inSession(ctx, db, func(a *pgx.Conn) error {
		return inSession(ctx, db, func(b *pgx.Conn) error {
			marks := map[*pgx.Conn]string{}
			for _, conn := range []*pgx.Conn{a, b, a, a, b} { // a pooler takes its last session again, or each in turn
				var found string
				want, marked := marks[conn]
				marks[conn] = rand.Text()
				if err := conn.QueryRow(ctx, `SELECT coalesce(current_setting('ichor.mark', true), ''), set_config('ichor.mark', $1, false)`,
					pgx.QueryExecModeExec, marks[conn]).Scan(&found, nil); err != nil {
					return err
				}
				if marked && found != want {
					return refused(db, "is behind a pooler that shares sessions among connections, which kine cannot use; connect directly, "+
						"or set the pooler to session mode")
				}
			}
			return nil
		})
	})
}
