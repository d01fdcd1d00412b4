package activitytest

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/activities/cloudact"
	"github.com/ichor-project/ichor/activities/versionact"
	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan/upgradeplan"
)

// resolve asks for the recorded spec with an edit.
func (c *scene) resolve(edit func(*cluster.Spec), want ...outcome) versionact.ResolveUpgradeResult {
	c.T.Helper()
	spec := c.Record().Spec
	edit(&spec)
	return c.resolveChange(wire.UpgradeChange{Spec: &spec}, want...)
}

func (c *scene) resolveChange(to wire.UpgradeChange, want ...outcome) versionact.ResolveUpgradeResult {
	c.T.Helper()
	return act(c, c.ResolveUpgrade, versionact.ResolveUpgradeInput{Name: "demo", Change: to}, want...)
}

// pin asks for a stage to the recorded spec with an edit, and with the recorded versions.
func (c *scene) pin(edit func(*cluster.Spec), want ...outcome) wire.PinnedStage {
	c.T.Helper()
	spec := c.Record().Spec
	edit(&spec)
	return act(c, c.FreezeLeg, c.pinTo(spec, talosVersion, kubernetesVersion), want...)
}

func (c *scene) patching(body string) func(*cluster.Spec) {
	return func(s *cluster.Spec) { s.NodeGroups[0].Patches = []cluster.Source{c.put(body)} }
}

var zfs = []string{"siderolabs/zfs"}

func TestResolveUpgrade(t *testing.T) {
	small.test(t, func(c *scene) {
		rec := c.Record()
		out := c.resolveChange(wire.UpgradeChange{TalosVersion: "v1.14.1", KubernetesVersion: "v1.36.3", Extensions: zfs})
		want, err := cloudact.ResolveVersions(c.T.Context(), c.Cloud.Factory, out.Spec, c.provider.Capabilities(), nil)
		c.must(err)
		want.Contract, want.Bundle = "v1.13", rec.Pinned.Bundle
		equal(c, want, out.Pinned)
		c.want(want.TalosVersion == "v1.14.1" && want.KubernetesVersion == "v1.36.3" && want.Schematic != rec.Pinned.Schematic, want)
		c.want(out.Spec.Talos.Contract == "v1.13" && !out.ConfigChanged && out.Account == "account" && len(out.Rules.Talos) > 0, out)
		equal(c, rec, out.Record)
		equal(c, rec, c.Record())
	})
}

// Charts are checked for a minor version of Kubernetes before the cluster gets it. Those for it change nothing else in the recorded spec.
func TestResolveUpgradeWithAddons(t *testing.T) {
	recorded.test(t, func(c *scene) {
		c.addons("dns", "fine")
		for _, tc := range []struct {
			rendered, to string
			want         outcome
		}{{"v1.36", "v1.36.3", ok}, {"", "v1.36.3", ok}, {"v1.35", "v1.35.9", ok}, {"v1.35", "v1.36.3", invalid()}} {
			c.Edit(func(r *cluster.Record) {
				r.Spec.Addons[0].Chart.File, r.Spec.Addons[0].Rendered.Kubernetes = "dns.tgz", tc.rendered
			})
			c.resolveChange(wire.UpgradeChange{KubernetesVersion: tc.to}, tc.want)
		}
		want := c.Record().Spec
		want.Kubernetes.Version, want.Addons[0].Rendered.Kubernetes = "v1.36.3", "v1.36"
		equal(c, want, c.resolveChange(wire.UpgradeChange{KubernetesVersion: "v1.36.3", Addons: want.Addons}).Spec)
	})
}

