//go:build systems

package guides

import (
	"net/http"
	"strings"
	"testing"

	"github.com/ichor-project/ichor/testsuite/e2e"
	"github.com/ichor-project/ichor/testsuite/stack"
)

func TestOwnMachines(t *testing.T) {
	t.Parallel()
	const machines = 5
	s := start(t)
	var pool stack.MachinePool
	must(t, s.Cloud(t.Context(), http.MethodPost, "_devcloud/guests/pool", map[string]any{"count": machines, "talos": e2e.NewTalos, "oneDisk": true}, &pool))
	s.Until("the machines are in maintenance mode", func() bool {
		now, err := s.MachinePool(t.Context())
		must(t, err)
		return len(now.In(stack.Maintenance)) == machines
	})
	r := reader(s, t.TempDir())
	r.Local = [][2]string{{"192.168.1.2/32", "127.0.0.1/32"}, {"192.168.1.", strings.TrimSuffix(pool.VIP, "10")}}
	follow(t, r, "guides/own-machines.md")
}
