package aws_test

import (
	"net/http"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/google/go-cmp/cmp"

	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/cloud/aws"
	"github.com/ichor-project/ichor/internal/cloud/cloudtest"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/devcloud/aws/account"
	"github.com/ichor-project/ichor/testsuite/devcloud/faults"
)

// group returns the needs for machines of a flavor, in the two zones that offer all flavors.
func group(field, flavor string, now, most int) cloud.MachineNeeds {
	return cloud.MachineNeeds{Field: field, Role: cluster.RoleWorker, Zones: []string{zone, "eu-central-1b"}, Flavor: flavor, Now: now, Max: most}
}

func TestCheckAccount(t *testing.T) {
	const cp, first, second = "spec.controlPlane", "spec.nodeGroups[0]", "spec.nodeGroups[1]"
	small := []cloud.MachineNeeds{group(cp, "t3.medium", 1, 1), group(first, "t3.medium", 1, 1)}
	for _, test := range []struct {
		name     string
		settings account.Settings
		machines []cloud.MachineNeeds
		want     []string // the field of each problem, "later" if Later is set, and a part of the problem's text
	}{
		{"a small cluster in a new account", account.NewAccount(), small, nil},
		{
			"three control planes in a new account", account.NewAccount(),
			[]cloud.MachineNeeds{group(cp, "m6i.large", 3, 3), group(first, "m7g.xlarge", 0, 6)},
			[]string{
				"|the quota for On-Demand Standard (A, C, D, H, I, M, R, T, Z) instances in eu-central-1 is 5 vCPUs, of which 0 are in use; the cluster " +
					"needs 6, and 30 with all groups at their max",
			},
		},
		{"growth beyond the quota", account.NewAccount(), []cloud.MachineNeeds{group(cp, "m6i.large", 1, 1), group(first, "m7g.xlarge", 0, 6)}, []string{
			"later|the cluster needs 2, and 26 with",
		}},
		{"GPUs in a new account", account.NewAccount(), append(small[:1:1], group(first, "g4dn.xlarge", 1, 1)), []string{
			first + ".flavor|the quota for On-Demand G and VT instances in eu-central-1 is 0 vCPUs, of which 0 are in use; the cluster needs 4",
		}},
		{"all in a usual account", account.DefaultSettings(), []cloud.MachineNeeds{group(cp, "m6i.large", 3, 3), group(first, "g4dn.xlarge", 1, 2)}, nil},
		{"types that are not there", account.DefaultSettings(), []cloud.MachineNeeds{
			group(cp, "t2.large", 1, 1), {Field: first, Zones: []string{"eu-central-1c"}, Flavor: "c7g.large", Now: 1, Max: 1},
		}, []string{cp + ".flavor|no instance type t2.large", first + ".flavor|c7g.large is not offered in eu-central-1c"}},
		{"images", account.DefaultSettings(), []cloud.MachineNeeds{
			{Field: first, Zones: []string{zone}, Flavor: "m7g.large", Now: 1, Image: "ami-0123456789abcdef0"},
			{Field: second, Zones: []string{zone}, Flavor: "m7g.large", Now: 1, Image: "x86_64"},
		}, []string{first + ".image|the account sees no image ami-0123456789abcdef0", second + ".image|is for x86_64, and the instance type is arm64"}},
	} {
		cloudtest.Simulate(t, test.name, func(t *testing.T) {
			c := startCloud(t)
			c.account.SetSettings(test.settings)
			for i, m := range test.machines {
				if id, ok := c.images[m.Image]; ok {
					test.machines[i].Image = id
				}
			}
			c.wantProblems(t, cloud.Needs{Infrastructure: cloud.InfrastructureSpec{Zone: zone, CIDR: "10.100.0.0/16"}, Machines: test.machines}, test.want...)
		})
	}
}

// wantProblems checks an account, and that the check changes nothing in it.
func (c *testCloud) wantProblems(t *testing.T, n cloud.Needs, want ...string) {
	t.Helper()
	before := c.front.State().Count
	got, err := c.open(t).CheckAccount(t.Context(), n)
	if err != nil {
		t.Fatal(err)
	}
	var seen []string
	for i, l := range got {
		field := l.Field
		if l.Later {
			field += "later"
		}
		seen = append(seen, field+"|"+l.Problem)
		if i < len(want) {
			if f, part, _ := strings.Cut(want[i], "|"); strings.HasPrefix(f, field) && strings.Contains(l.Problem, part) {
				seen[i] = want[i]
			}
		}
	}
	if diff := cmp.Diff(want, seen); diff != "" {
		t.Errorf("problems (-want +got):\n%s", diff)
	}
	if after := c.front.State().Count; after != before {
		t.Errorf("the account had %d resources and has %d", before, after)
	}
}

func TestCheckExistingNetwork(t *testing.T) { synctest.Test(t, testCheckExistingNetwork) }

func testCheckExistingNetwork(t *testing.T) {
	c := startCloud(t)
	machines := []cloud.MachineNeeds{group("spec.nodeGroups[0]", "m6i.large", 1, 300)}
	c.wantProblems(t, cloud.Needs{Infrastructure: c.existingNetwork(t, true), Machines: machines},
		"spec.network.existing.subnetlater|free addresses; the cluster needs 9, and 308 with all groups at their max")
	private := c.existingNetwork(t, false)
	c.wantProblems(t, cloud.Needs{Infrastructure: private}, "spec.network.existing.subnet|has no route to the internet")
	private.Existing.Network = "vpc-0123456789abcdef0"
	c.wantProblems(t, cloud.Needs{Infrastructure: private}, "spec.network.existing.network|is in the VPC")
	private.Existing.Subnet = "subnet-0123456789abcdef0"
	c.wantProblems(t, cloud.Needs{Infrastructure: private}, "spec.network.existing.subnet|the account has no subnet")
}

func TestCheckRights(t *testing.T) { synctest.Test(t, testCheckRights) }

func testCheckRights(t *testing.T) {
	c := startCloud(t)
	s := account.DefaultSettings()
	s.Denied = []string{"CreateVpc"}
	c.account.SetSettings(s)
	c.wantProblems(t, cloud.Needs{}, "|the credentials lack permission to create a VPC (ec2:CreateVpc)")
	s.Denied = []string{"RunInstances"}
	c.account.SetSettings(s)
	c.wantProblems(t, cloud.Needs{Machines: []cloud.MachineNeeds{group("spec.controlPlane", "m7g.large", 1, 1)}},
		"|the credentials lack permission to create a machine (ec2:RunInstances)")
}

// The dry run of a launch finds out that the instance profile does not exist.
func TestCheckInstanceProfile(t *testing.T) { synctest.Test(t, testCheckInstanceProfile) }

func testCheckInstanceProfile(t *testing.T) {
	c := startCloud(t)
	if _, err := c.Injector.Add(faults.Fault{
		Route: ec2Path + "RunInstances", Effect: faults.Status, Status: http.StatusBadRequest, Code: "InvalidParameterValue",
		Body: "Value (ichor-nodes) for parameter iamInstanceProfile.name is invalid. Invalid IAM Instance Profile name",
	}); err != nil {
		t.Fatal(err)
	}
	p := c.open(t, func(o *aws.Options) { o.InstanceProfile = "ichor-nodes" })
	got, err := p.CheckAccount(t.Context(), cloud.Needs{Machines: []cloud.MachineNeeds{group("spec.controlPlane", "m7g.large", 1, 1)}})
	if err != nil || len(got) != 1 || !strings.Contains(got[0].Problem, "the instance profile ichor-nodes") {
		t.Errorf("got %+v, %v", got, err)
	}
}