func TestResolveKeepsWhatDoesNotChange(t *testing.T) {
	small.test(t, func(c *scene) {
		c.Versions.Factory = nil // it is not asked while the image stays
		for name, tc := range map[string]struct {
			edit   func(*cluster.Spec)
			config bool
		}{
			"nothing":   {func(*cluster.Spec) {}, false},
			"bounds":    {func(s *cluster.Spec) { s.NodeGroups[0].Max = 7 }, false},
			"tags":      {func(s *cluster.Spec) { s.NodeGroups[0].Tags = map[string]string{"a": "b"} }, false},
			"manifests": {func(s *cluster.Spec) { s.Manifests = nil }, false},
			"patch":     {c.patching(sysctl), true},
			"label":     {func(s *cluster.Spec) { s.NodeGroups[0].Labels = map[string]string{"a": "b"} }, true},
			"taint":     {func(s *cluster.Spec) { s.NodeGroups[0].Taints = []cluster.Taint{{Key: "k", Effect: "NoSchedule"}} }, true},
		} {
			out := c.resolve(tc.edit)
			c.want(out.ConfigChanged == tc.config, name)
			equal(c, c.Record().Pinned, out.Pinned)
		}
		spec := c.Record().Spec
		spec.Talos.Contract, spec.Talos.Version, spec.NodeGroups[0].Max = "v1.14", "v1.14.1", 9 // as a spec with a newer version is published
		out := c.resolveChange(wire.UpgradeChange{Spec: &spec, TalosVersion: talosVersion})
		equal(c, c.Record().Pinned, out.Pinned)
		equal(c, 9, out.Spec.NodeGroups[0].Max)
	})
}

// A group that a spec lacks is deleted only with consent; a plan needs no consent.
func TestResolveGroupsThatComeAndGo(t *testing.T) {
	small.test(t, func(c *scene) {
		rec := c.Record()
		rec.Spec.NodeGroups = []cluster.NodeGroup{{Name: "db", Flavor: "flex-4-2", Min: 1, Max: 2, Extensions: zfs}}
		to := wire.UpgradeChange{Spec: &rec.Spec}
		c.resolveChange(to, invalid(`group "worker" is missing`, "removeGroups", "--yes"))
		act(c, c.ResolveUpgrade, versionact.ResolveUpgradeInput{Name: "demo", Change: to, PlanOnly: true})
		to.RemoveGroups = []string{"worker", "unknown"}
		out := c.resolveChange(to)
		c.want(!out.ConfigChanged && out.Pinned.ForGroup("db").Image != rec.Pinned.Image && out.Pinned.ImageID == rec.Pinned.ImageID, out.Pinned)
	})
}

// A worker does not remove its own access, as far as it knows its address.
func TestAdministratorsKeepTheWorker(t *testing.T) {
	for name, tc := range map[string]struct {
		was, is []string
		want    outcome
	}{
		"it goes": {
			[]string{"192.168.178.0/24"},
			[]string{"203.0.113.0/24"},
			invalid("adminCIDRs: this worker connects to nodes from 192.168.178.20"),
		},
		"it stays":           {[]string{"192.168.178.0/24"}, []string{"192.168.178.0/27", "203.0.113.0/24"}, ok},
		"it never was there": {[]string{"127.0.0.0/8"}, []string{"203.0.113.0/24"}, ok},
	} {
		small.run(t, name, func(c *scene) {
			both(behindNAT, record(func(r *cluster.Record) { r.Spec.Network.AdminCIDRs = tc.was }))(c)
			c.resolve(func(s *cluster.Spec) { s.Network.AdminCIDRs = tc.is }, tc.want)
		})
	}
}

// unplanned is a cloud that cannot give a cluster its zones.
type unplanned struct{ Provider }

func (unplanned) PlanInfrastructure(cloud.InfrastructureSpec) ([]cloud.Step, error) {
	return nil, failure(fault.Invalid)
}

