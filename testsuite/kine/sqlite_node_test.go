//go:build systems

package kine

import (
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/superfly/ltx"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/seaweedfs"
)

const oneKey, otherKey, lateKey = "/registry/configmaps/one", "/registry/configmaps/other", "/registry/configmaps/late"

func TestSQLiteRestartsLoseNothing(t *testing.T) {
	t.Parallel()
	b := newBucket(t)
	n := b.serving(1)
	first := n.put(oneKey, "before a stop", 0)
	must(t, errors.Join(n.program.Stop(), b.has(1, oneKey, "before a stop")))

	n.db = b.at(n.gateway, seaweedfs.OtherWriter)
	n.serving(n.db)
	n.gateway.Intercept(seaweedfs.Away)
	second := n.put(oneKey, "during an outage", first)
	n.restart()
	n.awaitServing()
	if n.want(oneKey, "during an outage"); n.put(otherKey, "after a start without the bucket", 0) != second+1 {
		t.Error("the revision has jumped")
	}
	n.gateway.Intercept(nil)
	b.await(1, otherKey, "after a start without the bucket")
	must(t, b.has(1, oneKey, "during an outage"))
	if n.wantRestarts(0); !b.state(1).Restored.IsZero() {
		t.Error("the replica has taken the place of the file")
	}
}

func TestSQLiteIdleNodeShowsThatItReplicates(t *testing.T) {
	t.Parallel()
	b := newBucket(t)
	b.serving(1).put(oneKey, "last", 0)
	b.await(1, oneKey, "last")
	was := b.state(1)
	until(t, func() error {
		if now := b.state(1); now.Position < was.Position+2 || !now.Written.After(was.Written) {
			return fmt.Errorf("the replica stays at %+v", now)
		}
		return nil
	})
}

func TestSQLiteClosingLosesNothing(t *testing.T) {
	t.Parallel()
	b := newBucket(t)
	old := b.serving(1)
	last := old.put(oneKey, "0", 0)
	must(t, b.Close(t.Context(), 1))
	confirmed := 0
	until(t, func() error {
		revision, err := old.tryPut(fmt.Sprint(otherKey, confirmed), "confirmed", 0)
		if err == nil {
			last, confirmed = revision, confirmed+1
			return errors.New("it still serves")
		}
		return nil
	})
	b.awaitFinal(1)
	if from, err := b.Copy(t.Context(), 1, 2); err != nil || !from.Final {
		t.Fatalf("copied from %+v: %v", from, err)
	}
	next := b.serving(2)
	for i := range confirmed {
		next.want(fmt.Sprint(otherKey, i), "confirmed")
	}
	next.wantCompacted(last)
	old.wantRefusal("restarted kube-apiserver", 1)
}

func TestSQLiteOldNodeReturns(t *testing.T) {
	t.Parallel()
	for name, comeBack := range map[string]func(*node){"after a partition": func(*node) {}, "after a boot": (*node).restart} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			b := newBucket(t)
			old := b.serving(1)
			old.put(oneKey, "old", 0)
			b.await(1, oneKey, "old")
			old.gateway.Intercept(seaweedfs.Away)
			late := old.put(lateKey, "late", 0)
			must(t, b.Close(t.Context(), 1))
			if from, err := b.Copy(t.Context(), 1, 2); err != nil || from.Final {
				t.Fatalf("copied from %+v: %v", from, err)
			}
			next := b.serving(2)
			next.wantCompacted(late)
			next.put(otherKey, "new", 0)

			old.gateway.Intercept(nil)
			comeBack(old)
			old.wantRefusal("never serves it again", 1)
			b.awaitFinal(1)
			b.await(2, otherKey, "new")
			must(t, errors.Join(b.has(2, oneKey, "old"), b.has(2, lateKey, ""), b.has(1, lateKey, "late")))

			old.gateway.Intercept(seaweedfs.Away)
			old.restart()
			old.wantRefusal("never serves it again", 2)
		})
	}
}

