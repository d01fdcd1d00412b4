//go:build systems

package peersaws

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/ichor-project/ichor/testsuite/promise"
	"github.com/ichor-project/ichor/testsuite/stack"
)

// TestAWSCLI checks by AWS' own command line the resources of a cluster, the account's refusals, and a cluster that
// was changed without Ichor.
func TestAWSCLI(t *testing.T) {
	t.Parallel()
	s := start(t)
	t.Run("lists", s.lists)
	t.Run("refusals", s.refusals)
	t.Run("launches", s.launches)
	t.Run("objects", s.objects)
	t.Run("changes by hand", s.changes)
	t.Run("deletion", s.deletion)
}

// named are the fields of a listed resource.
type named struct {
	ID   string
	Tags []struct{ Key, Value string }
}

// kinds are the resources of a cluster without its load balancer: how many, and how they are listed.
var kinds = []struct {
	many    int
	command string
	query   string
}{
	{2, "describe-instances", "Reservations[].Instances[].{ID: InstanceId, Tags: Tags}"},
	{2, "describe-volumes", "Volumes[].{ID: VolumeId, Tags: Tags}"},
	{1, "describe-vpcs", "Vpcs[].{ID: VpcId, Tags: Tags}"},
	{3, "describe-subnets", "Subnets[].{ID: SubnetId, Tags: Tags}"},
	{1, "describe-internet-gateways", "InternetGateways[].{ID: InternetGatewayId, Tags: Tags}"},
	{1, "describe-route-tables", "RouteTables[].{ID: RouteTableId, Tags: Tags}"},
	{1, "describe-security-groups", "SecurityGroups[].{ID: GroupId, Tags: Tags}"},
}

// list returns the resources of one kind with the cluster's tag.
func (s *system) list(t *testing.T, command, query string) []named {
	t.Helper()
	return asks[[]named](t, s.cli, append(append([]string{"ec2", command}, s.tagged("")...), "--query", query)...)
}

// lists finds all resources of the cluster by their tags, over several pages.
func (s *system) lists(t *testing.T) {
	cli := s.cli
	if got := cli.text(t, "sts", "get-caller-identity", "--query", "Account"); got != "123456789012" {
		t.Errorf("the account is %s", got)
	}
	if diff := cmp.Diff(s.machines(t), s.instances(t, "", "running")); diff != "" {
		t.Errorf("instances (-Ichor +AWS):\n%s", diff)
	}
	for _, kind := range kinds {
		found := s.list(t, kind.command, kind.query)
		if len(found) != kind.many {
			promise.NoDuplicate.If(len(found) > kind.many).Errorf(t,
				"aws ec2 %s: %d with the cluster's tag, want %d: %v", kind.command, len(found), kind.many, found)
		}
		for _, r := range found {
			if !slices.ContainsFunc(r.Tags, func(t struct{ Key, Value string }) bool {
				return t.Key == "kubernetes.io/cluster/"+name && t.Value == "owned"
			}) {
				t.Errorf("%s lacks the tag of the cluster's owner: %v", r.ID, r.Tags)
			}
		}
	}

	balancer := cli.text(t, "elbv2", "describe-load-balancers", "--query", "LoadBalancers[?State.Code=='active'].LoadBalancerArn")
	group := cli.text(t, "elbv2", "describe-target-groups", "--load-balancer-arn", balancer, "--query", "TargetGroups[].TargetGroupArn")
	if port := cli.text(t, "elbv2", "describe-listeners", "--load-balancer-arn", balancer, "--query", "Listeners[].Port"); port != "6443" {
		t.Errorf("the load balancer listens at %s", port)
	}
	healthy := asks[[]string](t, cli, "elbv2", "describe-target-health", "--target-group-arn", group,
		"--query", "TargetHealthDescriptions[?TargetHealth.State=='healthy'].Target.Id")
	addresses := append(append([]string{"ec2", "describe-instances"}, s.tagged("cp")...), "--query", "Reservations[].Instances[].PrivateIpAddress")
	if diff := cmp.Diff(asks[[]string](t, cli, addresses...), healthy); diff != "" {
		t.Errorf("healthy targets (-control planes +targets):\n%s", diff)
	}
	uid := "TagDescriptions[0].Tags[?Key=='ichor/cluster'].Value"
	if got := cli.text(t, "elbv2", "describe-tags", "--resource-arns", balancer, "--query", uid); got != s.uid {
		t.Errorf("the load balancer is of cluster %q, want %q", got, s.uid)
	}

	// The client's own pages, each of which the account cuts into pages of two.
	type page struct{ Subnets, NextToken any }
	first := asks[page](t, cli, "ec2", "describe-subnets", "--max-items", "1", "--query", "{Subnets: Subnets[].SubnetId, NextToken: NextToken}")
	rest := asks[page](t, cli, "ec2", "describe-subnets", "--starting-token", fmt.Sprint(first.NextToken),
		"--query", "{Subnets: Subnets[].SubnetId, NextToken: NextToken}")
	if n := len(first.Subnets.([]any)); n != 1 || len(rest.Subnets.([]any)) != 2 || rest.NextToken != nil {
		t.Errorf("subnets in pages: %v, then %v", first, rest)
	}
}

