package drift

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/internal/model/plan/driftplan"
	"github.com/ichor-project/ichor/internal/secrets"
	"github.com/ichor-project/ichor/testsuite/fixture"
)

// driftedCloud has a network whose parts are gone or deviate.
type driftedCloud struct {
	*fixture.Group
	cloud.Infrastructure
	have       []cloud.Resource
	deviations map[string][]cloud.Deviation // by the kind of a resource
	err        error                        // of every comparison
	allowed    []string                     // as the network was planned
}

func (d *driftedCloud) Open(context.Context, cluster.Cloud) (cloud.Provider, string, error) {
	return d, "acc", nil
}

func (d *driftedCloud) PlanInfrastructure(spec cloud.InfrastructureSpec) ([]cloud.Step, error) {
	d.allowed = spec.AllowedCIDRs
	step := func(kind string) cloud.Step { return cloud.Step{Kind: kind, Key: kind, Title: kind + " demo"} }
	return []cloud.Step{step("network"), step("balancer"), step("listener").After("balancer")}, nil
}

func (d *driftedCloud) ListResources(context.Context, cloud.Owner) ([]cloud.Resource, error) {
	return slices.Clone(d.have), nil
}

func (d *driftedCloud) EndpointHost(have []cloud.Resource) string {
	return cloud.IDOf(have, "balancer")
}

func (d *driftedCloud) CompareResource(_ context.Context, _ cloud.EnsureResourceRequest, r cloud.Resource) ([]cloud.Deviation, error) {
	return d.deviations[r.Kind], d.err
}

func (d *driftedCloud) CompareMembers(context.Context, cloud.SyncMembersRequest) ([]cloud.Deviation, error) {
	return d.deviations["members"], d.err
}

func driftLines(all []driftplan.Difference) []string {
	out := []string{}
	for _, d := range all {
		out = append(out, fmt.Sprintf("%s %t", d, d.Correctable))
	}
	return out
}

func TestCompareCloud(t *testing.T) {
	s := fixture.New()
	s.Rec.Former.Admins = []string{"198.51.100.0/24"}
	in := CompareCloudInput{Ref: fixture.Ref, ControlPlanes: []cloud.Member{{Name: "demo-cp-1"}}}
	for _, u := range fixture.All {
		in.Members = append(in.Members, driftplan.GroupMachine{ID: u.Node.MachineID, Name: u.Node.Name, Group: u.Group, Joined: true})
	}
	in.Groups = []string{"cp", "worker"}
	resource := func(kind string) cloud.Resource { return cloud.Resource{Kind: kind, Key: kind, ID: kind + "-1"} }
	whole := []cloud.Resource{resource("network"), resource("balancer"), resource("listener")}
	for name, tc := range map[string]struct {
		change  func(*driftedCloud)
		want    []string
		steps   int
		unknown int
	}{
		"as recorded": {change: func(*driftedCloud) {}},
		"deviations": {func(d *driftedCloud) {
			d.deviations = map[string][]cloud.Deviation{
				"listener": {{Text: "does not admit x"}}, "members": {{Text: "forwards to y"}}, "network": {{Text: "is odd", ByHand: "correct it"}},
			}
		}, []string{"network demo: is odd false", "listener demo: does not admit x true", "load balancer: forwards to y true"}, 1, 0},
		"a part is gone": {func(d *driftedCloud) { d.have = whole[:2] }, []string{"listener demo: was deleted true"}, 1, 0},
		"the endpoint is gone": {
			func(d *driftedCloud) { d.have = whole[:1] },
			[]string{"balancer demo: was deleted false", "listener demo: was deleted false"},
			0, 0,
		},
		"a machine is gone": {func(d *driftedCloud) { d.Machines = d.Machines[:len(d.Machines)-1] }, []string{
			"node demo-worker-2: its machine was deleted true",
		}, 0, 0},
		"silence": {func(d *driftedCloud) { d.err = fault.New(fault.Unavailable, "read", "no answer") }, nil, 0, 4},
	} {
		d := &driftedCloud{Group: &fixture.Group{Machines: s.Machines}, have: whole}
		tc.change(d)
		u := activitiesOf(s)
		u.Clouds = d
		out, err := fixture.Act(t, u.CompareCloud, in)
		if err != nil || len(out.Steps) != tc.steps || len(out.Unknown) != tc.unknown || out.Members != (name == "deviations") {
			t.Errorf("%s: %+v, %v", name, out, err)
		}
		if gone := len(out.Gone); gone != strings.Count(name, "machine") {
			t.Errorf("%s: %d machines are gone", name, gone)
		}
		if diff := cmp.Diff(append([]string{}, tc.want...), driftLines(out.Differences)); diff != "" {
			t.Errorf("%s (-want +got):\n%s", name, diff)
		}
		if !slices.Equal(d.allowed, []string{"192.0.2.0/24", "198.51.100.0/24"}) {
			t.Errorf("%s: former administrators have no access: %v", name, d.allowed)
		}
	}
	s.CloudErr = fault.New(fault.Unavailable, "list", "no answer")
	if _, err := fixture.Act(t, activitiesOf(s).CompareCloud, in); fault.KindOf(err) == "" {
		t.Error("without a list of the machines they count as gone")
	}
}

