package activitytest

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ichor-project/ichor/activities/cloudact"
	"github.com/ichor-project/ichor/activities/kubeact"
	"github.com/ichor-project/ichor/activities/watch"
	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/secrets"
	"github.com/ichor-project/ichor/testsuite/lives/world"
)

// Owners of machines. The second has no record.
var (
	ofWorkers  = cloud.Owner{Cluster: ref, Group: "worker"}
	standAlone = cloud.Owner{Cluster: cluster.Ref{Name: "foreign", UID: "u9"}, Group: "worker"}
)

func (c *scene) newMachine(t wire.UpgradeTarget) cloudact.EnsureMachineInput {
	rec := c.Record()
	return cloudact.EnsureMachineInput{Cloud: rec.Spec.Cloud, Create: true, Machine: cloud.MachineSpec{
		ID: t.Node.MachineID, Name: t.Node.Name, Owner: cloud.Owner{Cluster: ref, Group: t.Group}, Role: t.Role,
		Zone: rec.Spec.Cloud.Zone, Flavor: "flex-4-2", ImageID: rec.Pinned.ImageID,
	}}
}

// creating notes the requests for machines, and gives them an address which they cannot see.
type creating struct {
	Provider
	sent *[]cloud.EnsureMachineRequest
	most int
}

func (p creating) Capabilities() cloud.Capabilities {
	caps := p.Provider.Capabilities()
	caps.UserDataMax = cmp.Or(p.most, caps.UserDataMax)
	return caps
}

func (p creating) EnsureMachine(ctx context.Context, req cloud.EnsureMachineRequest) (out cloud.MachineResult, err error) {
	if req.UserData, err = req.UserDataFor("192.0.2.7"); err != nil {
		return out, err
	}
	if *p.sent = append(*p.sent, req); req.Standalone { // the world boots only complete configs
		req.UserData, req.UserDataFor = secrets.NewValue([]byte("#none")), nil
	}
	return p.Provider.EnsureMachine(ctx, req)
}

// A config contains secrets, so only machines with the record's groups, account and images get one.
func TestConfigsOfTheRecordOnly(t *testing.T) {
	type input = cloudact.EnsureMachineInput
	imported := func(name string) func(*scene, *input) {
		return func(c *scene, in *input) {
			spec := cloud.ImageSpec{Name: name + "-lpg1", URL: c.Record().Pinned.ImageURL}
			out, err := c.provider.EnsureImage(c.T.Context(), cloud.EnsureImageRequest{Spec: spec, User: cloud.Owner{Cluster: ref}, Create: true})
			c.must(err)
			time.Sleep(time.Minute)
			in.Machine.ImageID = out.Image.ID
		}
	}
	for name, tc := range map[string]struct {
		edit func(*scene, *input)
		want outcome
	}{
		"as recorded":                 {func(*scene, *input) {}, ok},
		"an image of the group":       {func(_ *scene, in *input) { in.Machine.Owner.Group, in.Machine.ImageID = "own", "image-own" }, ok},
		"a former image":              {imported("former"), ok},
		"another group's image":       {func(_ *scene, in *input) { in.Machine.ImageID = "image-own" }, unsafe()},
		"an image marked by others":   {imported("strange"), unsafe()},
		"an unknown image":            {func(_ *scene, in *input) { in.Machine.ImageID = "image-x" }, unsafe()},
		"another cloud":               {func(_ *scene, in *input) { in.Cloud.Provider = "aws" }, unsafe()},
		"another account":             {func(c *scene, in *input) { in.Cloud.Credentials, c.accounts.name = "env:MINE", "mine" }, unsafe()},
		"former credentials":          {func(_ *scene, in *input) { in.Cloud.Credentials = "env:FORMER" }, ok},
		"an unknown group":            {func(_ *scene, in *input) { in.Machine.Owner.Group = "mine" }, unsafe()},
		"the role of a control plane": {func(_ *scene, in *input) { in.Machine.Role = cluster.RoleControlPlane }, unsafe()},
		"another cluster of the name": {func(_ *scene, in *input) { in.Machine.Owner.Cluster.UID = "u0" }, conflict()},
	} {
		Setup{Planes: 1}.run(t, name, func(c *scene) {
			var sent []cloud.EnsureMachineRequest
			c.accounts.wrap = func(p Provider) cloud.Provider { return creating{Provider: p, sent: &sent} }
			c.CopyImage("image-own")
			c.Edit(func(r *cluster.Record) {
				r.Accounts, r.Former.Images = []string{"account"}, []cluster.FormerImage{{Image: "former"}}
				r.Spec.NodeGroups = append(r.Spec.NodeGroups, cluster.NodeGroup{Name: "own", Image: "image-own"})
			})
			in := c.newMachine(w1)
			tc.edit(c, &in)
			act(c, c.EnsureMachine, in, tc.want)
			c.want(len(sent) == 0 != tc.want.succeeds() && !slices.ContainsFunc(sent, func(r cloud.EnsureMachineRequest) bool { return r.Standalone }),
				len(sent))
		})
	}
}

