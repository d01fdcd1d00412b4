package workflows

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"go.temporal.io/sdk/activity"
	"go.temporal.io/sdk/testsuite"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/activities/backup"
	"github.com/ichor-project/ichor/activities/etcdact"
	"github.com/ichor-project/ichor/activities/kubeact"
	"github.com/ichor-project/ichor/activities/manifestact"
	"github.com/ichor-project/ichor/activities/preflight"
	"github.com/ichor-project/ichor/activities/talosact"
	"github.com/ichor-project/ichor/activities/versionact"
	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/internal/model/plan/upgradeplan"
	"github.com/ichor-project/ichor/workflows/api"
	"github.com/ichor-project/ichor/workflows/apply"
)

// fakeFleet is a cluster of nodes in memory with the activities of an upgrade. It tests their order, and
// how the workflow handles errors.
type fakeFleet struct {
	mu     sync.Mutex
	record cluster.Record
	to     plan.Versions
	nodes  []*fakeNode
	log    []string // what was done, in order: "drain demo-worker-a"
	// refuse may return an error for an action; n counts the calls of that action.
	refuse   func(action, node string, n int) error
	counts   map[string]int
	out      map[string]bool // rebooting
	worst    int             // most control planes out at once
	most     int             // most workers out at once
	problems []plan.Refusal
	// wanted changes the wanted spec, apart from versions.
	wanted func(*cluster.Spec)
	// configured says whether the record has the wanted machine configs; nil if they stay the same.
	configured func() bool
	// configsReboot says that each new config needs a reboot.
	configsReboot bool
	// stuck is why manifests and addons cannot be applied.
	stuck string
	// back is how the change takes back an earlier one.
	back upgradeplan.FixKind
	// gates and quorum, if set, answer for the health gates and for the checks of etcd.
	gates  func(kubeact.GatesInput) error
	quorum func(etcdact.EtcdGateInput) error
	// asksConsent makes the pre-flight refuse an outage of the API without consent.
	asksConsent bool
	// lost is a group whose workflow does not run. The first late lists of machines contain one machine of a
	// group, but none of a lost one.
	lost        string
	late, lists int
	// told are the last settings that each group was sent.
	told    map[string]api.GroupInput
	trouble func(*api.GroupReport) // changes the reports of groups
	relapse string                 // the node that has the old version again when all are read
	diff    wire.DiffUpgradeManifestsResult
	synced  wire.SyncBootstrapResult // what a sync does
	// drift is how the cloud and the objects differ from the record, and silent the error of their comparison.
	drift  fakeDrift
	silent error
	// again and checked are the addons that were last tried again, and whose health was last asked for.
	again, checked []string
	// drains are the options of all drains, drained is the result of each.
	drains  []cluster.DrainOptions
	drained kubeact.DrainResult
	// more registers other activities.
	more func(*testsuite.TestWorkflowEnvironment)
}

type fakeNode struct {
	upgradeplan.UpgradeNode
	installed  plan.Versions
	unsure     bool     // in this boot it cannot tell what it has installed
	awaited    []string // the DaemonSets of its last health gates
	held       bool
	leased     string
	worked     bool   // by the workflow of another run
	returnedBy string // the run that has returned its lease
	// made are the settings of which its machine was made, empty if they are the first of its group. zone is empty in
	// clusters of one zone.
	made, zone string
	phase      api.MemberPhase // ready if empty
}

func newFleet(planes, workers int, from, to plan.Versions) *fakeFleet {
	f := &fakeFleet{to: to, counts: map[string]int{}, told: map[string]api.GroupInput{}, out: map[string]bool{}, record: cluster.Record{
		Ref: demoRef, Phase: cluster.PhaseReady, GroupWorkflows: []string{cluster.GroupID("demo", "cp"), cluster.GroupID("demo", "worker")},
		Pinned: cluster.Pinned{TalosVersion: from.Talos, Schematic: from.Schematic, KubernetesVersion: from.Kubernetes, Image: "img-" + from.Talos},
		Spec:   cluster.Spec{NodeGroups: []cluster.NodeGroup{{Name: "worker", Flavor: "flex-4-2", Max: 20}}}, SpecDigest: "from",
	}}
	for i := range planes {
		f.add("cp", cluster.RoleControlPlane, i, from)
	}
	for i := range workers {
		f.add("worker", cluster.RoleWorker, i, from)
	}
	f.nodes[0].Leader = true
	return f
}

