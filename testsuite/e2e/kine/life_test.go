//go:build systems

package kine

import (
	"slices"
	"testing"

	"github.com/ichor-project/ichor/testsuite/e2e"
	"github.com/ichor-project/ichor/testsuite/e2e/kinetest"
)

const name = kinetest.Name

// TestKineLife creates a cluster whose objects are in PostgreSQL, backs it up, recovers it from the loss of all machines, and deletes it.
func TestKineLife(t *testing.T) {
	t.Parallel()
	s := kinetest.Start(t, e2e.Options{}, 1)
	s.Step("create", create)
	s.Step("a backup has the objects", backUp)
	s.Step("no password after the creation", (*kinetest.System).WantNoPassword)
	s.Step("recover loses no write", recoverAll)
	s.Step("delete leaves the rows", deleteAll)
	s.Step("no password in the end", (*kinetest.System).WantNoPassword)
}

func create(s *kinetest.System) {
	s.Create()
	s.WantNodes(name, 2)
	s.Ichor(e2e.OK, []string{"No changes"}, "plan", "-f", s.Path)
	s.Put("early")
	s.WantEmptyEtcd()
}

func backUp(s *kinetest.System) {
	s.UntilBackedUp(name)
	s.Ichor(e2e.OK, []string{"is stored and verified"}, "backup", name)
	keys := s.BackedUp()
	for _, key := range kinetest.KeysOf("early") {
		if !slices.Contains(keys, key) {
			s.T.Errorf("the %d keys of the backup lack %s", len(keys), key)
		}
	}
}

// recoverAll destroys the machines and Temporal right after a write that no backup has.
func recoverAll(s *kinetest.System) {
	s.Put("last")
	s.LoseAll()
	s.Ichor(e2e.OK, []string{"is back: 2 nodes"}, "recover", name, "--yes")
	s.WantObjects("last")
	s.WantNodes(name, 2)
	s.WantEmptyEtcd()
}

func deleteAll(s *kinetest.System) {
	s.Ichor(e2e.OK, []string{"is deleted", "objects stay in the database"}, "delete", name, "--yes")
	s.WantEmpty()
	for _, key := range kinetest.KeysOf("last") {
		if s.Rows(key) == 0 {
			s.T.Errorf("the database has no row of %s", key)
		}
	}
}
