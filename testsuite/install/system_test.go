package install

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/ichor-project/ichor/testsuite/stack"
)

// speed is how many times faster than real time the cloud runs.
const speed = 40

var (
	cloud     stack.Cloud
	root, bin string
)

func TestMain(m *testing.M) {
	var err error
	if cloud, root, bin, err = stack.Suite(); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
	os.Exit(m.Run())
}

// provisions creates and deletes a cluster on devcloud by the commands in a folder.
func provisions(t *testing.T, installed, version string) {
	t.Helper()
	for _, name := range []string{"ichor", "ichor-worker", "ichor-grpcprovider"} {
		if _, err := os.Stat(filepath.Join(installed, name)); err != nil {
			t.Fatal(err)
		}
	}
	if got := run(t, installed, nil, "./ichor", "--version"); !strings.Contains(got, version) {
		t.Errorf("ichor --version says %q, want %s", got, version)
	}
	for _, other := range []string{"devcloud", "tools"} {
		if err := os.Symlink(filepath.Join(bin, other), filepath.Join(installed, other)); err != nil {
			t.Fatal(err)
		}
	}
	s := stack.Test(t, stack.Options{Bin: installed, Speed: speed, UIPort: -1, Settings: stack.Scaled(speed)})
	if _, err := s.StartWorker(t.Context()); err != nil {
		t.Fatal(err)
	}
	spec, err := cloud.Spec(root, "installed")
	if err != nil {
		t.Fatal(err)
	}
	file, err := s.WriteSpec(cloud.Small(spec))
	if err != nil {
		t.Fatal(err)
	}
	for _, args := range [][]string{{"provision", "-f", file}, {"delete", "installed", "--yes"}} {
		if r, err := s.Ichor(t.Context(), args...); err != nil || r.Code != 0 {
			t.Fatalf("ichor %s: %v\n%s", args[0], err, r)
		}
	}
}
