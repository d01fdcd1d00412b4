package aws_test

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	sdk "github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/credentials"
	elb "github.com/aws/aws-sdk-go-v2/service/elasticloadbalancingv2"
	"github.com/aws/aws-sdk-go-v2/service/elasticloadbalancingv2/types"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/devcloud/aws/account"
)

// drifting is the infrastructure of a cluster, which a test changes by hand.
type drifting struct {
	*testCloud
	t     *testing.T
	hand  account.View
	owner cloud.Owner
	steps []cloud.Step
	have  []cloud.Resource
}

func (d *drifting) id(kind string) string { return cloud.IDOf(d.have, kind) }

func (d *drifting) must(err error) {
	d.t.Helper()
	if err != nil {
		d.t.Fatal(err)
	}
}

func (d *drifting) request(s cloud.Step) cloud.EnsureResourceRequest {
	return cloud.EnsureResourceRequest{Owner: d.owner, Step: s, Have: d.have}
}

// deviating returns the first step whose resource deviates, once all changes are visible.
func (d *drifting) deviating() (cloud.Step, []cloud.Deviation) {
	time.Sleep(2 * testWaits.AbsenceWindow)
	p := d.open(d.t)
	for i, s := range d.steps {
		found, err := p.CompareResource(d.t.Context(), d.request(s), d.have[i])
		if d.must(err); len(found) > 0 {
			return s, found
		}
	}
	return cloud.Step{}, nil
}

func (d *drifting) detach() {
	d.must(d.hand.DetachInternetGateway(d.id("internet-gateway"), d.id("vpc")))
}

// disassociate takes all subnets out of the cluster's route table.
func (d *drifting) disassociate() {
	tables := d.hand.RouteTables()
	for _, a := range tables[slices.IndexFunc(tables, func(r account.RouteTable) bool { return r.ID == d.id("route-table") })].Associations {
		d.must(d.hand.DisassociateRouteTable(a.ID))
	}
}

// routeTo gives the cluster a route table with another default route, or with none. The simulator cannot delete routes.
func (d *drifting) routeTo(gateway string) {
	i := slices.IndexFunc(d.have, func(r cloud.Resource) bool { return r.Kind == "route-table" })
	table, err := d.hand.CreateRouteTable(d.id("vpc"), "", d.account.Tags(d.have[i].ID))
	d.must(err)
	d.disassociate()
	d.must(d.hand.DeleteRouteTable(d.have[i].ID))
	d.have[i].ID = table.ID
	_, err = d.hand.AssociateRouteTable(table.ID, d.id("subnet"))
	if d.must(err); gateway != "" {
		d.must(d.hand.CreateRoute(table.ID, "0.0.0.0/0", gateway))
	}
}

// attachForeign puts another gateway in the place of the cluster's.
func (d *drifting) attachForeign() string {
	d.detach()
	id := d.hand.CreateInternetGateway(nil).ID
	d.must(d.hand.AttachInternetGateway(id, d.id("vpc")))
	return id
}

func (d *drifting) preserveClientAddresses() {
	_, err := elb.New(elb.Options{
		Region: account.Region, HTTPClient: d.client, BaseEndpoint: sdk.String(d.endpoints["elasticloadbalancing"]),
		Credentials: credentials.NewStaticCredentialsProvider(account.DefaultKey, account.DefaultSecret, ""),
	}).ModifyTargetGroupAttributes(d.t.Context(), &elb.ModifyTargetGroupAttributesInput{
		TargetGroupArn: sdk.String(d.id("target-group")),
		Attributes:     []types.TargetGroupAttribute{{Key: sdk.String("preserve_client_ip.enabled"), Value: sdk.String("true")}},
	})
	d.must(err)
}

func startDrifting(t *testing.T) *drifting {
	t.Helper()
	c := startCloud(t)
	d := &drifting{testCloud: c, t: t, hand: c.account.Consistent(), owner: cloud.Owner{Cluster: cluster.Ref{Name: "demo", UID: "drifting"}}}
	var err error
	d.steps, err = c.open(t).PlanInfrastructure(c.Infrastructure(d.owner))
	d.must(err)
	// A gateway cannot be detached while its VPC has public addresses.
	d.steps = slices.DeleteFunc(d.steps, func(s cloud.Step) bool { return s.Kind == "load-balancer" || s.Kind == "listener" })
	for _, s := range d.steps {
		d.have = append(d.have, c.ensure(t, d.request(s)))
	}
	return d
}

