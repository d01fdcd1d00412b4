package main

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"errors"
	"fmt"
	"strings"
	"sync"
	"time"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/k3s-io/kine/pkg/drivers/generic"
	"github.com/k3s-io/kine/pkg/query"
)

const (
	// maxConnections keeps five control planes below PostgreSQL's default of 100. kine has no limit by default.
	maxConnections = 16
	// These are SQLSTATEs.
	cannotConnectNow = "57P03"
	uniqueViolation  = "23505"
)

// postgresDialect is kine's generic SQL for PostgreSQL. kine's own driver cannot give its sessions any settings. At each start it also runs
// CREATE TABLE, which makes a second table in a new schema, and CREATE INDEX, which waits for a VACUUM while all writes queue behind it.
type postgresDialect struct{ *generic.Generic }

// unlessRaced ends the conditions of kine's INSERT, whose ikv is the key's former row. Of two writes that name the same one, one succeeds.
// A creation locks the row of the deletion before it: if that were compacted meanwhile, a second creation would name none, and succeed too.
const unlessRaced = `
	AND NOT EXISTS (SELECT FROM ikv WHERE CASE WHEN deleted <> 0 THEN NOT EXISTS (SELECT FROM kine WHERE id = ikv.id FOR KEY SHARE) END)
	ON CONFLICT (name, prev_revision) DO NOTHING`

// openPostgres opens a pool of connections, until ctx ends.
func openPostgres(ctx context.Context, connector driver.Connector) (postgresDialect, error) {
	syntax := query.Options{ParamCharacter: "$", Numbered: true, IntegerType: "integer", ConflictPost: unlessRaced}
	pool := generic.ConnectionPoolConfig{MaxOpen: maxConnections, MaxIdle: maxConnections, MaxIdleTime: 2 * time.Minute}
	g, err := generic.OpenDB(ctx, &sync.WaitGroup{}, "pgx", connector, pool, syntax, nil)
	if err != nil {
		return postgresDialect{}, err
	}
	g.GetSizeSQL = query.New(`SELECT pg_total_relation_size('kine')`, syntax, "Size")
	g.GetRevisionAfterSQL = query.New(page(generic.Columns), syntax, "ListKeys")
	g.GetRevisionAfterValSQL = query.New(page(generic.WithVal), syntax, "List")
	g.ErrCode = sqlState
	// An older image on another control plane may have filled the revision that a write has drawn.
	g.InsertRetry = func(err error) bool { return sqlState(err) == uniqueViolation }
	// The next page of a list starts at the last key with a zero byte, which no text of PostgreSQL has.
	g.TranslateStartKeyFunc = strings.NewReplacer("\x00", "\x01").Replace
	d := postgresDialect{g}
	return d, d.createIndexes(ctx)
}

func sqlState(err error) string {
	if answer, ok := errors.AsType[*pgconn.PgError](err); ok {
		return answer.Code
	}
	return ""
}

// page selects a range of keys at a revision. Unlike the generic query, it reads only as many rows as the limit needs.
func page(columns string) string {
	return `
		WITH newest AS (SELECT DISTINCT ON (name) name, id, deleted FROM kine WHERE name >= ? AND name < ? AND id <= ? ORDER BY name, id DESC),
			page AS (SELECT id FROM newest WHERE deleted = 0 OR ? ORDER BY name ` + query.LimitToken + `)
		SELECT (` + generic.CurrentRevSQL + `), (` + generic.CompactRevSQL + `), ` + columns + `
		FROM (SELECT) AS even_if_empty LEFT JOIN (page JOIN kine USING (id)) ON true ORDER BY name`
}

// indexes have the names and columns of those in pkg/drivers/pgsql of kine v0.17.8, which older images would otherwise add.
var indexes = []struct{ kind, name, columns string }{
	{"UNIQUE", "kine_name_prev_revision_uindex", "name, prev_revision"},
	{"", "kine_name_index", "name"},
	{"", "kine_name_id_index", "name, id"},
	{"", "kine_id_deleted_index", "id, deleted"},
	{"", "kine_prev_revision_index", "prev_revision"},
	{"", "kine_list_query_index", "name, id DESC, deleted"},
}

// createIndexes locks the table only for one that is missing, and does not wait long for that.
func (d postgresDialect) createIndexes(ctx context.Context) error {
	for _, index := range indexes {
		var missing bool
		err := d.DB.QueryRowContext(ctx, `SELECT to_regclass($1) IS NULL`, index.name).Scan(&missing)
		if err == nil && missing {
			_, err = d.DB.ExecContext(ctx, fmt.Sprintf(`SET LOCAL lock_timeout = '2s'; SET LOCAL statement_timeout = 0;
				CREATE %s INDEX IF NOT EXISTS %s ON kine (%s)`, index.kind, index.name, index.columns))
		}
		if err != nil {
			return fmt.Errorf("create the index %s: %w", index.name, err)
		}
	}
	return nil
}

// openWrites selects the transactions that have drawn a revision and have not ended: all, or those of a former result. nextval locks the
// sequence before it draws, and that lock lasts until the rows are visible.
const openWrites = `
	SELECT array_agg(virtualtransaction)::text, string_agg(pid::text, ', ') FROM pg_locks
	WHERE database = (SELECT oid FROM pg_database WHERE datname = current_database()) AND relation = 'kine_id_seq'::regclass
		AND mode = 'RowExclusiveLock' AND granted AND coalesce(virtualtransaction = ANY ($1::text::text[]), true)`

// awaitWrites returns when the writes that are open now have ended. Each revision that was drawn before then has its row, or never gets one.
func (postgresDialect) awaitWrites(ctx context.Context, conn *sql.Conn) error {
	var open, sessions sql.NullString
	for pause := time.Millisecond; ; pause = min(2*pause, pollInterval) {
		err := conn.QueryRowContext(ctx, openWrites, open).Scan(&open, &sessions)
		switch {
		case !open.Valid:
			return err
		case err != nil:
			return fmt.Errorf("wait for the open writes of the sessions with the pids %s: %w", sessions.String, err)
		}
		sleep(ctx, pause)
	}
}

// compactBatch moves the compacted revision by a thousand rows at most, and deletes the rows that no later revision needs. The deletion of
// a key at the new compacted revision stays, since a watch may start there.
const compactBatch = `
	WITH moved AS (
		UPDATE kine SET prev_revision = least($2, (SELECT id FROM kine WHERE id > $1 ORDER BY id OFFSET 999 LIMIT 1))
		WHERE name = 'compact_rev_key' AND prev_revision = $1 RETURNING prev_revision),
	batch AS (SELECT id, deleted, prev_revision FROM kine WHERE id BETWEEN $1 AND (TABLE moved) AND name <> 'compact_rev_key'),
	gone AS (
		DELETE FROM kine WHERE id = ANY (ARRAY(SELECT prev_revision FROM batch) || ARRAY(SELECT id FROM batch WHERE deleted <> 0 AND id < (TABLE moved))))
	TABLE moved`

// compact moves the compacted revision, unless another control plane does so meanwhile.
func (d postgresDialect) compact(ctx context.Context, from, to int64) (err error) {
	for from < to && err == nil {
		err = d.DB.QueryRowContext(ctx, compactBatch, from, to).Scan(&from)
	}
	if errors.Is(err, sql.ErrNoRows) {
		return nil
	}
	return err
}
