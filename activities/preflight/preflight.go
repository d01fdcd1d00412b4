package preflight

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/activities/attempt"
	"github.com/ichor-project/ichor/activities/etcdact"
	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/internal/model/plan/rotationplan"
	"github.com/ichor-project/ichor/internal/model/plan/upgradeplan"
	"github.com/ichor-project/ichor/internal/secrets"
)

// Preflight checks before an upgrade whether it can succeed.
type Preflight struct {
	Store    activities.Store
	Configs  activities.MachineConfigs
	Machines activities.Machines
	Kube     *activities.KubeClients
	Factory  activities.Factory
	Releases activities.Releases
	Inspect  activities.Inspector
	Now      func() time.Time
}

// findings is the state of a running pre-flight.
type findings struct {
	*Preflight
	in     CheckUpgradeInput
	rec    cluster.Record
	bundle secrets.Value
	out    CheckUpgradeResult
	// installers are those that nodes pull during the upgrade, with their sizes.
	installers []installer
	// etcdData is the storage version of etcd; empty if it is not known.
	etcdData string
	// unready are the control planes that say so themselves.
	unready []string
}

func (c *findings) problem(field, format string, args ...any) {
	c.out.Problems = append(c.out.Problems, plan.Refusal{Field: field, Reason: fmt.Sprintf(format, args...)})
}

// unhealthy is a problem of the cluster's present health, which may pass, or be fixed by the change.
func (c *findings) unhealthy(field, format string, args ...any) {
	c.out.Problems = append(c.out.Problems, plan.Refusal{Field: field, Reason: fmt.Sprintf(format, args...), Kind: plan.RefusedUnhealthy})
}

func (c *findings) warning(field, format string, args ...any) {
	c.out.Warnings = append(c.out.Warnings, plan.Refusal{Field: field, Reason: fmt.Sprintf(format, args...)})
}

// CheckUpgradeInput is the plan of an upgrade.
type CheckUpgradeInput struct {
	Ref      cluster.Ref                 `json:"ref"`
	Nodes    []wire.UpgradeTarget        `json:"nodes"`
	Stages   []upgradeplan.Stage         `json:"legs"`
	Last     wire.PinnedStage            `json:"last"` // the last of Stages
	Strategy upgradeplan.UpgradeStrategy `json:"strategy"`
	// Drained are the names of the nodes that the stages drain. Nil means all.
	Drained []string `json:"drained,omitzero"`
	// Grows means that the upgrade first adds control planes, so that there are at least three.
	Grows bool `json:"grows,omitempty"`
	// Leaving names the failed control planes that the upgrade first takes out of etcd.
	Leaving []string `json:"leaving,omitempty"`
	// Dead names the control planes that stay in etcd, and are not among Nodes: the caller has judged whether the upgrade needs them.
	Dead []string `json:"dead,omitempty"`
	// Groups are problems of node groups that the caller found.
	Groups []plan.Refusal `json:"groups,omitempty"`
	// Runs has the lowest versions that the nodes of each group run.
	Runs map[string]plan.Versions `json:"runs,omitempty"`
	// Early is that of the calls for other nodes.
	Early []upgradeplan.EarlyConfig `json:"early,omitempty"`
	// ConfigsFirst asks for the wanted configs before all stages, unless a version on the way refuses them.
	ConfigsFirst bool `json:"configsFirst,omitempty"`
	// OnlyNodes leaves out the checks that depend on neither Nodes nor Drained: a call for other nodes has made them.
	OnlyNodes bool `json:"onlyNodes,omitempty"`
}

// CheckUpgradeResult lists all problems and warnings. Problems prevent the upgrade, warnings do not.
type CheckUpgradeResult struct {
	Problems []plan.Refusal `json:"problems,omitempty"`
	Warnings []plan.Refusal `json:"warnings,omitempty"`
	// Early are the changes of configs with which the stages pass.
	Early []upgradeplan.EarlyConfig `json:"early,omitempty"`
	// Corrects says that the cluster is unhealthy, and that the change may fix a component or an extension that does not run.
	Corrects bool `json:"corrects,omitempty"`
}

