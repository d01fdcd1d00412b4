//go:build systems

package lifecycle_test

import (
	"context"
	"os"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/secrets"
	"github.com/ichor-project/ichor/testsuite/devcloud/guest"
	"github.com/ichor-project/ichor/testsuite/devcloud/talosnode/nodetest"
	"github.com/ichor-project/ichor/testsuite/realtalos/lifecycle"
)

// These hold devcloud's Talos to the scenarios with three control planes of make real-cluster, with their patches.

func TestStandInReplacesMembers(t *testing.T) {
	t.Parallel()
	lifecycle.ReplaceMembers(t, simulatedRoom(t, "time-v1.14.yaml"), "v1.14.1")
}

func TestStandInUpgradesMembers(t *testing.T) {
	t.Parallel()
	lifecycle.UpgradeMembers(t, simulatedRoom(t, "time-v1.13.yaml"), "v1.13.5", "v1.14.1")
}

func simulatedRoom(t *testing.T, timePatch string) lifecycle.Room {
	t.Helper()
	read := func(file string) string {
		text, err := os.ReadFile("../../realcluster/testdata/" + file)
		if err != nil {
			t.Fatal(err)
		}
		return string(text)
	}
	// A simulated node is ready only with a Node.
	patch := strings.Replace(read("members.yaml"), "skipNodeRegistration: true", "skipNodeRegistration: false", 1)
	lab := nodetest.New(t)
	// The simulated etcd has members, but no keys.
	var mu sync.Mutex
	var keys []string
	return lifecycle.Room{
		Booter:   lab.Fleet,
		Server:   func(int) guest.Server { return lab.Server("", nil) },
		Network:  cluster.Network{CIDR: "10.11.0.0/24", AdminCIDRs: []string{"127.0.0.0/8"}},
		Endpoint: "10.11.0.200",
		Patch:    patch + "---\n" + read(timePatch),
		Poll:     50 * time.Millisecond,
		Put: func(_ context.Context, _ string, _ secrets.Value, key string) error {
			mu.Lock()
			defer mu.Unlock()
			keys = append(keys, key)
			return nil
		},
		Keys:    func(context.Context, string, secrets.Value, string) ([]string, uint64, error) { return keys, 0, nil },
		Trouble: func() error { return nil },
	}
}
