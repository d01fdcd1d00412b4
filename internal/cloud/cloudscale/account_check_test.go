package cloudscale_test

import (
	"net/http"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/google/go-cmp/cmp"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/cloud/cloudscale"
	"github.com/ichor-project/ichor/internal/cloud/cloudtest"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/secrets"
	"github.com/ichor-project/ichor/testsuite/devcloud/cloudscale/project"
	"github.com/ichor-project/ichor/testsuite/devcloud/faults"
)

const noID = "2db69ba3-1864-4608-853a-0771b6885a3a"

func TestCheckAccount(t *testing.T) { synctest.Test(t, testCheckAccount) }

func testCheckAccount(t *testing.T) {
	c := newCloud(t).(*testCloud)
	p := c.Open(t).(cloud.AccountChecker)
	network, err := c.Cloudscale().Networks.Create("theirs", "lpg1", 1500, false, nil)
	if err != nil {
		t.Fatal(err)
	}
	subnet := func(cidr, gateway string) string {
		s, err := c.Cloudscale().Subnets.Create(project.SubnetSpec{Network: network.UUID, CIDR: cidr, Gateway: gateway})
		if err != nil {
			t.Fatal(err)
		}
		return s.UUID
	}
	closed, routed := subnet("10.1.0.0/24", ""), subnet("10.2.0.0/24", "10.2.0.1")
	const existing, first = "spec.network.existing", "spec.nodeGroups[0]"
	for name, test := range map[string]struct {
		zone     string
		existing *cluster.ExistingNetwork
		image    string
		want     []string // field and problem
	}{
		"a new network":  {},
		"a valid subnet": {existing: &cluster.ExistingNetwork{Network: network.UUID, Subnet: closed, CIDR: "10.1.0.0/24"}},
		"no such subnet": {existing: &cluster.ExistingNetwork{Network: network.UUID, Subnet: noID, CIDR: "10.1.0.0/24"}, want: []string{
			existing + ".subnet: the account has no subnet \"" + noID + "\"",
		}},
		"another range, and a gateway": {existing: &cluster.ExistingNetwork{Network: network.UUID, Subnet: routed, CIDR: "10.1.0.0/24"}, want: []string{
			existing + ".cidr: the subnet " + routed + " is 10.2.0.0/24, not 10.1.0.0/24",
			existing + ".subnet: the subnet " + routed +
				" has the gateway 10.2.0.1, so machines would have two default routes, through it and through their public interface",
		}},
		"another network, in another zone": {
			zone: "rma1", existing: &cluster.ExistingNetwork{Network: noID, Subnet: closed, CIDR: "10.1.0.0/24"},
			want: []string{
				existing + ".network: the subnet " + closed + " is in the network " + network.UUID + ", not in " + noID,
				existing + ".subnet: the subnet " + closed + " is in the zone lpg1, and the cluster will be in rma1",
			},
		},
		"no such image": {image: noID, want: []string{first + ".image: the account has no image \"" + noID + "\""}},
	} {
		zone := "lpg1"
		if test.zone != "" {
			zone = test.zone
		}
		problems, err := p.CheckAccount(t.Context(), cloud.Needs{
			Infrastructure: cloud.InfrastructureSpec{Zone: zone, Existing: test.existing},
			Machines:       []cloud.MachineNeeds{{Field: first, Zones: []string{zone}, Image: test.image}},
		})
		if err != nil {
			t.Fatal(err)
		}
		var got []string
		for _, l := range problems {
			got = append(got, l.Field+": "+l.Problem)
		}
		if diff := cmp.Diff(test.want, got); diff != "" {
			t.Errorf("%s: problems (-want +got):\n%s", name, diff)
		}
		if n := len(c.Cloudscale().Servers.List()); n != 0 {
			t.Errorf("%s: %d servers were made", name, n)
		}
	}
}

