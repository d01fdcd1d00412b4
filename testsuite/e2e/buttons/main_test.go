//go:build systems

// Package buttons presses the buttons of the Temporal UI on every type of workflow, in the middle of its run and after its end.
package buttons

import (
	"testing"

	"github.com/ichor-project/ichor/testsuite/e2e"
)

func TestMain(m *testing.M) { e2e.Main(m) }
