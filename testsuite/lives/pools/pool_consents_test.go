package pools

import (
	"context"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/lives"
	"github.com/ichor-project/ichor/testsuite/lives/world"
)

func TestPoolConsentsRepeatAndRace(t *testing.T) {
	const allow = "machines allow-reset " + lives.Demo + " node1 "
	lives.OnPool(t, lives.PoolCluster{Planes: 1}, lives.Boxes(1), func(p *lives.Pool) {
		want := func(volumes ...string) {
			p.T.Helper()
			if diff := cmp.Diff(cluster.ResetConsent{Lose: volumes}, p.Claim("node1").Use.Consent); diff != "" {
				p.T.Fatal(diff)
			}
		}
		// The second command runs after the first has read the claim, and before it writes.
		overtake := func(first, second string) {
			var begun atomic.Bool
			defer p.World.Intercept(func(_ context.Context, c world.Call) error {
				if c.Method == "Write" && strings.Contains(c.Target, "machines/") && !begun.Swap(true) {
					p.Does(allow + second)
				}
				return nil
			})()
			p.Says(false, allow+first, "nothing was stored; run the same command again")
		}
		p.Does(lives.ApplyFile)
		p.Does(allow + "--lose u-a")
		p.Does(allow + "--lose u-a")
		want("u-a")

		overtake("--lose u-b", "--lose u-c")
		want("u-a", "u-c")
		p.Does(allow + "--lose u-b")
		want("u-a", "u-b", "u-c")

		overtake("--lose u-d", "--revoke")
		want()
		p.Does(allow + "--revoke")
		want()
	})
}