func TestSQLiteReplicaWins(t *testing.T) {
	t.Parallel()
	for name, spoil := range map[string]func(n *node, rollBack func()){
		"wiped":       func(n *node, _ func()) { must(n.t, os.RemoveAll(n.data())) },
		"rolled back": func(_ *node, rollBack func()) { rollBack() },
		"rolled back during an outage": func(n *node, rollBack func()) {
			rollBack()
			n.gateway.Intercept(seaweedfs.Away)
			n.serving(n.db).churn(lateKey, 0, 20)
			n.kill()
			n.gateway.Intercept(nil)
		},
		"damaged": func(n *node, _ func()) {
			file := filepath.Join(n.data(), demo.UID+"-1", "kine.db")
			must(n.t, errors.Join(os.RemoveAll(file+"-wal"), os.Truncate(file, 5000)))
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			b := newBucket(t)
			n := b.serving(1)
			last := n.put(oneKey, "earlier", 0)
			must(t, n.program.Stop())
			rollBack := n.copyDisk()
			last = n.serving(n.db).put(oneKey, "later", last)
			must(t, n.program.Stop())
			spoil(n, rollBack)
			n.start(n.db)
			n.restartKilled()
			n.want(oneKey, "later")
			n.wantCompacted(last)
			n.put(otherKey, "next", 0)
			b.await(1, otherKey, "next")
			if must(t, errors.Join(b.has(1, oneKey, "later"), b.has(1, lateKey, ""))); b.state(1).Restored.IsZero() {
				t.Error("the worker cannot tell")
			}
		})
	}
}

func TestSQLiteNodeUploadsWhatTheReplicaLacks(t *testing.T) {
	t.Parallel()
	b := newBucket(t)
	n := b.serving(1)
	n.put(oneKey, "kept", 0)
	must(t, errors.Join(n.program.Stop(), s3.Delete(t.Context(), b.folder(1))))
	n.serving(n.db).put(otherKey, "next", 0)
	b.await(1, otherKey, "next")
	must(t, errors.Join(s3.Delete(t.Context(), b.folder(1)), b.Close(t.Context(), 1)))
	b.awaitFinal(1)
	must(t, errors.Join(b.has(1, oneKey, "kept"), b.has(1, otherKey, "next")))
}

func TestSQLiteSpareMachineLeavesTheReplicaAlone(t *testing.T) {
	t.Parallel()
	b := newBucket(t)
	n := b.node(1)
	n.start(n.db)
	n.awaitLog("waiting for kube-apiserver", 1)
	if must(t, n.program.Stop()); len(b.objects(b.folder(1))) != 1 {
		t.Errorf("the generation has %q", b.objects(b.folder(1)))
	}
}

func TestSQLiteCompaction(t *testing.T) {
	t.Parallel()
	b := newBucket(t)
	n := b.serving(1)
	first := n.put(oneKey, "stays", 0)
	n.remove(otherKey, n.put(otherKey, "goes", 0))
	last := n.churn(lateKey, 0, 2*retained+100)
	n.compact(last)
	n.wantCompacted(last - retained - 1)
	if got, err := n.get(oneKey, last-retained); got != "stays" {
		t.Fatalf("got %q: %v", got, err)
	}
	n.put(oneKey, "changed", first)
	n.put(otherKey, "back", 0)
	b.await(1, otherKey, "back")
	if rows := n.number(`SELECT count(*) FROM kine`); rows > retained+10 {
		t.Errorf("%d rows are left", rows)
	}
}

func TestSQLiteClosingReplacesDamagedObjects(t *testing.T) {
	t.Parallel()
	b := newBucket(t)
	b.serving(1).put(oneKey, "kept", 0)
	b.await(1, oneKey, "kept")
	for _, key := range b.objects(b.folder(1)) {
		must(t, s3.Put(t.Context(), key, make([]byte, 1000)))
	}
	must(t, b.Close(t.Context(), 1))
	b.awaitFinal(1)
	must(t, b.has(1, oneKey, "kept"))
}

func TestSQLiteOutlastsADamagedTransaction(t *testing.T) {
	t.Parallel()
	b := newBucket(t)
	n := b.serving(1)
	n.gateway.Intercept(seaweedfs.Away)
	n.put(oneKey, "kept", 0)
	n.kill()
	must(t, os.Truncate(slices.Max(n.transactions()), 0))
	n.gateway.Intercept(seaweedfs.NoDeletions)
	n.serving(n.db)
	b.await(1, oneKey, "kept")

	// The snapshot hides the gap, beyond which Litestream would merge nothing.
	n.kill()
	n.gateway.Intercept(nil)
	n.start(n.db)
	until(t, func() error {
		if len(b.objects(b.folder(1)+"0000/0000000000000001")) > 0 {
			return errors.New("the files before the gap stay")
		}
		return b.has(1, oneKey, "kept")
	})
}

