//go:build systems

package realtalos

import (
	"testing"

	"github.com/ichor-project/ichor/testsuite/realtalos/lifecycle"
)

// TestRealTalos needs some minutes, nearly all of them for the emulated processor.
func TestRealTalos(t *testing.T) { lifecycle.Run(t, newVirtual(t)) }
