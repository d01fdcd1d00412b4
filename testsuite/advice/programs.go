package advice

import (
	"bytes"
	"cmp"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/ichor-project/ichor/testsuite/proc"
)

// Programs returns Person.Types for the real programs of bin/tools, or of ICHOR_TOOLS_DIR. They run in a folder, which is also their home, and
// have no other settings than env.
func Programs(t testing.TB, dir string, env ...string) func(words []string) string {
	t.Helper()
	root, err := os.Getwd()
	for err == nil && root != filepath.Dir(root) && !exists(filepath.Join(root, "go.work")) {
		root = filepath.Dir(root)
	}
	tools := cmp.Or(os.Getenv("ICHOR_TOOLS_DIR"), filepath.Join(root, "bin", "tools"))
	return func(words []string) string {
		t.Helper()
		program := filepath.Join(tools, words[0])
		if !exists(program) {
			t.Fatalf("%s is missing; run: make tools", program)
		}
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
