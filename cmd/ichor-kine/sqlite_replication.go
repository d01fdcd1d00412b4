package main

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/benbjohnson/litestream"
	"github.com/sirupsen/logrus"

	"github.com/ichor-project/ichor/internal/clients/replica"
)

const (
	// heartbeatEvery is the longest time without a transaction.
	heartbeatEvery = 5 * time.Second
	// stopTimeout limits the last upload. The kubelet kills a pod after 30 seconds, and after 10 when Talos shuts down.
	stopTimeout = 25 * time.Second
)

// replication drives Litestream, which merges and deletes its files by itself. Its own loops would add a second of lag between reading and
// uploading, and wait up to five minutes after an outage.
type replication struct {
	*uploader
	store *litestream.Store
	file  sqliteDialect
	guard *guarded
	// pause ends the loops, and waits for them.
	pause func()
}

// open takes the first transaction before any write, and before the first snapshot, which must be of one that has read this write-ahead log.
func (r *replication) open(ctx context.Context) error {
	asking, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	for _, l := range append(slices.Clone(litestream.DefaultCompactionLevels[1:]), r.store.SnapshotLevel()) {
		if _, err := r.db.MaxLTXFileInfo(asking, l.Level); err != nil { // later, Litestream would ask under a lock for which all writes wait
			return err
		}
	}
	if err := r.db.Open(); err != nil {
		return err
	}
	if err := r.file.write(ctx, r.db.Sync); err != nil {
		return err
	}
	return r.store.Open(ctx)
}

func startReplication(ctx context.Context, file sqliteDialect, clusterUID string, u *uploader) (*replication, error) {
	guard := &guarded{Generation: u.replica, file: u.db.Path(), clusterUID: clusterUID, checked: time.Now()}
	u.db.Replica = litestream.NewReplicaWithClient(u.db, guard)
	u.db.MonitorInterval, u.db.Replica.MonitorEnabled = 0, false
	r := &replication{uploader: u, file: file, guard: guard, store: litestream.NewStore([]*litestream.DB{u.db}, litestream.DefaultCompactionLevels)}
	u.db.ShutdownSyncTimeout = 0 // stop uploads the rest; Litestream would report its own attempt as failed
	err := r.open(ctx)
	ctx, cancel := context.WithCancel(ctx)
	var loops sync.WaitGroup
	r.pause = func() {
		cancel()
		loops.Wait()
	}
	if err != nil {
		r.pause()
		_ = r.store.Close(ctx) // it only frees the file
		return nil, err
	}
	due := make(chan struct{})
	loops.Go(func() { r.read(ctx, due) })
	loops.Go(func() {
		var log failures
		for range due {
			log.note(ctx, "upload changes", r.upload(ctx))
		}
	})
	return r, nil
}

// read turns the writes of each interval into a transaction on this machine, also while uploads hang. Each transaction needs a request, so a
// slow bucket gets fewer and larger ones.
func (r *replication) read(ctx context.Context, due chan<- struct{}) {
	defer close(due)
	var log failures
	for last, beat := time.Now(), time.Now(); ctx.Err() == nil; {
		select {
		case due <- struct{}{}:
		case <-time.After(heartbeatEvery):
		case <-ctx.Done():
		}
		r.file.pace.await(ctx, last)
		last = time.Now()
		var err error
		if time.Since(beat) >= heartbeatEvery {
			err = r.file.exec(ctx, `UPDATE ichor_cluster SET heartbeats = heartbeats + 1`)
		}
		changed := r.db.Notify()
		log.note(ctx, "read changes", errors.Join(err, r.file.write(ctx, r.db.Sync)))
		if r.db.Notify() != changed {
			beat = time.Now()
		}
	}
}

// flush uploads the rest of a file that gets no more writes, and then calls last. It tries until ctx ends.
func (r *replication) flush(ctx context.Context, last func() error) (done bool) {
	r.pause()
	for log := failures(""); ctx.Err() == nil && r.halted == nil; sleep(ctx, retryAfter) {
		err := r.file.write(ctx, r.db.Sync)
		if err == nil {
			err = r.upload(ctx)
		}
		if err == nil {
			err = last()
		}
		if log.note(ctx, "upload the rest", err); err == nil {
			return true
		}
	}
	return false
}

// readRest ends the loops, and takes the last transaction. If that fails, as on a full disk, stop uploads nothing.
func (r *replication) readRest(ctx context.Context) error {
	r.pause()
	if err := r.file.write(context.WithoutCancel(ctx), r.db.Sync); err != nil {
		return r.halt(err)
	}
	return nil
}

// finish marks the replica as final. The disk is deleted next, so a snapshot first replaces all objects, any of which may be damaged.
func (r *replication) finish(ctx context.Context) (done bool) {
	r.verified = time.Time{}
	r.guard.forget()
	return r.flush(ctx, func() error {
		within, cancel := context.WithTimeout(ctx, stopTimeout) // the worker waits a minute
		defer cancel()
		if _, err := r.db.Snapshot(within); err != nil {
			logrus.WithError(err).Warn("the replica gets no last snapshot")
		}
		return r.replica.Mark(ctx, replica.Final, r.uploaded)
	})
}

// stop uploads the rest, also after ctx has ended.
func (r *replication) stop(ctx context.Context) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), stopTimeout)
	if !r.flush(ctx, func() error { return nil }) {
		logrus.Error("the last changes are only on this machine")
	}
	cancel()
	_ = r.store.Close(ctx) // it only frees the file
}

// failures logs when a repeated step begins to fail, fails for another reason, or works again.
type failures string

func (last *failures) note(ctx context.Context, step string, err error) {
	switch {
	case ctx.Err() != nil:
	case err != nil && failures(err.Error()) != *last:
		*last = failures(err.Error())
		logrus.WithError(err).Error("cannot " + step)
	case err == nil && *last != "":
		*last = ""
		logrus.Info("can " + step + " again")
	}
}
