//go:build systems

// Package upgrade tests upgrades that meet faults of Kubernetes, Talos and etcd.
package upgrade

import (
	"testing"

	"github.com/ichor-project/ichor/testsuite/e2e"
)

func TestMain(m *testing.M) { e2e.Main(m, "tools/talosctl") }
