package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/k3s-io/kine/pkg/server"
	"github.com/sirupsen/logrus"
)

const (
	// checkEvery is the time between two checks of the database's owner and state, and checkTimeout the limit of one.
	checkEvery   = time.Second
	checkTimeout = 15 * time.Second
	// raiseTimeout is longer, since all rows are read for it.
	raiseTimeout = 5 * time.Minute
)

var errRaised = errors.New("its revision was raised, after a restore or because it went back to an earlier state")

// postgresDatabase has the tables that internal/clients/postgres creates.
type postgresDatabase struct {
	url, clusterUID string
	seen            *seen
}

// session checks the database before it serves, and goes on checking.
func (d postgresDatabase) session(ctx context.Context, serve func(server.Backend)) error {
	ctx, end := context.WithCancelCause(ctx)
	defer end(nil)
	conn, err := connect(ctx, d.url)
	if err != nil {
		return err
	}
	defer conn.Close(ctx) //nolint:errcheck // the server ends what is left
	if err := d.check(ctx, conn); err != nil {
		return err
	}
	pool, note := sameServerAs(conn, end), d.seen.noting()
	checked := make(chan error, 1)
	go func() {
		defer close(checked)
		for sleep(ctx, checkEvery); ctx.Err() == nil; sleep(ctx, checkEvery) {
			if err := d.check(ctx, conn); err != nil {
				end(err)
				checked <- err
			}
		}
	}()
	started := make(chan server.Backend, 1)
	go func() { // some statements of kine's start have no context, and would wait for a vanished server as long as TCP does
		var backend server.Backend
		opened, err := openPostgres(ctx, pool)
		if err == nil {
			backend, err = startBackend(ctx, opened, note, end)
		}
		if err != nil {
			end(err)
			return
		}
		started <- backend
	}()
	select {
	case backend := <-started:
		serve(backend)
	case <-ctx.Done():
	}
	if err := <-checked; errors.Is(err, errRaised) { // the feed may have failed on it first, and no later check finds it again
		return err
	}
	return context.Cause(ctx)
}

// state reads the owner, and whether one of some rows is missing that no compaction has removed. A sequence that is behind the rows, as
// logical replication leaves it, has gone back, too: new rows would be older than those that they replace. Kubernetes never deletes all
// namespaces, so a table that had one and has none was emptied, or is being copied.
const state = `
	SELECT uid, epoch, EXISTS (
		SELECT FROM unnest($1::bigint[], $2::text[]) AS seen (id, name)
		WHERE seen.id > (SELECT coalesce(max(prev_revision), 0) FROM kine WHERE name = 'compact_rev_key')
			AND (SELECT name FROM kine WHERE id = seen.id) IS DISTINCT FROM seen.name)
		OR (SELECT last_value FROM kine_id_seq) < (SELECT coalesce(max(id), 0) FROM kine),
		filled, EXISTS (SELECT FROM kine WHERE name LIKE '/registry/namespaces/%'), pg_is_in_recovery(),
		(SELECT seqcache > 1 FROM pg_sequence WHERE seqrelid = 'kine_id_seq'::regclass)
	FROM ichor_cluster`

// check returns nil if the database is the cluster's, and has all that the API server may know. It raises one that has gone back.
func (d postgresDatabase) check(ctx context.Context, conn *pgx.Conn) error {
	defer d.seen.save()
	known := d.seen.snapshot()
	var (
		uid                                       string
		epoch                                     int64
		lost, filled, namespaces, standby, cached bool
	)
	within, cancel := context.WithTimeout(ctx, checkTimeout)
	defer cancel()
	switch err := conn.QueryRow(within, state, known.Revisions, known.Keys).Scan(&uid, &epoch, &lost, &filled, &namespaces, &standby, &cached); {
	case errors.Is(err, pgx.ErrNoRows):
		return errors.New("its table ichor_cluster names no cluster")
	case err != nil:
		return fmt.Errorf("read the table ichor_cluster: %w", err)
	case uid != d.clusterUID:
		return fmt.Errorf("it belongs to the cluster with the uid %q, not to %q", uid, d.clusterUID)
	case standby: // a new connection finds the primary
		return errors.New("it is a standby")
	case cached: // watches would miss the writes
		return errors.New("its sessions draw revisions out of order; run: ALTER SEQUENCE kine_id_seq CACHE 1")
	case filled && !namespaces: // kubelets would end all pods
		return errors.New("its table kine has lost the cluster's objects; bring them back, or restore a backup")
	case known.Epoch == nil:
		d.seen.enter(epoch, false)
		known = d.seen.snapshot()
	}
	switch {
	case epoch > *known.Epoch:
		d.seen.enter(epoch, true)
		return errRaised
	case epoch < *known.Epoch || lost:
		logrus.Warn("the database has gone back to an earlier state; raising its revision")
		if err := raise(ctx, conn, epoch, known.highest()); err != nil {
			return fmt.Errorf("raise the revision: %w", err)
		}
		return errRaised // the next check enters the new epoch
	}
	d.seen.confirm(len(known.Revisions))
	if namespaces && !filled {
		_, err := conn.Exec(within, `UPDATE ichor_cluster SET filled = true`)
		return err
	}
	return nil
}

// raise moves the revision beyond all that clients can know, and marks those up to it as compacted, so that clients list anew. Former
// values go, since kine compacts only above that mark. It does nothing if another control plane has raised the epoch beyond what this one knows.
func raise(ctx context.Context, conn *pgx.Conn, epoch, highest int64) error {
	ctx, cancel := context.WithTimeout(ctx, raiseTimeout)
	defer cancel()
	return pgx.BeginTxFunc(ctx, conn, pgx.TxOptions{IsoLevel: pgx.ReadCommitted}, func(tx pgx.Tx) error {
		if _, err := tx.Exec(ctx, `SET LOCAL statement_timeout = 0; SET LOCAL lock_timeout = 0; LOCK TABLE kine IN EXCLUSIVE MODE`); err != nil {
			return err
		}
		var same bool
		if err := tx.QueryRow(ctx, `SELECT epoch = $1 FROM ichor_cluster`, epoch).Scan(&same); err != nil || !same {
			return err
		}
		// Only after a restart is setval undone with the transaction. Older images would fill the gap row by row.
		if _, err := tx.Exec(ctx, `ALTER SEQUENCE kine_id_seq RESTART`); err != nil {
			return err
		}
		_, err := tx.Exec(ctx, `
			UPDATE ichor_cluster SET went_back_at = now(), epoch = setval('kine_id_seq', greatest(
				(extract(epoch FROM clock_timestamp()) * 1e6)::bigint, $1::bigint + 1000000000, (SELECT max(id) FROM kine) + 1000000000))`, highest)
		if err != nil {
			return err
		}
		_, err = tx.Exec(ctx, `
			DELETE FROM kine AS old WHERE name = 'compact_rev_key' OR deleted <> 0 OR EXISTS (SELECT FROM kine WHERE name = old.name AND id > old.id);
			INSERT INTO kine SELECT epoch, 'compact_rev_key', 1, 0, 0, epoch, 0, '', NULL FROM ichor_cluster`)
		return err
	})
}
