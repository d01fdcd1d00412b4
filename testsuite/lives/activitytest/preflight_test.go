package activitytest

import (
	"cmp"
	"context"
	"maps"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/activities/preflight"
	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/internal/model/plan/upgradeplan"
	"github.com/ichor-project/ichor/internal/secrets"
	"github.com/ichor-project/ichor/testsuite/lives/world"
)

// upgrade is the input of a pre-flight, with what it reads beyond the world's nodes.
type upgrade struct {
	preflight.CheckUpgradeInput
	activities.Inspector
	activities.Factory
	authorities func([]live.Certificate) error
	// nodes are by address, unread and unchecked the errors for them and for configs.
	nodes             map[string]live.Inspection
	unread, unchecked error
	unsized           error
	// missing ends the name of an installer that the factory lacks, and asked are those that it was asked for, as "version schematic".
	missing string
	asked   []string
}

func talosStage(from, to string) upgradeplan.Stage {
	return upgradeplan.Stage{Kind: upgradeplan.StageTalos, From: versions(from, kubernetesVersion), To: versions(to, kubernetesVersion)}
}

func kubernetesStage(from, to string) upgradeplan.Stage {
	return upgradeplan.Stage{Kind: upgradeplan.StageKubernetes, From: versions("v1.14.1", from), To: versions("v1.14.1", to)}
}

// plainSchematic is that of a Talos without extensions.
const plainSchematic = "376567988ad370138ad8b2698212367b8edcb69b5fd68c80be1f2ec7d603b4ba"

func versions(talos, kubernetes string) plan.Versions {
	return plan.Versions{Talos: talos, Schematic: plainSchematic, Kubernetes: kubernetes}
}

// upgrade is one of everything, in three stages.
func (c *scene) upgrade(nodes ...wire.UpgradeTarget) *upgrade {
	u := &upgrade{Inspector: c.Preflight.Inspect, Factory: c.Preflight.Factory, nodes: map[string]live.Inspection{}}
	u.CheckUpgradeInput = preflight.CheckUpgradeInput{Ref: ref, Nodes: nodes, Last: c.stage("v1.14.1", "v1.36.3"), Stages: []upgradeplan.Stage{
		talosStage(talosVersion, "v1.13.9"), talosStage("v1.13.9", "v1.14.1"), kubernetesStage(kubernetesVersion, "v1.36.3"),
	}}
	u.Strategy.SingleControlPlane = len(nodes) < len(all)
	c.Preflight.Inspect, c.Preflight.Factory = u, u
	return u
}

func (c *scene) check(u *upgrade) preflight.CheckUpgradeResult {
	c.T.Helper()
	return act(c, c.CheckUpgrade, u.CheckUpgradeInput)
}

func (u *upgrade) Authorities(bundle secrets.Value) ([]live.Certificate, error) {
	all, err := u.Inspector.Authorities(bundle)
	if err == nil && u.authorities != nil {
		err = u.authorities(all)
	}
	return all, err
}

func (u *upgrade) Node(ctx context.Context, bundle secrets.Value, address string) (live.Inspection, error) {
	if n, has := u.nodes[address]; has {
		return n, u.unread
	}
	return u.Inspector.Node(ctx, bundle, address)
}

func (u *upgrade) InstallerBytes(context.Context, string) (int64, error) { return 150 << 20, u.unsized }

func (u *upgrade) CheckInstaller(_ context.Context, image string) error {
	schematic, version, _ := strings.Cut(path.Base(image), ":")
	if u.asked = append(u.asked, version+" "+schematic[:1]); u.missing != "" && strings.HasSuffix(image, u.missing) {
		return failure(fault.Invalid)
	}
	return nil
}

// flags is a patch with words such as "kubelet:gone-in-1.36" and "etcd:new-in-1.14". Minors below 20 are those of Talos.
func flags(words string) string { return "machine: {nodeAnnotations: {flags: '" + words + "'}}" }

var versionedFlag = regexp.MustCompile(`([a-z-]+):((gone|new)-in-(1\.\d\d))`)

func (u *upgrade) Refusals(config secrets.Value, on live.RunsWith) (out []live.RefusedSetting, _ error) {
	for _, m := range versionedFlag.FindAllStringSubmatch(config.RevealString(), -1) {
		runs := map[bool]string{true: on.Talos, false: on.Kubernetes}[m[4] < "1.20"]
		if runs != "" && (cluster.MinorOf(runs) >= "v"+m[4]) == (m[3] == "gone") {
			out = append(out, live.RefusedSetting{Component: m[1], Kind: "flag", Name: m[2], Why: "which " + runs + " refuses", When: live.ExitsAtStart})
		}
	}
	return out, u.unchecked
}

