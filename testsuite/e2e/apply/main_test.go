//go:build systems

// Package apply tests changes of a cluster by its file, refused changes, and drift.
package apply

import (
	"testing"

	"github.com/ichor-project/ichor/testsuite/e2e"
)

func TestMain(m *testing.M) { e2e.Main(m) }
