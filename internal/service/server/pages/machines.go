package pages

import (
	"slices"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/service/ops"
	"github.com/ichor-project/ichor/internal/service/ops/report"
)

// Machines is the page of the machines of pools.
type Machines struct {
	Frame
	Pools ops.Pools
}

type machinesView struct {
	Tiles  []tile
	Pools  []poolView
	Unread []report.Warning
}

// poolView has the machines that the same clusters can take.
type poolView struct {
	Clusters []string
	Rows     []machineRow
}

type machineRow struct {
	ops.ListedMachine
	Badge badge
	Run   string
}

// claimBadges has no green: a claim does not say that its machine runs.
var claimBadges = map[cluster.ClaimState]badge{
	cluster.ClaimMember: {toneDone, "in use"}, cluster.ClaimFree: {toneIdle, "free"}, cluster.ClaimTaken: {toneBusy, "joining"},
	cluster.ClaimReleasing: {toneBusy, "resetting"}, cluster.ClaimDirty: {toneBad, "dirty"},
}

func (p Machines) view() *view {
	v := &view{Frame: p.Frame, template: "machines", Title: "Machines", Section: "machines", Live: true}
	b := machinesView{Unread: p.Pools.Notices}
	counts := map[cluster.ClaimState]int{}
	for _, m := range p.Pools.Machines {
		row := machineRow{ListedMachine: m, Badge: v.badge(claimBadges[m.State].Tone, claimBadges[m.State].Text)}
		if counts[m.State]++; m.Cluster != "" {
			row.Run = v.RunURL(cluster.GroupID(m.Cluster, m.Group), "")
		}
		i := slices.IndexFunc(b.Pools, func(pool poolView) bool { return slices.Equal(pool.Clusters, p.Pools.Clusters[m.MAC]) })
		if i < 0 {
			i, b.Pools = len(b.Pools), append(b.Pools, poolView{Clusters: p.Pools.Clusters[m.MAC]})
		}
		b.Pools[i].Rows = append(b.Pools[i].Rows, row)
	}
	for _, pool := range b.Pools {
		slices.SortStableFunc(pool.Rows, func(x, y machineRow) int { return urgency[y.Badge.Tone] - urgency[x.Badge.Tone] })
	}
	for _, state := range []cluster.ClaimState{cluster.ClaimMember, cluster.ClaimFree, cluster.ClaimTaken, cluster.ClaimReleasing, cluster.ClaimDirty} {
		t := tile{Key: string(state), Label: sentence(claimBadges[state].Text), Count: counts[state]}
		if t.Count > 0 {
			t.Tone = claimBadges[state].Tone
		}
		b.Tiles = append(b.Tiles, t)
	}
	v.Body = b
	return v
}
