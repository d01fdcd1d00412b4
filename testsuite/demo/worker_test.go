//go:build systems

package main

import "testing"

func TestKillWorkerNeedsARunningDemo(t *testing.T) {
	if err := (daemon{dir: t.TempDir()}).killWorker(); err == nil {
		t.Error("a worker was killed where no demo runs")
	}
}
