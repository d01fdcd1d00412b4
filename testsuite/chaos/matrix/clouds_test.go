//go:build systems

package matrix

import (
	"encoding/xml"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"testing"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/chaos/harness"
	"github.com/ichor-project/ichor/testsuite/devcloud/faults"
	"github.com/ichor-project/ichor/testsuite/stack"
)

// cloudCase is what the tests of this folder need to know about a cloud.
type cloudCase struct {
	// kinds are the resources that EnsureResource creates.
	kinds []string
	// gate is the kind of resource that admits administrators by their addresses.
	gate string
	// notNeeded are activities that clusters on this cloud do without, so that no kill at
	// them is required.
	notNeeded []string
	// creates are the routes of all creates, with the number of requests in a run without
	// faults. creating recognises a create, so that a run can check that the list is
	// complete.
	creates  map[string]int
	creating func(q faults.Request) bool
	// held are the routes of requests during which the worker is killed, with the number of
	// the request: the second one interrupts an activity between its requests.
	held map[string]int
	// unique is the create that may be repeated only after the resource was proven absent.
	unique string
	// duplicate creates a second one of the cluster's resources and returns its kind and a
	// function that deletes it. foreignNetwork creates a network with another cluster's uid.
	duplicate      func(t *testing.T, h *harness.Harness, s harness.State) (kind string, undo func())
	foreignNetwork func(t *testing.T, h *harness.Harness, s harness.State, uid string) (id string)
}

