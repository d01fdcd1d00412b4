package activitytest

import (
	"context"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/activities/addons"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/lives/world"
)

const ebsPolicy = "service-role/AmazonEBSCSIDriverPolicy"

func policyOf(addon string) []cluster.RolePolicy {
	return []cluster.RolePolicy{{Addon: addon, Role: world.SharedRole, Policy: ebsPolicy}}
}

// withEBS is a cluster on AWS with an addon that needs no policy, and one that needs one.
func withEBS(c *scene) {
	c.addons("dns", "fine", "ebs", "fine")
	c.Edit(func(r *cluster.Record) {
		r.Spec.Cloud.Provider, r.Spec.Addons[1].Rendered.Preset = "aws", "aws-ebs-csi-driver"
	})
}

func attached(c *scene) {
	p, _, err := c.World.Clouds().Open(c.T.Context(), c.Record().Spec.Cloud)
	c.must(err)
	c.must(p.(cloud.Roles).AttachPolicy(c.T.Context(), world.SharedRole, ebsPolicy))
}

// removedEBS has removed that addon from its spec.
var removedEBS = both(withEBS, attached, func(c *scene) {
	c.Edit(func(r *cluster.Record) {
		r.Former.Addons = []cluster.FormerAddon{formerAddon("ebs", "ebs", c.put(configMap("former")+"\n---\n"+configMap("driver")))}
		r.Spec.Addons, r.Policies, r.Accounts = r.Spec.Addons[:1], policyOf("ebs"), []string{"1.eu-central-1"}
	})
})

// another is a further cluster with the same addon.
func another(edit func(*cluster.Record)) change {
	return func(c *scene) {
		rec := cluster.Record{Ref: cluster.Ref{Name: "other", UID: "u2"}, Phase: cluster.PhaseReady, Spec: c.Record().Spec}
		rec.Spec.Addons = []cluster.Addon{{Name: "volumes", Rendered: cluster.Rendering{Preset: "aws-ebs-csi-driver"}}}
		edit(&rec)
		_, err := c.Kept.PutRecord(c.T.Context(), rec, 0)
		c.must(err)
	}
}

var alike = another(func(*cluster.Record) {})

// policies compares those in the record, and whether the role has that of EBS.
func policies(noted []cluster.RolePolicy, has bool) change {
	return func(c *scene) {
		c.T.Helper()
		equal(c, noted, c.Record().Policies)
		equal(c, has, slices.Contains(c.Roles()[world.SharedRole], ebsPolicy))
	}
}

func TestInstallAddonsAtEveryMoment(t *testing.T) {
	small.everyMoment(t, moments{
		withEBS,
		func(ctx context.Context, c *scene) error {
			return with(ctx, c.InstallAddons, addons.InstallAddonsInput{Ref: ref})
		},
		both(policies(policyOf("ebs"), true), func(c *scene) { c.want(c.hasRelease("dns") && c.hasRelease("ebs"), c.objects()) }),
	})
}

// moved has an object of the addon in spec.manifests.
func moved(c *scene) {
	c.Edit(func(r *cluster.Record) {
		r.Spec.Manifests = append(r.Spec.Manifests, cluster.Manifest{Name: "ebs", Source: c.put(configMap("driver"))})
	})
}

func TestPruneAddonsDetachesPoliciesAtEveryMoment(t *testing.T) {
	handedOver := func(c *scene) {
		other, _, err := c.Kept.Record(c.T.Context(), "other")
		c.must(err)
		equal(c, policyOf("volumes"), other.Policies)
	}
	meanwhile := func(c *scene) {
		once := sync.OnceFunc(func() { alike(c) })
		c.Intercept(func(_ context.Context, call world.Call) error {
			if call.Method == "DetachPolicy" {
				once()
			}
			return nil
		})
	}
	for name, tc := range map[string]struct{ set, check change }{
		"nobody needs it":                   {asIs, policies(nil, false)},
		"another cluster needs it":          {alike, both(policies(nil, true), handedOver)},
		"another cluster gets it meanwhile": {meanwhile, policies(nil, true)},
		"it has become a manifest":          {moved, policies(policyOf("manifests/ebs"), true)},
	} {
		t.Run(name, func(t *testing.T) {
			small.everyMoment(t, moments{both(removedEBS, tc.set), func(ctx context.Context, c *scene) error {
				return with(ctx, c.PruneAddons, addons.PruneAddonsInput{Ref: ref, Names: []string{"ebs"}})
			}, tc.check})
		})
	}
}

// An addon that has moved into spec.manifests keeps its rights, also when other addons change later.
func TestPoliciesOfAddonsThatBecomeManifests(t *testing.T) {
	small.test(t, func(c *scene) {
		both(removedEBS, moved)(c)
		kept, gone := c.pruneAddons("ebs").Kept, c.Record().Former.Addons
		c.want(len(kept) == 1 && strings.HasPrefix(kept[0], "policy "+ebsPolicy+" of role ichor-nodes: spec.manifests has objects"), kept)
		c.Edit(func(r *cluster.Record) {
			r.Former.Addons = []cluster.FormerAddon{formerAddon("dns", "", c.put(configMap("dns")))}
		})
		equal(c, nil, c.pruneAddons("dns").Kept)
		policies(policyOf("manifests/ebs"), true)(c)

		// It has become an addon again, and is removed.
		c.Edit(func(r *cluster.Record) { r.Former.Addons, r.Spec.Manifests = gone, nil })
		c.pruneAddons("ebs")
		policies(nil, false)(c)
	})
}

