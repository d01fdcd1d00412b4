//go:build systems

// Package lifecycle tests the creation and deletion of clusters that are canceled, blocked, or started by other tools.
package lifecycle

import (
	"testing"

	"github.com/ichor-project/ichor/testsuite/e2e"
)

func TestMain(m *testing.M) { e2e.Main(m, "tools/talosctl", "tools/tctl") }
