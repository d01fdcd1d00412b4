//go:build systems

// Package presets tests the presets of addons with their real charts.
package presets

import (
	"testing"

	"github.com/ichor-project/ichor/testsuite/e2e"
)

func TestMain(m *testing.M) { e2e.Main(m) }
