package activitytest

import (
	"cmp"
	"slices"
	"strings"
	"testing"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/activities/addons"
	"github.com/ichor-project/ichor/activities/preflight"
	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/internal/model/plan/upgradeplan"
)

// varied gives the worker nodes an image of their own before and after an upgrade, by the first letters of its schematics.
func (c *scene) varied(u *upgrade, first, last string) {
	variant := func(letter, talos string) []cluster.Variant {
		v := cluster.Variant{Groups: []string{"worker"}, Schematic: plainSchematic, Arch: "arm64"}
		if letter != "3" {
			v.Schematic, v.Arch = strings.Repeat(letter, 64), ""
		}
		v.InstallerImage = strings.Replace(c.installer(talos), plainSchematic, v.Schematic, 1)
		return []cluster.Variant{v}
	}
	c.Edit(func(r *cluster.Record) {
		if r.Pinned.Variants = variant(first, talosVersion); first != "3" {
			r.Spec.NodeGroups[0].Extensions = zfs
		}
	})
	u.Last.Spec.NodeGroups, u.Last.Pinned.Variants = c.Record().Spec.NodeGroups, variant(last, "v1.14.1")
}

func TestInstallersOfEveryGroupAreChecked(t *testing.T) {
	ownChanges := func(u *upgrade) {
		other := strings.Repeat("c", 64)
		u.Last.Pinned.Schematic, u.Last.Pinned.InstallerImage = other, strings.Replace(u.Last.Pinned.InstallerImage, plainSchematic, other, 1)
		u.Stages = []upgradeplan.Stage{talosStage(talosVersion, talosVersion), talosStage(talosVersion, "v1.14.1")}
		u.Stages[0].To.Schematic, u.Stages[1].From.Schematic, u.Stages[1].To = other, other, activities.VersionsOf(u.Last.Pinned)
	}
	for name, tc := range map[string]struct {
		first, last string
		edit        func(*upgrade)
		want        []string
	}{
		"another architecture":      {"3", "3", func(*upgrade) {}, []string{"v1.13.9 3", "v1.14.1 3"}},
		"extensions of its own":     {"b", "b", func(*upgrade) {}, []string{"v1.13.9 3", "v1.13.9 b", "v1.14.1 3", "v1.14.1 b"}},
		"extensions that change":    {"b", "c", func(*upgrade) {}, []string{"v1.13.9 3", "v1.13.9 b", "v1.14.1 3", "v1.14.1 b", "v1.14.1 c"}},
		"no node of the group":      {"b", "b", func(u *upgrade) { u.Nodes = planes[:1] }, []string{"v1.13.9 3", "v1.14.1 3"}},
		"only Kubernetes":           {"b", "b", func(u *upgrade) { u.Stages = u.Stages[2:] }, nil},
		"the cluster's own changes": {"b", "b", ownChanges, []string{"v1.13.5 c", "v1.13.5 b", "v1.14.1 c", "v1.14.1 b"}},
	} {
		small.run(t, name, func(c *scene) {
			u := c.upgrade(cp1, w1, w2)
			c.varied(u, tc.first, tc.last)
			tc.edit(u)
			equal(c, nil, c.check(u).Problems)
			equal(c, tc.want, u.asked)
		})
	}
}

// A missing installer is reported with its group, and does not count for the disks of other groups.
func TestInstallerOfAGroupIsMissing(t *testing.T) {
	small.test(t, func(c *scene) {
		u := c.upgrade(cp1, w1, w2)
		c.varied(u, "b", "b")
		u.missing = "b:v1.13.9"
		free(w1, 300)(c, u)
		free(cp1, 300)(c, u)
		want, got := map[string]string{
			"images":        "b:v1.13.9 of worker: call: it fails",
			"demo-worker-a": "needs 1862 (900 for the installer of v1.13.9, by estimate, 450 for the installer of v1.14.1, 512 for 2 images",
			"demo-cp-1":     "needs 2180 (450 for the installer of v1.13.9, 450 for the installer of v1.14.1, 1280 for 5 images",
		}, c.check(u).Problems
		c.want(len(got) == len(want) &&
			!slices.ContainsFunc(got, func(p plan.Refusal) bool { return !strings.Contains(p.Reason, cmp.Or(want[p.Field], "?")) }), got)
	})
}

