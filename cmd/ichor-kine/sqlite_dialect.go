package main

import (
	"context"
	"database/sql"
	"errors"
	"strings"
	"sync"
	"time"

	"github.com/k3s-io/kine/pkg/drivers/generic"
	"github.com/k3s-io/kine/pkg/query"
	"modernc.org/sqlite"

	"github.com/ichor-project/ichor/internal/clients/replica"
)

// sqliteDialect is kine's generic SQL for SQLite. kine's own driver would create a missing file, and with cgo it uses another SQLite than
// Litestream, whose locks that one does not see.
type sqliteDialect struct {
	*generic.Generic
	// writing queues the writers. SQLite lets them sleep and try again, which starves some.
	writing chan struct{}
	pace    pace
}

// openSQLite opens a file that nothing else uses, until ctx ends. It begins a new write-ahead log, so that Litestream relies on nothing
// that happened while it did not run. If the file is replicated, only Litestream makes checkpoints.
func openSQLite(ctx context.Context, name string, replicated bool) (none sqliteDialect, err error) {
	dsn := replica.DSN(name) + "&_pragma=journal_mode(WAL)"
	if replicated {
		dsn += "&_pragma=wal_autocheckpoint(0)"
	}
	connector, err := sqlite.NewConnector(dsn)
	if err != nil {
		return none, err
	}
	syntax := query.Options{ParamCharacter: "?", IntegerType: "INTEGER"}
	g, err := generic.OpenDB(ctx, &sync.WaitGroup{}, "sqlite", connector, generic.ConnectionPoolConfig{MaxOpen: maxConnections}, syntax, nil)
	if err != nil {
		return none, err
	}
	g.GetSizeSQL = query.New(`SELECT page_count * page_size FROM pragma_page_count, pragma_page_size`, syntax, "Size")
	g.GetRevisionAfterSQL = query.New(sqlitePage(generic.Columns), syntax, "ListKeys")
	g.GetRevisionAfterValSQL = query.New(sqlitePage(generic.WithVal), syntax, "List")
	g.CountRevisionSQL = query.New(`SELECT `+bothRevisions+`, count(id) FROM (`+newestRows+`)`, syntax, "Count")
	g.LastInsertID, g.ErrCode = true, func(error) string { return "" }
	g.TranslateStartKeyFunc = strings.NewReplacer("\x00", "\x01").Replace
	var busy bool
	if err = g.DB.QueryRowContext(ctx, `PRAGMA wal_checkpoint(TRUNCATE)`).Scan(&busy, new(int), new(int)); busy {
		err = errors.New("another program uses its file")
	}
	return sqliteDialect{Generic: g, writing: make(chan struct{}, 1), pace: newPace()}, err
}

// newestRows selects a range of keys at a revision, from the index alone. SQLite takes deleted from the row with the maximum.
const newestRows = `
	SELECT max(id) AS id FROM kine INDEXED BY kine_name_id_index WHERE name >= ? AND name < ? AND kine.id <= ? GROUP BY name HAVING deleted = 0 OR ?`

var bothRevisions = `(` + generic.CurrentRevSQL + `), (` + generic.CompactRevSQL + `)`

// sqlitePage is page for SQLite.
func sqlitePage(columns string) string {
	return `SELECT ` + bothRevisions + `, ` + columns + `
		FROM (SELECT 'even if empty') LEFT JOIN kine ON id IN (` + newestRows + ` ORDER BY name ` + query.LimitToken + `) ORDER BY name`
}

// close returns when no connection is left. The last one deletes the log by its name, which may then be that of another file.
func (d sqliteDialect) close() {
	for _ = d.DB.Close(); d.DB.Stats().OpenConnections > 0; { // all is committed
		time.Sleep(pollInterval)
	}
}

// write calls do while nothing else writes, and does not interrupt it.
func (d sqliteDialect) write(ctx context.Context, do func(context.Context) error) error {
	select {
	case d.writing <- struct{}{}:
	case <-ctx.Done():
		return ctx.Err()
	}
	defer func() { <-d.writing }()
	return do(context.WithoutCancel(ctx))
}

func (d sqliteDialect) Insert(ctx context.Context, key string, created, deleted bool, former, lease int64, value []byte) (revision int64, err error) {
	err = d.write(ctx, func(ctx context.Context) error {
		revision, err = d.Generic.Insert(ctx, key, created, deleted, former, lease, value)
		return err
	})
	if err == nil {
		d.pace.wrote(key, lease)
	}
	return revision, err
}

// exec commits statements.
func (d sqliteDialect) exec(ctx context.Context, statements string, args ...any) error {
	return d.write(ctx, func(ctx context.Context) error {
		tx, err := d.DB.BeginTx(ctx, nil)
		if err != nil {
			return err
		}
		if _, err := tx.ExecContext(ctx, statements, args...); err != nil {
			return errors.Join(err, tx.Rollback())
		}
		return tx.Commit()
	})
}

// awaitWrites does not wait, since writes commit in the order of their revisions.
func (sqliteDialect) awaitWrites(context.Context, *sql.Conn) error { return nil }

// compact is that of PostgreSQL, for revisions without gaps.
func (d sqliteDialect) compact(ctx context.Context, from, to int64) (err error) {
	for ; from < to && err == nil; from += retained {
		err = d.exec(ctx, `
			DELETE FROM kine WHERE id IN (
				SELECT prev_revision FROM kine WHERE id BETWEEN :from AND :to AND name <> 'compact_rev_key'
				UNION ALL SELECT id FROM kine WHERE id >= :from AND id < :to AND deleted <> 0);
			UPDATE kine SET prev_revision = max(prev_revision, :to) WHERE name = 'compact_rev_key'`,
			sql.Named("from", from), sql.Named("to", min(from+retained, to)))
	}
	return err
}
