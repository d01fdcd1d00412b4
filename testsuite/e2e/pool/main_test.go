//go:build systems

// Package pool has the life of a cluster on people's own machines.
package pool

import (
	"testing"

	"github.com/ichor-project/ichor/testsuite/e2e"
)

func TestMain(m *testing.M) { e2e.Main(m) }
