//go:build systems

// Package released tests the current programs on clusters and running workflows of the last release.
package released

import (
	"testing"

	"github.com/ichor-project/ichor/testsuite/e2e"
)

func TestMain(m *testing.M) { e2e.Main(m, "tools/helm") }
