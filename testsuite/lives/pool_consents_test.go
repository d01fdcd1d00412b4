package lives

import (
	"context"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/ichor-project/ichor/internal/model/cluster"
)

func TestPoolConsentsRepeatAndRace(t *testing.T) {
	const allow = "machines allow-reset " + demo + " node1 "
	onPool(t, poolCluster{planes: 1}, boxes(1), func(p *pool) {
		want := func(volumes ...string) {
			p.t.Helper()
			if diff := cmp.Diff(cluster.ResetConsent{Lose: volumes}, p.claim("node1").Use.Consent); diff != "" {
				p.t.Fatal(diff)
			}
		}
		// The second command runs after the first has read the claim, and before it writes.
		overtake := func(first, second string) {
			var begun atomic.Bool
			p.world.ObserveWrites(func(_ context.Context, key string, after bool) {
				if !after && strings.Contains(key, "machines/") && !begun.Swap(true) {
					p.does(allow + second)
				}
			})
			p.says(false, allow+first, "nothing was stored; run the same command again")
		}
		p.does(applyFile)
		p.does(allow + "--lose u-a")
		p.does(allow + "--lose u-a")
		want("u-a")

		overtake("--lose u-b", "--lose u-c")
		want("u-a", "u-c")
		p.does(allow + "--lose u-b")
		want("u-a", "u-b", "u-c")

		overtake("--lose u-d", "--revoke")
		want()
		p.does(allow + "--revoke")
		want()
	})
}
