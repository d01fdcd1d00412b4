package activitytest

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/ichor-project/ichor/activities/drift"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/internal/model/plan/driftplan"
	"github.com/ichor-project/ichor/internal/secrets"
	"github.com/ichor-project/ichor/testsuite/advice"
	"github.com/ichor-project/ichor/testsuite/lives/world"
)

func driftLines(all []driftplan.Difference) (out []string) {
	for _, d := range all {
		out = append(out, fmt.Sprintf("%s %t", d, d.Correctable))
	}
	return out
}

// deviating has a network that only people can correct, or that existed before the cluster and was changed by its owner.
type deviating struct{ Provider }

func (d deviating) CompareResource(ctx context.Context, req cloud.EnsureResourceRequest, r cloud.Resource) ([]cloud.Deviation, error) {
	if r.Kind == "network" {
		return []cloud.Deviation{{Text: "is odd", ByHand: "correct it"}}, nil
	}
	return d.Provider.CompareResource(ctx, req, r)
}

func (deviating) EnsureResource(context.Context, cloud.EnsureResourceRequest) (cloud.ResourceResult, error) {
	return cloud.ResourceResult{}, fault.New(fault.Invalid, "find the network", "it has another range")
}

func deviates(c *scene) { c.accounts.wrap = func(p Provider) cloud.Provider { return deviating{p} } }

func TestCompareCloud(t *testing.T) {
	in := drift.CompareCloudInput{Ref: ref, Groups: []string{"cp", "worker"}, ControlPlanes: []cloud.Member{{MachineID: "1", Name: "demo-cp-1"}}}
	for _, t := range (targets{cp1, w1, w2}) {
		in.Members = append(in.Members, driftplan.GroupMachine{ID: t.Node.MachineID, Name: t.Node.Name, Group: t.Group, Joined: true})
	}
	noListener := func(c *scene) {
		_, err := c.provider.DeleteResource(c.T.Context(),
			c.resources[slices.IndexFunc(c.resources, func(r cloud.Resource) bool { return r.Kind == "listener" })])
		c.must(err)
	}
	formerAdmins := record(func(r *cluster.Record) { r.Former.Admins = []string{"198.51.100.0/24"} })
	for name, tc := range map[string]struct {
		set                  change
		want                 []string // the ends of its lines
		steps, gone, unknown int
		members              bool
	}{
		"as recorded":                {set: asIs},
		"former administrators":      {set: formerAdmins, want: []string{"does not admit 198.51.100.0/24 true"}, steps: 1},
		"for people to correct":      {set: deviates, want: []string{"is odd false"}},
		"the endpoint lacks members": {set: func(c *scene) { c.EmptyEndpoint(ref) }, want: []string{"does not forward to 1 true"}, members: true},
		"a part is gone":             {set: noListener, want: []string{"was deleted true"}, steps: 1},
		"the endpoint is gone":       {set: func(c *scene) { c.DeleteEndpoint(ref) }, want: slices.Repeat([]string{"was deleted false"}, 4)},
		"a machine is gone":          {set: vanished(w2), want: []string{"node demo-worker-b: its machine was deleted true"}, gone: 1},
		"silence":                    {set: both(fails("CompareResource", fault.Unavailable), fails("CompareMembers", fault.Unavailable)), unknown: 2},
	} {
		small.run(t, name, func(c *scene) {
			c.Edit(func(r *cluster.Record) { r.Spec.ControlPlane.Replicas = 1 })
			tc.set(c)
			out := act(c, c.CompareCloud, in)
			c.want(slices.EqualFunc(driftLines(out.Differences), tc.want, strings.HasSuffix), driftLines(out.Differences))
			c.want(len(out.Steps) == tc.steps && len(out.Gone) == tc.gone && len(out.Unknown) == tc.unknown && out.Members == tc.members, out)
			fails("ListMachines", fault.Unavailable)(c) // without a list no machine counts as gone
			act(c, c.CompareCloud, in, unavailable())
		})
	}
}

func TestExistingNetworkIsLeftToItsOwner(t *testing.T) {
	recorded.test(t, func(c *scene) {
		c.Edit(func(r *cluster.Record) {
			r.Spec.Network.CIDR, r.Spec.Network.Existing = "", &cluster.ExistingNetwork{Network: "net", Subnet: "sub", CIDR: "10.0.0.0/24"}
		})
		deviates(c)
		advice.Follow(c.T, advice.Person{
			Sees: func() (text string) {
				for _, d := range act(c, c.CompareCloud, drift.CompareCloudInput{Ref: ref}).Differences {
					text += fmt.Sprintln(d.What, d.Remedy)
				}
				return text
			},
			Types: func([]string) string {
				c.accounts.wrap = nil
				return ""
			},
		}, "it has another range", remedy.RestoreExisting())
	})
}