func (n *node) transactions() []string {
	files, err := filepath.Glob(filepath.Join(n.data(), "*/.kine.db-litestream/ltx/0/*.ltx"))
	must(n.t, err)
	return files
}

func TestSQLiteLongOutageDoesNotFillTheDisk(t *testing.T) {
	t.Parallel()
	b := newBucket(t)
	n := b.serving(1)
	n.gateway.Intercept(seaweedfs.Away)
	oldest, revision := slices.Max(n.transactions()), n.put(oneKey, "kept", 0)
	until(t, func() error {
		if revision = n.put(oneKey, "kept", revision); slices.Contains(n.transactions(), oldest) {
			time.Sleep(time.Second / 2)
			return errors.New("all transactions stay")
		}
		return nil
	})
	n.gateway.Intercept(nil)
	b.await(1, oneKey, "kept")
}

// A machine that is rolled back with its memory looks like one that stood still while another wrote.
func TestSQLiteRunningNodeFallsBehind(t *testing.T) {
	t.Parallel()
	b := newBucket(t)
	n := b.serving(1)
	n.put(oneKey, "earlier", 0)
	b.await(1, oneKey, "earlier")
	n.whileStopped(func() {
		later, from := b.serving(1), b.state(1).Position
		revision := later.put(otherKey, "later", 0)
		until(t, func() error {
			if revision = later.put(otherKey, "later", revision); b.state(1).Position < from+20 {
				return errors.New("the replica is not far ahead")
			}
			return later.program.Stop()
		})
	})
	n.awaitLog("has later transactions", 1)
}

// A disk with a volatile cache loses confirmed writes with its power. SQLite then ends the log before them, and finds nothing wrong.
func TestSQLiteLogLacksReplicatedWrites(t *testing.T) {
	t.Parallel()
	b := newBucket(t)
	n := b.serving(1)
	first := n.put(oneKey, "earlier", 0)
	log := filepath.Join(n.data(), demo.UID+"-1", "kine.db-wal")
	earlier, err := os.ReadFile(log)
	must(t, err)
	last := n.put(oneKey, "later", first)
	b.await(1, oneKey, "later")
	n.kill()
	must(t, os.WriteFile(log, earlier, 0o600))
	n.start(n.db)
	n.restartKilled()
	n.want(oneKey, "later")
	if n.wantCompacted(last); b.state(1).Restored.IsZero() {
		t.Error("the worker cannot tell")
	}
}

// A disk without room for a copy is a reason to replace the machine, whose last writes are then only in its file.
func TestSQLiteClosingNeedsNoRoom(t *testing.T) {
	t.Parallel()
	for name, kill := range map[string]struct {
		object string
		stored bool
	}{
		"not killed":                 {},
		"killed before the snapshot": {"/0009/", false},
		"killed after the snapshot":  {"/0009/", true},
		"killed before final":        {"/final", false},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			b := newBucket(t)
			n := b.serving(1)
			must(t, n.program.Stop())
			last := slices.Max(n.transactions())
			_, id, err := ltx.ParseFilename(filepath.Base(last))
			must(t, errors.Join(err, os.Mkdir(filepath.Join(filepath.Dir(last), ltx.FormatFilename(id+1, id+1)+".tmp"), 0o700))) // in the way of the copy
			n.serving(n.db).put(oneKey, "kept", 0)
			n.awaitLog("changes stay on this machine", 1)
			if kill.object == "" {
				must(t, b.Close(t.Context(), 1))
			} else {
				n.killAtUpload(kill.object, kill.stored, func() { must(t, b.Close(t.Context(), 1)) })
			}
			b.awaitFinal(1)
			must(t, b.has(1, oneKey, "kept"))
		})
	}
}

