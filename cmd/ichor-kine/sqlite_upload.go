package main

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"os"
	"slices"
	"time"

	"github.com/benbjohnson/litestream"
	"github.com/sirupsen/logrus"
	"github.com/superfly/ltx"

	"github.com/ichor-project/ichor/internal/clients/replica"
)

const (
	// verifyEvery is the time between two checks that the replica lacks no file.
	verifyEvery = 10 * time.Minute
	// A snapshot takes the place of a backlog of leastBacklog transactions, and one more for each requestBytes of the database. That many
	// bytes take about as long as a request.
	leastBacklog = 60
	requestBytes = 100 << 10
	// keptUploaded is how many uploaded transactions stay on the disk, so that Litestream need not download them for its next merge. That is
	// every 30 seconds. Litestream itself deletes them only once the bucket has.
	keptUploaded = 150
)

var errOvertaken = errors.New("the replica has later transactions than its file, as after a rollback of the running machine")

// uploader keeps a replica complete. One goroutine uses it at a time.
type uploader struct {
	db      *litestream.DB
	replica replica.Generation
	// uploaded is the last transaction that the replica is known to have.
	uploaded ltx.TXID
	// compared and verified are the times of the last checks, by the wall clock, which also counts while a machine is suspended.
	compared, verified time.Time
	// halted is why nothing may be uploaded any more.
	halted error
	end    context.CancelCauseFunc
}

// halt ends the uploads, and the session.
func (u *uploader) halt(cause error) error {
	u.halted = cause
	u.end(cause)
	return cause
}

// upload sends the transactions that the replica lacks. If it lacks others too, as after a deletion or in a new bucket, it gets a snapshot.
func (u *uploader) upload(ctx context.Context) error {
	local, err := u.db.Pos()
	if err = cmp.Or(u.halted, err); err != nil {
		return err
	}
	if file, err := os.Stat(u.db.Path()); err == nil && local.TXID > u.uploaded+leastBacklog+ltx.TXID(file.Size()/requestBytes) {
		removeBefore(u.db, local.TXID)
	}
	if err := u.compare(ctx, local.TXID); err != nil {
		return err
	}
	if err = u.send(ctx); err == nil {
		err = u.verify(ctx)
	}
	if !replica.IsDamaged(err) && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	logrus.WithError(err).Warn("the replica lacks transactions; uploading the whole database")
	return u.replaceAll(ctx)
}

func (u *uploader) send(ctx context.Context) error {
	err := u.db.Replica.Sync(ctx)
	if err == nil {
		u.uploaded = u.db.Replica.Pos().TXID
		removeBefore(u.db, max(u.uploaded, keptUploaded)-keptUploaded)
	}
	return err
}

// compare ends the session if the replica is ahead. Litestream would mix the pages of both.
func (u *uploader) compare(ctx context.Context, local ltx.TXID) error {
	if time.Since(u.compared).Abs() < askEvery {
		return nil
	}
	later, err := u.replica.Files(ctx, 0, local+1)
	if len(later) > 0 {
		return u.halt(errOvertaken)
	}
	if err == nil {
		u.compared = time.Now().Round(0)
	}
	return err
}

// verify also looks for a gap that a snapshot covers, since Litestream merges and deletes no files beyond one.
func (u *uploader) verify(ctx context.Context) error {
	if time.Since(u.verified).Abs() < verifyEvery {
		return nil
	}
	files, err := u.replica.Files(ctx, 0, 0)
	if err == nil {
		_, err = u.replica.Plan(ctx)
	}
	if err != nil {
		return err
	}
	if len(files) == 0 || files[0].MaxTXID+ltx.TXID(len(files)-1) != files[len(files)-1].MaxTXID {
		return u.replica.Damaged("has a gap")
	}
	u.verified = time.Now().Round(0)
	return nil
}

// replaceAll uploads a snapshot, and deletes the files before it. If that fails, the next verification repeats it.
func (u *uploader) replaceAll(ctx context.Context) error {
	snapshot, err := u.db.Snapshot(ctx)
	if errors.Is(err, errNoSnapshot) { // each later write would be confirmed, and lost at the next start
		return u.halt(err)
	}
	if err != nil {
		return err
	}
	u.db.Replica.SetPos(ltx.Pos{TXID: snapshot.MaxTXID - 1})
	if err := u.send(ctx); err != nil {
		return err
	}
	u.verified = time.Now().Round(0)
	for _, l := range litestream.DefaultCompactionLevels {
		files, err := u.replica.Files(ctx, l.Level, 0)
		if err == nil {
			err = u.replica.DeleteLTXFiles(ctx, slices.DeleteFunc(files, func(f *ltx.FileInfo) bool { return f.MaxTXID >= snapshot.MaxTXID }))
		}
		if err != nil {
			return err
		}
	}
	return nil
}
