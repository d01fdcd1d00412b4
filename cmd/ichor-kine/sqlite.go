package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/benbjohnson/litestream"
	"github.com/k3s-io/kine/pkg/server"
	"github.com/sirupsen/logrus"

	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/clients/replica"
)

const (
	// askEvery is the time between two questions whether the generation is closed, and askTimeout how long a start waits for the bucket.
	askEvery   = 10 * time.Second
	askTimeout = 10 * time.Second
	// failedPause is the time between two downloads of a replica that cannot be restored, and between two starts of Litestream.
	failedPause = time.Minute
	// noEpoch is that of a closed generation. It ends the API server, which would go on serving its caches.
	noEpoch = -1
)

var (
	errClosed     = fmt.Errorf("its generation is closed, so this machine never serves it again; see: %s", remedy.Status("NAME"))
	errBucketBack = errors.New("the bucket answers, so the file is compared with the replica")
)

// sqliteDatabase is a file on this machine with a replica in a bucket. It is never created here: the worker fills the replica.
type sqliteDatabase struct {
	folder     sqliteFolder
	replica    replica.Generation
	clusterUID string
	seen       *seen
	// closed and ended say that the generation is closed, and that nothing is left to upload.
	closed, ended bool
	// unreplicable is why Litestream has failed to start or to read the rest, as on a disk without room for a copy. The next session does without it.
	unreplicable error
	// notBefore is the time of the next session.
	notBefore time.Time
}

func newSQLite(s settings, url string, seen *seen) (database, error) {
	if s.data == "" {
		return nil, errors.New("--generation needs --data")
	}
	bucket, err := replica.Open(url, os.Getenv(caVariable))
	folder := sqliteFolder(filepath.Join(s.data, fmt.Sprint(s.clusterUID, "-", s.generation)))
	return &sqliteDatabase{
		folder: folder, replica: bucket.Generation(s.clusterUID, s.generation), clusterUID: s.clusterUID, seen: seen, closed: folder.isMarked(replica.Closed),
	}, err
}

