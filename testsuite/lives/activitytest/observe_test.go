package activitytest

import (
	"context"
	"errors"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/activities/talosact"
	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/model/catalog"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/internal/model/plan/upgradeplan"
	"github.com/ichor-project/ichor/internal/secrets"
)

func TestObserveNodes(t *testing.T) {
	running.test(t, func(c *scene) {
		both(killed(w2), facts(maintenance, cp3), withoutNode(cp2), nodeObject(w1, func(n *live.KubeNode) { n.Cordoned = true }))(c)
		out, wants := c.observe(all...), map[string]bool{"": true}
		want := []upgradeplan.UpgradeNode{
			{Leader: true, NodeReady: true},
			{},
			{Stage: "maintenance", Problem: "waits for a config (maintenance mode)", NodeReady: true},
			{Cordoned: true, NodeReady: true},
			{Problem: "dial machine API: 192.0.2.112 does not answer", Silent: true, NodeReady: true},
		}
		for i, t := range all {
			n, got := &want[i], out.Nodes[i].WantSHA256
			n.Machine, n.Name, n.Group, n.Role, n.WantSHA256, wants[got] = t.Node.MachineID, t.Node.Name, t.Group, t.Role, got, true
			if n.Problem != "" {
				continue
			}
			n.Ready, n.Stage, n.BootID, n.ConfigSHA256 = true, "running", c.bootID(t), got
			n.Talos, n.Schematic, n.Kubelet = talosVersion, c.Record().Pinned.Schematic, kubernetesVersion
			if t.Role == cluster.RoleControlPlane {
				n.APIServer, n.ControllerManager, n.Scheduler = kubernetesVersion, kubernetesVersion, kubernetesVersion
			}
		}
		equal(c, want, out.Nodes)
		c.want(slices.Equal(out.Missing, []string{"demo-cp-2"}) && len(wants) == 1+len(all), out.Missing, wants)

		many := slices.Repeat(all, 20)
		for i, n := range c.observe(many...).Nodes {
			equal(c, many[i].Node.Name, n.Name)
		}
		kubeAway(c)
		out = c.observe(cp1)
		c.want(out.Unseen == "call: it fails" && out.Nodes[0].Talos == talosVersion, out)
		c.Edit(func(r *cluster.Record) { r.Spec.Talos.Patches = []cluster.Source{lost} })
		act(c, c.ObserveNodes, talosact.ObserveNodesInput{Ref: ref, Nodes: all}, notFound())
	})
}

func TestWhatIsAppliedIsWhatIsWanted(t *testing.T) {
	small.test(t, func(c *scene) {
		stage := c.stage(talosVersion, "v1.36.3")
		act(c, c.ApplyMachineConfig, talosact.ApplyConfigInput{NodeWorkInput: on(w1), Stage: &stage, Components: newerKubelet})
		same := func(stage *wire.PinnedStage, wanted cluster.Components) bool {
			n := act(c, c.ObserveNodes, talosact.ObserveNodesInput{Ref: ref, Nodes: workers[:1], Stage: stage, Wanted: wanted}).Nodes[0]
			return n.ConfigSHA256 == n.WantSHA256
		}
		c.want(same(&stage, newerKubelet) && !same(&stage, cluster.Components{}), "digests do not tell the stage and its components apart")
	})
}

// A node gets the same config from the key of a stage as from the whole stage, which older runs send. All attempts store one stage.
func TestStoredStage(t *testing.T) {
	observe := func(ctx context.Context, c *scene, store bool) (out talosact.ObserveNodesResult, stage wire.PinnedStage, err error) {
		spec := c.Record().Spec
		spec.Kubernetes.Version = "v1.36.3"
		in := c.pinTo(spec, talosVersion, "v1.36.3")
		in.Store = store
		if stage, err = c.FreezeLeg(ctx, in); err == nil {
			stage = stage.ForNode(w1.Group, "")
			out, err = c.ObserveNodes(ctx, talosact.ObserveNodesInput{Ref: ref, Nodes: workers[:1], Stage: &stage})
		}
		return out, stage, err
	}
	small.everyMoment(t, moments{
		run: func(ctx context.Context, c *scene) error { _, _, err := observe(ctx, c, true); return err },
		check: func(c *scene) {
			stages := regexp.MustCompile(`/stage-\w+`).FindAllString(strings.Join(c.StoreKeys(), " "), -1)
			c.want(len(slices.Compact(stages)) == 1, stages) // the store keeps a copy
		},
	})
	small.test(t, func(c *scene) {
		do(c, func(ctx context.Context, _ int) error {
			want, whole, err := observe(ctx, c, false)
			got, stored, storing := observe(ctx, c, true)
			equal(c, want, got)
			c.want(whole.Stored == "" && len(whole.Spec.NodeGroups) > 0 && len(stored.Spec.NodeGroups) == 0, whole, stored)
			_, damaging := c.Kept.PutObject(ctx, stored.Stored, secrets.NewValue([]byte("{}")))
			c.want(errors.Join(err, storing, damaging) == nil, err, storing, damaging)
			return with(ctx, c.ObserveNodes, talosact.ObserveNodesInput{Ref: ref, Nodes: workers[:1], Stage: &stored})
		}, 0, unsafe())
	})
}