// driftedKube answers comparisons of manifests by their names.
type driftedKube struct {
	fixture.Kube
	changes map[string][]live.ObjectChange
}

func (k driftedKube) Open(context.Context, cluster.Record, secrets.Value, string) (activities.KubeAPI, error) {
	return k, nil
}

func (k driftedKube) DiffManifests(_ context.Context, name string, manifest []byte) ([]live.ObjectChange, error) {
	if name == "secrets" && strings.Contains(string(manifest), `"gone"`) {
		return []live.ObjectChange{{Change: live.ChangeCreated}}, nil
	}
	if changes, ok := k.changes[name]; ok {
		return changes, nil
	}
	return nil, fault.New(fault.Invalid, "compare", "the API refuses it")
}

func TestCompareObjects(t *testing.T) {
	s := fixture.New()
	s.Rec.Spec.NodeGroups[0].Labels = map[string]string{"a": "b"}
	s.ObjectsOf["demo-worker-1"].Labels = map[string]string{"a": "b"}
	s.ObjectsOf["by-hand"] = &live.KubeNode{Name: "by-hand"}
	s.Rec.Spec.Secrets = []cluster.KubeSecret{
		{Namespace: "x", Name: "token", Key: "k", From: "env:A"}, {Namespace: "x", Name: "gone", Key: "k", From: "env:REMOVED"},
	}
	s.Values = map[secrets.Ref]string{"env:A": fixture.Canary}
	changed := live.ObjectChange{Kind: "Deployment", Namespace: "x", Name: "web", Change: live.ChangeChanged, Fields: []string{"spec.replicas"}}
	kube := driftedKube{fixture.Kube{Cluster: s}, map[string][]live.ObjectChange{
		"cni":     {changed, {Kind: "ConfigMap", Name: "same", Change: live.ChangeUnchanged}},
		"secrets": {{Change: live.ChangeChanged, Fields: []string{"data.k"}}},
	}}
	u := activitiesOf(s)
	u.Clients.Kube = kube
	out, err := fixture.Act(t, u.CompareObjects, CompareObjectsInput{Ref: fixture.Ref})
	want := []string{
		"node demo-worker-2: lacks the label a=b true", "manifest cni, Deployment x/web: differs in spec.replicas false",
		"Secret x/token: has another value of k false", "Secret x/gone: is missing false",
	}
	if diff := cmp.Diff(want, driftLines(out.Differences)); diff != "" || err != nil || len(out.Unknown) != 1 {
		t.Errorf("(-want +got):\n%s%q, %v", diff, out.Unknown, err)
	}
	if diff := cmp.Diff([]string{want[0], want[3]}, driftLines(driftplan.Unmet(out.Differences))); diff != "" || out.Differences[1].Manifest != "cni" {
		t.Errorf("other values are tolerated, and what is missing is not (-want +got):\n%s%+v", diff, out.Differences)
	}
	s.KubeErr = fault.New(fault.Unavailable, "list", "no answer")
	if _, err := fixture.Act(t, u.CompareObjects, CompareObjectsInput{Ref: fixture.Ref}); err == nil {
		t.Error("an API that does not answer has no drift")
	}
}

func TestRestoreNodes(t *testing.T) {
	s := fixture.New()
	g := &s.Rec.Spec.NodeGroups[0]
	g.Labels = map[string]string{"a": "b"}
	g.Taints = []cluster.Taint{{Key: "x", Effect: "PreferNoSchedule"}, {Key: "y", Effect: "NoExecute"}, {Key: "z", Effect: "NoSchedule"}}
	s.ObjectsOf["demo-worker-1"].Labels, s.ObjectsOf["demo-worker-1"].Taints = g.Labels, g.Taints
	out, err := fixture.Act(t, activitiesOf(s).RestoreNodes, RestoreNodesInput{Ref: fixture.Ref})
	if err != nil || !slices.Equal(out.Changed, []string{"demo-worker-2"}) {
		t.Errorf("%+v, %v", out, err)
	}
	if diff := cmp.Diff([]string{"demo-worker-2 labels [{a b}]", "demo-worker-2 off [] on [{x  PreferNoSchedule}]"}, s.Tainted); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
	_, err = fixture.Act(t, activitiesOf(s).RestoreNodes, RestoreNodesInput{Ref: fixture.Ref, AllTaints: true})
	if last := s.Tainted[len(s.Tainted)-1]; err != nil || !strings.HasSuffix(last, "{y  NoExecute} {z  NoSchedule}]") {
		t.Errorf("after a restore: %s, %v", last, err)
	}
}
