//go:build systems

// Package rotate tests the rotation of a cluster's secrets while clients use them.
package rotate

import (
	"testing"

	"github.com/ichor-project/ichor/testsuite/e2e"
)

func TestMain(m *testing.M) { e2e.Main(m) }
