//go:build systems

// Package smoke creates, scales, changes, upgrades, backs up and recovers clusters. It needs only the programs of the demo.
package smoke

import (
	"testing"

	"github.com/ichor-project/ichor/testsuite/e2e"
)

func TestMain(m *testing.M) { e2e.Main(m) }
