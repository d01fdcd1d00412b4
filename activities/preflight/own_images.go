package preflight

import (
	"slices"

	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/internal/model/plan/poolplan"
	"github.com/ichor-project/ichor/internal/model/plan/upgradeplan"
)

// keepsImage reports what a node would lose by the installers of the upgrade, or would not get.
func (c *findings) keepsImage(t wire.UpgradeTarget, f live.NodeFacts) {
	name, last := t.Node.Name, c.in.Last.Pinned
	own, hasOwn := last.OwnImageOf(name)
	gets, was := last.ForNode(t.Group, name), c.rec.Pinned.ForNode(t.Group, name)
	if group := last.ForGroup(t.Group).Schematic; hasOwn && group != c.rec.Pinned.ForGroup(t.Group).Schematic && gets.Schematic == was.Schematic {
		c.warning(name, "keeps the image of its entry in the pool, and does not get the new schematic or extensions of its group; change the entry, too")
	}
	if !slices.ContainsFunc(c.installers, func(i installer) bool { return i.isFor(t) }) || c.isUpToDate(t, f) {
		return
	}
	for _, s := range c.in.Stages {
		if why := poolplan.WrongInstaller(name, own.Installer, s.To.Talos); s.Kind == upgradeplan.StageTalos && why != "" &&
			!plan.Newer(f.Version, s.To.Talos) {
			if s.To.Talos != last.TalosVersion {
				why += ", and upgrade to that version first"
			}
			c.problem(name, "%s", why)
			return
		}
	}
	_, hadOwn := c.rec.Pinned.OwnImageOf(name)
	switch why := poolplan.LosesBuild(c.after(), name, f.BootID, f.System()); {
	case why != "":
		c.problem(name, "%s", why)
	case f.Schematic == "" && len(f.Extensions) > 0 && gets.Schematic == c.rec.Nodes[name].Imported.CountsAs:
		c.problem(name, "has the extensions %s without a schematic, and would lose them; name them in the extensions or the schematic of its group",
			wire.Listed(f.Extensions))
	case (hasOwn || hadOwn) && (gets.Schematic != was.Schematic || f.Version == gets.TalosVersion):
		keeps := ""
		if len(f.Extensions) > 0 {
			keeps = "; of its extensions " + wire.Listed(f.Extensions) + " it keeps only those that this includes"
		}
		c.warning(name, "gets another image than it runs: %s%s", c.after().InstallerFor(name, gets.InstallerImage), keeps)
	}
}

// isUpToDate reports whether a node runs the system that it has after the upgrade.
func (c *findings) isUpToDate(t wire.UpgradeTarget, f live.NodeFacts) bool {
	after := c.after()
	gets := after.Pinned.ForNode(t.Group, t.Node.Name)
	return f.Version == gets.TalosVersion && after.CountedSchematic(t.Node.Name, f.BootID, f.System()) == gets.Schematic
}

// after returns the record with the spec and the systems after the upgrade.
func (c *findings) after() cluster.Record {
	return cluster.Record{Nodes: c.rec.Nodes, Spec: c.in.Last.Spec, Pinned: c.in.Last.Pinned}
}
