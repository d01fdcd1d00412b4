//go:build systems

package main

import (
	"bytes"
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/ichor-project/ichor/testsuite/proc"
	"github.com/ichor-project/ichor/testsuite/stack"
)

// cloud has texts of the output of a demonstration: provider IDs, which on AWS come from AWS' own cloud controller, and the
// refused launches in the zone without capacity.
type cloud struct {
	name    string
	ids     *regexp.Regexp
	refused string
}

var clouds = []cloud{
	{"cloudscale", regexp.MustCompile(`True .* cloudscale://[0-9a-f-]{36}\n`), ""},
	{"aws", regexp.MustCompile(`True .* aws:///eu-central-1[abc]/i-[0-9a-f]{17}\n`), "Their machines run in other zones: "},
}

// demonstrate runs a demonstration on the cloud that ICHOR_TEST_CLOUD names, and calls check with its output, which must
// list at least so many nodes with their provider IDs.
func demonstrate(t *testing.T, command string, nodes int, check func(t *testing.T, out string)) {
	t.Helper()
	t.Parallel()
	chosen, err := stack.Chosen()
	if err != nil {
		t.Fatal(err)
	}
	c := clouds[slices.IndexFunc(clouds, func(c cloud) bool { return c.name == chosen.Name })]
	stack.TakeSlot(t)
	out := show(t, command, "--cloud", c.name)
	if n := len(c.ids.FindAllString(out, -1)); n < nodes || !strings.Contains(out, c.refused) {
		t.Errorf("%d ready nodes with provider IDs of %s, want %d, and %q:\n%s", n, c.name, nodes, c.refused, out)
	}
	check(t, out)
}

// show runs a demonstration to its end and returns its output. It must succeed and leave no file and no process.
func show(t *testing.T, command string, flags ...string) string {
	t.Helper()
	root, bin, err := stack.Programs("ichor-demo")
	if err != nil {
		t.Fatal(err)
	}
	dir := filepath.Join(t.TempDir(), "demo")
	demo := filepath.Join(bin, "ichor-demo")
	// The system is tied to this process, so that a test that is killed or times out leaves no process.
	run := func(ctx context.Context, command string, flags ...string) ([]byte, error) {
		var out bytes.Buffer
		cmd := exec.CommandContext(ctx, demo, append([]string{command, "--dir", dir, "--tied"}, flags...)...)
		cmd.Dir, cmd.Stdout, cmd.Stderr = root, &out, &out
		err := proc.Run(cmd)
		return out.Bytes(), err
	}
	t.Cleanup(func() {
		if out, err := run(context.WithoutCancel(t.Context()), "down"); err != nil {
			t.Errorf("down: %v\n%s", err, out)
		}
	})
	out, err := run(t.Context(), command, append([]string{"--speed", "40"}, flags...)...)
	if err != nil {
		logs, _ := filepath.Glob(filepath.Join(dir, "logs", "*.log"))
		for _, l := range logs {
			if b, err := os.ReadFile(l); err == nil {
				t.Logf("--- %s\n%s", filepath.Base(l), b[max(0, len(b)-4000):])
			}
		}
		t.Fatalf("%v\n%s", err, out)
	}
	if _, err := os.Stat(dir); !os.IsNotExist(err) {
		t.Errorf("the demo left its folder behind: %v", err)
	}
	return string(out)
}