// refusals requires the errors that AWS documents for invalid requests.
func (s *system) refusals(t *testing.T) {
	cli := s.cli
	one := func(command, query string) string {
		return s.list(t, command, query)[0].ID
	}
	machine := s.instances(t, "worker", "running")[0]
	vpc, subnet := one("describe-vpcs", kinds[2].query), one("describe-subnets", kinds[3].query)
	gateway, table, guard := one("describe-internet-gateways", kinds[4].query), one("describe-route-tables", kinds[5].query), one("describe-security-groups",
		kinds[6].query)
	group := cli.text(t, "elbv2", "describe-target-groups", "--query", "TargetGroups[0].TargetGroupArn")
	s.settings(t, map[string]any{"denied": []string{"StopInstances"}})

	const none = "0123456789abcdef0"
	unknownKey, wrongSecret := cli.with("AWS_ACCESS_KEY_ID=AKIAIOSFODNN7EXAMPLE"), cli.with("AWS_SECRET_ACCESS_KEY=guessed")
	for _, test := range []struct {
		by   awsCLI
		code string
		args []string
	}{
		{unknownKey, "AuthFailure", []string{"ec2", "describe-vpcs"}},
		{unknownKey, "InvalidClientTokenId", []string{"elbv2", "describe-load-balancers"}},
		{unknownKey, "InvalidClientTokenId", []string{"sts", "get-caller-identity"}},
		{unknownKey, "InvalidAccessKeyId", []string{"s3api", "list-objects-v2", "--bucket", "devcloud"}},
		{wrongSecret, "SignatureDoesNotMatch", []string{"ec2", "describe-vpcs"}},
		{wrongSecret, "SignatureDoesNotMatch", []string{"s3api", "list-objects-v2", "--bucket", "devcloud"}},
		{cli, "UnauthorizedOperation", []string{"ec2", "stop-instances", "--instance-ids", machine}},
		{cli, "DryRunOperation", []string{"ec2", "terminate-instances", "--dry-run", "--instance-ids", machine}},
		{cli, "InvalidInstanceID.NotFound", []string{"ec2", "describe-instances", "--instance-ids", "i-" + none}},
		{cli, "InvalidInstanceID.NotFound", []string{"ec2", "terminate-instances", "--instance-ids", "i-" + none}},
		{cli, "InvalidInstanceID.Malformed", []string{"ec2", "describe-instances", "--instance-ids", "worker-1"}},
		{cli, "InvalidVpcID.NotFound", []string{"ec2", "delete-vpc", "--vpc-id", "vpc-" + none}},
		{cli, "InvalidGroup.NotFound", []string{"ec2", "describe-security-groups", "--group-ids", "sg-" + none}},
		{cli, "InvalidParameterValue", []string{"ec2", "describe-vpcs", "--filters", "Name=colour,Values=blue"}},
		{cli, "DependencyViolation", []string{"ec2", "delete-vpc", "--vpc-id", vpc}},
		{cli, "DependencyViolation", []string{"ec2", "delete-subnet", "--subnet-id", subnet}},
		{cli, "DependencyViolation", []string{"ec2", "delete-security-group", "--group-id", guard}},
		{cli, "DependencyViolation", []string{"ec2", "delete-route-table", "--route-table-id", table}},
		{cli, "DependencyViolation", []string{"ec2", "delete-internet-gateway", "--internet-gateway-id", gateway}},
		{cli, "InvalidSubnet.Conflict", []string{"ec2", "create-subnet", "--vpc-id", vpc, "--cidr-block", "10.200.0.0/19"}},
		{cli, "ResourceInUse", []string{"elbv2", "delete-target-group", "--target-group-arn", group}},
		{cli, "TargetGroupNotFound", []string{"elbv2", "describe-target-health", "--target-group-arn", group + "0"}},
		{cli, "LoadBalancerNotFound", []string{"elbv2", "describe-load-balancers", "--names", "nobody"}},
	} {
		t.Run(test.code+" "+test.args[1], func(t *testing.T) { test.by.refused(t, test.code, test.args...) })
	}
}