// CheckUpgrade is the pre-flight of an upgrade. It lists all problems at once; a check that fails
// itself is a problem, too. It stores a test object and the patches of early stages, and changes nothing else.
func (p *Preflight) CheckUpgrade(ctx context.Context, in CheckUpgradeInput) (CheckUpgradeResult, error) {
	report, stop := attempt.Progress(ctx, "checking before the upgrade")
	defer stop()
	rec, bundle, err := activities.OpenCluster(ctx, p.Store, in.Ref)
	if err != nil {
		return CheckUpgradeResult{}, err
	}
	c := &findings{Preflight: p, in: in, rec: rec, bundle: bundle}
	c.out.Problems = append(c.out.Problems, in.Groups...)
	if r := rec.Rotation; r != nil && rotationplan.WorkersAhead(*r) && (in.Drained == nil || len(in.Drained) > 0) {
		c.problem(string(r.Secret), "its replacement is not finished, so %s; first run: %s", rotationplan.WorkersAheadHarm,
			remedy.ContinueRotation(in.Ref.Name, string(r.Secret)))
	}
	for _, step := range []struct {
		name    string
		check   func(context.Context)
		ofNodes bool
	}{
		{"images", c.images, true},
		{"nodes", c.nodes, true},
		{"etcd", c.etcd, false},
		{"store", c.store, false},
		{"authorities", c.authorities, false},
		{"configs", c.configs, true},
		{"time servers", c.timeServers, true},
		{"Kubernetes", c.kubernetes, true},
		{"leaders", c.leaders, false},
		{"corrections", c.corrections, true},
	} {
		if in.OnlyNodes && !step.ofNodes {
			continue
		}
		report(step.name)
		step.check(ctx)
		if err := ctx.Err(); err != nil {
			return CheckUpgradeResult{}, err
		}
	}
	return c.out, nil
}

// nodes checks that every node is reachable and ready, runs a known version, renews its certificates
// and has disk space for images.
func (c *findings) nodes(ctx context.Context) {
	rules, rulesErr := c.Releases.Rules(ctx)
	if rulesErr != nil {
		c.problem("versions", "the list of releases cannot be read: %v; check that the worker reaches the image factory", rulesErr)
	}
	objects, unseen := c.Kube.NodeObjects(ctx, c.in.Ref)
	read := make([]nodeCheck, len(c.in.Nodes))
	_ = attempt.Each(c.in.Nodes, func(i int, t wire.UpgradeTarget) error { // errors are in the results
		read[i] = c.readNode(ctx, t)
		return nil
	})
	for i, t := range c.in.Nodes {
		name, f := t.Node.Name, read[i].facts
		switch {
		case read[i].err != nil:
			c.unhealthy(name, "cannot be reached: %v; repair it, or replace it with: %s", read[i].err, remedy.Replace(c.in.Ref.Name, name))
			continue
		case f.Stage == activities.StageMaintenance:
			c.problem(name, "is in maintenance mode, waiting for a config, so it is not a node of the cluster; replace it with: %s",
				remedy.Replace(c.in.Ref.Name, name))
			continue
		case f.Version == "":
			c.unhealthy(name, "does not report its version; check whether it is still booting (%s), and reboot it if not", remedy.KernelLog(t.Node.Address))
			continue
		}
		if _, known := rules.UpgradeableFrom(f.Version, f.Version); rulesErr == nil && !known {
			c.problem(name, "runs Talos %s, which this Ichor does not support; use a newer Ichor", f.Version)
		}
		if f.Stage != "running" || !f.Ready {
			report := c.warning
			if t.Role == cluster.RoleControlPlane {
				report, c.unready = c.unhealthy, append(c.unready, name)
			}
			report(name, "is not ready: stage %s, missing %s; wait until it is, or find the cause (%s)", f.Stage, wire.Listed(f.Unmet),
				remedy.Services(t.Node.Address))
		}
		if images := c.unsigned(t, f); len(images) > 0 {
			c.problem(name, "boots only signed images (Secure Boot), and the installers of this upgrade are not signed; upgrade it yourself first: %s",
				remedy.UpgradeSigned(t.Node.Address, images...))
		}
		c.keepsImage(t, f)
		c.inspected(t, read[i])
		o, found := objects[name]
		switch {
		case unseen != "":
		case !found:
			c.unhealthy(name, "has no Node object: its kubelet has not joined, or the object was deleted; restart the kubelet (%s)",
				remedy.RestartKubelet(t.Node.Address))
		case o.Cordoned && !o.HolderCordoned && !o.RemovalCordoned: // Ichor ends its own cordons
			c.warning(name, "is cordoned and will stay cordoned; nothing is scheduled there after the upgrade, unless you run: %s", remedy.Uncordon(name))
		case !o.Ready:
			c.warning(name, "its node is not Ready: %s; see: %s", o.Reason, remedy.Describe(remedy.Object{Type: "node", Name: name}))
		}
	}
	if unseen != "" {
		c.unhealthy("kubernetes", "the nodes cannot be listed: %s; check that a control plane runs and that the worker reaches the cluster's endpoint",
			unseen)
	}
}

