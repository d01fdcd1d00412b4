package aws_test

import (
	"encoding/json"
	"maps"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/model/cluster"
	standin "github.com/ichor-project/ichor/testsuite/devcloud/aws"
	"github.com/ichor-project/ichor/testsuite/devcloud/aws/account"
	"github.com/ichor-project/ichor/testsuite/devcloud/aws/elb"
)

// deletePolicyFile is the documented policy for what controllers made.
const deletePolicyFile = "../../../docs/reference/aws-iam-delete-policy.json"

// controllers make resources in the VPC of a cluster, as the vendor's controllers do.
type controllers struct {
	*testCloud
	t                  *testing.T
	vpc, subnet, nodes string
	req                cloud.FindBalancersRequest
}

func (c *testCloud) controllersOf(t *testing.T, spec cloud.InfrastructureSpec) *controllers {
	t.Helper()
	have := c.build(t, spec)
	return &controllers{
		testCloud: c, t: t, vpc: cloud.IDOf(have, "vpc"), subnet: cloud.IDOf(have, cloud.KindSubnet), nodes: cloud.IDOf(have, "security-group"),
		req: cloud.FindBalancersRequest{Owner: spec.Owner, Existing: spec.Existing},
	}
}

func (c *controllers) must(err error) {
	c.t.Helper()
	if err != nil {
		c.t.Fatal(err)
	}
}

// group makes a security group and lets it reach those of admitted.
func (c *controllers) group(name string, tags map[string]string, admitted ...string) string {
	c.t.Helper()
	var list []account.Tag
	for k, v := range tags {
		list = append(list, account.Tag{Key: k, Value: v})
	}
	g, err := c.account.Consistent().CreateSecurityGroup(name, name, c.vpc, list)
	c.must(err)
	for _, to := range admitted {
		_, err := c.account.Consistent().AuthorizeIngress(to, []account.Rule{{Protocol: "tcp", From: 30000, To: 32767, Group: g.ID}}, nil)
		c.must(err)
	}
	return g.ID
}

// service makes what the cloud controller manager of a cluster makes for the Service default/web with a uid.
func (c *controllers) service(clusterName, uid string, admitted ...string) {
	c.t.Helper()
	name, tags := ("a" + strings.ReplaceAll(uid, "-", ""))[:32], map[string]string{"kubernetes.io/cluster/" + clusterName: "owned"}
	group := c.group("k8s-elb-"+name, tags, admitted...)
	tags["kubernetes.io/service-name"] = "default/web"
	c.must(c.balancers.AddClassic(name, c.subnet, []string{group}, tags))
}

// balancer makes a load balancer with a target group, and returns its host.
func (c *controllers) balancer(name, group string, tags map[string]string) string {
	c.t.Helper()
	call := func(action string, form url.Values) {
		c.t.Helper()
		form.Set("Action", action)
		form.Set("Version", elb.Version)
		for i, k := range slices.Sorted(maps.Keys(tags)) {
			form.Set("Tags.member."+strconv.Itoa(i+1)+".Key", k)
			form.Set("Tags.member."+strconv.Itoa(i+1)+".Value", tags[k])
		}
		answer := httptest.NewRecorder()
		c.balancers.Server().ServeHTTP(answer, httptest.NewRequestWithContext(c.t.Context(), http.MethodGet, "/?"+form.Encode(), nil))
		if answer.Code != http.StatusOK {
			c.t.Fatal(answer.Body)
		}
	}
	call("CreateLoadBalancer", url.Values{"Name": {name}, "Type": {"network"}, "Subnets.member.1": {c.subnet}, "SecurityGroups.member.1": {group}})
	call("CreateTargetGroup", url.Values{"Name": {name + "-targets"}, "Protocol": {"TCP"}, "Port": {"80"}, "VpcId": {c.vpc}})
	s, named := c.balancers.State(), func(i account.Item) bool { return strings.HasPrefix(i.Name, name) }
	b := s.LoadBalancers[slices.IndexFunc(s.LoadBalancers, named)]
	call("CreateListener", url.Values{
		"LoadBalancerArn": {b.ID}, "Protocol": {"TCP"}, "Port": {"80"}, "DefaultActions.member.1.Type": {"forward"},
		"DefaultActions.member.1.TargetGroupArn": {s.TargetGroups[slices.IndexFunc(s.TargetGroups, named)].ID},
	})
	return b.Address
}

