//go:build systems

package main

import (
	"context"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/ichor-project/ichor/testsuite/proc"
	"github.com/ichor-project/ichor/testsuite/stack"
)

// TestKilledTestLeavesNoProcess kills the test of a demonstration and requires that all processes of its system end.
func TestKilledTestLeavesNoProcess(t *testing.T) {
	t.Parallel()
	stack.TakeSlot(t) // for the other test, which must not wait for one
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	// The other test has all files below this folder, by which its processes are found.
	dir := t.TempDir()
	t.Cleanup(func() {
		for pid := range processes(t, dir) {
			if err := syscall.Kill(pid, syscall.SIGKILL); err != nil {
				t.Errorf("kill %d: %v", pid, err)
			}
		}
	})
	killed, err := proc.Start(proc.Spec{
		Name: "the test to be killed", Path: self, Args: []string{"-test.run=^TestDemoAutoscale$"},
		Env: append(os.Environ(), "TMPDIR="+dir, "ICHOR_TEST_SYSTEMS=1000"), Log: filepath.Join(dir, "test.log"),
	})
	if err != nil {
		t.Fatal(err)
	}
	// The last processes to start; by then the command and its server have the same name.
	ctx, cancel := context.WithTimeout(t.Context(), stack.Patience)
	defer cancel()
	if err := killed.WaitReady(ctx, 500*time.Millisecond, func(context.Context) error {
		names := slices.Sorted(maps.Values(processes(t, dir)))
		for _, want := range []string{
			"cluster-autoscaler", "devcloud", "ichor-demo", "ichor-grpcprovider", "ichor-worker", "kine", "kube-apiserver", "temporal-kept",
		} {
			if !slices.Contains(names, want) {
				return fmt.Errorf("no %s among %q", want, names)
			}
		}
		return nil
	}); err != nil {
		t.Fatal(err)
	}
	t.Logf("%q run", slices.Sorted(maps.Values(processes(t, dir))))
	if err := killed.Signal(syscall.SIGKILL); err != nil { // and not to its group
		t.Fatal(err)
	}
	ctx, cancel = context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	for left := processes(t, dir); len(left) > 0; left = processes(t, dir) {
		if ctx.Err() != nil {
			t.Fatalf("left running: %v", left)
		}
		time.Sleep(10 * time.Millisecond)
	}
}

// processes are the names of the running processes that have their working folder, their output or an argument below a
// folder.
func processes(t *testing.T, dir string) map[int]string {
	t.Helper()
	entries, err := os.ReadDir("/proc")
	if err != nil {
		t.Fatal(err)
	}
	found := map[int]string{}
	for _, e := range entries {
		pid, err := strconv.Atoi(e.Name())
		if err != nil || pid == os.Getpid() {
			continue
		}
		// The process has ended if this cannot be read.
		exe, err := os.Readlink(filepath.Join("/proc", e.Name(), "exe"))
		if err != nil {
			continue
		}
		about := make([]string, 0, 5)
		for _, file := range []string{"cmdline", "environ"} {
			b, _ := os.ReadFile(filepath.Join("/proc", e.Name(), file))
			about = append(about, string(b))
		}
		for _, link := range []string{"cwd", "fd/1", "fd/2"} {
			to, _ := os.Readlink(filepath.Join("/proc", e.Name(), link))
			about = append(about, to)
		}
		if strings.Contains(strings.Join(about, "\n"), dir) {
			found[pid] = filepath.Base(exe)
		}
	}
	return found
}
