package advice

import (
	"bytes"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/ichor-project/ichor/testsuite/proc"
	"github.com/ichor-project/ichor/testsuite/tool"
)

// Programs returns Person.Types for the real programs of bin/tools. They run in a folder, which is also their home, and
// have no other settings than env.
func Programs(t testing.TB, dir string, env ...string) func(words []string) string {
	t.Helper()
	root, err := os.Getwd()
	for err == nil && root != filepath.Dir(root) && !exists(filepath.Join(root, "go.work")) {
		root = filepath.Dir(root)
	}
	return func(words []string) string {
		t.Helper()
		program := filepath.Join(root, "bin", "tools", words[0])
		tool.Need(t, program)
		var out bytes.Buffer
		cmd := exec.CommandContext(t.Context(), program, words[1:]...)
		cmd.Dir, cmd.Env, cmd.Stdout, cmd.Stderr = dir, append([]string{"HOME=" + dir, "PATH=" + os.Getenv("PATH")}, env...), &out, &out
		if err := proc.Run(cmd); err != nil {
			t.Fatalf("%q: %v\n%s", words, err, &out)
		}
		return out.String()
	}
}

func exists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}