// Talos goes from 1.13 to 1.14, and then Kubernetes from 1.35 to 1.37.
func TestConfigsOfEachStage(t *testing.T) {
	final := versions("v1.14.1", "v1.37.0")
	stages := []upgradeplan.Stage{
		talosStage(talosVersion, "v1.14.1"), kubernetesStage(kubernetesVersion, "v1.36.3"), kubernetesStage("v1.36.3", "v1.37.0"),
		{Kind: upgradeplan.StageConfig, From: final, To: final},
	}
	for name, tc := range map[string]struct {
		have, runs, want string
		// first says that it is a correction, and ahead that the stages are for another group.
		first, ahead bool
		// order has the stages, and the patch of each for configs.
		order, refused string
	}{
		"nothing is refused":             {have: "a", want: "k:new-in-1.37", order: "talos kubernetes kubernetes [k:new-in-1.37]"},
		"Talos refuses it":               {have: "k:gone-in-1.14", want: "b", order: "[b] talos kubernetes kubernetes"},
		"the last minor refuses it":      {have: "k:gone-in-1.37", want: "b", order: "talos kubernetes [b] kubernetes"},
		"its successor comes in between": {have: "k:gone-in-1.37", want: "k:new-in-1.36", order: "talos kubernetes [k:new-in-1.36] kubernetes"},
		"its successor comes with it":    {have: "a k:gone-in-1.37", want: "k:new-in-1.37", order: "talos kubernetes [a -] kubernetes [k:new-in-1.37]"},
		"each version refuses one": {
			have: "a k:gone-in-1.14 k:gone-in-1.36 k:gone-in-1.37", want: "k:new-in-1.36",
			order: "[a - k:gone-in-1.36 k:gone-in-1.37] talos [a - - k:gone-in-1.37] kubernetes [k:new-in-1.36] kubernetes",
		},
		"only a node has it":           {have: "a", runs: "k:gone-in-1.14", want: "a", order: "[a] talos kubernetes kubernetes"},
		"and the spec needs versions":  {have: "a", runs: "k:gone-in-1.14", want: "k:new-in-1.14", order: "[a] talos kubernetes kubernetes [k:new-in-1.14]"},
		"for another group":            {have: "k:new-in-1.37", want: "k:new-in-1.37", ahead: true, order: "talos kubernetes kubernetes [k:new-in-1.37]"},
		"a correction":                 {have: "a", want: "b", first: true, order: "[b] talos kubernetes kubernetes"},
		"one that needs newer version": {have: "a", want: "k:new-in-1.14", first: true, order: "talos kubernetes kubernetes [k:new-in-1.14]"},
		"the spec keeps it":            {have: "k:gone-in-1.36", want: "k:gone-in-1.36", refused: "edit the spec"},
		"no order": {
			have: "fixed k:gone-in-1.37", want: "k:new-in-1.37",
			refused: "first the spec with Talos v1.14.1 and Kubernetes v1.36.3",
		},
	} {
		Setup{Planes: 1, Workers: 1}.run(t, name, func(c *scene) {
			u := c.upgrade(cp1, w1)
			if u.Stages, u.Last, u.ConfigsFirst = stages, c.stage(final.Talos, final.Kubernetes), tc.first; tc.ahead {
				u.Runs = map[string]plan.Versions{"worker": {Talos: final.Talos, Kubernetes: final.Kubernetes}}
			}
			if tc.runs != "" {
				c.Edit(func(r *cluster.Record) { c.patching(flags(tc.runs))(&r.Spec) })
				c.configure(w1)
			}
			c.Edit(func(r *cluster.Record) { c.patching(flags(tc.have))(&r.Spec) })
			c.patching(flags(tc.want))(&u.Last.Spec)
			out := c.check(u)
			if tc.refused != "" {
				c.want(len(out.Problems) == 1 && out.Problems[0].Field == "spec.nodeGroups[0].patches[0]" &&
					strings.Contains(out.Problems[0].Reason, tc.refused), out)
				return
			}
			order, spec := "", c.Record().Spec
			for _, stage := range upgradeplan.WithEarlyConfigs(stages, out.Early, stages[0].From) {
				spec = stage.Configs(spec, u.Last.Spec)
				patch, err := c.Kept.Body(c.T.Context(), ref, spec.NodeGroups[0].Patches[0].Ref, spec.NodeGroups[0].Patches[0].SHA256)
				c.must(err)
				order += map[bool]string{true: " " + string(stage.Kind), false: " [" + strings.Split(patch.RevealString(), "'")[1] + "]"}[stage.Installs()]
			}
			c.want(order == " "+tc.order && len(out.Problems) == 0, order, out.Problems)
		})
	}
}

func (c *scene) diff(talos, kubernetes string, configs bool, want ...outcome) wire.DiffUpgradeManifestsResult {
	c.T.Helper()
	stage, before := c.stage(cmp.Or(map[string]string{"v1.15.0": "v1.14.1"}[talos], talos), kubernetes), c.Record().Spec.Manifests
	stage.Pinned.TalosVersion, before[1].Source = talos, lost
	defer func(writes int) { equal(c, writes, c.sent("")) }(c.sent(""))
	in := preflight.DiffUpgradeManifestsInput{Ref: ref, Stage: stage, Nodes: planes, ConfigChanged: configs, Before: before}
	return act(c, c.DiffUpgradeManifests, in, want...)
}