func TestResolveUpgradeRefuses(t *testing.T) {
	recorded.test(t, func(c *scene) {
		spec := c.Record().Spec
		spec.Cloud, spec.Endpoint = cluster.Cloud{Provider: "aws", Zone: "eu-central-1a"}, cluster.Endpoint{Address: "api.example.com"}
		spec.Network.CIDR, spec.Network.PodCIDR, spec.Network.ServiceCIDR = "10.1.0.0/24", "10.2.0.0/16", "10.3.0.0/16"
		spec.NodeGroups, spec.Secrets = []cluster.NodeGroup{{Name: "gpu", Flavor: "flex-4-2", Max: 1}}, []cluster.KubeSecret{kubeSecret("y", "env:MISSING")}
		spec.Talos.Contract, spec.Kubernetes.Version = "v1.12", "newest"
		act(c, c.ResolveUpgrade, versionact.ResolveUpgradeInput{
			Name: "demo", Change: wire.UpgradeChange{Spec: &spec, Schematic: strings.Repeat("b", 64), Extensions: zfs},
			Strategy: upgradeplan.UpgradeStrategy{MaxUnavailable: "0", Groups: []upgradeplan.GroupStrategy{{Group: "gone"}}},
		}, invalid("change.schematic: a schematic already defines its extensions", "spec.talos.contract: is v1.13 for the life of the cluster",
			"spec.cloud.provider:", "spec.cloud.zone:", "spec.network.cidr:", "spec.network.podCIDR:", "spec.network.serviceCIDR:", "spec.endpoint:",
			"spec.secrets[0].from:", `group "worker" is missing`, "strategy.maxUnavailable:", "strategy.groups[0].group:", "spec.kubernetes.version:"))
		c.resolve(func(s *cluster.Spec) { s.Talos.Patches = []cluster.Source{lost} }, invalid("spec.talos.patches[0]:", "ichor spec publish"))

		act(c, c.ResolveUpgrade, versionact.ResolveUpgradeInput{Name: "none"}, notFound())
		c.resolveChange(wire.UpgradeChange{From: c.Record().SpecDigest})
		c.resolveChange(wire.UpgradeChange{From: "older"}, conflict())
		c.accounts.wrap = func(p Provider) cloud.Provider { return unplanned{p} }
		c.resolveChange(wire.UpgradeChange{}, invalid("it fails"))
		for phase, words := range map[cluster.Phase]string{
			cluster.PhaseCreating: "still being created", cluster.PhaseFailed: "its creation failed", cluster.PhaseDeleting: "partially deleted",
			cluster.PhaseDeleted: "was deleted", "later": "a newer Ichor",
		} {
			inPhase(phase)(c)
			c.resolveChange(wire.UpgradeChange{}, conflict(words))
		}
	})
}

// limited is an account that has a problem with any machines, and notes how many it is asked for in each group.
type limited struct {
	Provider
	problem cloud.AccountProblem
	asked   *[]int
}

func (l limited) CheckAccount(_ context.Context, n cloud.Needs) ([]cloud.AccountProblem, error) {
	for _, m := range n.Machines {
		*l.asked = append(*l.asked, m.Now)
	}
	return []cloud.AccountProblem{l.problem}, nil
}

// Replacements need room for as many machines as are replaced at the same time, and a new group for all of its first ones.
func TestResolveUpgradeAsksTheAccount(t *testing.T) {
	full, larger := invalid("spec.nodeGroups[0].flavor: 3 servers are left; ask for more"), func(s *cluster.Spec) { s.NodeGroups[0].Flavor = "flex-8-4" }
	added := func(s *cluster.Spec) {
		s.NodeGroups = append(s.NodeGroups, cluster.NodeGroup{Name: "db", Flavor: "flex-4-2", Min: 3, Max: 4})
	}
	planes := func(n int, flavor string) func(*cluster.Spec) {
		return func(s *cluster.Spec) { s.ControlPlane.Replicas, s.ControlPlane.Flavor = n, flavor }
	}
	for name, tc := range map[string]struct {
		edit   func(*cluster.Spec)
		atOnce string
		later  bool
		asked  []int
		want   outcome
	}{
		"only versions":                  {func(s *cluster.Spec) { s.Kubernetes.Version = "v1.35.3" }, "", false, nil, ok},
		"another flavor":                 {larger, "", false, []int{1}, full},
		"half of four machines at once":  {larger, "50%", false, []int{2}, full},
		"no room to grow later":          {larger, "", true, []int{1}, ok},
		"a new group":                    {added, "", false, []int{3}, full},
		"more control planes":            {planes(5, "flex-4-2"), "", false, []int{2}, full},
		"other control planes":           {planes(3, "flex-8-4"), "", false, []int{1}, full},
		"more and other control planes":  {planes(5, "flex-8-4"), "", false, []int{3}, full},
		"fewer and other control planes": {planes(1, "flex-8-4"), "", false, nil, ok},
	} {
		Setup{Planes: 3, Workers: 4}.run(t, name, func(c *scene) {
			var asked []int
			problem := cloud.AccountProblem{Field: "spec.nodeGroups[0].flavor", Problem: "3 servers are left", Remedy: "ask for more", Later: tc.later}
			c.accounts.wrap = func(p Provider) cloud.Provider { return limited{p, problem, &asked} }
			spec := c.Record().Spec
			tc.edit(&spec)
			act(c, c.ResolveUpgrade, versionact.ResolveUpgradeInput{
				Name: "demo", Change: wire.UpgradeChange{Spec: &spec}, Strategy: upgradeplan.UpgradeStrategy{MaxUnavailable: tc.atOnce},
			}, tc.want)
			equal(c, tc.asked, asked)
		})
	}
}

