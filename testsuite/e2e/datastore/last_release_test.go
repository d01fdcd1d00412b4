//go:build systems

package datastore

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/e2e"
	"github.com/ichor-project/ichor/testsuite/e2e/kinetest"
	"github.com/ichor-project/ichor/testsuite/stack"
)

// TestClusterOfTheLastRelease lets that release create a cluster. The current worker continues with it, first with the image of that release.
func TestClusterOfTheLastRelease(t *testing.T) {
	t.Parallel()
	tools, released := t.TempDir(), filepath.Dir(stack.Released(t, e2e.Bin, "ichor-worker"))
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
	link(append(current, stack.Released(t, e2e.Bin, "ichor-kine"))...)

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
		s.Apply([]string{"spec.controlPlane.namespaces"})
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
