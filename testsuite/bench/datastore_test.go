package main

import (
	"errors"
	"strings"
	"testing"
	"time"
)

// roundFigures meet the bounds exactly. etcd has none.
func roundFigures() datastoreFigures {
	const ms = time.Millisecond
	busy := func(name string, watch time.Duration) traffic {
		return traffic{
			datastore: name, pods: 30, podBytes: 4500, writes: 600, writing: 3 * time.Second, processor: 1200 * ms,
			watch: []time.Duration{500 * ms, ms, watch}, fromCache: []time.Duration{20 * ms}, fromStorage: []time.Duration{40 * ms},
		}
	}
	return datastoreFigures{
		busy: []traffic{busy(etcdName, 2*watchBound), busy(kineName, watchBound)},
		rest: [3]resting{
			{datastore: etcdName, took: 20 * time.Second, server: 100 * ms},
			{datastore: kineName, took: 20 * time.Second, server: 200 * ms, kine: 400 * ms, transactions: 900, connections: 12},
			{datastore: sqliteName, took: 20 * time.Second, requests: [3]int64{20}},
		},
		replica: replicaFigures{lost: []int{7, 2}, oldestLost: lossBound},
		backup:  objectBackup{objects: 7000, bytes: 21e6, steps: []stepResult{{Name: backupStep, Memory: backupBound - 1}}},
	}
}

func TestDatastoreText(t *testing.T) {
	s, err := parse([]string{"-pods", "30,3,30", "-objects", "20"})
	if err != nil {
		t.Fatal(err)
	}
	text := datastoreText(s.datastore, "a machine", roundFigures())
	for _, want := range []string{
		"-only datastore -pods 3,30 -datastore-rounds 2 -datastore-rest 2m0s -objects 20\n", "pod has 4.5 KB", "| What | etcd, 30 pods | kine, 30 pods |",
		"| Writes per second | 200 | 200 |", "per write | 2.00 ms | 2.00 ms |", "median | **0.20 s** | **0.10 s** |",
		"| – 99th percentile | 0.50 s | 0.50 s |", "watch cache | 20 ms | 20 ms |", "| List from the datastore | 40 ms | 40 ms |",
		"one core) | 0.5% | 1.0% |", "together | – | 2.0% |", "| Transactions per second | – | 45 |", "| Connections to PostgreSQL | – | 12 |",
		"30 days | – | – | 2.59 million |", "lacked 2 to 7", "7000 objects with 21 MB", "| **Peak resident memory** | **511 MiB** |",
	} {
		if !strings.Contains(text, want) {
			t.Errorf("the text lacks %q:\n%s", want, text)
		}
	}
}

func TestDatastoreBounds(t *testing.T) {
	for name, c := range map[string]struct {
		spoil  func(*datastoreFigures)
		missed bool
	}{
		"at the bounds": {func(*datastoreFigures) {}, false},
		"a slow watch":  {func(f *datastoreFigures) { f.busy[1].watch[2]++ }, true},
		"an older loss": {func(f *datastoreFigures) { f.replica.oldestLost++ }, true},
		"more memory":   {func(f *datastoreFigures) { f.backup.steps[0].Memory++ }, true},
	} {
		f := roundFigures()
		c.spoil(&f)
		text := datastoreText(datastoreSettings{pods: []int{30}}, "a machine", f)
		if err := f.check(); errors.Is(err, errMissed) != c.missed || strings.Contains(text, "misses the bound") != c.missed {
			t.Errorf("%s: %v\n%s", name, err, text)
		}
	}
}