func TestDiffUpgradeManifests(t *testing.T) {
	running.test(t, func(c *scene) {
		c.Unroute(cp1.Node.Address)
		onBootstrap(func(_ string, opts live.BootstrapOptions) ([]live.ObjectChange, error) {
			c.want(opts.DryRun && opts.Images["registry.k8s.io/kube-proxy"] == "registry.k8s.io/kube-proxy:v1.36.3" && len(opts.Images) > 1, opts)
			return someChanges(), nil
		})(c)
		equal(c, wire.DiffUpgradeManifestsResult{
			Changes:   []live.ObjectChange{{APIVersion: "v1", Kind: "ConfigMap", Namespace: "default", Name: "ccm", Change: live.ChangeCreated}},
			Bootstrap: someChanges()[1:7], Unchanged: 2,
			Notes: []string{
				"The manifests of Talos are those of demo-cp-2, which runs Talos v1.13.5, with the images of kube-proxy, CoreDNS, flannel after this upgrade.",
				"Other changes in the manifests of Talos v1.14.1 are shown only when a control plane runs it.",
				"The changed machine configs may change more in the manifests of Talos; that is not compared.",
			},
		}, c.diff("v1.14.1", "v1.36.3", true))
	})
}

// The notes of a diff name its limits.
func TestDiffUpgradeManifestsSaysWhatItCannotTell(t *testing.T) {
	for name, tc := range map[string]struct {
		talos string
		set   change
		want  outcome
		notes []string
	}{
		"an unknown release": {"v1.15.0", asIs, ok, []string{"the images of kube-proxy after", "of Talos v1.15.0", "the versions of CoreDNS and flannel"}},
		"no control plane tells": {
			talosVersion, fails("BootstrapManifests", fault.NotYet), ok,
			[]string{"the manifests of Talos are not compared", "it fails"},
		},
		"the API refuses one": {
			talosVersion, bootstrapGives(someChanges()[:1], failure(fault.Invalid)), ok,
			[]string{"not all manifests of Talos", "it fails"},
		},
		"the API is away": {talosVersion, fails("Bootstrap", fault.Unavailable), unavailable(), nil},
	} {
		running.run(t, name, func(c *scene) {
			tc.set(c)
			got := strings.Join(c.diff(tc.talos, "v1.36.3", false, tc.want).Notes, "\n")
			c.want(!slices.ContainsFunc(tc.notes, func(words string) bool { return !strings.Contains(got, words) }), got)
		})
	}
}

func TestDiffUpgradeManifestsIsBounded(t *testing.T) {
	small.test(t, func(c *scene) {
		large := live.ObjectChange{Kind: "ConfigMap", Change: live.ChangeChanged, Fields: slices.Repeat([]string{strings.Repeat("é", 1000)}, 50)}
		bootstrapGives(slices.Repeat([]live.ObjectChange{large}, 300), nil)(c)
		got := c.diff(talosVersion, kubernetesVersion, false)
		fields := got.Bootstrap[0].Fields
		equal(c, []int{wire.MostObjects, 300 + len(got.Changes) - wire.MostObjects, wire.MostFields + 1, wire.MostRunes + 1},
			[]int{len(got.Changes) + len(got.Bootstrap), got.Omitted, len(fields), len([]rune(fields[0]))})
		equal(c, "and 30 more", fields[wire.MostFields])
	})
}

// The inline manifests of a changed machine config get a dry run.
func TestInlineManifestsAreTried(t *testing.T) {
	small.test(t, func(c *scene) {
		c.patch("cluster: {inlineManifests: [{name: a, contents: '{apiVersion: batch/v1, kind: Job, metadata: {name: inline}}'}]}")
		onBootstrap(func(manifest string, opts live.BootstrapOptions) ([]live.ObjectChange, error) {
			if !strings.Contains(manifest, "inline") || !opts.DryRun {
				return nil, nil
			}
			return []live.ObjectChange{{Kind: "Job", Problem: &live.DryRunProblem{Cause: live.FailsValidation, Message: "why"}}}, failure(fault.Invalid)
		})(c)
		equal(c, nil, c.diff("v1.14.1", "v1.36.3", false).Refused)
		equal(c, []plan.Refusal{{Field: "inline manifests", Reason: "it would fail: why"}}, c.diff("v1.14.1", "v1.36.3", true).Refused)
	})
}

// A plan has the dry runs of changed and removed addons, and those that would fail.
func TestDiffAddons(t *testing.T) {
	small.test(t, func(c *scene) {
		c.addons("same", "fine", "changed", "fine", "gone", "fine")
		c.install(addons.InstallAddonsInput{})
		spec, before := c.Record().Spec, c.objects()
		spec.Addons[1].Rendered.From = "new"
		spec.Addons[2] = cluster.Addon{Name: "broken", Namespace: "broken", Rendered: cluster.Rendering{From: "new", Archive: c.put("refused")}}
		out := act(c, c.DiffUpgradeManifests, preflight.DiffUpgradeManifestsInput{Ref: ref, Stage: wire.PinnedStage{Spec: spec}, Before: spec.Manifests})
		want := []live.ObjectChange{live.ReleaseChange("changed", "changed", live.ChangeChanged), live.ReleaseChange("gone", "gone", live.ChangeDeleted)}
		want[0].Addon, want[1].Addon = "changed", "gone"
		equal(c, want, out.Changes)
		equal(c, []wire.AddonProblem{wire.FailedAddon("broken", "call: it fails")}, out.Failing)
		equal(c, before, c.objects())
	})
}
