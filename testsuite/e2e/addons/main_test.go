//go:build systems

// Package addons tests the life of a cluster's addons.
package addons

import (
	"testing"

	"github.com/ichor-project/ichor/testsuite/e2e"
)

func TestMain(m *testing.M) { e2e.Main(m, "tools/talosctl") }