func (f *fakeFleet) add(group string, role cluster.Role, i int, v plan.Versions) {
	n := &fakeNode{UpgradeNode: upgradeplan.UpgradeNode{
		Machine: fmt.Sprintf("%s%02d", group, i), Name: fmt.Sprintf("demo-%s-%02d", group, i), Group: group, Role: role,
		Ready: true, NodeReady: true, Stage: "running", BootID: "boot-0", Talos: v.Talos, Schematic: v.Schematic, Kubelet: v.Kubernetes,
		ConfigSHA256: "same", WantSHA256: "same",
	}}
	if role == cluster.RoleControlPlane {
		n.APIServer, n.ControllerManager, n.Scheduler = v.Kubernetes, v.Kubernetes, v.Kubernetes
	}
	f.nodes = append(f.nodes, n)
}

func (f *fakeFleet) node(t wire.UpgradeTarget) *fakeNode {
	i := slices.IndexFunc(f.nodes, func(n *fakeNode) bool { return n.Machine == t.Node.MachineID })
	if i < 0 {
		return nil
	}
	return f.nodes[i]
}

// act does one thing to a node, unless the test refuses it.
func (f *fakeFleet) act(action string, t wire.UpgradeTarget, do func(n *fakeNode)) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.counts[action+" "+t.Node.Name]++
	if f.refuse != nil {
		if err := f.refuse(action, t.Node.Name, f.counts[action+" "+t.Node.Name]); err != nil {
			return err
		}
	}
	f.log = append(f.log, action+" "+t.Node.Name)
	if n := f.node(t); n != nil && do != nil {
		do(n)
	}
	return nil
}

func (f *fakeFleet) index(entry string) int { return slices.Index(f.log, entry) }

