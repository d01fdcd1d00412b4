//go:build systems

// Package datastore tests clusters with the datastore kine, with real API servers, the real ichor-kine and a real PostgreSQL.
package datastore

import (
	"testing"

	"github.com/ichor-project/ichor/testsuite/e2e/kinetest"
)

func TestMain(m *testing.M) { kinetest.Main(m, "tools/talosctl") }
