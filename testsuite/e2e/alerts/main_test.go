//go:build systems

// Package alerts tests what status and receivers of messages say about problems.
package alerts

import (
	"testing"

	"github.com/ichor-project/ichor/testsuite/e2e"
)

func TestMain(m *testing.M) { e2e.Main(m, "tools/talosctl") }