// launches creates machines in a network of the test.
func (s *system) launches(t *testing.T) {
	cli := s.cli
	s.settings(t, map[string]any{"capacity": map[string]int{"c6i.large@eu-central-1b": 0}, "vcpus": map[string]int{"standard": 1920, "g": 2}})
	image := cli.text(t, "ec2", "describe-images", "--owners", "540036508848", "--filters",
		"Name=name,Values=talos-v1.13.5-eu-central-1-amd64", "--query", "Images[].ImageId")
	vpc := cli.text(t, "ec2", "create-vpc", "--cidr-block", "10.9.0.0/16", "--query", "Vpc.VpcId",
		"--tag-specifications", "ResourceType=vpc,Tags=[{Key=Name,Value=by-hand}]")
	subnet := cli.text(t, "ec2", "create-subnet", "--vpc-id", vpc, "--cidr-block", "10.9.1.0/24",
		"--availability-zone", "eu-central-1b", "--query", "Subnet.SubnetId")

	launch := func(token, kind string, more ...string) []string {
		return append([]string{
			"ec2", "run-instances", "--image-id", image, "--instance-type", kind, "--subnet-id", subnet, "--count", "1",
			"--client-token", token, "--query", "Instances[0].InstanceId",
		}, more...)
	}
	machine := cli.text(t, launch("once", "c6i.xlarge")...)
	if again := cli.text(t, launch("once", "c6i.xlarge")...); again != machine {
		t.Errorf("the same request made %s, then %s", machine, again)
	}
	cli.refused(t, "IdempotentParameterMismatch", launch("once", "c6i.2xlarge")...)
	cli.refused(t, "InsufficientInstanceCapacity", launch("scarce", "c6i.large")...)
	cli.refused(t, "VcpuLimitExceeded", launch("quota", "g4dn.xlarge")...)
	cli.refused(t, "InvalidParameterValue", launch("arch", "m7g.large")...)
	cli.does(t, "ec2", "wait", "instance-running", "--instance-ids", machine)

	// A client with retries succeeds after two refusals, and one without retries gets the error.
	throttle := map[string]any{"route": "POST /aws/ec2/DescribeRegions", "effect": "json-429", "count": 2}
	if _, err := s.Fault(t.Context(), throttle); err != nil {
		t.Fatal(err)
	}
	cli.with("AWS_MAX_ATTEMPTS=1").refused(t, "RequestLimitExceeded", "ec2", "describe-regions")
	cli.does(t, "ec2", "describe-regions")

	cli.does(t, "ec2", "terminate-instances", "--instance-ids", machine)
	stack.Until(t, "the instance is terminated", func() bool {
		return cli.text(t, "ec2", "describe-instances", "--instance-ids", machine, "--query", "Reservations[].Instances[].State.Name") == "terminated"
	})
	cli.refused(t, "IdempotentInstanceTerminated", launch("once", "c6i.xlarge")...)
	cli.does(t, "ec2", "delete-subnet", "--subnet-id", subnet)
	cli.does(t, "ec2", "delete-vpc", "--vpc-id", vpc)
	cli.refused(t, "InvalidVpcID.NotFound", "ec2", "describe-vpcs", "--vpc-ids", vpc)
}