var cloudCases = map[string]cloudCase{
	"cloudscale": {
		kinds: []string{"network", "subnet", "load-balancer", "pool", "listener", "health-monitor", "server-group"},
		gate:  "listener",
		creates: map[string]int{
			"POST /v1/custom-images/import":           1,
			"POST /v1/networks":                       1,
			"POST /v1/subnets":                        1,
			"POST /v1/load-balancers":                 1,
			"POST /v1/load-balancers/pools":           1,
			"POST /v1/load-balancers/listeners":       1,
			"POST /v1/load-balancers/health-monitors": 1,
			"POST /v1/load-balancers/pools/*/members": 3,
			"POST /v1/server-groups":                  2,
			"POST /v1/servers":                        5,
		},
		creating: func(q faults.Request) bool {
			return q.Method == http.MethodPost && !strings.HasSuffix(q.Path, "/stop") && !strings.HasSuffix(q.Path, "/start")
		},
		held: map[string]int{
			"POST /v1/custom-images/import":           1,
			"POST /v1/networks":                       1,
			"POST /v1/subnets":                        1,
			"POST /v1/load-balancers":                 1,
			"POST /v1/load-balancers/pools":           1,
			"POST /v1/load-balancers/listeners":       1,
			"POST /v1/load-balancers/health-monitors": 1,
			"POST /v1/load-balancers/pools/*/members": 2,
			"POST /v1/server-groups":                  2,
			"POST /v1/servers":                        2,
			"DELETE /v1/servers/*":                    2,
			"DELETE /v1/load-balancers/*":             1,
			"DELETE /v1/server-groups/*":              1,
			"DELETE /v1/networks/*":                   1,
			"DELETE /v1/custom-images/*":              1,
		},
		unique: "POST /v1/servers",
		duplicate: func(t *testing.T, h *harness.Harness, s harness.State) (string, func()) {
			group := s.Kind("server groups")[0]
			id := post(t, h, "v1/server-groups",
				map[string]any{"name": group.Name, "type": "anti-affinity", "zone": group.Zone, "tags": stack.CloudscaleTags(group.Tags)})
			return group.Kind, func() {
				if err := h.Cloud(t.Context(), http.MethodDelete, "v1/server-groups/"+id, nil, nil); err != nil {
					t.Fatal(err)
				}
			}
		},
		foreignNetwork: func(t *testing.T, h *harness.Harness, s harness.State, uid string) string {
			return post(t, h, "v1/networks", map[string]any{
				"name": "stray", "zone": s.Machines()[0].Zone, "auto_create_ipv4_subnet": false, "tags": map[string]string{"ichor_cluster": uid},
			})
		},
	},
	"aws": {
		kinds: []string{
			"vpc", "internet-gateway", "route-table", "subnet", "security-group", "target-group", "load-balancer", "listener", "placement-group",
		},
		gate:      "security-group",
		notNeeded: []string{"WaitResource"}, // all of them can be built on as soon as they are made
		creates: map[string]int{
			ebs:                           1,
			ec2 + "RegisterImage":         1,
			ec2 + "CreateVpc":             1,
			ec2 + "CreateInternetGateway": 1,
			ec2 + "CreateRouteTable":      1,
			ec2 + "CreateRoute":           1,
			ec2 + "CreateSubnet":          3,
			ec2 + "CreateSecurityGroup":   1,
			elb + "CreateTargetGroup":     1,
			elb + "CreateLoadBalancer":    1,
			elb + "CreateListener":        1,
			ec2 + "CreatePlacementGroup":  2,
			ec2 + "RunInstances":          5,
		},
		creating: func(q faults.Request) bool {
			action := q.Path[strings.LastIndexByte(q.Path, '/')+1:]
			return q.Method == http.MethodPost && action != "CreateTags" && (strings.HasPrefix(action, "Create") ||
				strings.HasPrefix(action, "Run") || strings.HasPrefix(action, "Register") && action != "RegisterTargets" || action == "snapshots")
		},
		held: map[string]int{
			ebs:                                    1,
			"PUT /aws/ebs/snapshots/*/blocks/*":    2,
			"POST /aws/ebs/snapshots/completion/*": 1,
			ec2 + "RegisterImage":                  1,
			ec2 + "CreateVpc":                      1,
			ec2 + "ModifyVpcAttribute":             1,
			ec2 + "CreateInternetGateway":          1,
			ec2 + "AttachInternetGateway":          1,
			ec2 + "CreateRouteTable":               1,
			ec2 + "CreateRoute":                    1,
			ec2 + "CreateSubnet":                   2,
			ec2 + "AssociateRouteTable":            2,
			ec2 + "CreateSecurityGroup":            1,
			ec2 + "AuthorizeSecurityGroupIngress":  1,
			elb + "CreateTargetGroup":              1,
			elb + "ModifyTargetGroupAttributes":    1,
			elb + "CreateLoadBalancer":             1,
			elb + "CreateListener":                 1,
			elb + "RegisterTargets":                1,
			ec2 + "CreatePlacementGroup":           2,
			ec2 + "RunInstances":                   2,
			ec2 + "TerminateInstances":             2,
			elb + "DeleteListener":                 1,
			elb + "DeleteLoadBalancer":             1,
			elb + "DeleteTargetGroup":              1,
			ec2 + "DeletePlacementGroup":           1,
			ec2 + "DeleteSecurityGroup":            1,
			ec2 + "DeleteSubnet":                   2,
			ec2 + "DeleteRouteTable":               1,
			ec2 + "DetachInternetGateway":          1,
			ec2 + "DeleteInternetGateway":          1,
			ec2 + "DeleteVpc":                      1,
			ec2 + "DeregisterImage":                1,
			ec2 + "DeleteSnapshot":                 1,
		},
		unique: ec2 + "CreateVpc", // a launch that is repeated has no second effect
		duplicate: func(t *testing.T, h *harness.Harness, s harness.State) (string, func()) {
			vpc := s.Kind(stack.Networks)[0]
			id := makeVPC(t, h, vpc.Tags)
			return vpc.Kind, func() {
				if _, err := h.EC2(t.Context(), "DeleteVpc", url.Values{"VpcId": {id}}); err != nil {
					t.Fatal(err)
				}
			}
		},
		foreignNetwork: func(t *testing.T, h *harness.Harness, _ harness.State, uid string) string {
			return makeVPC(t, h, map[string]string{cluster.TagCluster: uid})
		},
	},
}

// current is the case of the cloud that this run uses.
var current cloudCase

// Where the requests of the services of AWS go; ebs begins to write a snapshot.
const (
	ec2 = "POST /aws/ec2/"
	elb = "POST /aws/elasticloadbalancing/"
	ebs = "POST /aws/ebs/snapshots"
)

// makeVPC creates a VPC with the credentials of the account's owner.
func makeVPC(t *testing.T, h *harness.Harness, tags map[string]string) (id string) {
	t.Helper()
	form := url.Values{"CidrBlock": {"10.9.0.0/16"}, "TagSpecification.1.ResourceType": {"vpc"}}
	n := 0
	for k, v := range tags {
		n++
		at := "TagSpecification.1.Tag." + strconv.Itoa(n)
		form.Set(at+".Key", k)
		form.Set(at+".Value", v)
	}
	raw, err := h.EC2(t.Context(), "CreateVpc", form)
	if err != nil {
		t.Fatal(err)
	}
	var made struct {
		ID string `xml:"vpc>vpcId"`
	}
	if err := xml.Unmarshal(raw, &made); err != nil || made.ID == "" {
		t.Fatalf("%v: %s", err, raw)
	}
	return made.ID
}
