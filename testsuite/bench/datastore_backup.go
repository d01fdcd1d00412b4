package main

import (
	"bytes"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"time"

	"github.com/ichor-project/ichor/internal/clients/etcd"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/secrets"
	"github.com/ichor-project/ichor/internal/secrets/store"
	pgserver "github.com/ichor-project/ichor/testsuite/postgres"
	"github.com/ichor-project/ichor/testsuite/proc"
	"github.com/ichor-project/ichor/worker/adapter"
)

const (
	// stepArgument makes this program do one step, from a stepRequest on its input to a stepResult on its output.
	stepArgument = "datastore-step"
	backupStep   = "Backup and verification"
	restoreStep  = "Restore"
	replicaStep  = "Restore of a replica"

	// Of each largeEvery objects, one is large.
	smallObject, largeObject, largeEvery = 3 << 10, 250 << 10, 1000
)

// objectBackup is what a backup and a restore of kine's objects take.
type objectBackup struct {
	objects, bytes int64
	steps          []stepResult
}

type stepRequest struct {
	Name, Dir, URL, CA string
	// Objects is how many the backup must have.
	Objects int64
}

type stepResult struct {
	Name            string
	Took, Processor time.Duration
	Memory          int64
}

// fillObjects cuts each value from 4 MiB of random bytes. Neighbours are further apart in them than the window of gzip.
const fillObjects = `
	INSERT INTO kine (name, created, deleted, create_revision, prev_revision, lease, value)
	SELECT format('/registry/secrets/team-%s/object-%s', i % 100, i), 1, 0, 0, 0, 0,
		substring($1::bytea FROM (i * 1000003 % 3900000 + 1)::int FOR CASE WHEN i % $3::int = 0 THEN $4::int ELSE $5::int END)
	FROM generate_series(1, $2::bigint) AS i`

// measureBackup fills a database, backs it up, empties it, and restores it.
func (p *planes) measureBackup(ctx context.Context, megabytes int) (out objectBackup, err error) {
	if err := p.fill(ctx, int64(megabytes)*1e6); err != nil {
		return out, err
	}
	has, err := p.objects(ctx)
	if err != nil {
		return out, err
	}
	out.objects, out.bytes = has[0], has[1]
	request := stepRequest{Name: backupStep, Dir: p.dir, URL: p.database.URL.RevealString(), CA: p.database.CA, Objects: out.objects}
	backup, err := request.inProcess(ctx)
	if err != nil {
		return out, err
	}
	// A restore keeps the former rows until it commits, for which the disk would need room.
	if err := p.postgres.Exec(ctx, databaseName, `TRUNCATE kine`); err != nil {
		return out, err
	}
	request.Name = restoreStep
	restore, err := request.inProcess(ctx)
	if err != nil {
		return out, err
	}
	out.steps = []stepResult{backup, restore}
	if restored, err := p.objects(ctx); err != nil || restored != has {
		return out, errors.Join(err, fmt.Errorf("the restore has brought back %v objects and bytes, want %v", restored, has))
	}
	return out, nil
}

// fill starts a database that kine has served, and adds at least a number of bytes.
func (p *planes) fill(ctx context.Context, size int64) error {
	if err := p.startPostgres(ctx); err != nil {
		return err
	}
	if _, err := p.startKine(ctx); err != nil {
		return err
	}
	const group = largeObject + (largeEvery-1)*smallObject
	random := make([]byte, 4<<20)
	_, err := rand.Read(random)
	return errors.Join(err, p.kines[0].Stop(),
		p.postgres.Exec(ctx, databaseName, fillObjects, random, (size+group-1)/group*largeEvery, largeEvery, largeObject, smallObject),
		p.postgres.Exec(ctx, databaseName, `ANALYZE kine`))
}

// objects returns their number and their bytes.
func (p *planes) objects(ctx context.Context) ([2]int64, error) {
	return pgserver.Value[[2]int64](ctx, p.postgres, databaseName,
		`SELECT ARRAY[count(DISTINCT name), coalesce(sum(length(value)), 0)] FROM kine WHERE name LIKE '/%'`)
}

// inProcess does a step in a new process, whose memory is that of the step alone.
func (r stepRequest) inProcess(ctx context.Context) (out stepResult, err error) {
	self, err := os.Executable()
	input, unwritten := json.Marshal(r)
	if err := errors.Join(err, unwritten); err != nil {
		return out, err
	}
	fmt.Fprintf(os.Stderr, "  %s\n", r.Name)
	var output bytes.Buffer
	cmd := exec.CommandContext(ctx, self, stepArgument)
	cmd.Stdin, cmd.Stdout, cmd.Stderr = bytes.NewReader(input), &output, os.Stderr
	if err := proc.Run(cmd); err != nil {
		return out, fmt.Errorf("%s: %w", r.Name, err)
	}
	err = json.Unmarshal(output.Bytes(), &out)
	return out, err
}

// doStep is the other side of inProcess. It reads its own peak: the one that the kernel reports at its end includes the parent's.
func doStep(ctx context.Context) error {
	var r stepRequest
	if err := json.NewDecoder(os.Stdin).Decode(&r); err != nil {
		return err
	}
	st, err := store.Create(ctx, store.Options{URL: "file://" + filepath.Join(r.Dir, "store")})
	if err != nil {
		return err
	}
	began := time.Now()
	err = r.do(ctx, adapter.Backups{Store: st.Backups()})
	took := time.Since(began)
	processor, unread := processorOf(os.Getpid())
	memory, unknown := peakMemoryOf(os.Getpid())
	if err := errors.Join(err, unread, unknown, st.Close()); err != nil {
		return err
	}
	return json.NewEncoder(os.Stdout).Encode(stepResult{Name: r.Name, Took: took, Processor: processor, Memory: memory})
}

// do makes the calls of the activities TakeBackup and CheckBackup, or those of a restore, which finds the stored backup.
func (r stepRequest) do(ctx context.Context, backups adapter.Backups) error {
	databases := adapter.Databases{Files: etcd.Files{Dir: r.Dir}}
	db := secrets.Database{URL: secrets.NewValue([]byte(r.URL)), CA: r.CA}
	if r.Name == replicaStep {
		return copyReplica(ctx, db, databases.Files)
	}
	stored, err := backups.EnsureBackup(ctx, kineOwner, "bench", time.Time{},
		func(w io.Writer) error { return databases.Snapshot(ctx, db, kineOwner, w) })
	if err != nil {
		return err
	}
	read := func(w io.Writer) error { return backups.ReadBackup(ctx, stored, w) }
	if r.Name == restoreStep {
		return databases.Restore(ctx, db, kineOwner, "bench", read)
	}
	return databases.Files.Start(ctx, read, func(has cluster.EtcdSnapshot) (bool, error) {
		if int64(has.Keys) != r.Objects {
			return false, fmt.Errorf("the backup has %d objects, want %d", has.Keys, r.Objects)
		}
		return false, nil
	})
}
