// Package upgrade tests upgrades that meet faults, are interrupted, or run beside the autoscaler.
package upgrade

import (
	"testing"

	"github.com/ichor-project/ichor/testsuite/e2e"
)

func TestMain(m *testing.M) { e2e.Main(m, "tools/talosctl", "ichor-grpcprovider") }