// User data that people have given gets the address of its machine if it is a machine config. Files of a cluster that Ichor made are none.
func TestGivenUserData(t *testing.T) {
	const other, config = "#cloud-config", "version: v1alpha1\nmachine: {type: worker, token: a}\n"
	for name, tc := range map[string]struct {
		owner      cloud.Owner
		given, has string
		most       int
		want       outcome
	}{
		"a machine config":           {standAlone, config, "192.0.2.7", 0, ok},
		"that of another system":     {standAlone, other, other, 0, ok},
		"too large with the address": {standAlone, config, "", len(config), invalid()},
		"it is lost":                 {standAlone, "", "", 0, notFound()},
		"Ichor made the cluster":     {ofWorkers, other, "", 0, unsafe(`Ichor made cluster "demo"`)},
	} {
		Setup{Planes: 1}.run(t, name, func(c *scene) {
			var sent []cloud.EnsureMachineRequest
			c.accounts.wrap = func(p Provider) cloud.Provider { return creating{p, &sent, tc.most} }
			body, err := c.Kept.EnsureBody(c.T.Context(), tc.owner.Cluster, secrets.NewValue([]byte(cmp.Or(tc.given, "lost"))))
			if c.must(err); tc.given == "" {
				c.must(c.Kept.DeleteObject(c.T.Context(), body.Ref))
			}
			in := c.newMachine(w1)
			in.Machine.Owner, in.UserData = tc.owner, &wire.UserData{Ref: body.Ref, SHA256: body.SHA256}
			out := act(c, c.EnsureMachine, in, tc.want)
			if equal(c, tc.want.succeeds(), len(sent) == 1); len(sent) == 1 {
				data := sent[0].UserData.RevealString()
				c.want(strings.Contains(data, tc.has) && out.ConfigSHA256 == cluster.Digest(sent[0].UserData.Reveal()), data, out)
				c.want(sent[0].Standalone && sent[0].Spec.UserDataSHA256 == body.SHA256, sent[0].Spec)
			}
		})
	}
}

func listed(id, cloudID string, state cloud.MachineState) cloud.Machine {
	return cloud.Machine{
		Ref: cloud.MachineRef{Owner: ofWorkers, ID: id, Cloud: cloudID}, Name: "demo-worker-" + id, ProviderID: "fake://" + cloudID,
		State: state,
	}
}