// session compares the file with the replica, and then serves and replicates it. While the bucket does not answer, it only serves.
func (d *sqliteDatabase) session(ctx context.Context, serve func(server.Backend)) error {
	if sleep(ctx, time.Until(d.notBefore)); d.ended {
		return errClosed
	}
	d.awaitAPIServer(ctx)
	lock, err := d.folder.lock()
	if err != nil {
		return err
	}
	defer lock.Close() //nolint:errcheck // nothing was written
	has, away := d.ask(ctx)
	if d.noteClosed(has.Markers); d.closed && away != nil {
		return errClosed
	}
	if err := d.prepare(ctx, has, away); err != nil {
		return err
	}
	if d.closed && d.unreplicable != nil {
		return d.finishDirectly(ctx)
	}
	retryAt := time.Now()
	if away == nil && d.unreplicable != nil {
		away, d.unreplicable, retryAt = d.unreplicable, nil, retryAt.Add(failedPause)
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	file, err := openSQLite(ctx, d.folder.file(), away == nil)
	if err != nil {
		if d.closed { // the file may have no room for its log
			d.unreplicable = err
		}
		return err
	}
	defer file.close()
	if away == nil {
		return d.replicate(ctx, file, has, serve)
	}
	logrus.WithError(away).Error("changes stay on this machine for now")
	return d.serveUntil(ctx, file, serve, func() error {
		if has, err := d.ask(ctx); has.Has(replica.Closed) || err == nil && time.Now().After(retryAt) {
			d.noteClosed(has.Markers)
			return errBucketBack
		}
		return nil
	})
}

// awaitAPIServer keeps a spare machine with the same config from writing to the generation: Talos starts an API server only beside the cluster's etcd.
func (d *sqliteDatabase) awaitAPIServer(ctx context.Context) {
	if _, err := os.Stat(d.folder.file()); err == nil || d.seen.asked.Load() {
		return
	}
	logrus.Info("waiting for kube-apiserver")
	for !d.seen.asked.Load() && ctx.Err() == nil {
		sleep(ctx, pollInterval)
	}
}

func (d *sqliteDatabase) ask(ctx context.Context) (replica.State, error) {
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	return d.replica.State(ctx)
}

func (d *sqliteDatabase) noteClosed(has replica.Markers) {
	if d.closed || !has.Has(replica.Closed) {
		return
	}
	d.closed = true
	d.seen.follow(noEpoch)
	if err := d.folder.mark(replica.Closed); err != nil {
		logrus.WithError(err).Warn("the next start needs the bucket to know that the generation is closed")
	}
}

// prepare returns nil if the file has all that the replica is known to have. It restores any other.
func (d *sqliteDatabase) prepare(ctx context.Context, has replica.State, away error) error {
	problem, err := d.folder.problem(ctx, d.clusterUID, has)
	if d.ended = d.closed && (problem != "" || has.Has(replica.Final)); d.ended {
		return errClosed
	}
	if problem == "" {
		if err == nil && away == nil { // only now is it known not to be behind
			err = d.folder.skipDamaged(ctx)
		}
		return err
	}
	if err := cmp.Or(d.folder.setAside(), away); err != nil {
		return fmt.Errorf("its file %s: %w", problem, err)
	}
	logrus.Infof("the file %s; restoring the replica %s", problem, d.replica)
	if err = d.folder.restore(ctx, d.replica); err != nil && !replica.IsAway(err) {
		d.notBefore = time.Now().Add(failedPause)
	}
	if replica.IsDamaged(err) {
		return fmt.Errorf("%w; load a backup with: %s", err, remedy.RestoreFrom("NAME", "latest"))
	}
	return err
}

// replicate serves until the generation is closed or the session ends, and then uploads the rest.
func (d *sqliteDatabase) replicate(ctx context.Context, file sqliteDialect, has replica.State, serve func(server.Backend)) error {
	ctx, end := context.WithCancelCause(ctx)
	defer end(nil)
	r, err := startReplication(ctx, file, d.clusterUID, &uploader{db: litestream.NewDB(d.folder.file()), replica: d.replica, uploaded: has.Position, end: end})
	if err != nil {
		d.unreplicable = err
		return err
	}
	defer r.stop(ctx)
	if !d.closed {
		err = d.serveUntil(ctx, file, serve, func() error {
			has, _ := d.replica.Markers(ctx) // uploads report a failure
			if d.noteClosed(has); d.closed {
				return errClosed
			}
			return nil
		})
	}
	if !d.closed {
		return err
	}
	logrus.Info("the generation is closed; uploading the rest")
	if d.unreplicable = r.readRest(ctx); d.unreplicable == nil {
		d.ended = r.finish(ctx)
	}
	return errClosed
}

// finishDirectly ends a closed generation without Litestream, which needs room for a copy.
func (d *sqliteDatabase) finishDirectly(ctx context.Context) error {
	_, last, err := litestream.NewDB(d.folder.file()).MaxLTX()
	if err != nil {
		return err
	}
	if err := d.replica.Snapshot(ctx, d.folder.file(), last); err != nil {
		return err
	}
	if err := d.replica.Mark(ctx, replica.Final, last); err != nil {
		return err
	}
	d.ended = true
	return errClosed
}

// serveUntil serves the file until the session ends, or until a regular check fails. No write is confirmed after it.
func (d *sqliteDatabase) serveUntil(ctx context.Context, file sqliteDialect, serve func(server.Backend), check func() error) error {
	ctx, end := context.WithCancelCause(ctx)
	defer end(nil)
	var epoch int64
	if err := file.DB.QueryRowContext(ctx, `SELECT epoch FROM ichor_cluster`).Scan(&epoch); err != nil {
		return err
	}
	d.seen.follow(epoch)
	backend, err := startBackend(ctx, file, func(int64, string) {}, end) // the file does not go back while it is open
	if err != nil {
		return err
	}
	serve(backend)
	defer serve(nil)
	for err == nil {
		sleep(ctx, askEvery)
		d.seen.save()
		err = cmp.Or(check(), context.Cause(ctx))
	}
	return err
}