// find returns the names of what goes and of what stays, and notes what goes as a deletion does.
func (c *controllers) find() (going []cluster.ControllerResource, goes, stays []string) {
	c.t.Helper()
	found, err := c.open(c.t).FindBalancers(c.t.Context(), c.req)
	c.must(err)
	for _, r := range found {
		if r.Stays != "" {
			stays = append(stays, r.Name)
			continue
		}
		going, goes, c.req.Confirmed = append(going, r), append(goes, r.Name), append(c.req.Confirmed, r.ID)
	}
	return going, goes, stays
}

// deletes wants a verdict, and deletes what goes: of each list only the first, as a worker does that is killed each time.
func (c *controllers) deletes(goes, stays []string) {
	c.t.Helper()
	time.Sleep(testWaits.AbsenceWindow) // until all is visible
	_, gotGoes, gotStays := c.find()
	if diff := cmp.Diff([][]string{goes, stays}, [][]string{gotGoes, gotStays}); diff != "" {
		c.t.Fatalf("what goes and what stays (-want +got):\n%s", diff)
	}
	c.allowDeletion(c.t)
	deleted := map[string]bool{}
	eventually(c.t, "the deletion", func() (bool, error) {
		going, _, _ := c.find()
		if len(going) == 0 {
			return true, nil
		}
		deleted[going[0].ID] = true
		return false, c.open(c.t).DeleteMade(c.t.Context(), c.req.Owner, going[0])
	})
	if _, _, left := c.find(); len(deleted) != len(goes) || !slices.Equal(left, stays) {
		c.t.Errorf("deleted %v, left %v", deleted, left)
	}
}

// allowDeletion gives the worker both of its policies.
func (c *testCloud) allowDeletion(t *testing.T) {
	t.Helper()
	var statements []json.RawMessage
	for _, file := range []string{policyFile, deletePolicyFile} {
		var policy struct{ Statement []json.RawMessage }
		body, err := os.ReadFile(file)
		if err == nil {
			err = json.Unmarshal(body, &policy)
		}
		if err != nil {
			t.Fatal(err)
		}
		statements = append(statements, policy.Statement...)
	}
	both, err := json.Marshal(map[string]any{"Version": "2012-10-17", "Statement": statements})
	if err == nil {
		err = c.front.Admit(standin.Principal{Name: "worker", Key: account.DefaultKey, Secret: account.DefaultSecret, Policy: both})
	}
	if err != nil {
		t.Fatal(err)
	}
}

const (
	serviceUID, serviceBalancer   = "11111111-1111-4111-8111-111111111111", "a1111111111114111811111111111111"
	namesakeUID, namesakeBalancer = "22222222-2222-4222-8222-222222222222", "a2222222222224222822222222222222"
)

var ofController = map[string]string{"elbv2.k8s.aws/cluster": testOwner.Cluster.Name}

// In a cluster's own VPC the tags are enough, also without a list. Afterwards nothing keeps the VPC in use.
func TestMadeInOwnVPC(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		all := startCloud(t)
		c := all.controllersOf(t, all.Infrastructure(testOwner))
		c.deletes(nil, nil)
		c.enforcePolicy(t)
		c.service("tour", serviceUID, c.nodes)
		c.balancer("k8s-shop", c.group("k8s-traffic", ofController, c.nodes), ofController)
		c.must(c.balancers.AddClassic("in-another-vpc", c.subnets[zone], nil, ofController))

		p := c.open(t)
		going, _, _ := c.find()
		err := p.DeleteMade(t.Context(), testOwner, going[0])
		if !fault.Is(err, fault.Unauthorized) || !strings.Contains(err.Error(), "permission elasticloadbalancing:DeleteLoadBalancer; attach") {
			t.Errorf("without the policy: %v", err)
		}
		c.deletes([]string{serviceBalancer, "k8s-shop", "k8s-shop-targets", "k8s-elb-" + serviceBalancer, "k8s-traffic"}, nil)

		own, err := p.ListResources(t.Context(), testOwner)
		c.must(err)
		for _, r := range own {
			eventually(t, "deletion of "+r.Kind, func() (bool, error) { return p.DeleteResource(t.Context(), r) })
		}
		if left := c.balancers.State().LoadBalancers; len(left) != 1 || left[0].Name != "in-another-vpc" {
			t.Errorf("left: %v", left)
		}
	})
}