// PatchWithout takes such words out, except from a patch with the word "fixed".
func (*upgrade) PatchWithout(patch []byte, settings []live.RefusedSetting) ([]byte, error) {
	left := string(patch)
	for _, s := range settings {
		left = strings.ReplaceAll(left, s.Component+":"+s.Name, "-")
	}
	if left == string(patch) || strings.Contains(left, "fixed") {
		return nil, nil
	}
	return []byte(left), nil
}

// outdated is a cluster that uses a removed API, or has an old autoscaler.
type outdated struct {
	activities.KubeAPI
	removed []plan.Refusal
	scaler  string
}

func (o outdated) RemovedAPIs(ctx context.Context, from, to string) ([]plan.Refusal, error) {
	all, err := o.KubeAPI.RemovedAPIs(ctx, from, to)
	return append(all, o.removed...), err
}

func (o outdated) AutoscalerVersion(ctx context.Context) (string, error) {
	version, err := o.KubeAPI.AutoscalerVersion(ctx)
	return cmp.Or(o.scaler, version), err
}

var (
	oldAutoscaler = wrapKube(func(api activities.KubeAPI) activities.KubeAPI { return outdated{KubeAPI: api, scaler: "v1.34.2"} })
	removedAPI    = wrapKube(func(api activities.KubeAPI) activities.KubeAPI {
		return outdated{KubeAPI: api, removed: []plan.Refusal{{Field: "Ingress apps/web", Reason: "not served any more"}}}
	})
)

// flaw is something that the pre-flight reports. One that is alone hides others by its nature.
type flaw struct {
	set            func(*scene, *upgrade)
	field, words   string
	warning, alone bool
}

func inWorld(changes ...change) func(*scene, *upgrade) {
	return func(c *scene, _ *upgrade) { both(changes...)(c) }
}

func free(t wire.UpgradeTarget, mib int64) func(*scene, *upgrade) {
	return func(_ *scene, u *upgrade) {
		u.nodes[t.Node.Address] = live.Inspection{FreeBytes: mib << 20, DiskBytes: 20 << 30}
	}
}

func certified(t wire.UpgradeTarget, cert live.Certificate) func(*scene, *upgrade) {
	return func(_ *scene, u *upgrade) {
		u.nodes[t.Node.Address] = live.Inspection{FreeBytes: -1, Certificates: []live.Certificate{cert}}
	}
}

func expiring(_ *scene, u *upgrade) {
	u.authorities = func(all []live.Certificate) error {
		for i, a := range all {
			all[i].NotAfter = cmp.Or(map[string]time.Time{"etcd CA": hour(24 * 40), "Talos CA": hour(0)}[a.Name], a.NotAfter)
		}
		return nil
	}
}

