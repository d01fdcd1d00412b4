//go:build systems

// Package gitops tests clusters that follow a Git repository or a custom resource.
package gitops

import (
	"testing"

	"github.com/ichor-project/ichor/testsuite/e2e"
)

func TestMain(m *testing.M) { e2e.Main(m) }
