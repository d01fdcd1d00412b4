package postgres

import (
	"context"
	"errors"
	"iter"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgtype"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/internal/secrets"
)

// unhurried lifts the limits that a server may have for statements and transactions, since these take as long as the objects are large. It is a
// query, because servers before PostgreSQL 17 lack one of them.
const unhurried = `SELECT set_config(name, '0', true) FROM pg_settings
	WHERE name IN ('statement_timeout', 'lock_timeout', 'transaction_timeout')`

// undefinedTable is an SQLSTATE.
const undefinedTable = "42P01"

// Read calls visit for the keys that a cluster has at one moment, as they arrive. kine's own rows have names without a slash at their start.
// Errors also: those of visit.
func Read(ctx context.Context, db secrets.Database, ref cluster.Ref, visit func(cluster.StoredKey) error) error {
	var unvisited error
	err := inTransaction(ctx, db, pgx.TxOptions{IsoLevel: pgx.RepeatableRead, AccessMode: pgx.ReadOnly}, func(tx pgx.Tx) error {
		// A table that a restore empties later would look empty to a snapshot from before. So the lock comes first.
		if _, err := tx.Exec(ctx, `LOCK TABLE kine IN ACCESS SHARE MODE; `+unhurried); err != nil {
			if answer, ok := errors.AsType[*pgconn.PgError](err); ok && answer.Code == undefinedTable {
				return plan.RefuseDatabase(live.DatabaseState{Address: db.Address()}, ref, plan.HoldsCluster)
			}
			return err
		}
		if err := require(ctx, db, tx, ref, plan.HoldsCluster); err != nil {
			return err
		}
		rows, _ := tx.Query(ctx, `
			SELECT name, value, CASE WHEN created <> 0 THEN id ELSE create_revision END, id, lease FROM kine
			WHERE id IN (SELECT max(id) FROM kine WHERE name LIKE '/%' GROUP BY name) AND deleted = 0 ORDER BY id`) // rows has the error
		var k cluster.StoredKey
		_, err := pgx.ForEachRow(rows, []any{&k.Key, (*pgtype.DriverBytes)(&k.Value), &k.Created, &k.Modified, &k.Lease}, func() error {
			unvisited = visit(k)
			return unvisited
		})
		return err
	})
	if unvisited != nil {
		return unvisited
	}
	return err
}

// raise moves the revision beyond all that clients can know, and marks those up to it as compacted, so that clients list anew. It is the
// time in microseconds, as for etcd, unless a clock was wrong. kine reads its compacted revision from the row compact_rev_key, and its
// current one from the highest id.
const raise = `
	WITH raised AS (
		UPDATE ichor_cluster SET restored_by = coalesce($1::text, restored_by), epoch = setval(pg_get_serial_sequence('kine', 'id'), greatest(
			(extract(epoch FROM clock_timestamp()) * 1e6)::bigint, epoch + 1000000000, (SELECT max(id) FROM kine) + 1000000000))
		RETURNING epoch)
	INSERT INTO kine SELECT epoch, 'compact_rev_key', 1, 0, 0, epoch, 0, '', NULL FROM raised`

// Replace gives a cluster's database, or an empty one, these keys and no others, in one transaction. It does nothing if the last
// restore had the same id, so that a repetition loses no later write. Errors also: those of keys; Invalid if there are none.
func Replace(ctx context.Context, db secrets.Database, ref cluster.Ref, id string, keys cluster.StoredKeys) error {
	return inTransaction(ctx, db, writing, func(tx pgx.Tx) error {
		if _, err := tx.Exec(ctx, unhurried); err != nil {
			return err
		}
		if err := claim(ctx, db, tx, ref); err != nil {
			return err
		}
		var done bool
		if err := tx.QueryRow(ctx, `SELECT restored_by = $1 FROM ichor_cluster`, id).Scan(&done); err != nil || done {
			return err
		}
		// The epoch keeps the highest revision that the rows had. Only after a restart of the sequence is its raise undone with the
		// transaction; older images would fill the gap row by row, and no watch would get beyond it.
		if _, err := tx.Exec(ctx, `LOCK TABLE kine; UPDATE ichor_cluster SET epoch = greatest(epoch, (SELECT max(id) FROM kine));
			TRUNCATE kine RESTART IDENTITY`); err != nil {
			return err
		}
		if err := copyKeys(ctx, tx, keys); err != nil {
			return err
		}
		if _, err := tx.Exec(ctx, raise, id); err != nil {
			return err
		}
		_, err := tx.Exec(ctx, `ANALYZE kine`)
		return err
	})
}

// Raise raises the revision of a cluster's database, and keeps its objects. Former values go, since kine compacts only above the raised mark.
func Raise(ctx context.Context, db secrets.Database, ref cluster.Ref) error {
	return inTransaction(ctx, db, writing, func(tx pgx.Tx) error {
		if _, err := tx.Exec(ctx, unhurried+`; `+ownerLock); err != nil {
			return err
		}
		if err := require(ctx, db, tx, ref, plan.HoldsCluster); err != nil {
			return err
		}
		if _, err := tx.Exec(ctx, `LOCK TABLE kine IN EXCLUSIVE MODE; ALTER SEQUENCE kine_id_seq RESTART;
			UPDATE ichor_cluster SET epoch = greatest(epoch, (SELECT max(id) FROM kine));
			DELETE FROM kine AS old WHERE name = 'compact_rev_key' OR deleted <> 0 OR EXISTS (SELECT FROM kine WHERE name = old.name AND id > old.id)`,
		); err != nil {
			return err
		}
		_, err := tx.Exec(ctx, raise, nil)
		return err
	})
}

var errCopyEnded = errors.New("the copy has ended")

func copyKeys(ctx context.Context, tx pgx.Tx, keys cluster.StoredKeys) error {
	var unread error
	next, stop := iter.Pull(func(yield func(cluster.StoredKey) bool) {
		unread = keys(func(k cluster.StoredKey) error {
			if !yield(k) {
				return errCopyEnded
			}
			return nil
		})
	})
	defer stop()
	columns := []string{"id", "name", "created", "deleted", "create_revision", "prev_revision", "lease", "value"}
	n, err := tx.CopyFrom(ctx, pgx.Identifier{"kine"}, columns, pgx.CopyFromFunc(func() ([]any, error) {
		k, ok := next()
		if !ok {
			return nil, unread
		}
		created := 0
		if k.Created == k.Modified {
			created = 1
		}
		return []any{k.Modified, k.Key, created, 0, k.Created, 0, k.Lease, k.Value}, nil
	}))
	switch {
	case unread != nil:
		return unread
	case err == nil && n == 0:
		return fault.New(fault.Invalid, "restore the database", "the snapshot has no objects")
	}
	return err
}