var flaws = map[string]flaw{
	"unreachable":      {inWorld(func(c *scene) { c.Unroute(w2.Node.Address) }), "demo-worker-b", "cannot be reached: dial machine API", false, false},
	"disk nearly full": {free(cp1, 5<<10), "demo-cp-1", "of this upgrade, less than 15% of the disk is free", true, false},
	"disk full": {free(w1, 300), "demo-worker-a", "has 300 MiB free for images, but this upgrade needs 1412 (450 for the installer of v1.13.9, " +
		"450 for the installer of v1.14.1, 512 for 2 images of Kubernetes v1.36.3, by estimate): free up space", false, true},
	"installer of unknown size": {
		func(c *scene, u *upgrade) { free(w1, 1<<10)(c, u); u.unsized = failure(fault.Unauthorized) },
		"demo-worker-a", "needs 2312 (900 for the installer of v1.13.9, by estimate,", false, true,
	},
	"certificate not renewed": {
		certified(cp2, live.Certificate{Name: "machine API certificate", RenewedBy: hour(1), NotAfter: hour(24 * 32)}), "demo-cp-2",
		"its machine API certificate expires at 2000-01-02 00:00 UTC and should have been renewed by 1999-12-01 01:00 UTC; check the node's clock", false,
		false,
	},
	"certificate expired": {
		certified(cp3, live.Certificate{Name: "kubelet certificate", NotAfter: hour(1)}), "demo-cp-3", "its kubelet certificate expired at 1999-12-01 01:00",
		false, false,
	},
	"certificates unreadable": {
		func(c *scene, u *upgrade) { free(w1, 0)(c, u); u.unread = failure(fault.Unavailable) }, "demo-worker-a", "cannot be read: call: it fails; try",
		false, true,
	},
	"removed flag": {
		func(c *scene, u *upgrade) { c.patching(flags("kubelet:gone-in-1.36"))(&u.Last.Spec) },
		"spec.nodeGroups[0].patches[0]", "sets the flag gone-in-1.36 of kubelet, which v1.36.3 refuses, so kubelet would not start", false, false,
	},
	"removed flag of a control plane": {
		func(c *scene, u *upgrade) {
			u.Last.Spec.ControlPlane.Patches = []cluster.Source{c.put(flags("kube-apiserver:gone-in-1.36"))}
		},
		"spec.controlPlane.patches[0]", "kube-apiserver would not start", false, false,
	},
	"secure boot": {
		inWorld(facts(func(f *live.NodeFacts) { f.SecureBoot = true }, w1)), "demo-worker-a",
		"-installer-secureboot/" + plainSchematic + ":v1.13.9 && talosctl -n 192.0.2.111 upgrade --image ", false, false,
	},
	"authorities unreadable": {
		func(_ *scene, u *upgrade) {
			u.authorities = func([]live.Certificate) error { return failure(fault.Internal) }
		},
		"certificates", "CAs cannot be read: call: it fails", false, true,
	},
	"gate": {
		func(c *scene, u *upgrade) { u.Strategy.Gates = twoGates; c.Set(world.GatesFail, true) }, "gate a", "is failing: evaluate gate a", false, false,
	},
	"authority expires":  {expiring, "certificates", "the etcd CA expires on 2000-01-10 and cannot be rotated", false, false},
	"authority expired":  {expiring, "certificates", "the Talos CA expired on 1999-12-01", false, false},
	"configs unreadable": {func(_ *scene, u *upgrade) { u.unchecked = failure(fault.Internal) }, "configs", "cannot be checked: call: it fails", false, true},
	"worker not ready": {
		inWorld(facts(func(f *live.NodeFacts) { f.Ready, f.Unmet = false, []string{"x"} }, w1)), "demo-worker-a", "running, missing x",
		true, false,
	},
	"plane not ready": {inWorld(facts(func(f *live.NodeFacts) { f.Stage = "booting" }, cp1)), "demo-cp-1", "is not ready: stage booting", false, false},
	"unknown version": {
		inWorld(facts(func(f *live.NodeFacts) { f.Version = "v1.99.0" }, cp2)), "demo-cp-2", "v1.99.0, which this Ichor does not", false,
		false,
	},
	"maintenance":        {inWorld(facts(maintenance, w1)), "demo-worker-a", "maintenance mode", false, true},
	"mute":               {inWorld(facts(func(f *live.NodeFacts) { f.Version = "" }, w1)), "demo-worker-a", "does not report its version", false, true},
	"cordoned":           {inWorld(nodeObject(cp2, func(n *live.KubeNode) { n.Cordoned = true })), "demo-cp-2", "is cordoned", true, false},
	"no Node object":     {inWorld(withoutNode(w1)), "demo-worker-a", "has no Node object", false, false},
	"alarm":              {inWorld(func(c *scene) { c.FillEtcd("demo-cp-1") }), "etcd", "(demo-cp-1); the database has reached its quota", false, false},
	"member with errors": {inWorld(etcd(withErrors, cp3)), "etcd", "demo-cp-3: corrupt; replace that control plane", false, false},
	"unknown member":     {inWorld(learner), "etcd", "member demo-cp-4 is not a control plane", false, true},
	"learner":            {inWorld(learner), "etcd", "demo-cp-4 does not vote yet", false, true},
	"no leader":          {inWorld(etcd(leaderless)), "etcd", "do not agree on a leader", false, true},
	"split":              {inWorld(etcd(withoutLast, cp3)), "etcd", "demo-cp-3 sees voters", false, true},
	"etcd down":          {inWorld(etcd(down)), "etcd", "demo-cp-1: etcd does not run there", false, true},
	"two members":        {func(c *scene, u *upgrade) { left(cp3)(c); u.Nodes = planes[:2] }, "etcd", "two members", false, true},
	"one member":         {inWorld(left(cp3), left(cp2)), "spec.updates.singleControlPlane", "set this field to true", false, true},
	"store":              {inWorld(fails("Delete", fault.Unauthorized)), "store", "could not be stored", false, false},
	"no installer":       {func(_ *scene, u *upgrade) { u.missing = ":v1.13.9" }, "images", ":v1.13.9: call: it fails", false, false},
	"removed API":        {inWorld(removedAPI), "Ingress apps/web", "not served any more", false, false},
	"stuck budget":       {inWorld(set(world.BudgetIsStuck)), "default/web", "can never allow an eviction", false, false},
	"autoscaler":         {inWorld(oldAutoscaler), "autoscaler", "v1.34", true, false},
	"group": {
		func(_ *scene, u *upgrade) { u.Groups = []plan.Refusal{{Field: "worker", Reason: "is paused"}} }, "worker", "is paused", false,
		false,
	},
	"Kubernetes is away": {inWorld(kubeAway), "kubernetes", "the nodes cannot be listed: call: it fails", false, true},
}