// A namesake has the same tags, and may have objects of the same names.
func TestMadeBesideANamesake(t *testing.T) {
	for name, spec := range map[string]func(*testCloud, *testing.T) cloud.InfrastructureSpec{
		"in an existing VPC":       func(c *testCloud, t *testing.T) cloud.InfrastructureSpec { return c.existingNetwork(t, true) },
		"in the cluster's own VPC": func(c *testCloud, _ *testing.T) cloud.InfrastructureSpec { return c.Infrastructure(testOwner) },
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				all := startCloud(t)
				c := all.controllersOf(t, spec(all, t))
				theirs := c.group("their-nodes", nil)
				if c.req.Existing == nil {
					ofIchor := map[string]string{cluster.TagCluster: "u-namesake", "kubernetes.io/cluster/tour": "owned"}
					c.balancer("their-endpoint", c.group("their-other-nodes", ofIchor), ofIchor)
				}
				c.service("tour", serviceUID, c.nodes)
				c.service("tour", namesakeUID, theirs)
				c.service("neighbour", "33333333-3333-4333-8333-333333333333")
				both := c.group("k8s-traffic", ofController, c.nodes)
				host := c.balancer("k8s-ours", both, ofController)
				c.balancer("k8s-theirs", both, ofController)
				neighbours := c.balancer("k8s-neighbours", theirs, map[string]string{"elbv2.k8s.aws/cluster": "neighbour"})
				c.req.Listed = []cluster.BalancerObject{
					{Object: "Service default/web", UID: serviceUID},
					{Object: "Ingress shop/web", Hosts: []string{host}},
					{Object: "Ingress shop/forged", Hosts: []string{neighbours}},
				}
				c.deletes([]string{"Service default/web", "Ingress shop/web", "k8s-ours-targets", "k8s-elb-" + serviceBalancer},
					[]string{namesakeBalancer, "k8s-theirs", "k8s-theirs-targets", "k8s-elb-" + namesakeBalancer, "k8s-traffic"})
			})
		})
	}
}

// What people have made stays, and so does what it uses.
func TestMadeByHandStays(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		all := startCloud(t)
		c := all.controllersOf(t, all.Infrastructure(testOwner))
		c.balancer("by-hand", c.group("k8s-borrowed", ofController), map[string]string{"kubernetes.io/cluster/tour": "owned"})
		c.service("tour", serviceUID, c.group("database", nil))
		c.deletes([]string{serviceBalancer}, []string{"by-hand", "k8s-borrowed", "k8s-elb-" + serviceBalancer})
	})
}

// The cloud controller manager gives its security groups no other mark than the cluster's tag and their names.
func TestMadeSecurityGroupsByName(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		all := startCloud(t)
		c := all.controllersOf(t, all.Infrastructure(testOwner))
		owned := map[string]string{"kubernetes.io/cluster/tour": "owned"}
		c.group("k8s-default-web-0123456789", owned, c.nodes)
		c.group("k8s-elb-by-hand", owned)
		c.deletes([]string{"k8s-default-web-0123456789"}, nil)
	})
}

func TestMadeVolumes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startCloud(t)
		c.allowDeletion(t)
		volume := func(name, madeAs, instance string) cluster.VolumeObject {
			v := c.account.Consistent().AddVolume(zone, instance, []account.Tag{{Key: "CSIVolumeName", Value: madeAs}})
			return cluster.VolumeObject{Name: name, Handle: v.ID, Provisioned: true}
		}
		listed := []cluster.VolumeObject{
			volume("pvc-1", "pvc-1", ""), volume("pvc-2", "pvc-of-a-neighbour", ""), volume("pvc-3", "pvc-3", "i-1"), volume("pvc-4", "pvc-4", ""),
			{Name: "pvc-5", Handle: "vol-00000000000000000", Provisioned: true},
			{Name: "pvc-6", Handle: "vol-*", Provisioned: true},
		}
		listed[3].Retain = true
		time.Sleep(testWaits.AbsenceWindow) // until all is visible
		p := c.open(t)
		found, err := p.FindVolumes(t.Context(), listed)
		var stays []string
		for _, r := range found {
			stays = append(stays, r.Stays)
		}
		want := []string{"", "the cloud does not show it as made for PersistentVolume pvc-2", "it is attached to a machine", "its reclaim policy is Retain"}
		if diff := cmp.Diff(want, stays); err != nil || diff != "" {
			t.Fatalf("%v (-want +got):\n%s", err, diff)
		}
		for range 2 {
			if err := p.DeleteMade(t.Context(), testOwner, found[0]); err != nil {
				t.Error(err)
			}
		}
		if left, err := p.FindVolumes(t.Context(), listed); err != nil || !slices.Equal(left, found[1:]) {
			t.Errorf("left: %v, %v", left, err)
		}
	})
}