func (f *fakeFleet) ResolveUpgrade(_ context.Context, in versionact.ResolveUpgradeInput) (versionact.ResolveUpgradeResult, error) {
	if r := upgradeplan.CheckStrategy(in.Strategy, []string{"worker", "batch"}); len(r) > 0 {
		return versionact.ResolveUpgradeResult{}, fault.New(fault.Invalid, "check the strategy", "%s", apply.Refusals(r))
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	var former []string
	withdrawn := append(plan.Withdrawn(f.record.Spec, f.spec(f.to)), f.record.Pending...)
	for _, n := range f.nodes {
		if plan.IsFormer(f.spec(f.to), withdrawn, plan.MachineTraits{Group: n.Group, Zone: n.zone}) {
			former = append(former, n.Machine)
		}
	}
	return versionact.ResolveUpgradeResult{
		Former: former, ConfigChanged: f.configured != nil && !f.configured(), Replaces: len(plan.ReplacedGroups(f.record.Spec, f.spec(f.to))) > 0,
		Record: f.record, Spec: f.spec(f.to), SpecDigest: fakeDigest(f.spec(f.to)),
		Pinned:  cluster.Pinned{TalosVersion: f.to.Talos, Schematic: f.to.Schematic, KubernetesVersion: f.to.Kubernetes, Image: "img-" + f.to.Talos},
		Changes: plan.SettingChanges(f.record.Spec, f.spec(f.to)), Fix: f.back,
		Rules: fleetRules, Account: "acct", Capabilities: fakeProvider{}.Capabilities(), Timing: wire.DefaultTiming(),
	}, nil
}

// fakeDigest differs between specs with other versions, credentials, groups, flavors or zones.
func fakeDigest(s cluster.Spec) string {
	out := "to-" + s.Talos.Version + s.Kubernetes.Version + s.Cloud.Credentials
	if s.ControlPlane.Replicas > 0 {
		out += fmt.Sprint("+", s.ControlPlane.Replicas, s.ControlPlane.Flavor, s.ControlPlane.Zones)
	}
	for _, g := range s.NodeGroups {
		out += fmt.Sprint("+", g.Name, g.Flavor, g.Zones) + strings.Join(g.Extensions, "")
	}
	return out
}

func (f *fakeFleet) spec(v plan.Versions) cluster.Spec {
	s := f.record.Spec
	s.NodeGroups = slices.Clone(s.NodeGroups)
	s.Talos.Version, s.Kubernetes.Version = v.Talos, v.Kubernetes
	if f.wanted != nil {
		f.wanted(&s)
	}
	return s
}

var fleetRules = plan.VersionRules{
	Talos: []plan.TalosRule{
		{Minor: "1.12", KubernetesFrom: "1.30.0", KubernetesBelow: "1.36.0", HostFrom: "1.10.0", HostBelow: "1.14.0"},
		{Minor: "1.13", KubernetesFrom: "1.31.0", KubernetesBelow: "1.37.0", HostFrom: "1.11.0", HostBelow: "1.15.0"},
		{Minor: "1.14", KubernetesFrom: "1.32.0", KubernetesBelow: "1.38.0", HostFrom: "1.12.0", HostBelow: "1.16.0"},
	},
	TalosReleases: []string{"v1.12.8", "v1.13.9", "v1.14.1"}, KubernetesReleases: []string{"v1.35.4"}, KubernetesMax: "1.37",
}

func (f *fakeFleet) FreezeLeg(_ context.Context, in versionact.PinStageInput) (wire.PinnedStage, error) {
	pin := func(to plan.Versions) *wire.PinnedStage {
		in.Spec.Talos.Version, in.Spec.Kubernetes.Version = to.Talos, to.Kubernetes
		var variants []cluster.Variant
		for _, g := range in.Spec.NodeGroups {
			if len(g.Extensions) > 0 {
				variants = append(variants, cluster.Variant{
					Groups: []string{g.Name}, Schematic: to.Schematic, Image: "img-" + g.Name, InstallerImage: "installer:" + to.Talos,
				})
			}
		}
		return &wire.PinnedStage{Spec: in.Spec, SpecDigest: fakeDigest(in.Spec), Pinned: cluster.Pinned{
			TalosVersion: to.Talos, Schematic: to.Schematic, KubernetesVersion: to.Kubernetes, Image: "img-" + to.Talos,
			InstallerImage: "installer:" + to.Talos, Variants: variants,
		}}
	}
	out := pin(in.To)
	if in.Record != (plan.Versions{}) {
		out.Record = pin(in.Record)
	}
	return *out, nil
}

func (f *fakeFleet) CommitLeg(_ context.Context, in activities.CommitStageInput) (cluster.Record, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if has := f.record.Pinned; plan.Newer(has.KubernetesVersion, in.Pinned.KubernetesVersion) ||
		plan.Newer(has.TalosVersion, in.Pinned.TalosVersion) && in.UnusedTalos != has.TalosVersion {
		return f.record, fault.New(fault.Unsafe, "record a stage", "it is older")
	}
	if f.record.Pinned.Image != in.Pinned.Image {
		f.record.Former.Images = []cluster.FormerImage{{Image: f.record.Pinned.Image}}
	}
	if !slices.Equal(f.record.Spec.Network.AdminCIDRs, in.Spec.Network.AdminCIDRs) {
		f.record.Former.Admins = f.record.Spec.Network.AdminCIDRs
	}
	f.record.Pending.Add(append(plan.Withdrawn(f.record.Spec, in.Spec), cluster.Work{Kind: cluster.WorkGroups})...)
	f.record.Pending.Add(activities.WorkOnObjects(
		plan.Except(in.Spec.Manifests, f.record.Spec.Manifests), plan.ChangedSecrets(f.record.Spec.Secrets, in.Spec.Secrets))...)
	f.record.Former.Manifests = cluster.FormerManifests(f.record, in.Spec)
	f.record.Former.Drains = cluster.FormerDrains(f.record, in.Spec)
	f.noteAddons(in.Spec)
	f.record.Spec, f.record.SpecDigest, f.record.Pinned = in.Spec, in.SpecDigest, in.Pinned
	f.log = append(f.log, "commit "+in.Pinned.TalosVersion+" "+in.Pinned.KubernetesVersion)
	return f.record, nil
}

func (f *fakeFleet) UpdateRecord(_ context.Context, in activities.RecordChange) (cluster.Record, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.record.Former.Images = slices.DeleteFunc(f.record.Former.Images, func(o cluster.FormerImage) bool { return o.Image == in.Released })
	f.record.GroupWorkflows = append(slices.Clone(f.record.GroupWorkflows), in.GroupWorkflows...)
	f.record.VersionsAhead = upgradeplan.VersionsAhead(f.record, in.VersionsAhead)
	return f.record, nil
}

func (f *fakeFleet) ObserveNodes(_ context.Context, in talosact.ObserveNodesInput) (talosact.ObserveNodesResult, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	var out talosact.ObserveNodesResult
	for _, t := range in.Nodes {
		n := f.node(t)
		if n == nil || f.out[n.Name] {
			out.Nodes = append(out.Nodes, upgradeplan.UpgradeNode{
				Machine: t.Node.MachineID, Name: t.Node.Name, Group: t.Group, Role: t.Role, Problem: "no answer", Silent: n != nil && n.Silent,
			})
			continue
		}
		seen := n.UpgradeNode
		if n.Name == f.relapse && len(in.Nodes) > 1 {
			seen.Talos = v13.Talos
		}
		out.Nodes = append(out.Nodes, seen)
	}
	return out, nil
}

func (f *fakeFleet) CheckUpgrade(_ context.Context, in preflight.CheckUpgradeInput) (preflight.CheckUpgradeResult, error) {
	out := preflight.CheckUpgradeResult{Problems: slices.Concat(in.Groups, f.problems)}
	if f.asksConsent && !in.Strategy.SingleControlPlane && !in.Grows {
		out.Problems = append(out.Problems, plan.Refusal{Field: "strategy.singleControlPlane", Reason: "consent to an outage"})
	}
	return out, nil
}

func (f *fakeFleet) SnapshotEtcd(_ context.Context, in backup.SnapshotInput) (wire.SnapshotResult, error) {
	return wire.SnapshotResult{Key: in.Name}, f.act("snapshot", in.Target, nil)
}

func (f *fakeFleet) PullImage(ctx context.Context, in talosact.PullImageInput) error {
	if activity.GetInfo(ctx).WorkflowType.Name == api.TypeUpgradeNode {
		return f.act("pull", in.Target, nil)
	}
	// A pull before the node's turn has no fixed place in the log.
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.refuse == nil {
		return nil
	}
	return f.refuse("pull ahead", in.Target.Node.Name, 0)
}

func (f *fakeFleet) PullComponentImages(_ context.Context, in talosact.PullComponentsInput) error {
	return f.act("pull", in.Target, nil)
}

func (f *fakeFleet) InstallTalos(_ context.Context, in talosact.InstallInput) (out live.Installation, err error) {
	err = f.act("install", in.Target, func(n *fakeNode) {
		out.Earlier = n.installed.Talos != "" || n.unsure || in.BootID != "" && in.BootID != n.BootID
		if !n.unsure {
			out.Version = n.installed.Talos
		}
		if !out.Earlier {
			f.counts["installer "+n.Name]++
			n.installed = plan.Versions{Talos: strings.TrimPrefix(in.Image, "installer:"), Schematic: f.to.Schematic}
		}
	})
	return out, err
}

// RollbackNode takes back an installation that was not booted.
func (f *fakeFleet) RollbackNode(ctx context.Context, in talosact.RebootInput) error {
	if err := f.act("roll back", in.Target, func(n *fakeNode) { n.installed = plan.Versions{} }); err != nil {
		return err
	}
	return f.RebootNode(ctx, in)
}

func (f *fakeFleet) UpgradeTalosWhole(ctx context.Context, in talosact.WholeUpgradeInput) error {
	if _, err := f.InstallTalos(ctx, talosact.InstallInput{NodeWorkInput: in.NodeWorkInput, Image: in.Image}); err != nil {
		return err
	}
	return f.RebootNode(ctx, talosact.RebootInput{NodeWorkInput: in.NodeWorkInput, BootID: in.BootID})
}

func (f *fakeFleet) RebootNode(_ context.Context, in talosact.RebootInput) error {
	return f.act("reboot", in.Target, func(n *fakeNode) {
		if n.BootID != in.BootID {
			return
		}
		f.out[n.Name] = true
		n.BootID += "+"
		planes, workers := 0, 0
		for _, o := range f.nodes {
			switch {
			case f.out[o.Name] && o.Role == cluster.RoleControlPlane:
				planes++
			case f.out[o.Name]:
				workers++
			}
		}
		f.worst, f.most = max(f.worst, planes), max(f.most, workers)
	})
}

func (f *fakeFleet) WaitBooted(_ context.Context, in talosact.WaitBootedInput) (upgradeplan.UpgradeNode, error) {
	time.Sleep(time.Millisecond)
	var out upgradeplan.UpgradeNode
	err := f.act("boot", in.Target, func(n *fakeNode) {
		if n.installed.Talos != "" {
			n.Talos, n.Schematic, n.installed = n.installed.Talos, n.installed.Schematic, plan.Versions{}
		}
		f.out[n.Name], n.unsure = false, false
		out = n.UpgradeNode
	})
	if err == nil && in.Want.Talos != "" && out.Talos != in.Want.Talos {
		return out, fault.New(fault.Unsafe, "wait for the node", "booted the old slot: runs %s, wanted %s", out.Talos, in.Want.Talos)
	}
	return out, err
}

func (f *fakeFleet) HoldNode(_ context.Context, in kubeact.HoldNodeInput) error {
	return f.act("hold", in.Target, func(n *fakeNode) { n.held, n.Cordoned = true, n.Cordoned || in.Cordon })
}

func (f *fakeFleet) ReleaseNode(_ context.Context, in activities.NodeWorkInput) error {
	return f.act("release", in.Target, func(n *fakeNode) { n.held, n.Cordoned = false, false })
}

func (f *fakeFleet) WaitEtcdGate(_ context.Context, in etcdact.EtcdGateInput) (etcdact.EtcdGateResult, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.quorum != nil {
		return etcdact.EtcdGateResult{}, f.quorum(in)
	}
	for _, t := range in.Nodes {
		if f.out[t.Node.Name] && t.Node.Name != in.Leaving {
			return etcdact.EtcdGateResult{}, fault.New(fault.NotYet, "wait for etcd", "%s is out", t.Node.Name)
		}
	}
	return etcdact.EtcdGateResult{}, nil
}

func (f *fakeFleet) ForfeitLeadership(context.Context, etcdact.EtcdGateInput) error {
	return nil
}

func (f *fakeFleet) ApplyMachineConfig(_ context.Context, in talosact.ApplyConfigInput) (talosact.ApplyConfigResult, error) {
	out := talosact.ApplyConfigResult{Changed: true}
	if f.configsReboot && in.Undrained {
		return talosact.ApplyConfigResult{NeedsReboot: true}, nil
	}
	err := f.act("apply", in.Target, func(n *fakeNode) {
		out.Staged, out.BootID = f.configsReboot, n.BootID
		want := func(v string) string {
			if v == "" {
				return in.Stage.Pinned.KubernetesVersion
			}
			return v
		}
		n.Kubelet, n.ConfigSHA256, n.EvictFor = want(in.Components.Kubelet), n.WantSHA256, nil
		if n.Role == cluster.RoleControlPlane {
			n.APIServer, n.ControllerManager, n.Scheduler = want(in.Components.APIServer), want(in.Components.ControllerManager), want(in.Components.Scheduler)
		}
		for _, o := range f.nodes {
			if o.Role == cluster.RoleControlPlane && o.APIServer < n.Kubelet {
				f.log = append(f.log, "SKEW "+n.Name)
			}
		}
	})
	return out, err
}

func (f *fakeFleet) WaitComponent(_ context.Context, in kubeact.WaitComponentInput) error {
	return f.act("wait "+in.Component, in.Target, nil)
}

func (f *fakeFleet) WaitGates(_ context.Context, in kubeact.GatesInput) error {
	if in.Node == "" && len(in.Gates) > 0 {
		return f.act("gates", wire.UpgradeTarget{}, nil)
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if n := f.node(in.Target); n != nil {
		n.awaited = in.Working
	}
	if f.gates != nil {
		return f.gates(in)
	}
	return nil
}

func (f *fakeFleet) ApplyUpgradeManifests(_ context.Context, in manifestact.ApplyUpgradeManifestsInput) (manifestact.ApplyUpgradeManifestsResult, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	var out manifestact.ApplyUpgradeManifestsResult
	for _, m := range f.record.Spec.Manifests {
		if !slices.Contains(in.Before, m) {
			if f.stuck != "" {
				return out, fault.New(fault.NotYet, "apply manifest "+m.Name, "%s", f.stuck)
			}
			f.log = append(f.log, "manifest "+m.Name)
			out.Applied = append(out.Applied, m.Name)
		}
		for _, former := range f.record.Former.Manifests {
			if former.Name == m.Name { // it has the same objects
				out.Covered = append(out.Covered, former.SHA256)
			}
		}
	}
	return out, nil
}

func (f *fakeFleet) SetKubeSecrets(_ context.Context, in manifestact.SetKubeSecretsInput) (manifestact.SetKubeSecretsResult, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	var out manifestact.SetKubeSecretsResult
	for _, s := range plan.ChangedSecrets(in.Before, f.record.Spec.Secrets) {
		f.log = append(f.log, "secret "+s.Key)
		out.Set = append(out.Set, s.Key)
	}
	return out, nil
}

func (f *fakeFleet) PruneManifests(context.Context, manifestact.PruneManifestsInput) (wire.PruneManifestsResult, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	out := wire.PruneManifestsResult{Kept: []string{"Namespace shop: it may hold data"}}
	if f.refuse != nil {
		if err := f.refuse("prune", "", 1); err != nil {
			return out, err
		}
	}
	for _, m := range f.record.Former.Manifests {
		f.log = append(f.log, "prune "+m.Name)
		out.Deleted, out.Done, out.Count = append(out.Deleted, "ConfigMap "+m.Name), append(out.Done, m.SHA256), out.Count+1
	}
	return out, nil
}

func (f *fakeFleet) DiffUpgradeManifests(_ context.Context, in preflight.DiffUpgradeManifestsInput) (wire.DiffUpgradeManifestsResult, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.refuse != nil {
		if err := f.refuse("compare", "", 1); err != nil {
			return wire.DiffUpgradeManifestsResult{}, err
		}
	}
	if len(in.Nodes) == 0 || in.Stage.Pinned.KubernetesVersion != f.to.Kubernetes {
		return wire.DiffUpgradeManifestsResult{}, fault.New(fault.Internal, "compare", "asked for %+v", in)
	}
	return f.diff, nil
}

func (f *fakeFleet) SyncBootstrapManifests(_ context.Context, in manifestact.SyncBootstrapInput) (wire.SyncBootstrapResult, error) {
	f.mu.Lock()
	out := f.synced
	f.mu.Unlock()
	if len(in.Nodes) == 0 || in.Nodes[0].Role != cluster.RoleControlPlane {
		return out, fault.New(fault.Internal, "sync", "asked of %+v", in.Nodes)
	}
	if len(out.Created)+len(out.Changed) == 0 {
		return out, nil // nothing changed
	}
	return out, f.act("sync", wire.UpgradeTarget{}, nil)
}

func (f *fakeFleet) WaitRollout(_ context.Context, in manifestact.WaitRolloutInput) error {
	return f.act(fmt.Sprint("rollout ", in.Workloads), wire.UpgradeTarget{}, nil)
}

func (f *fakeFleet) LeaseMember(_ context.Context, in activities.LeaseInput) (activities.LeaseResult, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	n := f.node(wire.UpgradeTarget{Node: cluster.NodeAddress{MachineID: in.Machine}})
	if n == nil {
		return activities.LeaseResult{}, fault.New(fault.NotFound, "lease", "no member %s", in.Machine)
	}
	run := in.RequestID[:strings.LastIndex(in.RequestID, "-")+1]
	switch {
	case in.Release:
		n.leased, n.returnedBy = "", run
	case in.Reason == "upgrade: blocked" && run == n.returnedBy:
		// A cancelled renewal may arrive after the return. A real group ends that lease when it finds its holder ended.
	default:
		n.leased, n.returnedBy = in.Holder, ""
	}
	return activities.LeaseResult{Held: !in.Release}, nil
}
