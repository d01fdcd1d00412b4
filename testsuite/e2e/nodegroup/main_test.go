// Package nodegroup tests how node groups scale, observe their nodes and replace machines.
package nodegroup

import (
	"testing"

	"github.com/ichor-project/ichor/testsuite/e2e"
)

func TestMain(m *testing.M) { e2e.Main(m, "tools/tctl") }