// labelled gives the group a label and three taints, and only its first node has them.
func labelled(c *scene) {
	taints := []cluster.Taint{{Key: "x", Effect: "PreferNoSchedule"}, {Key: "y", Effect: "NoExecute"}, {Key: "z", Effect: "NoSchedule"}}
	c.Edit(func(r *cluster.Record) {
		r.Spec.NodeGroups[0].Labels, r.Spec.NodeGroups[0].Taints = map[string]string{"a": "b"}, taints
	})
	c.must(errors.Join(
		c.api().SetLabels(c.T.Context(), w1.Node.Name, []cluster.Tag{{Key: "a", Value: "b"}}), c.api().SetTaints(c.T.Context(), w1.Node.Name, nil, taints)))
}

// Other values are tolerated, and what is missing is not.
func TestCompareObjects(t *testing.T) {
	small.test(t, func(c *scene) {
		both(labelled, tainted(), moreNodes(live.KubeNode{Name: "by-hand"}))(c)
		c.applyObjects(strings.Replace(configMap("cni"), "}}", "}, data: {k: mine}}", 1))
		c.must(c.api().EnsureSecret(c.T.Context(), "default", "cloud", "k", secrets.NewValue([]byte("another"))))
		c.Edit(func(r *cluster.Record) {
			r.Spec.Manifests[1].Source = c.put(configMap(world.Broken))
			r.Spec.Secrets = []cluster.KubeSecret{kubeSecret("k", "env:A"), {Namespace: "default", Name: "gone", Key: "k", From: "env:MISSING"}}
		})
		out := act(c, c.CompareObjects, drift.CompareObjectsInput{Ref: ref})
		want := []string{
			"node demo-worker-b: lacks the label a=b true", "manifest cni, ConfigMap default/cni: differs in data.k false",
			"Secret default/cloud: has another value of k false", "Secret default/gone: is missing false",
		}
		equal(c, want, driftLines(out.Differences))
		equal(c, []string{want[0], want[3]}, driftLines(driftplan.Unmet(out.Differences)))
		c.want(len(out.Unknown) == 1 && out.Differences[1].Manifest == "cni", out)
		kubeAway(c)
		act(c, c.CompareObjects, drift.CompareObjectsInput{Ref: ref}, unavailable())
	})
}

// Taints that keep pods away come back only after a restore.
func TestRestoreNodes(t *testing.T) {
	small.test(t, func(c *scene) {
		labelled(c)
		taints := c.Record().Spec.NodeGroups[0].Taints
		for _, want := range [][]cluster.Taint{taints[:1], taints} {
			equal(c, []string{w2.Node.Name}, act(c, c.RestoreNodes, drift.RestoreNodesInput{Ref: ref, AllTaints: len(want) > 1}).Changed)
			n := c.NodeObjects(ref.Name)[w2.Node.Name]
			c.want(n.Labels["a"] == "b" && slices.Equal(n.Taints, want) && c.sent("", w1) == 0, n)
		}
	})
}

// A restore brings back the taints of its snapshot. Only those go that Ichor has taken off, and that no config has again.
func TestFormerTaintsAreRemovedAgain(t *testing.T) {
	gold, byHand := cluster.Taint{Key: "gold", Effect: "NoSchedule"}, cluster.Taint{Key: "mine", Effect: "NoSchedule"}
	small.test(t, func(c *scene) {
		for _, set := range []change{tainted(gold), tainted()} {
			set(c)
			c.applyConfig(w1)
		}
		leaves := func(in drift.RestoreNodesInput, want ...cluster.Taint) {
			c.T.Helper()
			c.must(c.api().SetTaints(c.T.Context(), w1.Node.Name, []cluster.Taint{byHand, gold}, []cluster.Taint{byHand, gold}))
			in.Ref = ref
			act(c, c.RestoreNodes, in)
			equal(c, want, c.NodeObjects(ref.Name)[w1.Node.Name].Taints)
		}
		leaves(drift.RestoreNodesInput{}, byHand, gold)
		const listed = "node demo-worker-a: has the taint gold:NoSchedule, which its group no longer has false"
		found := driftLines(act(c, c.CompareObjects, drift.CompareObjectsInput{Ref: ref}).Differences)
		c.want(slices.Contains(found, listed), found)
		leaves(drift.RestoreNodesInput{AllTaints: true}, byHand)
		leaves(drift.RestoreNodesInput{FormerTaints: true}, byHand)
		c.patch("machine: {kubelet: {extraConfig: {registerWithTaints: [{key: gold, effect: NoSchedule}]}}}")
		leaves(drift.RestoreNodesInput{AllTaints: true}, byHand, gold)
	})
}
