package server

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/gitops"
	"github.com/ichor-project/ichor/internal/people/access"
	"github.com/ichor-project/ichor/internal/service/ops"
	"github.com/ichor-project/ichor/internal/service/ops/sourceview"
)

// fleetActions has what a request for waves needs, and what the trail calls it.
var fleetActions = map[gitops.FleetAction]access.Action{
	gitops.FleetPause: access.Pause, gitops.FleetResume: access.Resume, gitops.FleetApprove: access.Approve, gitops.FleetSkip: access.Skip,
	gitops.FleetExpedite: access.Approve,
}

// checkSource decides a request for a source, or for some of its clusters. A source that does not exist has no clusters.
func (g *guard) checkSource(ctx context.Context, needs access.Action, sub *subject) (on target, err error) {
	d, err := g.directory(ctx)
	if err != nil {
		return on, g.s.storeFault(err)
	}
	src, names := d.sources[sub.Source], sub.named()
	if len(names) == 1 {
		on = target{Cluster: d.cluster(names[0]), uid: d.clusters[names[0]].uid}
	}
	if err := g.rights.CheckFleet(access.View, d.all(src.affects)); err != nil {
		return on, err
	}
	for _, name := range names {
		if err := g.rights.Check(needs, d.cluster(name)); err != nil {
			return on, err
		}
		// The answer of ops would suggest the names of other clusters.
		if !g.rights.MayOnAll(access.View) && !slices.Contains(src.affects, name) {
			return on, fault.New(fault.NotFound, "find cluster "+name, "source %s has no such cluster", sub.Source)
		}
	}
	if len(names) == 0 && sub.fleet != nil {
		names = bindFleet(sub.fleet, src.view)
	}
	if len(names) == 0 {
		names = src.affects
	}
	if err = g.rights.CheckFleet(needs, d.all(names)); fault.Is(err, fault.NotFound) { // the person sees the source, but none of these
		err = fault.New(fault.Unauthorized, "", "%s has no role on the clusters that this affects, so nothing was done", g.actor().User)
	}
	// Unlike a halt of its waves, the pause of a source also ends its checks and requests, for all teams.
	if err == nil && needs == access.Pause && sub.fleet == nil && g.rights.CheckFleet(access.Resume, d.all(names)) != nil {
		err = fault.New(fault.Unauthorized, "", "%s needs the role %s on all clusters of source %s to pause it; pause one of them with --cluster",
			g.actor().User, needs.Needs(), sub.Source)
	}
	return on, err
}

// bindFleet returns the clusters of a wave to approve, or those that are held, and binds the request to their specs. Other requests
// affect the whole source.
func bindFleet(r *ops.FleetRequest, v sourceview.SourceView) []string {
	f := v.Fleet(time.Now())
	switch r.Action {
	case gitops.FleetApprove:
		for _, w := range f.Waves {
			if w.Name == r.Wave && strings.HasPrefix(w.Digest, r.Seen.Digest) {
				r.Seen.Digest = w.Digest
			}
		}
		return f.Names(func(c sourceview.FleetCluster) bool { return c.Wave == r.Wave })
	case gitops.FleetExpedite:
		held := map[string]string{}
		for _, c := range f.Clusters {
			if c.Stage == gitops.FleetHeld {
				held[c.Name] = c.Digest
			}
		}
		if len(r.Seen.Digests) == 0 {
			r.Seen.Digests = held
		}
		return f.Names(func(c sourceview.FleetCluster) bool {
			return c.Stage == gitops.FleetHeld || r.Seen.Digests[c.Name] != ""
		})
	}
	return nil
}
