//go:build tctl

package starter

import "testing"

// TestTctlCommands has a build tag, since make test does without tctl. make test-tctl runs it.
func TestTctlCommands(t *testing.T) {
	s := startServer(t)
	s.searchAttributes(t)
	s.upgradeWorker(t)
	s.documented(t, "tctl", 2)
}