// objects stores objects in S3 and reads them.
func (s *system) objects(t *testing.T) {
	cli := s.cli
	const body = "stored object!"
	file := filepath.Join(cli.home, "object")
	if err := os.WriteFile(file, []byte(body), 0o600); err != nil {
		t.Fatal(err)
	}
	at := func(command, key string, more ...string) []string {
		return append([]string{"s3api", command, "--bucket", "devcloud", "--key", key}, more...)
	}
	cli.does(t, at("put-object", "by-hand/first", "--body", file)...)
	cli.does(t, "s3", "cp", file, "s3://devcloud/by-hand/second")
	if got := cli.text(t, at("head-object", "by-hand/second", "--query", "ContentLength")...); got != "14" {
		t.Errorf("%s bytes were kept", got)
	}
	back := filepath.Join(cli.home, "back")
	cli.does(t, at("get-object", "by-hand/first", back)...)
	if got, err := os.ReadFile(back); err != nil || string(got) != body {
		t.Errorf("%q came back: %v", got, err)
	}
	keys := asks[[]string](t, cli, "s3api", "list-objects-v2", "--bucket", "devcloud", "--prefix", "by-hand/", "--page-size", "1", "--query", "Contents[].Key")
	if diff := cmp.Diff([]string{"by-hand/first", "by-hand/second"}, keys); diff != "" {
		t.Errorf("keys (-want +got):\n%s", diff)
	}
	cli.refused(t, "NoSuchKey", at("get-object", "by-hand/none", back)...)
	cli.refused(t, "404", at("head-object", "by-hand/none")...)
	cli.refused(t, "NoSuchBucket", "s3api", "list-objects-v2", "--bucket", "nobodys")
	cli.does(t, "s3", "rm", "s3://devcloud/by-hand/", "--recursive")
	if left := cli.text(t, "s3api", "list-objects-v2", "--bucket", "devcloud", "--prefix", "by-hand/", "--query", "Contents[].Key"); left != "None" {
		t.Errorf("%s is left", left)
	}
}

// changes adds tags to the cluster's resources and terminates a worker, which the group must replace.
func (s *system) changes(t *testing.T) {
	cli := s.cli
	was := s.instances(t, "worker", "running")
	owner := []string{"ec2", "create-tags", "--tags", "Key=owner,Value=ada", "Key=Name,Value=renamed", "--resources"}
	for _, kind := range kinds {
		for _, r := range s.list(t, kind.command, kind.query) {
			owner = append(owner, r.ID)
		}
	}
	cli.does(t, owner...)
	tagged := asks[[]string](t, cli, "ec2", "describe-tags", "--filters", "Name=key,Values=owner", "--query", "Tags[].ResourceId")
	if len(tagged) != 11 {
		t.Errorf("%d resources are tagged, want 11: %v", len(tagged), tagged)
	}
	balancer := cli.text(t, "elbv2", "describe-load-balancers", "--query", "LoadBalancers[0].LoadBalancerArn")
	cli.does(t, "elbv2", "add-tags", "--resource-arns", balancer, "--tags", "Key=owner,Value=ada")

	cli.does(t, append([]string{"ec2", "terminate-instances", "--instance-ids"}, was...)...)
	var now []string
	stack.Until(t, "another machine replaces it", func() bool {
		now = s.instances(t, "worker", "running")
		return len(now) == 1 && now[0] != was[0] && slices.Contains(s.machines(t), now[0])
	})
	s.ichor(t, name+"/worker: 1 of 1 ready", "scale", name+"/worker", "--to", "1", "--wait")
	if diff := cmp.Diff(s.instances(t, "", "running"), s.machines(t)); diff != "" {
		t.Errorf("instances (-AWS +Ichor):\n%s", diff)
	}
}

// deletion requires that only terminated instances are left.
func (s *system) deletion(t *testing.T) {
	s.ichor(t, `Cluster "`+name+`" is deleted`, "delete", "--yes", name)
	for _, kind := range kinds[1:] {
		if left := s.list(t, kind.command, kind.query); len(left) > 0 {
			promise.NoLeak.Errorf(t, "aws ec2 %s: %v", kind.command, left)
		}
	}
	if left := s.instances(t, "", "pending", "running", "shutting-down", "stopping", "stopped"); len(left) > 0 {
		promise.NoLeak.Errorf(t, "instances %v", left)
	}
	for _, command := range []string{"describe-load-balancers", "describe-target-groups"} {
		if out := s.cli.text(t, "elbv2", command, "--query", "*[]"); strings.Contains(out, "arn:") {
			promise.NoLeak.Errorf(t, "aws elbv2 %s: %s", command, out)
		}
	}
	a, err := s.Account(t.Context())
	if err != nil || a.Count != 0 {
		promise.NoLeak.If(err == nil).Errorf(t, "the account is not empty: %v\n%s", err, a)
	}
}
