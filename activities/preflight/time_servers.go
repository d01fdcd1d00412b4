package preflight

import (
	"context"
	"slices"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/internal/model/plan/upgradeplan"
)

// firstWithNTS is the first Talos that asks its default time server by Network Time Security.
//
// Source: getDefault of TimeServerConfigController in Talos.
const firstWithNTS = "v1.14.0-alpha.0"

// timeServers warns of nodes that begin to use NTS with this upgrade. The configs that Ichor generates name a time server, imported
// ones need not. A node boots its new Talos with the config that it has.
func (c *findings) timeServers(ctx context.Context) {
	begins := func(s upgradeplan.Stage) bool {
		return plan.Newer(firstWithNTS, s.From.Talos) && !plan.Newer(firstWithNTS, s.To.Talos)
	}
	if !slices.ContainsFunc(c.in.Stages, begins) {
		return
	}
	r := activities.NewRenderer(c.Store, c.Configs, c.rec, c.bundle)
	pool, err := r.Pool(ctx)
	if err != nil {
		return // the check of configs reports what cannot be rendered
	}
	var nodes []string
	for _, same := range byKind(c.in.Nodes, pool) {
		t := same.nodes[0]
		config, err := r.Outline(ctx, t.Role, t.Group, t.Node.Name)
		if err != nil {
			continue
		}
		if uses, err := c.Configs.UsesDefaultTime(config); err == nil && uses {
			nodes = append(nodes, activities.NodeNames(same.nodes)...)
		}
	}
	if len(nodes) > 0 {
		c.warning("time", "the configs of %s name no time server. Unless DHCP names one, Talos 1.14 uses NTS, which needs TCP port 4460 to the internet; "+
			"without it, etcd and the kubelet do not start. To keep plain NTP, %s, and apply that before the upgrade",
			wire.Listed(nodes), remedy.NameTimeServer())
	}
}
