//go:build systems

package kine

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"sync/atomic"
	"testing"
	"time"

	"github.com/ichor-project/ichor/internal/clients/replica"
	"github.com/ichor-project/ichor/testsuite/seaweedfs"
)

// TestRobustnessOfSQLite is TestRobustness for one program with a file. What the clients were told is judged by the replica.
func TestRobustnessOfSQLite(t *testing.T) {
	t.Parallel()
	eachSeed(t, func(t *testing.T, seed int) {
		b := emptyBucket(t)
		db := b.at(b.gateway, seaweedfs.Writer)
		folder, err := replica.Open(db.URL.RevealString(), db.CA)
		must(t, err)
		generation, file := folder.Generation(demo.UID, 1), filepath.Join(t.TempDir(), "first.db")
		must(t, errors.Join(replica.Create(t.Context(), file, demo.UID), execIn(t, file, keepCommittedInSQLite, idlePods), generation.Fill(t.Context(), file)))
		r := &sqliteTrial{node: b.serving(1), random: rand.New(rand.NewPCG(uint64(seed), 0))}
		record := r.run(seed)
		must(t, r.program.Stop())
		record.judge(t, replicated(t, generation))
	})
}

const keepCommittedInSQLite = `
	CREATE TABLE committed (name TEXT, value TEXT, id INTEGER, prev_revision INTEGER);
	CREATE TRIGGER keep AFTER INSERT ON kine WHEN NEW.name GLOB '` + pods + `*' BEGIN
		INSERT INTO committed VALUES (NEW.name, coalesce(rtrim(NEW.value), ''), NEW.id, NEW.prev_revision);
	END;
	WITH RECURSIVE n (i) AS (VALUES (1) UNION ALL SELECT i + 1 FROM n WHERE i < ?)
	INSERT INTO kine SELECT i, '` + pods + `' || i || '-idle', 1, 0, 0, 0, 0, CAST(format('%-3000s', 'idle') AS BLOB), NULL FROM n`

func execIn(t *testing.T, file, statements string, args ...any) error {
	return replica.InTransaction(t.Context(), file, func(tx *sql.Tx) error {
		_, err := tx.ExecContext(t.Context(), statements, args...)
		return err
	})
}

func replicated(t *testing.T, from replica.Generation) (out commits) {
	file := filepath.Join(t.TempDir(), "last.db")
	_, err := from.Restore(t.Context(), file)
	must(t, errors.Join(err, replica.InTransaction(t.Context(), file, func(tx *sql.Tx) error {
		rows, err := tx.QueryContext(t.Context(), `SELECT * FROM committed ORDER BY id`)
		for must(t, err); rows.Next(); {
			var c commit
			must(t, rows.Scan(&c.Key, &c.Value, &c.Revision, &c.former))
			out = append(out, c)
		}
		return errors.Join(rows.Err(), rows.Close())
	})))
	return out
}

// inFile holds the write lock of the node's file during a call, as a person with sqlite3 would.
func (n *node) inFile(do func(*sql.Tx) error) {
	until(n.t, func() error {
		return replica.InTransaction(n.t.Context(), filepath.Join(n.data(), fmt.Sprint(demo.UID, "-", n.generation), "kine.db"), do)
	})
}

func (n *node) number(query string) (out int64) {
	n.inFile(func(tx *sql.Tx) error { return tx.QueryRowContext(n.t.Context(), query).Scan(&out) })
	return out
}

type sqliteTrial struct {
	*node
	random *rand.Rand
	// filler is the revision of the key whose writes let others be compacted.
	filler int64
}

var sqliteFaults = []struct {
	name  string
	cause func(*sqliteTrial)
}{
	{"the process is killed", (*sqliteTrial).restart},
	{"the process stands still", func(r *sqliteTrial) { r.whileStopped(r.pause) }},
	{"the pod is replaced", func(r *sqliteTrial) {
		must(r.t, r.program.Stop())
		r.start(r.db)
	}},
	{"the file is locked", func(r *sqliteTrial) { r.inFile(func(*sql.Tx) error { r.pause(); return nil }) }},
	{"all is compacted", func(r *sqliteTrial) {
		patient := r.connect(r.certificate("kube-apiserver"))
		patient.awaitServing()
		r.filler = patient.churn(lateKey, r.filler, retained)
		patient.compact(r.filler)
	}},
	{"the bucket is away", func(r *sqliteTrial) { r.during(seaweedfs.Away, r.pause) }},
	{"answers of the bucket are lost", func(r *sqliteTrial) { r.during(losingAnswers(), r.pause) }},
	{"the process is killed while answers are lost", func(r *sqliteTrial) {
		r.during(losingAnswers(), r.pause, r.kill)
		r.start(r.db)
	}},
	{"the process starts without the bucket", func(r *sqliteTrial) {
		r.during(seaweedfs.Away, r.pause, r.restart, r.awaitServing, r.pause, r.kill)
		r.start(r.db)
	}},
}

// losingAnswers lets the server do all requests, and delivers one answer of five.
func losingAnswers() seaweedfs.Hook {
	var requests atomic.Int64
	return func(w http.ResponseWriter, r *http.Request, pass http.Handler) {
		if requests.Add(1)%5 != 0 {
			pass.ServeHTTP(httptest.NewRecorder(), r)
			seaweedfs.Cut()
		}
		pass.ServeHTTP(w, r)
	}
}

func (r *sqliteTrial) pause() { time.Sleep(time.Duration(r.random.Int64N(int64(2 * requestTimeout)))) }

func (r *sqliteTrial) during(fault seaweedfs.Hook, steps ...func()) {
	r.gateway.Intercept(fault)
	defer r.gateway.Intercept(nil)
	for _, step := range steps {
		step()
	}
}

func (r *sqliteTrial) run(seed int) record {
	r.timeout = requestTimeout
	ctx, stop := context.WithCancel(r.t.Context())
	c := startClients(ctx, r.t, r.random, r.plane, r.plane)
	defer c.running.Wait()
	defer stop()
	for _, i := range drawFaults(r.random, seed, len(sqliteFaults)) {
		c.awaitWork()
		r.t.Logf("%s: %s", c.now().Round(time.Millisecond), sqliteFaults[i].name)
		sqliteFaults[i].cause(r)
		until(r.t, r.seesOwnWrite)
	}
	c.awaitWork()
	stop()
	c.running.Wait()
	r.wantRestarts(0)
	return c.record
}