// One invalid request for a server finds out these problems before anything is created.
func TestCheckServer(t *testing.T) {
	for name, test := range map[string]struct {
		limits project.Limits
		fault  faults.Fault
		first  bool
		want   string
	}{
		"several documents are taken": {},
		"one document is": {
			limits: project.Limits{OneDocument: true},
			want: "spec.talos: cloudscale.ch accepts one YAML document as user data, but the machine config of Talos has several: user_data: Needs to be " +
				"valid YAML.",
		},
		"one is, and the worker knows": {limits: project.Limits{OneDocument: true}, first: true},
		"a token that may read": {fault: faults.Fault{
			Effect: faults.Status, Status: http.StatusForbidden,
			Body: `{"detail": "You do not have permission to perform this action."}`,
		}, want: "spec.cloud.credentials: the API token is read-only"},
		"no answer, which is no problem":  {fault: faults.Fault{Effect: faults.Status, Status: http.StatusServiceUnavailable}},
		"an account that takes no server": {fault: faults.Fault{Effect: faults.Quota}},
	} {
		cloudtest.Simulate(t, name, func(t *testing.T) {
			c := newCloud(t).(*testCloud)
			c.Cloudscale().SetLimits(test.limits)
			if test.fault.Effect != "" {
				test.fault.Route = "POST /v1/servers"
				if _, err := c.Faults().Add(test.fault); err != nil {
					t.Fatal(err)
				}
			}
			problems, err := c.open(t, func(o *cloudscale.Options) { o.FirstDocument = test.first }).(cloud.AccountChecker).CheckAccount(t.Context(),
				cloud.Needs{})
			if err != nil {
				t.Fatal(err)
			}
			got := ""
			for _, l := range problems {
				got += l.Field + ": " + l.Problem
				if l.Remedy == "" {
					t.Errorf("%s: nothing to type", l.Problem)
				}
			}
			if diff := cmp.Diff(test.want, got); diff != "" {
				t.Errorf("problems (-want +got):\n%s", diff)
			}
			if n := len(c.Cloudscale().Servers.List()); n != 0 {
				t.Errorf("%d servers were made", n)
			}
		})
	}
}

// Without the check, the refusal of the first server has the same remedy.
func TestUserDataOfSeveralDocuments(t *testing.T) { synctest.Test(t, testUserDataOfSeveralDocuments) }

func testUserDataOfSeveralDocuments(t *testing.T) {
	c := newCloud(t).(*testCloud)
	c.Cloudscale().SetLimits(project.Limits{OneDocument: true})
	owner := cloud.Owner{Cluster: cluster.Ref{Name: "demo", UID: "u"}, Group: "workers"}
	_, err := c.Open(t).EnsureMachine(t.Context(), cloud.EnsureMachineRequest{
		Spec: c.Machine(owner, "a"), UserData: secrets.NewValue([]byte("a: 1\n---\nb: 2\n")), Create: true,
	})
	if !fault.Is(err, fault.Invalid) || !strings.Contains(err.Error(), "Needs to be valid YAML") ||
		!strings.Contains(err.Error(), "ICHOR_CLOUDSCALE_USER_DATA=first-document ichor up") ||
		!strings.Contains(err.Error(), "--cloudscale-user-data=first-document") {
		t.Errorf("got %v", err)
	}
}

// Talos gets its machine config only from an image with user data handling pass-through.
func TestCheckImage(t *testing.T) { synctest.Test(t, testCheckImage) }

func testCheckImage(t *testing.T) {
	c := newCloud(t).(*testCloud)
	p := c.Open(t)
	req := cloud.EnsureImageRequest{Spec: c.Image("talos"), User: cloud.Owner{Cluster: cluster.Ref{Name: "demo", UID: "u"}}, Create: true}
	var id string
	for id == "" {
		result, err := p.(cloud.Images).EnsureImage(t.Context(), req)
		if err != nil {
			t.Fatal(err)
		}
		if result.Image != nil && result.Image.State == cloud.ImageReady {
			id = result.Image.ID
		}
		req.Create = result.Image == nil
	}
	for zone, want := range map[string]string{"lpg1": "", "rma1": "is in lpg1, not in rma1"} {
		problems, err := p.(cloud.AccountChecker).CheckAccount(t.Context(), cloud.Needs{Machines: []cloud.MachineNeeds{{Zones: []string{zone}, Image: id}}})
		if err != nil {
			t.Fatal(err)
		}
		if (len(problems) > 0) != (want != "") || want != "" && !strings.Contains(problems[0].Problem, want) {
			t.Errorf("%s: got %+v, want %q", zone, problems, want)
		}
	}
}