// Without rights the objects of an addon are applied all the same, and so are the other addons. What a person attaches is not Ichor's.
func TestPoliciesOfOthers(t *testing.T) {
	for name, tc := range map[string]struct {
		set, check change
		applied    []string
	}{
		"attached by a person": {attached, policies(nil, true), []string{"dns", "ebs"}},
		"attached for another cluster": {
			both(attached, another(func(r *cluster.Record) { r.Policies = policyOf("volumes") })),
			policies(policyOf("ebs"), true),
			[]string{"dns", "ebs"},
		},
		"no right to attach it": {fails("AttachPolicy", fault.Unauthorized), policies(nil, false), []string{"dns"}},
	} {
		small.run(t, name, func(c *scene) {
			both(withEBS, tc.set)(c)
			out := c.install(addons.InstallAddonsInput{})
			c.want(slices.Equal(out.Applied, tc.applied) && len(out.Problems) == 2-len(tc.applied) && c.hasRelease("ebs"), out)
			tc.check(c)
		})
	}
}

// What a person has attached is not detached, and what is not known to be unused stays. The next removal tries that again.
func TestPoliciesThatStay(t *testing.T) {
	in := func(account string) change {
		return another(func(r *cluster.Record) { r.Accounts = []string{account} })
	}
	unread := both(alike, func(c *scene) {
		c.Intercept(func(_ context.Context, call world.Call) error {
			if call.Method == "Read" && strings.Contains(call.Target, "/other/") {
				return failure(fault.Unauthorized)
			}
			return nil
		})
	})
	for name, tc := range map[string]struct {
		set   change
		stays bool
		kept  string
	}{
		"attached by a person": {record(func(r *cluster.Record) { r.Policies = nil }), true, ""},
		"in another account":   {in("2.eu-central-1"), false, ""},
		"in another region":    {in("1.us-east-1"), true, ""},
		"on another cloud":     {another(func(r *cluster.Record) { r.Spec.Cloud.Provider = "cloudscale" }), false, ""},
		"being deleted":        {another(func(r *cluster.Record) { r.Phase = cluster.PhaseDeleting }), false, ""},
		"manifests need it":    {another(func(r *cluster.Record) { r.Spec.Addons, r.Policies = nil, policyOf("manifests/volumes") }), true, ""},
		"a record not read":    {unread, true, `cannot determine whether cluster "other" needs it`},
		"no right to do it":    {fails("DetachPolicy", fault.Unauthorized), true, "policy " + ebsPolicy + " of role ichor-nodes: call: it fails"},
	} {
		small.run(t, name, func(c *scene) {
			both(removedEBS, tc.set)(c)
			out := c.pruneAddons("ebs")
			c.want((len(out.Kept) > 0) == (tc.kept != "") && strings.Contains(strings.Join(out.Kept, "\n"), tc.kept) && len(out.Done) == 1, out)
			policies(map[bool][]cluster.RolePolicy{true: policyOf("ebs")}[tc.kept != ""], tc.stays)(c)
		})
	}
	small.run(t, "the removal is not confirmed", func(c *scene) {
		removedEBS(c)
		c.Edit(func(r *cluster.Record) {
			r.Former.Addons = append(r.Former.Addons, formerAddon("dns", "", c.put(configMap("dns"))))
		})
		c.pruneAddons("dns")
		policies(policyOf("ebs"), true)(c)
	})
}

func TestForgetClusterDetachesPolicies(t *testing.T) {
	for name, tc := range map[string]struct {
		set   change
		want  outcome
		stays bool
	}{
		"detached":  {asIs, ok, false},
		"no right":  {fails("DetachPolicy", fault.Unauthorized), ok, true},
		"no answer": {fails("DetachPolicy", fault.Unavailable), unavailable(), true},
	} {
		recorded.run(t, name, func(c *scene) {
			both(removedEBS, inPhase(cluster.PhaseDeleting), tc.set)(c)
			out := act(c, c.ForgetCluster, activities.ForgetClusterInput{Ref: ref}, tc.want)
			c.want((c.Record().Phase == cluster.PhaseDeleted) == tc.want.succeeds() && (len(out.Kept) == 1) == (tc.stays && tc.want.succeeds()), out)
			equal(c, tc.stays, len(c.Roles()) > 0)
		})
	}
}

// A cloud that does not answer for long keeps no cluster from being deleted.
func TestLastTryToDetachPolicies(t *testing.T) {
	recorded.test(t, func(c *scene) {
		both(removedEBS, inPhase(cluster.PhaseDeleting), fails("DetachPolicy", fault.Unavailable))(c)
		c.attempts(20, func(ctx context.Context) error {
			return with(ctx, c.ForgetCluster, activities.ForgetClusterInput{Ref: ref})
		})
		c.want(c.Record().Phase == cluster.PhaseDeleted && len(c.Roles()) == 1, c.Record().Phase)
	})
}
