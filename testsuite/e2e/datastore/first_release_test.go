package datastore

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/e2e"
	"github.com/ichor-project/ichor/testsuite/e2e/kinetest"
)

// firstWithKine is the first release that knows the datastore.
const firstWithKine = "e5e22c8a"

// TestClusterOfTheFirstRelease lets that release create a cluster. The current worker takes it over, first with the image of that release.
func TestClusterOfTheFirstRelease(t *testing.T) {
	t.Parallel()
	tools, released := t.TempDir(), filepath.Dir(releasedProgram(t, firstWithKine, "ichor-worker"))
	link := func(programs ...string) {
		for _, program := range programs {
			if err := os.Symlink(program, tools+"/new"); err != nil {
				t.Fatal(err)
			}
			if err := os.Rename(tools+"/new", filepath.Join(tools, filepath.Base(program))); err != nil {
				t.Fatal(err)
			}
		}
	}
	current, _ := filepath.Glob(filepath.Join(e2e.Bin, "tools", "*")) // the pattern is right
	link(append(current, releasedProgram(t, firstWithKine, "ichor-kine"))...)

	s := kinetest.StartWithoutWorker(t, e2e.Options{CloudArgs: []string{"--tools", tools}}, 3)
	s.Edit(func(spec *cluster.Spec) { spec.Cloud.ShareCredentials = false }) // the release does not know it
	s.Use(released)
	s.StartWorker()
	s.Create()
	s.Put("first")
	s.StopWorker()
	s.Use("")
	s.StartWorker()

	s.Step("it goes on with its image", func(s *kinetest.System) {
		s.WantNothingToDo()
		s.Ichor(e2e.OK, nil, "backup", kinetest.Name)
		s.Ichor(e2e.OK, nil, "replace", kinetest.Name, s.ControlPlanes()[0])
		s.Ichor(e2e.OK, nil, "status", kinetest.Name, "--drift")
		s.Put("second")
		s.WantObjects("first")
	})
	s.Step("it takes the current image", func(s *kinetest.System) {
		machines, boots := s.MachinesOf(kinetest.Name), s.AllBoots(kinetest.Name)
		link(filepath.Join(e2e.Bin, "tools", "ichor-kine"))
		s.Edit(func(spec *cluster.Spec) { spec.Kine.Image += ".1" })
		s.Apply([]string{"kine has new settings on "})
		s.WantKept(machines, boots)
		s.Put("third")
		s.WantObjects("second")
		s.WantEmptyEtcd()
	})
}

// releasedProgram returns the path of one of a released commit.
func releasedProgram(t *testing.T, commit, name string) string {
	t.Helper()
	path := filepath.Join(e2e.Bin, "released", commit, name)
	if _, err := os.Stat(path); err != nil {
		t.Fatalf("%v; build it from the history of the repository, and run this test, with: make systems SUITES=e2e/datastore", err)
	}
	return path
}
