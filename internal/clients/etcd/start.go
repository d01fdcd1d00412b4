package etcd

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"github.com/blang/semver/v4"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
)

const (
	opStart = "start an etcd from a backup"
	// startTimeout limits the start of an etcd, with a second more for each startRate bytes. With 100 MiB of data it takes a second or two.
	startTimeout = 5 * time.Minute
	startRate    = 5 << 20
	// Sockets of the etcd, below its folder. Only this user can connect to them. etcd wants a port, also here.
	clientSocket, peerSocket = "client:1", "peer:1"
	// logSize is for etcd's write-ahead log, of which it reserves segments of 64 MB.
	logSize    = 256 << 20
	memberName = "test"
)

// ErrNoProgram says that there is no program of etcd.
var ErrNoProgram = errors.New("the programs etcd and etcdutl were not found")

// starting has room for the one etcd that this process starts at a time: each needs memory for all keys.
var starting = make(chan struct{}, 1)

var errBusy = errors.New("another test runs")

// Start is Check, and gives its result to due. If that returns true, it restores the snapshot as Talos does it, starts an etcd with
// the result, and requires that it has all keys and takes a write. The snapshot is read again, and due is called again, after a wait for
// another test or when memory lacks room. Errors: Invalid when etcd refuses the snapshot; NotFound when the programs are missing
// (ErrNoProgram) or older than the data; those of Check and of due.
func (f Files) Start(ctx context.Context, write func(io.Writer) error, due func(cluster.EtcdSnapshot) (bool, error)) error {
	locked := false
	defer func() {
		if locked {
			<-starting
		}
	}()
	test := func(dir string, file *os.File, has contents) error {
		if yes, err := due(has.EtcdSnapshot); err != nil || !yes {
			return err
		}
		if !locked {
			select {
			case starting <- struct{}{}:
				locked = true
			default:
				return errBusy
			}
		}
		return f.start(ctx, dir, file, has)
	}
	err := f.with(ctx, write, test)
	if errors.Is(err, errBusy) { // it waits without its database, which would take the room of the running test
		select {
		case starting <- struct{}{}:
			locked = true
			err = f.with(ctx, write, test)
		case <-ctx.Done():
		}
	}
	return cmp.Or(ctx.Err(), err) // programs that were stopped have refused nothing
}

// start tests the database in a file, below a folder.
func (f Files) start(ctx context.Context, parent string, file *os.File, has contents) error {
	server, err := f.program("etcd")
	if err != nil {
		return err
	}
	restorer, err := f.program("etcdutl")
	if err != nil {
		return err
	}
	if err := reads(ctx, server, has.Storage); err != nil {
		return err
	}
	sweep(memory)
	sweep(f.disk())
	dir, err := os.MkdirTemp(parent, prefix+"*") // mode 0700
	if err != nil {
		return fault.Wrap(fault.Unavailable, opStart, err)
	}
	defer func() { _ = os.RemoveAll(dir) }() // sweep deletes what stays
	size, err := save(ctx, file, has, filepath.Join(dir, "snapshot"))
	if err != nil {
		return err
	}
	if room(dir) < size+logSize { // the programs would fail as if the snapshot were the cause
		return syscall.ENOSPC
	}
	ctx, cancel := context.WithTimeout(ctx, startTimeout+time.Duration(size/startRate)*time.Second)
	defer cancel()
	if err := restore(ctx, dir, restorer); err != nil {
		return err
	}
	return serve(ctx, dir, server, has.Keys)
}

// reads returns an error (NotFound) if an etcd is older than the data of a storage version, which it would refuse.
//
// Source: unsafeValidate in server/storage/schema of etcd 3.6.
func reads(ctx context.Context, server, storage string) error {
	data, err := semver.ParseTolerant(storage)
	if err != nil {
		return nil //nolint:nilerr // etcd before 3.6 writes none
	}
	own, err := versionOf(ctx, server)
	if err != nil {
		return fault.New(fault.Unavailable, opStart, "%s does not tell its version: %v", server, err)
	}
	if (semver.Version{Major: own.Major, Minor: own.Minor, Patch: data.Patch}).LT(data) {
		return fault.New(fault.NotFound, opStart, "%s is version %s, and the data needs %d.%d; update the workers, or the etcd beside them",
			server, own, data.Major, data.Minor)
	}
	return nil
}

// versionOf asks an etcd for its version.
//
// Vendor text: it prints "etcd Version: 3.6.14" and further lines, in no other format.
func versionOf(ctx context.Context, server string) (semver.Version, error) {
	ctx, cancel := context.WithTimeout(ctx, startTimeout)
	defer cancel()
	out, err := command(ctx, "", server, "--version").Output()
	if err != nil {
		return semver.Version{}, err
	}
	var version string
	if _, err := fmt.Sscanf(string(out), "etcd Version: %s", &version); err != nil {
		return semver.Version{}, err
	}
	return semver.ParseTolerant(version)
}