// Each setting that is corrected is compared, too. What someone has put in the place of the cluster's is left to a person.
func TestNetworkDrift(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		change func(*drifting)
		kind   string
		byHand bool
	}{
		"no host names": {kind: "vpc", change: func(d *drifting) {
			d.must(d.hand.ModifyVPC(d.id("vpc"), account.VPCAttribute{DNSHostnames: new(false)}))
		}},
		"detached gateway":    {kind: "internet-gateway", change: (*drifting).detach},
		"foreign gateway":     {kind: "internet-gateway", byHand: true, change: func(d *drifting) { d.attachForeign() }},
		"no default route":    {kind: "route-table", change: func(d *drifting) { d.routeTo("") }},
		"no route table":      {kind: "subnet", change: (*drifting).disassociate},
		"no public addresses": {kind: "subnet", change: func(d *drifting) { d.must(d.hand.ModifySubnet(d.id("subnet"), new(false))) }},
		"client addresses":    {kind: "target-group", change: (*drifting).preserveClientAddresses},
		"foreign route": {kind: "route-table", byHand: true, change: func(d *drifting) {
			other := d.attachForeign()
			d.routeTo(other)
			d.must(d.hand.DetachInternetGateway(other, d.id("vpc")))
			d.must(d.hand.AttachInternetGateway(d.id("internet-gateway"), d.id("vpc")))
		}},
		"foreign route table": {kind: "subnet", byHand: true, change: func(d *drifting) {
			d.disassociate()
			table, err := d.hand.CreateRouteTable(d.id("vpc"), "", nil)
			d.must(err)
			_, err = d.hand.AssociateRouteTable(table.ID, d.id("subnet"))
			d.must(err)
		}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				d := startDrifting(t)
				tc.change(d)
				step, found := d.deviating()
				if step.Kind != tc.kind || len(found) != 1 || (found[0].ByHand != "") != tc.byHand {
					t.Fatalf("%q has the deviations %+v", step.Title, found)
				}
				if tc.byHand {
					return
				}
				for _, s := range d.steps {
					d.ensure(t, d.request(s))
				}
				if step, found = d.deviating(); len(found) > 0 {
					t.Errorf("after the correction %q has the deviations %+v", step.Title, found)
				}
			})
		})
	}
}

// No retry removes a gateway that is not the cluster's.
func TestForeignGatewayIsFinal(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		d := startDrifting(t)
		d.attachForeign()
		step, _ := d.deviating()
		if _, err := d.open(t).EnsureResource(t.Context(), d.request(step)); !fault.Is(err, fault.Invalid) {
			t.Errorf("%v of kind %q", err, fault.KindOf(err))
		}
	})
}

func TestPortsOpenAndClose(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		d := startDrifting(t)
		i := slices.IndexFunc(d.steps, func(s cloud.Step) bool { return s.Kind == "security-group" })
		for _, last := range []int{8010, 8020, 0} {
			spec, want := d.Infrastructure(d.owner), []int(nil)
			if last > 0 {
				spec.Ports, want = []cluster.Port{{Port: 8000, EndPort: last, Protocol: "udp", From: []string{"0.0.0.0/0"}}}, []int{8000, last}
			}
			steps, err := d.open(t).PlanInfrastructure(spec)
			d.must(err)
			d.steps[i] = steps[slices.IndexFunc(steps, func(s cloud.Step) bool { return s.Kind == "security-group" })]
			if s, _ := d.deviating(); s.Kind != "security-group" {
				t.Errorf("up to %d: no deviation is found", last)
			}
			d.ensure(t, d.request(d.steps[i]))
			var got []int
			for _, g := range d.hand.SecurityGroups() {
				for _, r := range g.Ingress {
					if r.Protocol == "udp" && r.CIDR.Bits() == 0 {
						got = append(got, r.From, r.To)
					}
				}
			}
			if _, left := d.deviating(); !slices.Equal(got, want) || len(left) > 0 {
				t.Errorf("the ports %v are open, want %v; deviations: %v", got, want, left)
			}
		}
	})
}
