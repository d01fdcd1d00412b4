package snapshots

import (
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"runtime/debug"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"go.etcd.io/bbolt"
	"google.golang.org/protobuf/encoding/protowire"

	"github.com/ichor-project/ichor/internal/cluster"
	"github.com/ichor-project/ichor/internal/secrets/store"
)

// BenchmarkSizes does with a snapshot what a worker does: it stores and checks a backup, tests it by a real etcd, and reads it
// twice for a restore. The store is a folder, and the node is left out.
//
// own-MiB is the most that this process has had in memory and in /dev/shm, and etcd-MiB what the programs of etcd have had beside
// the pages of their files, which the kernel can take back.
func BenchmarkSizes(b *testing.B) {
	for _, megabytes := range []int{200, 2000} {
		ctx, dir := b.Context(), b.TempDir()
		snapshot := grown(b, filepath.Join(dir, "snapshot"), megabytes*1e6)
		st, err := store.Create(ctx, store.Options{URL: "file://" + filepath.Join(dir, "store")})
		must(b, err)
		f := files(b, newest)
		var backup cluster.StoredBackup
		var seen cluster.EtcdSnapshot
		read := func(w io.Writer) error { return st.ReadBackup(ctx, backup, w) }
		check := func() (err error) {
			seen, err = f.Check(ctx, read)
			return err
		}
		measure(b, fmt.Sprintf("%dMB/backup", megabytes), func() (err error) {
			backup, err = st.EnsureBackup(ctx, cluster.Ref{Name: "demo", UID: "u1"}, "asked", func(w io.Writer) error {
				_, err := io.Copy(w, snapshot)
				return err
			})
			return errors.Join(err, check())
		})
		measure(b, fmt.Sprintf("%dMB/weekly-test", megabytes), func() error { return f.Start(ctx, seen.Storage, read) })
		measure(b, fmt.Sprintf("%dMB/restore", megabytes), func() error {
			return errors.Join(check(), f.Raise(ctx, read, func(r io.Reader) error {
				_, err := io.Copy(io.Discard, r)
				return err
			}))
		})
		must(b, errors.Join(snapshot.Close(), st.Close(), os.RemoveAll(dir)))
	}
}

// grown returns the snapshot of a real etcd, grown to a size by objects of 3 KiB and some of 250 KiB. A quarter of each is random.
func grown(b *testing.B, path string, size int) *os.File {
	b.Helper()
	file, err := os.Create(path)
	must(b, err)
	must(b, start(b, newest, nil).snapshot()(file))
	db, err := bbolt.Open(path, 0o600, &bbolt.Options{NoSync: true, NoFreelistSync: true})
	must(b, err)
	random, revision, have := rand.NewChaCha8([32]byte{}), uint64(1), int64(0)
	for have < int64(size) {
		must(b, db.Update(func(tx *bbolt.Tx) error {
			keys := tx.Bucket([]byte("key"))
			keys.FillPercent = 0.9 // as etcd
			for n := range 400 {
				revision++
				value := make([]byte, 3<<10)
				if n == 0 {
					value = make([]byte, 250<<10)
				}
				_, _ = random.Read(value[:len(value)/4]) // never fails
				kv := protowire.AppendString(protowire.AppendTag(nil, 1, protowire.BytesType), fmt.Sprintf("/registry/pods/default/web-%d", revision))
				for i, n := range []uint64{revision, revision, 1} {
					kv = protowire.AppendVarint(protowire.AppendTag(kv, protowire.Number(2+i), protowire.VarintType), n)
				}
				key := binary.BigEndian.AppendUint64(append(binary.BigEndian.AppendUint64(nil, revision), '_'), 0)
				if err := keys.Put(key, protowire.AppendBytes(protowire.AppendTag(kv, 5, protowire.BytesType), value)); err != nil {
					return err
				}
			}
			return nil
		}))
		must(b, db.View(func(tx *bbolt.Tx) error {
			have = tx.Size()
			return nil
		}))
	}
	must(b, errors.Join(db.Close(), file.Truncate(have)))
	sum := sha256.New()
	_, err = io.Copy(sum, io.NewSectionReader(file, 0, have))
	must(b, err)
	_, err = file.WriteAt(sum.Sum(nil), have)
	must(b, err)
	_, err = file.Seek(0, io.SeekStart)
	must(b, err)
	return file
}

// measure runs a step once, and reports its time and memory.
func measure(b *testing.B, name string, step func() error) {
	b.Helper()
	b.Run(name, func(b *testing.B) {
		if b.N > 1 {
			b.Fatal("run it by: make bench-backup")
		}
		debug.FreeOSMemory()
		shared, spent := sharedMemory(b), processorTime(b)
		b.ResetTimer()
		ended := make(chan error, 1)
		go func() { ended <- step() }()
		var own, children int64
		for {
			select {
			case err := <-ended:
				must(b, err)
				b.ReportMetric(0, "ns/op")
				b.ReportMetric(b.Elapsed().Seconds(), "s")
				b.ReportMetric((processorTime(b) - spent).Seconds(), "processor-s")
				b.ReportMetric(float64(own>>20), "own-MiB")
				b.ReportMetric(float64(children>>20), "etcd-MiB")
				return
			case <-time.After(200 * time.Millisecond):
			}
			own = max(own, memoryOf("self", "VmRSS:")+max(0, sharedMemory(b)-shared))
			lists, _ := filepath.Glob("/proc/self/task/*/children") // the pattern is right
			for _, list := range lists {
				pids, _ := os.ReadFile(list) // the thread may have ended
				for pid := range strings.FieldsSeq(string(pids)) {
					children = max(children, memoryOf(pid, "RssAnon:"))
				}
			}
		}
	})
}

// memoryOf reads a number of bytes in the status of a process; 0 if that has ended.
func memoryOf(pid, field string) int64 {
	status, _ := os.ReadFile("/proc/" + pid + "/status")
	_, rest, _ := strings.Cut(string(status), field)
	number, _, _ := strings.Cut(strings.TrimSpace(rest), " ")
	kib, _ := strconv.ParseInt(number, 10, 64)
	return kib << 10
}

// sharedMemory is how many bytes are in /dev/shm.
func sharedMemory(b *testing.B) int64 {
	b.Helper()
	var s syscall.Statfs_t
	must(b, syscall.Statfs("/dev/shm", &s))
	return int64(s.Blocks-s.Bfree) * int64(s.Bsize) //nolint:unconvert // 32 bits on macOS
}

// processorTime is that of this process and of its children that have ended.
func processorTime(b *testing.B) (sum time.Duration) {
	b.Helper()
	for _, who := range []int{syscall.RUSAGE_SELF, syscall.RUSAGE_CHILDREN} {
		var u syscall.Rusage
		must(b, syscall.Getrusage(who, &u))
		sum += time.Duration(u.Utime.Nano() + u.Stime.Nano())
	}
	return sum
}
