package upgradeplan

import (
	"fmt"
	"testing"

	"pgregory.net/rapid"
)

func TestRollbackKeepsEtcd(t *testing.T) {
	for _, c := range []struct {
		runs, other, storage string
		want                 bool
	}{
		{"v1.14.1", "", "3.7.0", false},
		{"v1.14.1", "", "3.6.0", true}, // another control plane runs Talos 1.13 still
		{"v1.14.1", "", "", false},
		{"v1.14.1", "v1.14.0", "3.7.0", true},
		{"v1.14.1", "v1.13.9", "3.7.0", false},
		{"v1.13.9", "", "3.6.0", true},
		{"v1.13.9", "", "", true},
		{"v1.13.5", "v1.14.1", "3.6.0", true},
		{"v1.11.0", "", "3.6.0", false},
		{"v1.16.0", "", "3.8.0", false}, // of which nothing is known
		{"v1.14.1", "latest", "3.6.0", false},
		{"", "", "", false},
	} {
		if got, why := EtcdReadableAfterRollback(c.runs, c.other, c.storage); got != c.want || (why == "") != got {
			t.Errorf("%+v: %v, %q", c, got, why)
		}
	}
}

// What it allows, etcd can read; and saying more about the other slot never refuses
// what the same slot allowed unsaid.
func TestRollbackKeepsEtcdProperty(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		runs, other := rapid.IntRange(10, 14).Draw(t, "runs"), rapid.IntRange(10, 14).Draw(t, "other")
		storage := rapid.IntRange(5, etcdOf(runs)).Draw(t, "storage")
		text := func(minor int) string { return fmt.Sprintf("v1.%d.3", minor) }
		ok, _ := EtcdReadableAfterRollback(text(runs), text(other), fmt.Sprintf("3.%d.0", storage))
		if ok != (etcdOf(other) >= storage) {
			t.Fatalf("allowed: %v", ok)
		}
		unsaid, _ := EtcdReadableAfterRollback(text(runs), "", fmt.Sprintf("3.%d.0", storage))
		if unsaid && other >= runs-1 && !ok {
			t.Fatal("refused though it is no older")
		}
	})
}
