//go:build systems

// Package nodegroup tests how node groups scale and replace machines, and how nodes are repaired.
package nodegroup

import (
	"testing"

	"github.com/ichor-project/ichor/testsuite/e2e"
)

func TestMain(m *testing.M) { e2e.Main(m, "tools/tctl") }