// Each flaw is reported when it is the only one, and when all are there.
func TestCheckUpgradeSaysEverything(t *testing.T) {
	find := func(c *scene, out preflight.CheckUpgradeResult, f flaw) {
		list := map[bool][]plan.Refusal{false: out.Problems, true: out.Warnings}[f.warning]
		c.want(slices.ContainsFunc(list, func(r plan.Refusal) bool { return r.Field == f.field && strings.Contains(r.Reason, f.words) }), f.words, list)
	}
	running.run(t, "none", func(c *scene) {
		u := c.upgrade(all...)
		equal(c, preflight.CheckUpgradeResult{}, c.check(u))
		c.want(slices.Equal(u.asked, []string{"v1.13.9 3", "v1.14.1 3"}) && len(c.asked("RemovedAPIs")) == 1, u.asked)
	})
	for name, f := range flaws {
		running.run(t, name, func(c *scene) {
			u := c.upgrade(all...)
			f.set(c, u)
			out := c.check(u)
			find(c, out, f)
			c.want(f.warning == (len(out.Problems) == 0), out.Problems)
		})
	}
	running.run(t, "all", func(c *scene) {
		u, together := c.upgrade(all...), maps.Clone(flaws)
		maps.DeleteFunc(together, func(_ string, f flaw) bool { return f.alone })
		for _, name := range plan.SortedKeys(together) {
			together[name].set(c, u)
		}
		out := c.check(u)
		for _, f := range together {
			find(c, out, f)
		}
	})
}

// A call for further nodes checks them and the budgets of their drains, and nothing of the whole cluster.
func TestCheckUpgradeOfOnlyNodes(t *testing.T) {
	small.test(t, func(c *scene) {
		u := c.upgrade(workers...)
		both(oldAutoscaler, removedAPI, set(world.BudgetIsStuck), killed(w2))(c)
		u.Drained, u.OnlyNodes = []string{w1.Node.Name}, true
		out := c.check(u)
		c.want(len(out.Problems) == 2 && out.Problems[0].Field == w2.Node.Name && out.Problems[1].Field == "default/web" && len(out.Warnings) == 0, out)
	})
}

// A budget refuses an upgrade only if it certainly holds a node that the upgrade drains.
func TestCheckUpgradeWarnsOfOtherBudgets(t *testing.T) {
	for name, tc := range map[string]struct {
		emptied targets
		stage   upgradeplan.StageKind
		node    string // of the stage; none for a workflow of an older release
		refused bool
	}{
		"its node is drained":               {nil, upgradeplan.StageTalos, w2.Node.Name, true},
		"its node is replaced":              {workers[1:], upgradeplan.StageMachines, w1.Node.Name, true},
		"another node is drained":           {workers[1:], upgradeplan.StageTalos, w2.Node.Name, false},
		"an operator may release it":        {workers, upgradeplan.StageTalos, w1.Node.Name, false},
		"nothing is drained":                {nil, upgradeplan.StageKubernetes, w1.Node.Name, false},
		"older release":                     {nil, upgradeplan.StageTalos, "", true},
		"older release, nothing is drained": {nil, upgradeplan.StageKubernetes, "", false},
	} {
		small.run(t, name, func(c *scene) {
			both(set(world.BudgetIsStuck), each((*world.World).EmptyNode, tc.emptied))(c)
			u := c.upgrade(cp1, w1, w2)
			if u.Stages, u.Stages[2].Kind = u.Stages[2:], tc.stage; tc.node != "" {
				u.Drained = upgradeplan.UpgradePlan{
					Stages: []upgradeplan.StagePlan{{Stage: u.Stages[0], Nodes: []upgradeplan.RolloutNode{{Name: tc.node}}}},
				}.DrainedNodes()
			}
			out, budget := c.check(u), plan.Refusal{Field: "default/web", Reason: string(world.BudgetIsStuck)}
			c.want(slices.Contains(out.Problems, budget) == tc.refused && slices.Contains(out.Warnings, budget) != tc.refused, out)
		})
	}
}