// restore makes the data of an etcd from the database in a folder, and deletes that. The database has no checksum: that of the
// backup was verified, and computing and verifying another would take a third of the test's time.
func restore(ctx context.Context, dir, restorer string) error {
	peer := "unix://" + peerSocket
	if out, err := command(ctx, dir, restorer, "snapshot", "restore", "snapshot", "--skip-hash-check", "--data-dir", "data", "--name", memberName,
		"--initial-cluster", memberName+"="+peer, "--initial-advertise-peer-urls", peer).CombinedOutput(); err != nil {
		return fault.New(fault.Invalid, opStart, "etcdutl does not restore it: %v: %s", err, lastLine(out))
	}
	return fault.Wrap(fault.Unavailable, opStart, os.Remove(filepath.Join(dir, "snapshot")))
}

// program finds a program of etcd.
func (f Files) program(name string) (string, error) {
	folders := []string{f.Programs}
	if f.Programs == "" {
		folders = nil
		if self, err := os.Executable(); err == nil {
			folders = []string{filepath.Dir(self)}
		}
		folders = append(folders, filepath.SplitList(os.Getenv("PATH"))...)
	}
	for _, dir := range folders {
		path := filepath.Join(dir, name)
		if info, err := os.Stat(path); err == nil && !info.IsDir() && info.Mode()&0o111 != 0 {
			return path, nil
		}
	}
	return "", fault.Wrap(fault.NotFound, opStart, ErrNoProgram)
}

// save writes the database for a restore to a path, and returns its size. It closes the original, which makes room.
func save(ctx context.Context, from *os.File, has contents, path string) (int64, error) {
	file, err := os.OpenFile(path, os.O_CREATE|os.O_EXCL|os.O_RDWR, 0o600)
	if err != nil {
		return 0, fault.Wrap(fault.Unavailable, opStart, err)
	}
	err = rewrite(ctx, from, has, file)
	size, unknown := file.Seek(0, io.SeekEnd)
	return size, cmp.Or(err, fault.Wrap(fault.Unavailable, opStart, errors.Join(unknown, file.Close(), from.Close())))
}

// command runs in a folder, without the settings of this process, which may be meant for another etcd.
func command(ctx context.Context, dir, path string, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, path, args...) //nolint:gosec // the worker's settings name the program
	cmd.Dir, cmd.Env, cmd.WaitDelay = dir, []string{"PATH=" + os.Getenv("PATH"), "HOME=" + dir}, 10*time.Second
	return cmd
}

// serve starts an etcd with the restored data, compares the number of its keys, and writes one.
func serve(ctx context.Context, dir, server string, keys int) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	peer, client := "unix://"+peerSocket, "unix://"+clientSocket
	cmd := command(ctx, dir, server, "--data-dir", "data", "--name", memberName, "--log-level", "warn",
		"--quota-backend-bytes", "-1", // none, since that of the cluster is not known
		"--listen-client-urls", client, "--advertise-client-urls", client,
		"--listen-peer-urls", peer, "--initial-advertise-peer-urls", peer, "--initial-cluster", memberName+"="+peer)
	var log bytes.Buffer
	cmd.Stdout, cmd.Stderr = &log, &log
	if err := cmd.Start(); err != nil {
		return fault.Wrap(fault.Unavailable, opStart, err)
	}
	ended := make(chan error, 1)
	go func() { ended <- cmd.Wait() }()
	var last error // of a request
	for {
		select {
		case err := <-ended:
			if ctx.Err() != nil {
				return fault.New(fault.Invalid, opStart, "etcd did not serve in time: %v: %s", last, lastLine(log.Bytes()))
			}
			return fault.New(fault.Invalid, opStart, "etcd ended: %v: %s", err, lastLine(log.Bytes()))
		case <-time.After(100 * time.Millisecond):
		}
		// It counts only when it has a leader: all keys but the one that is written, which is a zero byte.
		have, err := ask(ctx, dir, "range", `{"key":"AQ==","range_end":"AA==","count_only":true}`)
		if err == nil {
			_, err = ask(ctx, dir, "put", `{"key":"AA=="}`)
		}
		if err != nil { // also a slow disk makes it refuse, for a while
			if ctx.Err() == nil {
				last = err
			}
			continue
		}
		cancel()
		<-ended //nolint:errcheck // etcd was stopped, and says so
		if have != keys {
			return fault.New(fault.Invalid, opStart, "etcd has %d keys, and the backup %d", have, keys)
		}
		return nil
	}
}

// ask sends a request about keys to the etcd in a folder, and returns the number of keys in its answer.
func ask(ctx context.Context, dir, method, body string) (int, error) {
	client := http.Client{Transport: &http.Transport{DisableKeepAlives: true, DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, "unix", filepath.Join(dir, clientSocket))
	}}}
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, "http://etcd/v3/kv/"+method, strings.NewReader(body))
	if err != nil {
		return 0, err
	}
	resp, err := client.Do(req)
	if err != nil {
		return 0, err
	}
	defer resp.Body.Close()
	var out struct {
		Count   int    `json:"count,string"`
		Message string `json:"message"`
	}
	err = json.NewDecoder(io.LimitReader(resp.Body, 1<<20)).Decode(&out)
	if resp.StatusCode != http.StatusOK {
		return 0, fmt.Errorf("etcd answered %s: %s", resp.Status, out.Message)
	}
	return out.Count, err
}

// lastLine is the last line of a log, shortened.
func lastLine(log []byte) string {
	lines := strings.Split(strings.TrimSpace(string(log)), "\n")
	return fmt.Sprintf("%.500s", lines[len(lines)-1])
}
