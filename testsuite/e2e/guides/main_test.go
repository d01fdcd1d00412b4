//go:build systems

// Package guides follows the tutorial and the guides of the main tasks, as package pages describes. make guides UPDATE=1 refreshes their output.
package guides

import (
	"context"
	"os"
	"path/filepath"
	"testing"

	"github.com/ichor-project/ichor/testsuite/e2e"
	"github.com/ichor-project/ichor/testsuite/pages"
	"github.com/ichor-project/ichor/testsuite/stack"
)

func TestMain(m *testing.M) { e2e.Main(m, "ichor-demo", "tools/kubectl") }

// start runs a system with the cloud of the pages.
func start(t *testing.T) *e2e.System { return e2e.Start(t, e2e.Options{Cloud: "cloudscale"}) }

// reader works in a folder, and has ichor and kubectl.
func reader(s *e2e.System, dir string) pages.Reader {
	return pages.Reader{Dir: dir, Env: append(s.Env(), "PATH="+e2e.Bin+":"+withTools())}
}

func withTools() string { return filepath.Join(e2e.Bin, "tools") + ":" + os.Getenv("PATH") }

// follow carries out a page of docs.
func follow(t *testing.T, r pages.Reader, page string) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 3*stack.Patience)
	defer cancel()
	r.Update, r.Logf = os.Getenv("ICHOR_TEST_UPDATE") != "", t.Logf
	must(t, r.Follow(ctx, filepath.Join(e2e.Root, "docs", page)))
}

// checkout returns a folder like the root of the repository, whose examples may be edited.
func checkout(t *testing.T) string {
	t.Helper()
	dir := t.TempDir()
	must(t, os.CopyFS(filepath.Join(dir, "examples"), os.DirFS(filepath.Join(e2e.Root, "examples"))))
	for _, target := range []string{filepath.Join(e2e.Root, "go.mod"), filepath.Join(e2e.Root, "docs")} {
		must(t, os.Symlink(target, filepath.Join(dir, filepath.Base(target))))
	}
	must(t, os.Symlink(e2e.Bin, filepath.Join(dir, "bin")))
	return dir
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
