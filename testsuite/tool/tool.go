// Package tool gets the programs of bin/tools for tests, so that go test needs no make before it.
package tool

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"
)

// Need has make fetch or build the pinned program at a path ROOT/bin/tools/NAME, unless it is there. Packages may call it at the same time.
func Need(t testing.TB, program string) {
	t.Helper()
	if err := get(t.Context(), program); err != nil {
		t.Fatalf("%v\nGet it with: make bin/tools/%s", err, filepath.Base(program))
	}
}

func get(ctx context.Context, program string) error {
	dir, name := filepath.Split(program)
	if err := os.MkdirAll(dir, 0o750); err != nil {
		return err
	}
	lock, err := os.OpenFile(filepath.Join(dir, "."+name+".lock"), os.O_RDONLY|os.O_CREATE, 0o600)
	if err != nil {
		return err
	}
	defer func() { _ = lock.Close() }() // it is empty
	// The lock comes first, since a program exists before it is complete.
	if err := syscall.Flock(int(lock.Fd()), syscall.LOCK_EX); err != nil {
		return err
	}
	if _, err := os.Stat(program); !errors.Is(err, os.ErrNotExist) {
		return err
	}
	// With the flags of this go test, the dependencies that it has compiled are not compiled again.
	cmd := exec.CommandContext(ctx, "make", "-C", filepath.Join(dir, "..", ".."), "bin/tools/"+name,
		"GOFLAGS="+os.Getenv("GOFLAGS"), "CGO_ENABLED="+os.Getenv("CGO_ENABLED"))
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("make: %w\n%s", err, out)
	}
	return nil
}
