//go:build systems

// Package repair tests how Ichor repairs control planes without a command.
package repair

import (
	"testing"

	"github.com/ichor-project/ichor/testsuite/e2e"
)

func TestMain(m *testing.M) { e2e.Main(m) }