// Other credentials are accepted if they open the account of the cluster, and all stages use and record them.
func TestUpgradeChangesCredentials(t *testing.T) {
	small.test(t, func(c *scene) {
		c.Revoke("env:TOKEN")
		c.Edit(func(r *cluster.Record) { r.Accounts = []string{"former"} })
		other := func(s *cluster.Spec) { s.Cloud.Credentials, s.Kubernetes.Version = "env:OTHER", "v1.36.3" }
		spec := c.resolve(other).Spec
		for _, kubernetes := range []string{kubernetesVersion, "v1.36.3"} {
			equal(c, "env:OTHER", act(c, c.FreezeLeg, c.pinTo(spec, talosVersion, kubernetes)).Spec.Cloud.Credentials)
		}
		otherAccount(c)
		c.resolve(other, unauthorized("another account"))
	})
}

func TestPinStage(t *testing.T) {
	small.test(t, func(c *scene) {
		before, want := c.Record(), c.Record().Spec
		want.Talos.Version, want.Talos.Patches, want.Kubernetes.Version = "v1.14.1", []cluster.Source{c.put(sysctl)}, "v1.36.3"
		in := c.pinTo(want, "v1.14.1", kubernetesVersion)
		out := act(c, c.FreezeLeg, in)
		p := out.Pinned
		c.want(activities.VersionsOf(p) == in.To && p.ImageID == "" && p.Contract == "v1.13" && p.Bundle == before.Pinned.Bundle, p)
		c.want(len(out.Spec.Talos.Patches) == 0 && out.Spec.Kubernetes.Version == kubernetesVersion && out.Spec.Talos.Contract == "v1.13", out.Spec)
		equal(c, out, act(c, c.FreezeLeg, in))

		last := act(c, c.FreezeLeg, c.pinTo(want, "v1.14.1", "v1.36.3"))
		c.want(len(last.Spec.Talos.Patches) == 1 && len(last.Pinned.BaseConfig) == 2 && strings.HasSuffix(last.Pinned.InstallerImage, ":v1.14.1"), last)
		for _, b := range last.Pinned.BaseConfig {
			body := c.object(b.Ref)
			c.want(strings.Contains(body.RevealString(), "kubelet:v1.36.3") && cluster.Digest(body.Reveal()) == b.SHA256, b)
		}

		in.To.Schematic = c.resolveChange(wire.UpgradeChange{Extensions: zfs}).Pinned.Schematic // of neither spec
		out = act(c, c.FreezeLeg, in)
		c.want(out.Pinned.Schematic == in.To.Schematic && out.Spec.Talos.Schematic == in.To.Schematic, out)

		// Nodes that lag get older versions than the record.
		in = c.pinTo(before.Spec, "v1.13.0", "v1.34.2")
		in.Record = activities.VersionsOf(before.Pinned)
		out = act(c, c.FreezeLeg, in)
		c.want(activities.VersionsOf(out.ForNodes().Pinned) == in.To && out.Recorded().Spec.Kubernetes.Version == kubernetesVersion, out)
		equal(c, before.Pinned, out.Recorded().Pinned)

		equal(c, before.Pinned, c.pin(c.patching(sysctl)).Pinned)
		c.pin(c.patching(unfit), invalid("spec.nodeGroups[0].patches[0]"))
		c.pin(c.patching("machine: {kubelet: {image: 'ghcr.io/siderolabs/kubelet:v1.34.0'}}"), invalid("v1.34.0", kubernetesVersion))
		equal(c, before, c.Record())
	})
}

