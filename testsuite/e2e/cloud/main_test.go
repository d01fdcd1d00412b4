//go:build systems

// Package cloud has the tests that depend most on the cloud: a failure of each create, secrets, access by talosctl, and private clusters.
package cloud

import (
	"testing"

	"github.com/ichor-project/ichor/testsuite/e2e"
)

func TestMain(m *testing.M) { e2e.Main(m, "tools/talosctl") }
