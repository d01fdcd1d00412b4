package replica

import (
	"cmp"
	"context"
	"database/sql"
	"errors"
	"fmt"
	"net/url"
	"os"
	"slices"
	"time"

	"modernc.org/sqlite"
	codes "modernc.org/sqlite/lib"
)

// tables are those of a database. epoch is the revision to which it was last raised. An idle control plane counts in heartbeats, so that the age
// of the last transaction is the lag.
//
// The columns of kine are those of pkg/drivers/sqlite in kine v0.17.8. One writer needs none of its other indexes, whose pages would be in
// each upload.
const tables = `
	CREATE TABLE ichor_cluster (uid TEXT NOT NULL, epoch INTEGER NOT NULL DEFAULT 0, heartbeats INTEGER NOT NULL DEFAULT 0);
	CREATE TABLE kine (
		id INTEGER PRIMARY KEY, name TEXT, created INTEGER, deleted INTEGER, create_revision INTEGER, prev_revision INTEGER, lease INTEGER,
		value BLOB, old_value BLOB);
	CREATE INDEX kine_name_id_index ON kine (name, id, deleted);
	INSERT INTO ichor_cluster (uid) VALUES (?)`

// DSN opens a file that exists. Each commit reaches the disk, and no other folder is written to.
func DSN(name string) string {
	return "file:" + (&url.URL{Path: name}).EscapedPath() +
		"?mode=rw&_txlock=immediate&_pragma=busy_timeout(30000)&_pragma=synchronous(FULL)&_pragma=temp_store(MEMORY)"
}

// InTransaction opens a file, commits what do does, and closes it.
func InTransaction(ctx context.Context, name string, do func(*sql.Tx) error) (err error) {
	db, err := sql.Open("sqlite", DSN(name))
	if err != nil {
		return err
	}
	defer func() { err = cmp.Or(err, db.Close()) }()
	tx, err := db.BeginTx(ctx, nil)
	if err != nil {
		return err
	}
	if err := do(tx); err != nil {
		_ = tx.Rollback() // closing the file does so, too
		return err
	}
	return tx.Commit()
}

// Create makes a file with the empty tables of a cluster.
func Create(ctx context.Context, name, clusterUID string) error {
	if err := os.WriteFile(name, nil, 0o600); err != nil {
		return err
	}
	return InTransaction(ctx, name, func(tx *sql.Tx) error {
		_, err := tx.ExecContext(ctx, tables, clusterUID)
		return err
	})
}

// Check reads a whole file, and returns what keeps it from being the database of a cluster; empty for nothing. Writers do not wait for it.
func Check(ctx context.Context, name, clusterUID string) (problem string, err error) {
	db, err := sql.Open("sqlite", DSN(name))
	if err != nil {
		return "", err
	}
	var uid, integrity string
	err = db.QueryRowContext(ctx, `SELECT coalesce((SELECT uid FROM ichor_cluster), ''), * FROM pragma_integrity_check`).Scan(&uid, &integrity)
	if closing := db.Close(); err == nil {
		err = closing
	}
	switch answer, ok := errors.AsType[*sqlite.Error](err); {
	case ok && slices.Contains([]int{codes.SQLITE_CORRUPT, codes.SQLITE_NOTADB, codes.SQLITE_ERROR}, answer.Code()&0xff): // the last is for a missing table
		return fmt.Sprintf("is damaged (%v)", err), nil
	case err != nil:
		return "", err
	case integrity != "ok":
		return fmt.Sprintf("is damaged (%.100q)", integrity), nil
	case uid != clusterUID:
		return fmt.Sprintf("belongs to the cluster with the uid %.40q", uid), nil
	}
	return "", nil
}

// Raise moves the revision of a file beyond all that clients can know, and marks those up to it as compacted, so that clients list anew. It is
// the time in microseconds, unless a clock was wrong. Former values go, since kine compacts only above that mark.
func Raise(ctx context.Context, name string) error {
	return InTransaction(ctx, name, func(tx *sql.Tx) error {
		_, err := tx.ExecContext(ctx, `
			UPDATE ichor_cluster SET epoch = max(?, coalesce((SELECT max(id) FROM kine), 0) + 1000000000);
			DELETE FROM kine WHERE id NOT IN (SELECT max(id) FROM kine WHERE name <> 'compact_rev_key' GROUP BY name HAVING deleted = 0);
			INSERT INTO kine SELECT epoch, 'compact_rev_key', 1, 0, 0, epoch, 0, x'', NULL FROM ichor_cluster`, time.Now().UnixMicro())
		return err
	})
}
