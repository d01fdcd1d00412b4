//go:build systems

// Package snapshots tests backups and restores with the real programs of etcd: that of the Talos in virtual machines, and that of the
// newest Talos. It needs no machine.
package snapshots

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
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/ichor-project/ichor/internal/clients/etcd"
)

// quota is that of each server, in bytes.
const quota = 2 << 20

// Folders of the programs.
var (
	older  = filepath.Join("..", "..", "..", "bin", "tools")
	newest = filepath.Join(older, "newest")
)

// files reads snapshots with the programs in a folder.
func files(t *testing.T, programs string) etcd.Files {
	t.Helper()
	programs, err := filepath.Abs(programs)
	if err == nil {
		_, err = os.Stat(filepath.Join(programs, "etcdutl"))
	}
	if err != nil {
		t.Fatalf("make real-talos builds what is missing: %v", err)
	}
	return etcd.Files{Programs: programs}
}

// server is an etcd with one member. It listens on sockets in its folder.
type server struct {
	t             *testing.T
	dir, programs string
	stop          func()
}

// member are the flags that a restore and a start share.
var member = []string{
	"--data-dir", "data", "--name", "demo-cp-a", "--initial-cluster", "demo-cp-a=unix://peer:1", "--initial-advertise-peer-urls", "unix://peer:1",
}

// start starts an etcd: an empty one, or as a restore does it from a snapshot.
func start(t *testing.T, programs string, from func(io.Writer) error) *server {
	t.Helper()
	dir, err := os.MkdirTemp("", "etcd") //nolint:usetesting // the path of a socket must be short
	must(t, err)
	t.Cleanup(func() { must(t, os.RemoveAll(dir)) })
	f := files(t, programs)
	s := &server{t: t, dir: dir, programs: f.Programs}
	if from != nil {
		must(t, f.Raise(t.Context(), from, func(r io.Reader) error {
			body, err := io.ReadAll(r)
			return errors.Join(err, os.WriteFile(filepath.Join(dir, "snapshot"), body, 0o600))
		}))
		for _, args := range [][]string{{"snapshot", "status", "snapshot"}, append([]string{"snapshot", "restore", "snapshot"}, member...)} { // as Talos
			if out, err := s.command("etcdutl", args...).CombinedOutput(); err != nil {
				t.Fatalf("etcdutl %v: %v\n%s", args, err, out)
			}
		}
	}
	cmd := s.command("etcd", append([]string{
		"--listen-client-urls", "unix://client:1", "--advertise-client-urls", "unix://client:1", "--listen-peer-urls", "unix://peer:1",
		"--quota-backend-bytes", strconv.Itoa(quota), "--unsafe-no-fsync", "--heartbeat-interval", "10", "--election-timeout", "100",
	}, member...)...)
	must(t, cmd.Start())
	s.stop = func() { _, _ = cmd.Process.Kill(), cmd.Wait() } // it may have ended
	t.Cleanup(s.stop)
	s.until("it has a leader, and has noted its version in the data", func() bool {
		out, err := s.call("maintenance/status", nil)
		return err == nil && out.Leader != "" && strings.HasPrefix(out.Version, strings.TrimSuffix(cmp.Or(out.StorageVersion, "none"), "0"))
	})
	return s
}

func (s *server) command(program string, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(s.t.Context(), filepath.Join(s.programs, program), args...)
	cmd.Dir = s.dir
	return cmd
}

func (s *server) until(what string, holds func() bool) {
	s.t.Helper()
	for end := time.Now().Add(5 * time.Minute); !holds(); time.Sleep(20 * time.Millisecond) {
		if time.Now().After(end) {
			s.t.Fatalf("waited in vain until %s", what)
		}
	}
}

// answer has the fields of etcd's answers that tests read.
type answer struct {
	Header struct {
		Revision int64 `json:",string"`
	}
	Leader, Version, StorageVersion string

	Kvs    []struct{ Key, Value []byte }
	Alarms []struct{ Alarm string }
}

type object = map[string]any

// post sends a request to etcd's gateway for JSON.
func (s *server) post(path string, request object) (io.ReadCloser, error) {
	client := http.Client{Transport: &http.Transport{DisableKeepAlives: true, DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, "unix", filepath.Join(s.dir, "client:1"))
	}}}
	body := []byte("{}")
	if request != nil {
		var err error
		body, err = json.Marshal(request)
		must(s.t, err)
	}
	req, err := http.NewRequestWithContext(s.t.Context(), http.MethodPost, "http://etcd/v3/"+path, bytes.NewReader(body))
	must(s.t, err)
	resp, err := client.Do(req)
	if err != nil {
		return nil, err
	}
	if resp.StatusCode != http.StatusOK {
		text, err := io.ReadAll(resp.Body)
		return nil, errors.Join(fmt.Errorf("%s: %s", resp.Status, text), err, resp.Body.Close())
	}
	return resp.Body, nil
}

func (s *server) call(path string, request object) (out answer, err error) {
	body, err := s.post(path, request)
	if err != nil {
		return out, err
	}
	err = json.NewDecoder(body).Decode(&out)
	return out, errors.Join(err, body.Close())
}

func (s *server) must(path string, request object) answer {
	s.t.Helper()
	out, err := s.call(path, request)
	must(s.t, err)
	return out
}

// put writes a key, and returns the revision.
func (s *server) put(key, value string) int64 {
	s.t.Helper()
	return s.must("kv/put", object{"key": []byte(key), "value": []byte(value)}).Header.Revision
}

// snapshot takes a snapshot and stops the server.
func (s *server) snapshot() func(io.Writer) error {
	s.t.Helper()
	defer s.stop()
	body, err := s.post("maintenance/snapshot", nil)
	must(s.t, err)
	defer body.Close()
	var all []byte
	for stream := json.NewDecoder(body); stream.More(); {
		var message struct{ Result struct{ Blob []byte } }
		must(s.t, stream.Decode(&message))
		all = append(all, message.Result.Blob...)
	}
	return func(w io.Writer) error {
		_, err := w.Write(all)
		return err
	}
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
