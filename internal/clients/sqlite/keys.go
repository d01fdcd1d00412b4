package sqlite

import (
	"context"
	"database/sql"
	"errors"
	"os"
	"path/filepath"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/clients/replica"
	"github.com/ichor-project/ichor/internal/model/cluster"
)

// withFile gives use the name for a database in a folder of its own. Errors without a kind are that folder's.
func (r Replica) withFile(ctx context.Context, use func(name string) error) error {
	dir, err := r.scratch()
	if err == nil {
		defer os.RemoveAll(dir) //nolint:errcheck // a later call of scratch deletes it
		err = use(filepath.Join(dir, "kine.db"))
	}
	if _, known := errors.AsType[*fault.Error](err); err == nil || known || ctx.Err() != nil {
		return err
	}
	return fault.New(fault.Unavailable, "", "the worker's folder cannot take a copy of the database (%v); name another with --scratch", err)
}

// restored gives use a checked copy of a generation's database. Kubernetes never deletes all namespaces, so one without any is damaged.
func (r Replica) restored(ctx context.Context, number int, use func(name string) error) (out cluster.ReplicaState, err error) {
	err = r.withFile(ctx, func(name string) error {
		has, err := r.generation(number).Restore(ctx, name)
		if out = r.describe(number, has); err != nil {
			return err
		}
		err = replica.InTransaction(ctx, name, func(tx *sql.Tx) error {
			return tx.QueryRowContext(ctx, `SELECT id FROM kine WHERE name GLOB '/registry/namespaces/*'`).Scan(new(int64))
		})
		switch {
		case errors.Is(err, sql.ErrNoRows):
			return r.generation(number).Damaged("has no objects")
		case err != nil:
			return err
		}
		return use(name)
	})
	return out, err
}

// Verify reads a whole generation, and checks its integrity and owner.
func (r Replica) Verify(ctx context.Context, number int) error {
	_, err := r.restored(ctx, number, func(string) error { return nil })
	return err
}

// Read is Verify, and then calls visit for the present keys. kine's own rows have names without a slash at their start.
func (r Replica) Read(ctx context.Context, number int, visit func(cluster.StoredKey) error) error {
	_, err := r.restored(ctx, number, func(name string) error {
		return replica.InTransaction(ctx, name, func(tx *sql.Tx) error {
			rows, err := tx.QueryContext(ctx, `
				SELECT name, value, CASE WHEN created <> 0 THEN id ELSE create_revision END, id, lease FROM kine
				WHERE id IN (SELECT max(id) FROM kine WHERE name GLOB '/*' GROUP BY name HAVING deleted = 0) ORDER BY id`)
			if err != nil {
				return err
			}
			for k := (cluster.StoredKey{}); err == nil && rows.Next(); {
				if err = rows.Scan(&k.Key, &k.Value, &k.Created, &k.Modified, &k.Lease); err == nil {
					err = visit(k)
				}
			}
			return errors.Join(err, rows.Err(), rows.Close())
		})
	})
	return err
}

// Copy fills an unused generation with the objects of another, and returns the state in which it has read that.
func (r Replica) Copy(ctx context.Context, from, to int) (cluster.ReplicaState, error) {
	return r.restored(ctx, from, func(name string) error { return r.upload(ctx, name, to) })
}

// Fill fills an unused generation with some keys, or with none for nil. Errors also: those of keys; Invalid if it gives none.
func (r Replica) Fill(ctx context.Context, number int, keys cluster.StoredKeys) error {
	return r.withFile(ctx, func(name string) error {
		err := replica.Create(ctx, name, r.clusterUID)
		if err == nil && keys != nil {
			err = replica.InTransaction(ctx, name, func(tx *sql.Tx) error { return insert(ctx, tx, keys) })
		}
		if err != nil {
			return err
		}
		return r.upload(ctx, name, number)
	})
}

func insert(ctx context.Context, tx *sql.Tx, keys cluster.StoredKeys) error {
	row, err := tx.PrepareContext(ctx, `INSERT INTO kine VALUES (?, ?, ?, 0, ?, 0, ?, ?, NULL)`)
	if err != nil {
		return err
	}
	some := false
	err = keys(func(k cluster.StoredKey) error {
		some = true
		_, err := row.ExecContext(ctx, k.Modified, k.Key, k.Created == k.Modified, k.Created, k.Lease, k.Value)
		return err
	})
	if err == nil && !some {
		err = fault.New(fault.Invalid, "fill the replica", "the snapshot has no objects")
	}
	return errors.Join(err, row.Close())
}

// upload raises the revision of a file, and makes it the first transaction of a generation.
func (r Replica) upload(ctx context.Context, name string, number int) error {
	if err := replica.Raise(ctx, name); err != nil {
		return err
	}
	return r.generation(number).Fill(ctx, name)
}