// Only a taint that a worker node does not have yet, and that ends pods, is a reason to evict some.
func TestObserveNodesNamesTaintsThatEndPods(t *testing.T) {
	db := cluster.Taint{Key: "db", Effect: "NoExecute"}
	small.test(t, func(c *scene) {
		tainted(db)(c)
		c.configure(w1)
		tainted(db, cluster.Taint{Key: "web", Effect: "NoSchedule"})(c)
		n := c.observe(cp1, w1, w2).Nodes
		equal(c, [][]cluster.Taint{nil, nil, {db}}, [][]cluster.Taint{n[0].EvictFor, n[1].EvictFor, n[2].EvictFor})
	})
}

// All nodes run the official AMI, which has one extension. In a cluster of an early release without extensions they are up to date.
func TestNodesOfPublishedImages(t *testing.T) {
	nodes := targets{cp1, w1, w2}
	for name, tc := range map[string]struct {
		edit   func(*cluster.Record)
		staged bool // the record has the AMI, and a stage takes its extension away
		behind targets
	}{
		"an old cluster":              {func(*cluster.Record) {}, false, nil},
		"with extensions":             {func(r *cluster.Record) { r.Pinned.Schematic = strings.Repeat("a", 64) }, false, nodes},
		"on another cloud":            {func(r *cluster.Record) { r.Spec.Cloud.Provider = "cloudscale" }, false, nodes},
		"a later cluster":             {func(r *cluster.Record) { r.Repair = cluster.RepairAuto }, false, nodes},
		"its group names the AMI":     {func(r *cluster.Record) { r.Repair, r.Spec.NodeGroups[0].Image = cluster.RepairAuto, "ami-1" }, false, nodes[:1]},
		"a removal is planned":        {func(r *cluster.Record) { r.Repair = cluster.RepairAuto }, true, nodes},
		"planned in an old cluster":   {func(*cluster.Record) {}, true, nodes},
		"continued in an old cluster": {func(r *cluster.Record) { r.Former.Images = []cluster.FormerImage{{Schematic: catalog.AWSPublished}} }, false, nodes},
	} {
		small.run(t, name, func(c *scene) {
			c.Edit(func(r *cluster.Record) { r.Spec.Cloud.Provider = "aws"; tc.edit(r) })
			facts(func(f *live.NodeFacts) { f.Schematic = catalog.AWSPublished })(c)
			rec, in := c.Record(), talosact.ObserveNodesInput{Ref: ref, Nodes: nodes}
			if tc.staged {
				in.Stage = &wire.PinnedStage{Spec: rec.Spec, Pinned: rec.Pinned}
				c.Edit(func(r *cluster.Record) { r.Pinned.Image, r.Pinned.Schematic = "official", catalog.AWSPublished })
			}
			stage := upgradeplan.Stage{Kind: upgradeplan.StageTalos, From: activities.VersionsOf(c.Record().Pinned), To: activities.VersionsOf(rec.Pinned)}
			for i, n := range act(c, c.ObserveNodes, in).Nodes {
				c.want(upgradeplan.NeedsStage(n, stage) == slices.Contains(tc.behind, nodes[i]), n)
			}
		})
	}
}

// A group that gets extensions of its own installs them first, also if Kubernetes changes afterwards.
func TestGroupGetsItsOwnExtensions(t *testing.T) {
	small.test(t, func(c *scene) {
		want, from := c.Record().Spec, activities.VersionsOf(c.Record().Pinned)
		want.NodeGroups[0].Extensions, want.Kubernetes.Version = []string{"siderolabs/zfs"}, "v1.35.3"
		stage := act(c, c.FreezeLeg, c.pinTo(want, talosVersion, kubernetesVersion))
		stages := func(configs bool) []upgradeplan.StagePlan {
			seen := act(c, c.ObserveNodes, talosact.ObserveNodesInput{Ref: ref, Nodes: targets{cp1, w1, w2}, Stage: &stage})
			return upgradeplan.PlanUpgrade(from, from, seen.Nodes, configs, plan.VersionRules{}, upgradeplan.UpgradeStrategy{}).Stages
		}
		got := stages(true)
		c.want(len(got) == 2 && got[0].Kind == upgradeplan.StageTalos && len(got[0].Nodes) == len(workers), got)
		facts(func(f *live.NodeFacts) { f.Schematic = stage.Pinned.ForGroup("worker").Schematic }, workers...)(c)
		equal(c, nil, stages(false))
	})
}