// All activities that conclude from an account that something is absent get the credential of the cluster, a renewed one, and that of another
// account, in which all seems to be gone.
func TestAnotherAccountProvesNothing(t *testing.T) {
	none, known, unnamed := wire.KubeTarget{None: true}, []wire.MemberFact{fact("a", "1", wasReady)}, cloud.UnprovenAccount("A")
	asks := map[string]func(c *scene, of cloud.Owner, began string, want outcome){
		"ListOwned": func(c *scene, of cloud.Owner, _ string, want outcome) {
			act(c, c.ListOwned, cloudact.ListOwnedInput{Owner: cloud.Owner{Cluster: of.Cluster}}, want)
		},
		"WaitDeleted": func(c *scene, of cloud.Owner, _ string, want outcome) {
			act(c, c.WaitDeleted, cloudact.ListOwnedInput{Owner: cloud.Owner{Cluster: of.Cluster}}, want)
		},
		"DeleteMachine": func(c *scene, of cloud.Owner, began string, want outcome) {
			do(c, c.DeleteMachine, cloudact.DeleteMachineInput{Ref: cloud.MachineRef{Owner: of, ID: "a", Cloud: "1"}, Account: began}, want)
		},
		"DeleteMachines": func(c *scene, of cloud.Owner, began string, want outcome) {
			do(c, c.DeleteMachines, cloudact.DeleteMachinesInput{Machines: []cloud.MachineRef{{Owner: of, ID: "a", Cloud: "1"}}, Account: began}, want)
		},
		"InspectGroup": func(c *scene, of cloud.Owner, began string, want outcome) {
			act(c, c.InspectGroup, watch.InspectGroupInput{Owner: of, Kube: none, Known: known, Account: began}, want)
		},
		"WatchGroup": func(c *scene, of cloud.Owner, began string, want outcome) {
			refused := !want.succeeds()
			if want.kind == fault.Unavailable { // it goes on with the others
				want = ok
			}
			out := act(c, c.WatchGroup, watch.WatchGroupInput{Owner: of, Kube: none, Known: known, Account: began}, want)
			equal(c, refused, len(out.Missing) == 0)
		},
	}
	for name, tc := range map[string]struct {
		account, recorded, after string
		rest                     bool // the account has another machine of the owner
		owner                    cloud.Owner
		began                    string
		want                     outcome
	}{
		"the cluster's own":                   {"A", "A", "A", false, ofWorkers, "", ok},
		"an old record":                       {"B", "", "", false, ofWorkers, "", ok},
		"another":                             {"B", "A", "A", false, ofWorkers, "", unauthorized()},
		"one that the cloud does not name":    {unnamed, "A", "A", false, ofWorkers, "", unavailable()},
		"unnamed and new":                     {unnamed, "", "", false, ofWorkers, "", unavailable()},
		"unnamed, with a part of the cluster": {unnamed, "A", "A", true, ofWorkers, "", ok},
		"a renewed credential":                {"B", "A", "A B", true, ofWorkers, "", ok},
		"of a stand-alone group":              {"A", "", "", false, standAlone, "A", ok},
		"another of a stand-alone group":      {"B", "", "", false, standAlone, "A", unauthorized()},
		"renewed of a stand-alone group":      {"B", "", "", true, standAlone, "A", ok},
		"a stand-alone group that knows none": {"B", "", "", false, standAlone, "", ok},
	} {
		for activity, ask := range asks {
			if tc.began != "" && (activity == "ListOwned" || activity == "WaitDeleted") { // they are for clusters
				continue
			}
			recorded.run(t, name+"/"+activity, func(c *scene) {
				c.Edit(func(r *cluster.Record) { r.Accounts = strings.Fields(tc.recorded) })
				if c.accounts.name = tc.account; tc.rest {
					c.ShowMachines(listed("b", "2", cloud.MachineRunning))
				}
				ask(c, tc.owner, tc.began, tc.want)
				equal(c, strings.Fields(tc.after), c.Record().Accounts)
			})
		}
	}
}

type withoutResources struct{ Provider }

func (withoutResources) ListResources(context.Context, cloud.Owner) ([]cloud.Resource, error) {
	return nil, failure(fault.Unavailable)
}

// An account is empty only when all its lists are.
func TestPartOfTheListsProvesNothing(t *testing.T) {
	for list, want := range map[string]outcome{"None": ok, "ListMachines": unavailable(), "ListResources": unavailable(), "ListImages": unavailable()} {
		recorded.run(t, list, func(c *scene) {
			if fails(list, fault.Unavailable)(c); list == "ListResources" {
				c.accounts.wrap = func(p Provider) cloud.Provider { return withoutResources{p} }
			}
			act(c, c.ListOwned, cloudact.ListOwnedInput{Owner: cloud.Owner{Cluster: ref}}, want)
		})
	}
}

// A deletion that the activity has observed needs no further proof.
func TestDeletionThatWasSeenIsBelieved(t *testing.T) {
	small.test(t, func(c *scene) {
		otherAccount(c)
		c.EmptyNode(w1.Node.Name)
		do(c, c.DeleteMachine, cloudact.DeleteMachineInput{Ref: cloud.MachineRef{Owner: ofWorkers, ID: "a"}})
		equal(c, 1, c.happened(world.Deleted))
	})
}

