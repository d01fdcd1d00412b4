package postgres

import (
	"context"
	"crypto/rand"
	"errors"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/internal/secrets"
)

// tables creates both tables. ichor-kine adds the indexes when it first starts.
//
// epoch is the revision to which the database was last raised: every lower one counts as compacted, and ichor-kine restarts its API server
// when it changes. restored_by names the last restore, and went_back_at is DatabaseState.WentBack. ichor-kine sets filled when it first
// sees a namespace. Kubernetes never deletes all of them, so a table without one has lost its objects from then on. Keep sets kept.
//
// Source of the table kine: pkg/drivers/pgsql of kine v0.17.8.
const tables = `
CREATE TABLE IF NOT EXISTS ichor_cluster (
	one boolean PRIMARY KEY DEFAULT true CHECK (one), name text NOT NULL, uid text NOT NULL,
	epoch bigint NOT NULL DEFAULT 0, restored_by text NOT NULL DEFAULT '', went_back_at timestamptz, filled boolean NOT NULL DEFAULT false,
	kept boolean NOT NULL DEFAULT false);
CREATE TABLE IF NOT EXISTS kine (
	id bigserial PRIMARY KEY, name text COLLATE "C", created integer, deleted integer, create_revision bigint, prev_revision bigint,
	lease integer, value bytea, old_value bytea)`

// ownerLock orders all who create or drop the tables or replace their rows. It is "ichor" in ASCII.
const ownerLock = `SELECT pg_advisory_xact_lock(x'6963686f72'::bigint)`

// writing lets each statement see what the former holder of ownerLock has committed.
var writing = pgx.TxOptions{IsoLevel: pgx.ReadCommitted}

// Inspect reads what a database has, and changes nothing.
func Inspect(ctx context.Context, db secrets.Database) (out live.DatabaseState, err error) {
	err = inTransaction(ctx, db, pgx.TxOptions{AccessMode: pgx.ReadOnly}, func(tx pgx.Tx) error {
		out, err = inspect(ctx, db, tx)
		return err
	})
	return out, err
}

func inspect(ctx context.Context, db secrets.Database, tx pgx.Tx) (live.DatabaseState, error) {
	out := live.DatabaseState{Address: db.Address()}
	var named, filled bool
	err := tx.QueryRow(ctx, `
		SELECT coalesce(bool_or(relname = 'ichor_cluster'), false), coalesce(bool_or(relname = 'kine'), false),
			coalesce(bool_and(pg_has_role(relowner, 'USAGE')), true), coalesce(has_schema_privilege(current_schema(), 'CREATE'), false),
			least(current_setting('max_connections')::int - current_setting('superuser_reserved_connections')::int,
				(SELECT nullif(rolconnlimit, -1) FROM pg_roles WHERE rolname = session_user),
				(SELECT nullif(datconnlimit, -1) FROM pg_database WHERE datname = current_database()))
		FROM pg_class WHERE relname IN ('ichor_cluster', 'kine') AND pg_table_is_visible(oid)`,
	).Scan(&named, &out.Objects, &out.MayUse, &out.MayCreate, &out.Connections)
	if err == nil {
		out.Risks, err = risks(ctx, tx)
	}
	if err != nil || !named {
		return out, err
	}
	var wentBack *time.Time
	err = tx.QueryRow(ctx, `SELECT name, uid, went_back_at, filled FROM ichor_cluster`).Scan(&out.Owner.Name, &out.Owner.UID, &wentBack, &filled)
	if wentBack != nil {
		out.WentBack = wentBack.UTC()
	}
	if errors.Is(err, pgx.ErrNoRows) {
		return out, nil
	}
	if err != nil || !out.Objects || !out.MayUse {
		return out, err
	}
	err = tx.QueryRow(ctx, `SELECT NOT EXISTS (SELECT FROM kine WHERE name LIKE '/registry/namespaces/%')`).Scan(&out.Emptied)
	out.Objects = !filled || !out.Emptied
	if err != nil && errors.Is(ctx.Err(), context.DeadlineExceeded) {
		err = noWrites(db, "the table kine may be locked, since it cannot be read either")
	}
	return out, err
}

// require fails unless a cluster can use the database of a transaction.
func require(ctx context.Context, db secrets.Database, tx pgx.Tx, ref cluster.Ref, use plan.DatabaseUse) error {
	has, err := inspect(ctx, db, tx)
	if err != nil {
		return err
	}
	return plan.RefuseDatabase(has, ref, use)
}

// Claim creates the tables for a cluster, unless it has them. Of two clusters that claim a database at once, one gets it.
func Claim(ctx context.Context, db secrets.Database, ref cluster.Ref) error {
	return inTransaction(ctx, db, writing, func(tx pgx.Tx) error { return claim(ctx, db, tx, ref) })
}

func claim(ctx context.Context, db secrets.Database, tx pgx.Tx, ref cluster.Ref) error {
	if _, err := tx.Exec(ctx, ownerLock); err != nil {
		return err
	}
	if err := require(ctx, db, tx, ref, plan.TakesCluster); err != nil {
		return err
	}
	if _, err := tx.Exec(ctx, tables+";"+commitByDefault); err != nil {
		return err
	}
	_, err := tx.Exec(ctx, `INSERT INTO ichor_cluster (name, uid) VALUES ($1, $2) ON CONFLICT DO NOTHING`, ref.Name, ref.UID)
	return err
}

// Keep marks the tables of a cluster that has become ready, so that Drop leaves them.
func Keep(ctx context.Context, db secrets.Database, ref cluster.Ref) error {
	return inTransaction(ctx, db, writing, func(tx pgx.Tx) error {
		_, err := tx.Exec(ctx, `UPDATE ichor_cluster SET kept = true WHERE uid = $1`, ref.UID)
		return err
	})
}

// Drop drops the tables of a cluster that has never been ready. It leaves all others alone, which is success.
func Drop(ctx context.Context, db secrets.Database, ref cluster.Ref) error {
	return inTransaction(ctx, db, writing, func(tx pgx.Tx) error {
		if _, err := tx.Exec(ctx, ownerLock); err != nil {
			return err
		}
		has, err := inspect(ctx, db, tx)
		if err != nil || has.Owner != ref {
			return err
		}
		var kept bool
		if err := tx.QueryRow(ctx, `SELECT kept OR restored_by <> '' FROM ichor_cluster`).Scan(&kept); err != nil || kept {
			return err
		}
		_, err = tx.Exec(ctx, `DROP TABLE IF EXISTS kine, ichor_cluster`)
		return err
	})
}

// Same reports whether two connections lead to one database, and not to copies: a lock taken through one is then held for the other.
// Only a needs the tables.
func Same(ctx context.Context, a, b secrets.Database) (same bool, err error) {
	name := rand.Text()
	err = inTransaction(ctx, a, pgx.TxOptions{}, func(tx pgx.Tx) error {
		if _, err := tx.Exec(ctx, `SELECT pg_advisory_xact_lock(hashtext($1), 'kine'::regclass::oid::int)`, name); err != nil {
			return err
		}
		return inTransaction(ctx, b, pgx.TxOptions{}, func(tx pgx.Tx) error {
			return tx.QueryRow(ctx, `SELECT NOT pg_try_advisory_xact_lock(hashtext($1), coalesce(to_regclass('kine')::oid::int, 0))`, name).Scan(&same)
		})
	})
	return same, err
}
