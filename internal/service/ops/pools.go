package ops

import (
	"cmp"
	"context"
	"maps"
	"slices"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/decode"
	"github.com/ichor-project/ichor/internal/secrets/store"
	"github.com/ichor-project/ichor/internal/service/ops/report"
	"github.com/ichor-project/ichor/internal/service/ops/runs"
)

// Pools has the machines that the store knows, and those of the pools of all clusters that were never used.
type Pools struct {
	MachineList
	// Clusters has, by the MAC of a machine, the clusters whose pools list it. Pools have no names of their own.
	Clusters map[string][]string
}

// Pools needs no Temporal. A pool that cannot be read is a warning.
func (s *Service) Pools(ctx context.Context) (Pools, error) {
	st, err := runs.StoreOf(ctx, s.queue.Installation)
	if err != nil {
		return Pools{}, err
	}
	records, err := st.Records(ctx)
	if err != nil {
		return Pools{}, err
	}
	claims, err := st.Claims().All(ctx)
	if err != nil {
		return Pools{}, err
	}
	var w report.Warned
	pools := map[string]cluster.Pool{}
	for _, rec := range store.Readable(records) {
		if !runs.IsLive(rec) || !rec.Spec.Cloud.HasPool() {
			continue
		}
		body, err := st.GetBody(ctx, rec.Spec.Cloud.Pool.Ref, rec.Spec.Cloud.Pool.SHA256)
		if err != nil {
			w.Fail("the pool of %s cannot be read: %v", rec.Ref.Name, err)
		} else if pools[rec.Ref.Name], err = decode.StoredPool(body.Reveal()); err != nil {
			w.Fail("the pool of %s is not valid for this release", rec.Ref.Name) // the error may quote its patches
		}
	}
	out := mergePools(claims, pools)
	out.Store, out.Warned = st.Location(), w
	return out, nil
}

// mergePools lists each machine once. pools are by cluster.
func mergePools(claims []cluster.Claim, pools map[string]cluster.Pool) Pools {
	out, claimed := Pools{Clusters: map[string][]string{}}, map[string]string{}
	for _, c := range claims {
		for _, mac := range c.MACs {
			claimed[mac] = c.MAC
		}
	}
	var all cluster.Pool
	for _, name := range slices.Sorted(maps.Keys(pools)) {
		for _, e := range pools[name].Spec.Machines {
			mac := cmp.Or(claimed[e.Identity().MAC], e.Identity().MAC)
			if out.Clusters[mac] = append(out.Clusters[mac], name); len(out.Clusters[mac]) == 1 {
				all.Spec.Machines = append(all.Spec.Machines, e)
			}
		}
	}
	out.Machines = listMachines(claims, all)
	return out
}