func TestResolveCloudNotesTheAccount(t *testing.T) {
	recorded.test(t, func(c *scene) {
		in := cloudact.ResolveCloudInput{Ref: ref, Spec: c.Record().Spec}
		act(c, c.ResolveCloud, in)
		act(c, c.ResolveCloud, in)
		c.accounts.name = "another"
		act(c, c.ResolveCloud, in, unauthorized("another account", "=u1"))
		equal(c, []string{"account"}, c.Record().Accounts)
	})
}

func TestCloudRefuses(t *testing.T) {
	recorded.test(t, func(c *scene) {
		act(c, c.AdoptMachines, cloudact.AdoptMachinesInput{Cloud: cluster.Cloud{Provider: "nimbus"}, Owner: ofWorkers}, invalid("nimbus"))
		// A recovered cluster has the uid and the volumes of the deleted one. An old attempt must not reach them.
		for _, phase := range []cluster.Phase{cluster.PhaseCreating, cluster.PhaseReady, cluster.PhaseFailed} {
			inPhase(phase)(c)
			act(c, c.DeleteMade, kubeact.MadeInput{Ref: ref, Volumes: true}, unsafe())
		}
	})
}

// The ranges of administrators are recorded before they are opened, in case the change is given up, and once whenever the worker is killed.
func TestPlanNetworkChange(t *testing.T) {
	const home, office, first = "198.51.100.0/24", "203.0.113.0/24", "127.0.0.0/8"
	next := func(c *scene, closes bool) cloudact.PlanNetworkChangeInput {
		spec := c.Record().Spec
		spec.Network.AdminCIDRs = []string{office}
		return cloudact.PlanNetworkChangeInput{Ref: ref, Spec: spec, Close: closes}
	}
	recorded.everyMoment(t, moments{
		record(func(r *cluster.Record) { r.Former.Admins = []string{home} }),
		func(ctx context.Context, c *scene) error { return with(ctx, c.PlanNetworkChange, next(c, false)) },
		func(c *scene) {
			c.want(slices.Equal(c.Record().Former.Admins, []string{home, office}) && c.revision() == 3, c.Record().Former)
		},
	})
	recorded.test(t, func(c *scene) {
		listener := func(closes bool) []string {
			steps := act(c, c.PlanNetworkChange, next(c, closes)).Steps
			equal(c, 1, len(steps))
			return []string{steps[0].Param("allowedCIDRs"), steps[0].Param("formerCIDRs")}
		}
		equal(c, []string{first + "," + office, ""}, listener(false))

		// They change the firewall of every node, and with it the base configs.
		spec, bases := next(c, false).Spec, map[string]bool{c.Record().Pinned.BaseConfig[0].Ref: true, c.Record().Pinned.BaseConfig[1].Ref: true}
		var stage wire.PinnedStage
		for _, admins := range []string{home, office} {
			spec.Network.AdminCIDRs = []string{admins}
			stage = act(c, c.FreezeLeg, c.pinTo(spec, talosVersion, kubernetesVersion))
			bases[stage.Pinned.BaseConfig[0].Ref], bases[stage.Pinned.BaseConfig[1].Ref] = true, true
		}
		c.want(len(bases) == 6 && slices.Contains(act(c, c.CommitLeg, c.commit(stage)).Former.Admins, first), bases, c.Record().Former)
		equal(c, []string{office, first}, listener(true))
	})
	recorded.run(t, "another zone", func(c *scene) {
		c.Edit(func(r *cluster.Record) {
			r.Spec.Cloud, r.Spec.Network.CIDR = cluster.Cloud{Provider: "aws", Zone: "eu-central-1a"}, "10.0.0.0/16"
			r.Spec.ControlPlane.Zone, r.Spec.NodeGroups[0].Zone = "", ""
		})
		in := next(c, false)
		in.Spec.NodeGroups[0].Zone = "eu-central-1b"
		subnets := slices.DeleteFunc(act(c, c.PlanNetworkChange, in).Steps, func(s cloud.Step) bool { return s.Kind != cloud.KindSubnet })
		c.want(len(subnets) == 1 && strings.Contains(fmt.Sprint(subnets), "eu-central-1b"), subnets)
	})
}
