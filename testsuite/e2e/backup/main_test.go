//go:build systems

// Package backup tests restores and recoveries, and when they are refused.
package backup

import (
	"testing"

	"github.com/ichor-project/ichor/testsuite/e2e"
)

func TestMain(m *testing.M) { e2e.Main(m, "tools/talosctl") }
