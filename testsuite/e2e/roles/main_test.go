//go:build systems

// Package roles tests the roles of clusters on the simulated AWS, whose STS checks the tokens of real API servers against the published keys.
package roles

import (
	"testing"

	"github.com/ichor-project/ichor/testsuite/e2e"
)

func TestMain(m *testing.M) { e2e.Main(m) }
