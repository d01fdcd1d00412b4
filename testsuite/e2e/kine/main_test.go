//go:build systems

// Package kine has one short life of a cluster with the datastore kine, for the gate. Package datastore has the other situations.
package kine

import (
	"testing"

	"github.com/ichor-project/ichor/testsuite/e2e/kinetest"
)

func TestMain(m *testing.M) { kinetest.Main(m) }