func TestStageWithoutAFirstDocument(t *testing.T) {
	small.test(t, func(c *scene) {
		volume := c.patching("{apiVersion: v1alpha1, kind: VolumeConfig, name: EPHEMERAL, provisioning: {maxSize: 30GB}}")
		c.pin(volume)
		onlyFirstDocument(c)
		c.pin(volume, invalid("a VolumeConfig has to be there at the first boot"))
		c.Edit(func(r *cluster.Record) { volume(&r.Spec) }) // a group that has the patch takes other changes
		c.pin(func(s *cluster.Spec) { s.Talos.Patches = []cluster.Source{c.put(sysctl)} })
	})
}

type fixedClaims []cluster.Claim

func (c fixedClaims) Claims(context.Context) ([]cluster.Claim, error) { return c, nil }

// pool gives a spec a pool of machines such as "name" or "name=patch".
func (c *scene) pool(machines ...string) func(*cluster.Spec) {
	body := "apiVersion: ichor.dev/v1alpha1\nkind: MachinePool\nspec:\n  machines:\n"
	for _, m := range machines {
		name, patch, _ := strings.Cut(m, "=")
		body += fmt.Sprintf("  - name: %s\n    address: 10.0.0.%d\n    mac: 52-54-00-00-00-%[2]x\n    flavor: flex-4-2\n", name, name[0])
		if patch != "" {
			body += fmt.Sprintf("    patches: [{inline: %q}]\n", patch)
		}
	}
	return func(s *cluster.Spec) { s.Cloud.Pool = c.put(body) }
}

// anySpec accepts a pool on a cloud, which has no other rules for it.
type anySpec struct{}

func (anySpec) Check(_ context.Context, c cluster.Cluster) (cluster.Cluster, string, error) {
	return c.Normalise(), c.Normalise().Digest(), nil
}

func TestChangeOfAPool(t *testing.T) {
	recorded.test(t, func(c *scene) {
		c.Edit(func(r *cluster.Record) { c.pool("a", "b")(&r.Spec) })
		c.Versions.Checker, c.Versions.Claims = anySpec{}, fixedClaims{{
			Identity: cluster.Identity{MAC: "52:54:00:00:00:61"}, Name: "a", State: cluster.ClaimMember, Use: cluster.MachineUse{Cluster: ref},
		}}
		out := c.resolve(c.pool("a", "c"))
		c.want(!out.ConfigChanged && len(out.Changes) == 1 && out.Changes[0].Field == cluster.PoolField, out.Changes)
		c.want(c.resolve(c.pool("a="+sysctl, "b")).ConfigChanged, "no change of configs")
		c.resolve(c.pool("b"), invalid(`spec.cloud.pool: removes a, which cluster "demo" has`))
		c.pin(c.pool("a", "b="+unfit), invalid("spec.cloud.pool[b].patches[0]"))

		// Patches come with the last versions, and new machines at once.
		for machine, early := range map[string]bool{"c": true, "c=" + sysctl: false} {
			want := c.Record().Spec
			c.pool("a", machine)(&want)
			want.Kubernetes.Version = "v1.36.3"
			equal(c, early, act(c, c.FreezeLeg, c.pinTo(want, talosVersion, "v1.35.3")).Spec.Cloud.Pool == want.Cloud.Pool)
		}

		// Only its machine gets a patch, after those of all.
		c.patch(strings.Replace(sysctl, "262145", "262146", 1))
		c.Edit(func(r *cluster.Record) { c.pool("a="+sysctl, "b")(&r.Spec) })
		for name, want := range map[string]string{"a": "262145", "b": "262146"} {
			t := w1
			t.Node.Name = name
			c.want(strings.Contains(c.configOf(t).RevealString(), want), name)
		}
	})
}
