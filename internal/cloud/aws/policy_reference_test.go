package aws_test

import (
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/ichor-project/ichor/testsuite/devcloud/aws/access"
	"github.com/ichor-project/ichor/testsuite/devcloud/aws/iam"
)

// partition is a part of AWS with separate accounts.
type partition struct {
	name, ec2 string // the name of the service EC2 in conditions
	// edit changes the policy for the partition, as the guide describes.
	edit *strings.Replacer
}

var partitions = []partition{
	{"aws", "ec2.amazonaws.com", strings.NewReplacer()},
	{"aws-us-gov", "ec2.amazonaws.com", strings.NewReplacer("arn:aws:", "arn:aws-us-gov:")},
	{"aws-cn", "ec2.amazonaws.com.cn", strings.NewReplacer("arn:aws:", "arn:aws-cn:", `"ec2.amazonaws.com"`, `"ec2.amazonaws.com.cn"`)},
}

var variable = regexp.MustCompile(`\$\{\w+\}`)

// resource returns the ARN of a resource of a type, with a name that Ichor uses.
func (p partition) resource(action string, k access.Kind) string {
	if action == "iam:CreateServiceLinkedRole" {
		return "arn:" + p.name + ":iam::123456789012:role/aws-service-role/spot.amazonaws.com/AWSServiceRoleForEC2Spot"
	}
	arn := strings.NewReplacer("${Partition}", p.name, "${Region}", "eu-central-1", "${Account}", "123456789012",
		// The reference calls classic load balancers by their name alone.
		":loadbalancer/${LoadBalancerName}", ":loadbalancer/net/ichor-x/1").Replace(k.ARN)
	return variable.ReplaceAllString(arn, "ichor-x")
}

// The documented policies allow each of their actions on all types of resources for which AWS
// requires a right, with condition keys that AWS supports there.
func TestPoliciesFitTheReference(t *testing.T) {
	for _, file := range []string{policyFile, deletePolicyFile, "../../../docs/reference/aws-iam-node-policy.json"} {
		body, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		// A managed policy may have 6144 characters (IAM, quotas).
		if n := len(strings.Join(strings.Fields(string(body)), "")); n > 6144 {
			t.Errorf("%s has %d characters", file, n)
		}
		for _, p := range partitions {
			policy, err := iam.Parse([]byte(p.edit.Replace(string(body))))
			if err != nil {
				t.Fatal(err)
			}
			for _, s := range policy.Statement {
				for _, action := range s.Action {
					if problem := p.check(policy, s, action); problem != "" {
						t.Errorf("%s in %s, statement %s: %s %s", file, p.name, s.Sid, action, problem)
					}
				}
			}
		}
	}
}

// The policy for Services lets the cloud controller manager make load balancers and admit them to the nodes, and keeps it from the endpoint.
func TestPolicyForServices(t *testing.T) {
	body, err := os.ReadFile("../../../docs/reference/aws-iam-services-policy.json")
	if err != nil {
		t.Fatal(err)
	}
	policy, err := iam.Parse(body)
	if err != nil {
		t.Fatal(err)
	}
	const (
		elb = "arn:aws:elasticloadbalancing:eu-central-1:123456789012:"
		ec2 = "arn:aws:ec2:eu-central-1:123456789012:"
	)
	for _, tc := range []struct {
		action, resource string
		ofIchor, ofOther bool
	}{
		{"elasticloadbalancing:CreateLoadBalancer", elb + "loadbalancer/a1", false, true},
		{"elasticloadbalancing:RegisterInstancesWithLoadBalancer", elb + "loadbalancer/a1", false, true},
		{"elasticloadbalancing:DeleteLoadBalancer", elb + "loadbalancer/net/a/1", false, true},
		{"elasticloadbalancing:DeleteListener", elb + "listener/net/a/1/2", false, true},
		{"elasticloadbalancing:DeregisterTargets", elb + "targetgroup/a/1", false, true},
		{"elasticloadbalancing:ModifyTargetGroupAttributes", elb + "targetgroup/a/1", false, true},
		{"ec2:CreateSecurityGroup", ec2 + "vpc/vpc-1", true, true},
		{"ec2:AuthorizeSecurityGroupIngress", ec2 + "security-group/sg-1", true, true},
		{"ec2:DeleteSecurityGroup", ec2 + "security-group/sg-1", false, true},
		{"ec2:CreateTags", ec2 + "security-group/sg-1", false, true},
		{"ec2:CreateTags", ec2 + "instance/i-1", false, false},
	} {
		need := iam.Need{Action: tc.action, Resource: tc.resource}
		ofOther := policy.Allows(need)
		need.Context = map[string][]string{"aws:ResourceTag/ichor/cluster": {"u-1"}}
		if ofIchor := policy.Allows(need); ofIchor != tc.ofIchor || ofOther != tc.ofOther {
			t.Errorf("%s on %s: allowed %t with Ichor's tag and %t without, want %t and %t", tc.action, tc.resource, ofIchor, ofOther, tc.ofIchor, tc.ofOther)
		}
	}
}

func (p partition) check(policy iam.Policy, s iam.Statement, action string) string {
	row, ok := access.Reference().Actions[action]
	if !ok {
		return "is not an action"
	}
	if len(row.On) == 0 && !slices.Contains(s.Resource, "*") {
		return "cannot be limited to resources"
	}
	for _, keys := range s.Condition {
		for key := range keys {
			offered := func(k access.Kind) bool { return row.Offers(k, key) }
			if !offered(access.Kind{}) && !slices.ContainsFunc(row.On, offered) {
				return "has no condition key " + key
			}
		}
	}
	for _, k := range row.On {
		if !k.Required || strings.Contains(k.ARN, "/app/") || strings.Contains(k.ARN, "/gwy/") {
			continue
		}
		n := iam.Need{Action: action, Resource: p.resource(action, k), Context: p.request(policy, row, k)}
		if !policy.Allows(n) {
			return "is not allowed on " + n.Resource
		}
	}
	return ""
}

// request returns a value for each condition key of the policy that AWS supports.
func (p partition) request(policy iam.Policy, row access.Row, k access.Kind) map[string][]string {
	out := map[string][]string{}
	for _, s := range policy.Statement {
		for _, keys := range s.Condition {
			for key, want := range keys {
				if row.Offers(k, key) {
					out[key] = append(out[key], want...)
				}
			}
		}
	}
	if row.Offers(k, "iam:PassedToService") {
		out["iam:PassedToService"] = []string{p.ec2}
	}
	return out
}
