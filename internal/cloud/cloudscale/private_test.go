package cloudscale_test

import (
	"fmt"
	"net/http"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/cloud/cloudscale"
	"github.com/ichor-project/ichor/internal/cloud/cloudtest"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/devcloud/cloudscale/project"
	"github.com/ichor-project/ichor/testsuite/devcloud/faults"
)

const ownRange, ownGateway, admins = "10.1.0.0/24", "10.1.0.1", "192.0.2.0/24"

// ownSubnet is a subnet of the user, with a cluster of private nodes in it.
type ownSubnet struct {
	*testCloud
	t        *testing.T
	provider *cloudscale.Provider
	spec     cloud.InfrastructureSpec
}

func newOwnSubnet(t *testing.T, gateway string) *ownSubnet {
	t.Helper()
	s := &ownSubnet{testCloud: newCloud(t).(*testCloud), t: t}
	s.provider = s.Open(t).(*cloudscale.Provider)
	network, err := s.Cloudscale().Networks.Create("own", "lpg1", 1500, false, nil)
	s.must(err)
	subnet, err := s.Cloudscale().Subnets.Create(project.SubnetSpec{Network: network.UUID, CIDR: ownRange, Gateway: gateway})
	s.must(err)
	s.spec = cloud.InfrastructureSpec{
		Owner: cloud.Owner{Cluster: cluster.Ref{Name: "demo", UID: "u1"}, Group: "workers"}, Zone: "lpg1", PrivateNodes: true,
		Existing:     &cluster.ExistingNetwork{Network: network.UUID, Subnet: subnet.UUID, CIDR: ownRange},
		LoadBalancer: &cluster.LoadBalancer{}, AllowedCIDRs: []string{admins},
	}
	return s
}

func (s *ownSubnet) must(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

func (s *ownSubnet) addRouter(address string, internetGateway bool) project.Router {
	s.t.Helper()
	r, err := s.Cloudscale().Routers.Create("edge", "lpg1", internetGateway, nil)
	s.must(err)
	_, err = s.Cloudscale().Routers.Attach(r.UUID, s.spec.Existing.Network, []project.AddressSpec{{Subnet: s.spec.Existing.Subnet, Address: address}})
	s.must(err)
	return r
}

func (s *ownSubnet) addMachine(private bool) cloud.Machine {
	s.t.Helper()
	m := s.Machine(s.spec.Owner, "m1")
	m.Private, m.Subnets = private, []string{s.spec.Existing.Subnet}
	made, err := s.provider.EnsureMachine(s.t.Context(), cloud.EnsureMachineRequest{Spec: m, UserData: s.UserData(), Create: true})
	s.must(err)
	return *made.Machine
}

// ensure creates or corrects all resources, and returns them with the request for the listener.
func (s *ownSubnet) ensure() (have []cloud.Resource, listener cloud.EnsureResourceRequest) {
	s.t.Helper()
	steps, err := s.provider.PlanInfrastructure(s.spec)
	s.must(err)
	for _, step := range steps {
		req := cloud.EnsureResourceRequest{Owner: s.spec.Owner, Step: step, Have: have, Create: true}
		result, err := s.provider.EnsureResource(s.t.Context(), req)
		s.must(err)
		time.Sleep(time.Minute) // until it is ready
		if have = append(have, *result.Resource); step.Key == "listener" {
			listener = req
		}
	}
	return have, listener
}

func (s *ownSubnet) wantAllowed(want ...string) {
	s.t.Helper()
	if diff := cmp.Diff(fmt.Sprint(want), fmt.Sprint(s.Cloudscale().Listeners.List()[0].Allowed)); diff != "" {
		s.t.Errorf("ranges of the listener (-want +got):\n%s", diff)
	}
}

func TestPrivateNodes(t *testing.T) {
	cloudtest.Simulate(t, "private endpoint", func(t *testing.T) {
		s := newOwnSubnet(t, ownGateway)
		s.spec.LoadBalancer.Private = true
		have, _ := s.ensure()
		if host := s.provider.EndpointHost(have); !netip.MustParsePrefix(ownRange).Contains(netip.MustParseAddr(host)) {
			t.Errorf("the endpoint is %s, outside of the subnet", host)
		}
		if m := s.addMachine(true); m.Public != "" || m.Private == "" {
			t.Errorf("the machine is %+v, want one with only a private address", m)
		}
		s.wantAllowed(admins, ownRange)
	})
	cloudtest.Simulate(t, "public endpoint", func(t *testing.T) {
		s := newOwnSubnet(t, ownGateway)
		s.addRouter("10.1.0.2", true) // which is not the gateway
		first := s.addRouter(ownGateway, true)
		have, listener := s.ensure()
		s.wantAllowed(admins, first.Public.String()+"/32")

		s.must(s.Cloudscale().Routers.Delete(first.UUID))
		second := s.addRouter(ownGateway, true).Public.String() + "/32"
		found, err := s.provider.CompareResource(t.Context(), listener, have[len(listener.Have)])
		if diff := cmp.Diff([]cloud.Deviation{{Text: "does not admit " + second + " to the Kubernetes API"}}, found); diff != "" || err != nil {
			t.Errorf("with another router: %v (-want +got):\n%s", err, diff)
		}
		s.ensure()
		s.wantAllowed(admins, first.Public.String()+"/32", second)
	})
}

func TestCheckNAT(t *testing.T) {
	for name, test := range map[string]struct {
		gateway string
		prepare func(*ownSubnet)
		want    string
	}{
		"no gateway":                {"", func(*ownSubnet) {}, "it has no gateway"},
		"nothing at the gateway":    {ownGateway, func(*ownSubnet) {}, "no router has its gateway address"},
		"a router elsewhere":        {ownGateway, func(s *ownSubnet) { s.addRouter("10.1.0.2", true) }, "no router has its gateway address"},
		"a router without internet": {ownGateway, func(s *ownSubnet) { s.addRouter(ownGateway, false) }, "its router edge is not an internet gateway"},
		"a router with NAT":         {ownGateway, func(s *ownSubnet) { s.addRouter(ownGateway, true) }, ""},
		"a private server":          {ownGateway, func(s *ownSubnet) { s.addMachine(true) }, "no server in its network has a public address"},
		"a server with NAT, in an account without routers": {ownGateway, func(s *ownSubnet) {
			s.addMachine(false)
			_, err := s.Faults().Add(faults.Fault{
				Route: "GET /v1/routers", Effect: faults.Status, Status: http.StatusNotFound, Body: `{"detail": "Not found."}`, Count: -1,
			})
			s.must(err)
		}, ""},
	} {
		cloudtest.Simulate(t, name, func(t *testing.T) {
			s := newOwnSubnet(t, test.gateway)
			test.prepare(s)
			problems, err := s.provider.CheckAccount(t.Context(), cloud.Needs{Infrastructure: s.spec})
			s.must(err)
			if test.want == "" && len(problems) > 0 ||
				test.want != "" && (len(problems) != 1 || !strings.Contains(problems[0].Problem, test.want) || problems[0].Remedy == "") {
				t.Errorf("problems %+v, want %q with a remedy", problems, test.want)
			}
		})
	}
}
