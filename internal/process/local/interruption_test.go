package local

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/google/go-cmp/cmp"
)

// leaveHalfWritten leaves what a kill during replaceFile does. It is longer than the file that a test writes next.
func leaveHalfWritten(t *testing.T, name string) {
	t.Helper()
	must(t, os.MkdirAll(filepath.Dir(name), 0o700))
	must(t, os.WriteFile(name+".tmp", []byte(strings.Repeat("half", 1<<12)), 0o700))
}

// wantFiles compares the names and contents of the files in a folder.
func wantFiles(t *testing.T, dir string, want map[string]string) {
	t.Helper()
	entries, err := os.ReadDir(dir)
	must(t, err)
	got := map[string]string{}
	for _, e := range entries {
		body, err := os.ReadFile(filepath.Join(dir, e.Name()))
		must(t, err)
		got[e.Name()] = string(body)
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Error(diff)
	}
}

func TestInterruptedDownloadIsRepeatedOnce(t *testing.T) {
	t.Setenv("PATH", t.TempDir())
	f, archive := Folder(t.TempDir()), temporalArchive(t)
	var limit, requests atomic.Int64
	mirror := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		requests.Add(1)
		w.Header().Set("Content-Length", strconv.Itoa(len(archive)))
		_, _ = w.Write(archive[:limit.Load()])
	}))
	defer mirror.Close()
	from := Source{Mirror: mirror.URL, SHA256: fmt.Sprintf("%x", sha256.Sum256(archive))}
	program := "temporal-" + from.SHA256[:12]
	killed := errors.New("killed before the configuration is saved")
	up := func() error {
		_, err := f.Up(t.Context(), false, func(*Config) (*Config, error) {
			if _, err := f.FindTemporal(t.Context(), "", from, io.Discard); err != nil {
				return nil, err
			}
			return nil, killed
		})
		return err
	}

	for _, sent := range []int{0, len(archive) / 2, len(archive) - 1} {
		limit.Store(int64(sent))
		if err := up(); err == nil || !strings.Contains(err.Error(), io.ErrUnexpectedEOF.Error()) {
			t.Errorf("a connection that ends after %d bytes: %v", sent, err)
		}
		wantFiles(t, f.path("bin"), map[string]string{})
	}

	leaveHalfWritten(t, f.path("bin", program))
	limit.Store(int64(len(archive)))
	requests.Store(0)
	var all sync.WaitGroup
	for range 4 {
		all.Go(func() {
			if err := up(); !errors.Is(err, killed) {
				t.Error(err)
			}
		})
	}
	all.Wait()
	wantFiles(t, f.path("bin"), map[string]string{program: "temporal"})
	if requests.Load() != 1 {
		t.Errorf("%d downloads", requests.Load())
	}
}

func TestInterruptedCheckKeepsTheCopyOfTemporal(t *testing.T) {
	f := Folder(t.TempDir())
	self, err := os.Executable()
	must(t, err)
	kept, err := f.keep(t.Context(), self)
	must(t, err)
	ctx, ctrlC := context.WithCancel(t.Context())
	ctrlC()
	if _, err := f.keep(ctx, self); !errors.Is(err, context.Canceled) {
		t.Errorf("got %v, want the interruption", err)
	}
	if _, err := os.Stat(kept); err != nil {
		t.Errorf("the program that may have created the database is gone: %v", err)
	}
}

func TestHalfWrittenConfigurationIsNotRead(t *testing.T) {
	f := Folder(t.TempDir())
	var saved *Config
	for _, next := range []*Config{{Port: 1}, {Port: 2}, nil} {
		leaveHalfWritten(t, f.ConfigFile())
		if got, err := f.Config(); err != nil || !cmp.Equal(got, saved) {
			t.Errorf("got %+v, %v, want %+v", got, err, saved)
		}
		if saved = next; next != nil {
			must(t, f.save(next))
			if entries, err := os.ReadDir(string(f)); err != nil || len(entries) != 1 {
				t.Errorf("the folder has %v, %v", entries, err)
			}
		}
	}
}

func TestUnitOfAnInterruptedUpIsKnown(t *testing.T) {
	path := t.TempDir()
	t.Setenv("HOME", t.TempDir())
	t.Setenv("XDG_CONFIG_HOME", "")
	t.Setenv("PATH", path)
	// The failure ends apply just after the unit is written. Without the revert of Up, that leaves what a kill does.
	must(t, os.WriteFile(filepath.Join(path, "systemctl"), []byte("#!/bin/sh\n[ \"$2\" != enable ]\n"), 0o700))
	f, c := Folder(t.TempDir()), &Config{Service: true}
	name, err := unitFile()
	must(t, err)
	leaveHalfWritten(t, name)
	if _, err := f.apply(t.Context(), nil, c, false); err == nil {
		t.Fatal("apply has not ended at systemctl enable")
	}
	wantFiles(t, filepath.Dir(name), map[string]string{Unit: service{f}.unit(c)})

	// This is ichor up --service=false, up to the start of the supervisor.
	if _, err := f.Up(t.Context(), false, func(*Config) (*Config, error) { return &Config{Ichor: f.path("missing")}, nil }); err == nil {
		t.Fatal("a missing program was started")
	}
	wantFiles(t, filepath.Dir(name), map[string]string{})
}
