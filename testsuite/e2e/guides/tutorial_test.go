//go:build systems

package guides

import (
	"context"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/ichor-project/ichor/testsuite/e2e"
	"github.com/ichor-project/ichor/testsuite/pages"
	"github.com/ichor-project/ichor/testsuite/proc"
	"github.com/ichor-project/ichor/testsuite/stack"
)

// TestTutorial runs the real demo. For make, which would compile, it calls what the Makefile does.
func TestTutorial(t *testing.T) {
	t.Parallel()
	stack.TakeSlot(t)
	dir, program := checkout(t), filepath.Join(e2e.Bin, "ichor-demo")
	env := []string{"HOME=" + dir, "PATH=" + withTools(), "GOGC=" + os.Getenv("GOGC")}
	follow(t, pages.Reader{Dir: dir, Env: env, Instead: map[string]func() string{
		"make demo": func() (out string) {
			log := filepath.Join(dir, "demo.log")
			demo, err := proc.Start(proc.Spec{
				Name: "the demo", Path: program, Args: []string{"up", "--tied"}, Dir: dir, Env: env, Log: log, Grace: time.Minute,
			})
			must(t, err)
			t.Cleanup(func() { must(t, demo.Stop()) })
			ctx, cancel := context.WithTimeout(t.Context(), stack.Patience)
			defer cancel()
			must(t, demo.WaitReady(ctx, time.Second, func(context.Context) error {
				printed, err := os.ReadFile(log)
				if err != nil {
					return err
				}
				if out = string(printed); !strings.Contains(out, "Ctrl-C stops everything") {
					return errors.New("it has not created the cluster")
				}
				return nil
			}))
			return out
		},
		"make demo-down": func() string {
			var out strings.Builder
			down := exec.CommandContext(t.Context(), program, "down")
			down.Dir, down.Env, down.Stdout, down.Stderr = dir, env, &out, &out
			if err := proc.Run(down); err != nil {
				t.Fatalf("%v\n%s", err, &out)
			}
			return out.String()
		},
	}}, "tutorial/first-cluster.md")
}