// killAtUpload restarts the node when cause has made it upload an object, which gets no answer.
func (n *node) killAtUpload(object string, stored bool, cause func()) {
	var sent atomic.Bool
	n.gateway.Intercept(func(w http.ResponseWriter, r *http.Request, pass http.Handler) {
		if r.Method != http.MethodPut || !strings.Contains(r.URL.Path, object) {
			pass.ServeHTTP(w, r)
			return
		}
		if stored {
			pass.ServeHTTP(httptest.NewRecorder(), r)
		}
		sent.Store(true)
		seaweedfs.Cut()
	})
	cause()
	until(n.t, func() error {
		if !sent.Load() {
			return fmt.Errorf("the node does not upload %s", object)
		}
		return nil
	})
	n.kill()
	n.gateway.Intercept(nil)
	n.start(n.db)
}

// The write-ahead log reuses its room, so a disk that fills up goes on confirming writes.
func TestSQLiteClosingAfterTheDiskHasFilled(t *testing.T) {
	t.Parallel()
	b := newBucket(t)
	n := b.serving(1)
	n.whileStopped(func() {
		last := slices.Max(n.transactions())
		_, id, err := ltx.ParseFilename(filepath.Base(last))
		must(t, errors.Join(err, os.Mkdir(filepath.Join(filepath.Dir(last), ltx.FormatFilename(id+2, id+2)+".tmp"), 0o700))) // the next may have begun
	})
	n.awaitLog("cannot read changes", 1)
	n.put(oneKey, "kept", 0)
	must(t, b.Close(t.Context(), 1))
	b.awaitFinal(1)
	must(t, b.has(1, oneKey, "kept"))
}

// The snapshot after a long outage stands for the daily one.
func TestSQLiteDamagedFileLeavesTheReplicaSound(t *testing.T) {
	t.Parallel()
	const pageSize = 4096
	b := newBucket(t, cluster.StoredKey{Key: otherKey, Value: make([]byte, 100*pageSize), Created: 2, Modified: 2})
	n := b.serving(1)
	revision := n.put(oneKey, "kept", 0)
	b.await(1, oneKey, "kept")
	until(t, func() error {
		if len(b.objects(b.folder(1)+"0009/")) == 0 {
			return errors.New("the first snapshot is missing")
		}
		return nil
	})
	n.gateway.Intercept(seaweedfs.Away)
	file, err := os.OpenFile(filepath.Join(n.data(), demo.UID+"-1", "kine.db"), os.O_WRONLY, 0)
	must(t, err)
	_, err = file.WriteAt(make([]byte, pageSize), 50*pageSize)
	must(t, errors.Join(err, file.Close()))
	oldest := slices.Max(n.transactions())
	until(t, func() error {
		if revision = n.put(oneKey, "kept", revision); slices.Contains(n.transactions(), oldest) {
			time.Sleep(time.Second / 2)
			return errors.New("all transactions stay")
		}
		return nil
	})
	n.gateway.Intercept(nil)
	n.awaitLog("gets no snapshot", 1)
	n.restartKilled()
	n.want(oneKey, "kept")
	n.put(lateKey, "late", 0)
	b.await(1, lateKey, "late")
}

func TestSQLiteKeepsUpWithASlowBucket(t *testing.T) {
	t.Parallel()
	b := newBucket(t)
	n := b.serving(1)
	revision := n.put(oneKey, "kept", 0)
	b.await(1, oneKey, "kept")
	n.gateway.Intercept(func(w http.ResponseWriter, r *http.Request, pass http.Handler) {
		if r.Method == http.MethodPut {
			time.Sleep(2 * time.Second) // more than the longest interval in which the node reads its writes
		}
		pass.ServeHTTP(w, r)
	})
	from := b.state(1).Position
	until(t, func() error {
		revision = n.put(oneKey, "kept", revision)
		uploaded := b.state(1).Position
		_, read, err := ltx.ParseFilename(filepath.Base(slices.Max(n.transactions())))
		if err == nil && (uploaded < from+8 || uint64(read) > uploaded+2) {
			return fmt.Errorf("the node has transaction %d, and the replica %d", read, uploaded)
		}
		return err
	})
	if log := n.log(); strings.Contains(log, "uploading the whole database") {
		t.Errorf("only a snapshot has ended the backlog:\n%s", log)
	}
}