// etcd checks that all control planes are healthy voters, and that there are no other members.
func (c *findings) etcd(ctx context.Context) {
	var nodes []wire.UpgradeTarget
	for _, t := range c.in.Nodes {
		if t.Role == cluster.RoleControlPlane {
			nodes = append(nodes, t)
		}
	}
	if len(nodes) == 0 {
		return
	}
	v, err := etcdact.ReadEtcd(ctx, c.Machines, c.bundle, nodes)
	if err != nil {
		c.problem("etcd", "cannot be checked: %v; check that the worker's store has this cluster's secrets", err)
		return
	}
	for _, h := range v.Seen {
		c.etcdData = max(c.etcdData, h.Storage)
	}
	c.silentMembers(v, nodes)
	if len(v.Seen) == 0 {
		return
	}
	v.Voters, v.Learners = plan.Except(v.Voters, c.in.Leaving), plan.Except(v.Learners, c.in.Leaving)
	var unknown, absent []string
	if len(v.Voters)+len(v.Learners) > 0 { // without a leader the members are not known
		unknown, absent = v.Compare(activities.NodeNames(nodes))
	}
	c.strangeMembers(v, nodes, plan.Except(unknown, c.in.Dead))
	for _, name := range absent {
		c.problem("etcd", "%s is not a member; replace it with: %s", name, remedy.ReplaceMember(c.in.Ref.Name, name))
	}
	for _, name := range v.Learners {
		c.unhealthy("etcd",
			"%s does not vote yet. A learner normally catches up within ten minutes; after that it stops trying, even if restarted, so replace it with: %s",
			name, remedy.ReplaceMember(c.in.Ref.Name, name))
	}
	c.failingMembers(v, nodes)
	if v.Split != "" {
		c.unhealthy("etcd", "%s; check that the control planes can reach each other, and wait until they agree", v.Split)
	}
	if v.Leader == "" {
		c.unhealthy("etcd", "the members do not agree on a leader; check that the control planes can reach each other, and wait for an election")
	}
	switch {
	case c.in.Grows:
	case len(v.Voters) == 1:
		if !c.in.Strategy.SingleControlPlane {
			c.problem("spec.updates.singleControlPlane",
				"the cluster has one control plane, so the Kubernetes API will be down while it is changed; set this field to true, "+
					"or allow it once with --single-control-plane")
		}
	case len(v.Voters) == 2:
		_, why := plan.QuorumAllows(2, 2, 0, 1)
		c.problem("etcd", "%s", why)
	}
}

func (c *findings) store(ctx context.Context) {
	if err := c.Store.Probe(ctx, c.in.Ref); err != nil {
		c.problem("store", "snapshots of etcd could not be stored: %v; check the worker's store settings", err)
	}
	if c.rec.Spec.HasReplica() {
		c.replica(ctx)
	}
}

// replica accepts a lag for machine configs, which may fix it: they have the control plane's routes, proxy, name servers and time servers.
func (c *findings) replica(ctx context.Context) {
	readable, err := c.Kube.Databases.ReplicaLag(ctx, c.rec)
	if err == nil {
		return
	}
	report, advice := c.unhealthy, ""
	switch {
	case slices.ContainsFunc(c.in.Stages, func(s upgradeplan.Stage) bool { return s.Kind != upgradeplan.StageConfig }):
	case readable:
		report = c.warning
	default:
		advice = ". If it needs a patch to reach a new bucket, apply that with the former URL first"
	}
	report(cluster.KineURLField, "the control plane may have the only copy of the last changes: %v%s", err, advice)
}
