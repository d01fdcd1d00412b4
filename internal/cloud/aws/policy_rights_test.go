package aws_test

import (
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/ichor-project/ichor/testsuite/devcloud/aws/access"
	"github.com/ichor-project/ichor/testsuite/devcloud/aws/iam"
)

const (
	arnEC2 = "arn:aws:ec2:eu-central-1:123456789012:"
	arnELB = "arn:aws:elasticloadbalancing:eu-central-1:123456789012:"
	arnIAM = "arn:aws:iam::123456789012:"

	arnInstance    = arnEC2 + "instance/i-1"
	arnGroup       = arnEC2 + "security-group/sg-1"
	arnVPC         = arnEC2 + "vpc/vpc-1"
	arnVolume      = arnEC2 + "volume/vol-1"
	arnNewVolume   = arnEC2 + "volume/*"
	arnSnapshot    = "arn:aws:ec2:eu-central-1::snapshot/snap-1"
	arnClassic     = arnELB + "loadbalancer/a1"
	arnNLB         = arnELB + "loadbalancer/net/a1/1"
	arnNLBListener = arnELB + "listener/net/a1/1/2"
	arnALB         = arnELB + "loadbalancer/app/k8s-web/1"
	arnALBListener = arnELB + "listener/app/k8s-web/1/2"
	arnRule        = arnELB + "listener-rule/app/k8s-web/1/2/3"
	arnTargets     = arnELB + "targetgroup/k8s-web/1"
	arnKey         = "arn:aws:kms:eu-central-1:123456789012:key/1"
)

// Facts about a request, as KEY=VALUE with spaces between them. The keys has:TAG and sets:TAG are tags of the resource and of the request.
const (
	ofIchor      = "has:ichor/cluster=u-shop has:kubernetes.io/cluster/shop=owned"
	ofIchorOther = "has:ichor/cluster=u-other has:kubernetes.io/cluster/other=owned"
	setsIchors   = " sets:ichor/cluster=u-other"
)

// right is what a policy must say about some actions of a service on one resource.
type right struct {
	allowed                  bool
	actions, resource, facts string
}

// need returns the request for an action, with only those condition keys that AWS supplies.
func (r right) need(t *testing.T, ref reference, action string) iam.Need {
	t.Helper()
	n := iam.Need{Action: action, Resource: r.resource, Context: map[string][]string{}}
	for fact := range strings.FieldsSeq(r.facts) {
		key, value, _ := strings.Cut(fact, "=")
		if tag, ok := strings.CutPrefix(key, "sets:"); ok {
			n.Context["aws:TagKeys"] = append(n.Context["aws:TagKeys"], tag)
		}
		n.Context[strings.NewReplacer("has:", "aws:ResourceTag/", "sets:", "aws:RequestTag/").Replace(key)] = []string{value}
	}
	row, known := ref[action]
	if !known { // no policy names it
		return n
	}
	kinds := ref.kinds(action)
	i := slices.IndexFunc(kinds, func(k access.Kind) bool { return namesKind(r.resource, k) })
	if i < 0 {
		t.Fatalf("%s has no resource %s", action, r.resource)
	}
	maps.DeleteFunc(n.Context, func(key string, _ []string) bool { return !row.Offers(kinds[i], key) })
	n.Context["aws:PrincipalTag/ichor/cluster"], n.Context["aws:PrincipalTag/ichor/cluster-name"] = []string{"u-shop"}, []string{"shop"}
	return n
}

// checkRights compares a policy with rights.
func checkRights(t *testing.T, name string, policy iam.Policy, rights []right) {
	t.Helper()
	ref := readReference(t)
	for _, r := range rights {
		service, names, _ := strings.Cut(strings.Replace(r.actions, "elb:", "elasticloadbalancing:", 1), ":")
		for action := range strings.FieldsSeq(names) {
			if got := policy.Allows(r.need(t, ref, service+":"+action)); got != r.allowed {
				t.Errorf("%s: %s:%s on %s with %q: allowed is %t", name, service, action, r.resource, r.facts, got)
			}
		}
	}
}

// owner is the tag by which a controller knows its resources, for the cluster shop and for another.
type owner struct{ own, other string }

// changes returns the rights of a controller to use or change only its own resources.
func (o owner) changes(actions, resource string) []right {
	return []right{
		{true, actions, resource, "has:" + o.own},
		{false, actions, resource, "has:" + o.other},
		{false, actions, resource, "has:team=a"},
		{false, actions, resource, ofIchor},
		{false, actions, resource, ofIchorOther},
		// It cannot take a resource by sending its tag.
		{false, actions, resource, "has:" + o.other + " sets:" + o.own},
		{false, actions, resource, ofIchor + " sets:" + o.own},
	}
}

// creates returns the rights of a controller to create a resource with its tag. AWS also requires the right to set the tags.
func (o owner) creates(action, resource string) []right {
	service, name, _ := strings.Cut(action, ":")
	tagging, during := "ec2:CreateTags", " ec2:CreateAction="+name
	if service == "elb" {
		tagging, during = "elb:AddTags", " elasticloadbalancing:CreateAction="+name
	}
	return []right{
		{true, action, resource, "sets:" + o.own},
		{true, tagging, resource, "sets:" + o.own + during},
		{false, action, resource, "sets:" + o.other},
		{false, action, resource, ""},
		{false, tagging, resource, "sets:" + o.own + setsIchors + during},
	}
}

// balancers returns the rights of both controllers of load balancers.
func (o owner) balancers(balancer, listener string) []right {
	const rules = "ec2:AuthorizeSecurityGroupIngress RevokeSecurityGroupIngress"
	return slices.Concat(
		o.creates("elb:CreateLoadBalancer", balancer), o.creates("elb:CreateTargetGroup", arnTargets), o.creates("ec2:CreateSecurityGroup", arnGroup),
		o.changes("elb:AddTags CreateListener DeleteLoadBalancer ModifyLoadBalancerAttributes SetSecurityGroups", balancer),
		o.changes("elb:DeleteListener ModifyListener", listener),
		o.changes("elb:DeleteTargetGroup DeregisterTargets ModifyTargetGroup ModifyTargetGroupAttributes RegisterTargets", arnTargets),
		o.changes("ec2:DeleteSecurityGroup", arnGroup),
		[]right{
			{true, "ec2:DescribeAvailabilityZones DescribeInstances DescribeNetworkInterfaces DescribeRouteTables", "*", ""},
			{true, "ec2:DescribeSecurityGroups DescribeSubnets DescribeVpcs", "*", ""},
			{true, "elb:DescribeListeners DescribeLoadBalancerAttributes DescribeLoadBalancers DescribeTargetGroups DescribeTargetHealth", "*", ""},
			{true, "ec2:CreateSecurityGroup", arnVPC, ""},
			{true, "elb:AddTags", listener, "sets:" + o.own + " elasticloadbalancing:CreateAction=CreateListener"},
			{false, "elb:AddTags", balancer, "has:" + o.own + setsIchors},
			{false, "ec2:CreateTags", arnGroup, "sets:" + o.own},
			{false, "ec2:CreateTags", arnGroup, "has:" + o.own + setsIchors},
			{false, "ec2:CreateTags", arnInstance, ofIchor + " sets:" + o.own},
			{false, "ec2:CreateTags", arnSnapshot, "has:" + o.own + " sets:team=a"},
			{true, rules, arnGroup, "has:" + o.own},
			{true, rules, arnGroup, ofIchor},
			{false, rules, arnGroup, "has:" + o.other},
			{false, rules, arnGroup, ofIchorOther},
			{false, rules, arnGroup, ""},
			{true, "iam:CreateServiceLinkedRole", arnIAM + "role/aws-service-role/elasticloadbalancing.amazonaws.com/AWSServiceRole", ""},
			{false, "iam:CreateServiceLinkedRole", arnIAM + "role/aws-service-role/spot.amazonaws.com/AWSServiceRoleForEC2Spot", ""},
		})
}

// ofCloudController has the calls of cloud-provider-aws v1.31 to v1.37, without routes and the tagging of instances, which are off.
func ofCloudController() []right {
	o := owner{"kubernetes.io/cluster/shop=owned", "kubernetes.io/cluster/other=owned"}
	return slices.Concat(o.balancers(arnNLB, arnNLBListener), o.creates("elb:CreateLoadBalancer", arnClassic),
		o.changes("elb:AddTags ApplySecurityGroupsToLoadBalancer AttachLoadBalancerToSubnets ConfigureHealthCheck CreateLoadBalancerListeners "+
			"CreateLoadBalancerPolicy DeleteLoadBalancer DeleteLoadBalancerListeners DeregisterInstancesFromLoadBalancer DetachLoadBalancerFromSubnets "+
			"ModifyLoadBalancerAttributes RegisterInstancesWithLoadBalancer SetLoadBalancerPoliciesForBackendServer "+
			"SetLoadBalancerPoliciesOfListener", arnClassic),
		[]right{{true, "ec2:DescribeInstanceTopology", "*", ""}, {true, "elb:DescribeLoadBalancerPolicies DescribeTargetGroupAttributes", "*", ""}})
}

// ofLoadBalancerController has the calls of aws-load-balancer-controller v3.5.0, without Cognito, Shield's protections and WAF Classic.
func ofLoadBalancerController() []right {
	o := owner{"elbv2.k8s.aws/cluster=shop", "elbv2.k8s.aws/cluster=other"}
	return slices.Concat(o.balancers(arnALB, arnALBListener), o.balancers(arnNLB, arnNLBListener),
		o.changes("elb:CreateWebACLAssociation DeleteWebACLAssociation ModifyCapacityReservation ModifyIpPools RemoveTags SetIpAddressType SetSubnets", arnALB),
		o.changes("elb:AddListenerCertificates AddTags CreateRule ModifyListenerAttributes RemoveListenerCertificates RemoveTags", arnALBListener),
		o.changes("elb:AddTags DeleteRule ModifyRule RemoveTags", arnRule),
		o.changes("elb:SetRulePriorities", arnELB+"listener-rule/app/named/1/2/3"),
		o.changes("ec2:CreateTags DeleteTags", arnGroup),
		[]right{
			{true, "elb:DescribeCapacityReservation DescribeListenerAttributes DescribeListenerCertificates DescribeRules DescribeTags", "*", ""},
			{true, "elb:AddTags", arnRule, "sets:" + o.own + " elasticloadbalancing:CreateAction=CreateRule"},
			// The reference lists no tags for this action, so it must work without them.
			{true, "elb:SetRulePriorities", arnRule, ""},
			{false, "elb:SetRulePriorities", arnRule, "has:" + o.other},
			{true, "acm:DescribeCertificate ListCertificates", "*", ""},
			{true, "shield:GetSubscriptionState", "*", ""},
			{true, "wafv2:AssociateWebACL DisassociateWebACL GetWebACLForResource ListWebACLs", "*", ""},
			{false, "elb:SetWebAcl", "*", ""},
		})
}

// ofVolumeDriver has the calls of aws-ebs-csi-driver v1.64.0.
func ofVolumeDriver() []right {
	o := owner{"ichor/volumes-of=shop", "ichor/volumes-of=other"}
	const attach = "ec2:AttachVolume DetachVolume"
	return slices.Concat(
		o.creates("ec2:CreateVolume", arnNewVolume), o.creates("ec2:CopyVolumes", arnNewVolume), o.creates("ec2:CreateSnapshot", arnSnapshot),
		o.changes("ec2:AttachVolume CreateSnapshot CreateTags DeleteTags DeleteVolume DetachVolume ModifyVolume", arnVolume),
		o.changes("ec2:CreateVolume DeleteSnapshot EnableFastSnapshotRestores LockSnapshot", arnSnapshot),
		[]right{
			{true, "ec2:DescribeAvailabilityZones DescribeInstanceTypes DescribeInstances DescribeSnapshots", "*", ""},
			{true, "ec2:DescribeVolumeStatus DescribeVolumes DescribeVolumesModifications", "*", ""},
			// The source of a copy has no tags of the request.
			{true, "ec2:CopyVolumes", arnVolume, "has:" + o.own},
			{false, "ec2:CopyVolumes", arnVolume, "has:" + o.other},
			{false, "ec2:CopyVolumes", arnVolume, ofIchor},
			// The dry run that finds the limit of IOPS has only this tag.
			{true, "ec2:CreateVolume", arnNewVolume, "sets:CSIVolumeName=IopsLimitDryRun ec2:VolumeIops=2147483647"},
			{true, "ec2:CreateTags", arnNewVolume, "sets:CSIVolumeName=IopsLimitDryRun ec2:CreateAction=CreateVolume"},
			{false, "ec2:CreateVolume", arnNewVolume, "sets:CSIVolumeName=IopsLimitDryRun ec2:VolumeIops=3000"},
			{true, attach, arnInstance, ofIchor},
			{false, attach, arnInstance, ofIchorOther},
			{false, attach, arnInstance, ""},
			{false, "ec2:CreateTags", arnVolume, "has:" + o.own + setsIchors},
			// The worker would take such a snapshot for an image of Talos.
			{false, "ec2:CreateTags", arnSnapshot, "has:" + o.own + " sets:ichor/image=talos"},
			{false, "ec2:CreateTags", arnSnapshot, "sets:" + o.own + " sets:ichor/image=talos ec2:CreateAction=CreateSnapshot"},
			{true, "kms:CreateGrant Decrypt GenerateDataKeyWithoutPlaintext", arnKey, "kms:ViaService=ec2.eu-central-1.amazonaws.com"},
			{false, "kms:CreateGrant Decrypt GenerateDataKeyWithoutPlaintext", arnKey, ""},
		})
}

// Each inline policy allows its controller's calls on the resources of its cluster and on no others, also in one role with
// all the others. The boundary allows the same calls.
func TestRightsOfRoles(t *testing.T) {
	rights := map[string][]right{
		"nodes.json": {
			{true, "ecr:GetAuthorizationToken", "*", ""},
			{true, "ecr:BatchGetImage GetDownloadUrlForLayer", "arn:aws:ecr:eu-central-1:123456789012:repository/web", ""},
			{false, "ecr:PutImage", "arn:aws:ecr:eu-central-1:123456789012:repository/web", ""},
		},
		"control-planes.json":               ofCloudController(),
		"aws-load-balancer-controller.json": ofLoadBalancerController(),
		"aws-ebs-csi-driver.json":           ofVolumeDriver(),
	}
	_, inline := policyFiles(t)
	for _, file := range inline {
		own := rights[strings.TrimPrefix(file, "policies/")]
		if len(own) == 0 {
			t.Errorf("%s has no cases", file)
		}
		checkRights(t, file, readPolicy(t, file), own)
		checkRights(t, file+" with the others", readPolicy(t, inline...), own)
		checkRights(t, "the boundary", readPolicy(t, boundaryFile), slices.DeleteFunc(own, func(r right) bool { return !r.allowed }))
	}
}

// Whatever policy a role has, the boundary keeps it from the keys of clusters, their endpoints and their issuers.
func TestRightsWithinTheBoundary(t *testing.T) {
	boundary := readPolicy(t, boundaryFile)
	checkRights(t, "the boundary", boundary, []right{
		{false, "ec2:AttachVolume CopyVolumes CreateSnapshot CreateTags DeleteTags DetachVolume", arnVolume, ofIchor},
		{false, "ec2:AttachVolume CopyVolumes CreateSnapshot CreateTags DeleteTags DeleteVolume", arnVolume, "has:ichor/volumes-of=other"},
		{false, "ec2:CreateVolume DeleteSnapshot DeleteTags", arnSnapshot, "has:ichor/volumes-of=other"},
		{false, "ec2:AttachVolume DetachVolume", arnInstance, ofIchorOther},
		{false, "ec2:AuthorizeSecurityGroupIngress RevokeSecurityGroupIngress", arnGroup, ofIchorOther},
		{false, "ec2:CreateTags", arnVolume, setsIchors},
		{false, "ec2:CreateTags", arnSnapshot, "sets:ichor/image=talos"},
		{false, "ec2:DeleteSnapshot DeleteTags", arnSnapshot, "has:ichor/image=talos"},
		{false, "ec2:CreateTags DeleteTags", arnInstance, ofIchor},
		{false, "ec2:DeleteSecurityGroup DeleteTags", arnGroup, ofIchor},
		{false, "elb:AddTags CreateListener DeleteLoadBalancer RemoveTags SetSecurityGroups", arnNLB, ofIchor},
		{false, "elb:DeregisterTargets RegisterTargets", arnTargets, ofIchor},
		{false, "s3:GetObject", "arn:aws:s3:::photos/1", ""},
	})
	boundary.Statement = append(boundary.Statement, iam.Statement{Effect: "Allow", Action: iam.Values{"ec2:Describe*", "s3:*"}, Resource: iam.Values{"*"}})
	checkRights(t, "the boundary with further actions", boundary, []right{
		{true, "s3:GetObject", "arn:aws:s3:::photos/1", ""},
		{false, "s3:GetObject", "arn:aws:s3:::ichor-mirror-1/1", ""},
		{false, "s3:PutObject", "arn:aws:s3:::ichor-oidc-1/openid/v1/jwks", ""},
		{false, "s3:PutBucketPolicy", "arn:aws:s3:::ichor-oidc-1", ""},
		{false, "ec2:DescribeInstanceAttribute", arnInstance, ofIchor},
	})
}

// With all its policies, the worker manages roles only under its path and within the boundary.
func TestRightsOfTheWorkerOnRoles(t *testing.T) {
	const (
		name      = "ichor-shop-nodes-0123456789ab"
		role      = arnIAM + "role/ichor/u-shop/" + name
		boundary  = arnIAM + "policy/ichor-boundary"
		bounded   = "iam:PermissionsBoundary=" + boundary
		toEC2     = "iam:PassedToService=ec2.amazonaws.com"
		changes   = "iam:AttachRolePolicy CreateRole DeleteRolePolicy DetachRolePolicy PutRolePolicy UpdateAssumeRolePolicy"
		others    = "iam:DeleteRole GetRolePolicy ListRolePolicies TagRole"
		profiles  = "iam:AddRoleToInstanceProfile CreateInstanceProfile DeleteInstanceProfile RemoveRoleFromInstanceProfile TagInstanceProfile"
		providers = "iam:CreateOpenIDConnectProvider DeleteOpenIDConnectProvider GetOpenIDConnectProvider TagOpenIDConnectProvider"
		buckets   = "s3:CreateBucket DeleteBucket PutBucketPolicy PutBucketPublicAccessBlock"
		associate = "ec2:AssociateIamInstanceProfile DisassociateIamInstanceProfile ReplaceIamInstanceProfileAssociation"
		assigns   = "sets:ichor/volumes-of=shop"
	)
	checkRights(t, "the worker", readPolicy(t, policyFile, rolesFile, deletePolicyFile, documents+"aws-iam-mirror-policy.json"), []right{
		{true, "iam:ListInstanceProfiles ListRoles", "*", ""},
		{true, changes, role, bounded},
		{false, changes, role, ""},
		{false, changes, role, bounded + "-2"},
		{false, changes, role, "iam:PolicyARN=arn:aws:iam::aws:policy/service-role/AmazonEBSCSIDriverPolicy"},
		{false, changes, arnIAM + "role/" + name, bounded},
		{false, changes, arnIAM + "role/team/ichor/" + name, bounded},
		{true, others + " ListAttachedRolePolicies", role, ""},
		{false, others, arnIAM + "role/ichor-nodes", ""},
		{false, "iam:DeleteRolePermissionsBoundary PutRolePermissionsBoundary", role, bounded},
		{true, "iam:GetPolicy GetPolicyVersion", boundary, ""},
		{true, "iam:GetPolicy GetPolicyVersion", "arn:aws:iam::aws:policy/service-role/AmazonEBSCSIDriverPolicy", ""},
		{false, "iam:CreatePolicy CreatePolicyVersion DeletePolicy DeletePolicyVersion SetDefaultPolicyVersion", boundary, ""},
		{true, "iam:PassRole", role, toEC2},
		{false, "iam:PassRole", role, "iam:PassedToService=lambda.amazonaws.com"},
		{false, "iam:PassRole", arnIAM + "role/admin", toEC2},
		{true, profiles, arnIAM + "instance-profile/ichor/u-shop/" + name, ""},
		{false, profiles, arnIAM + "instance-profile/ichor-nodes", ""},
		{true, providers, arnIAM + "oidc-provider/ichor-oidc-1.s3.eu-central-1.amazonaws.com", ""},
		{false, providers, arnIAM + "oidc-provider/login.example.com", ""},
		{true, buckets, "arn:aws:s3:::ichor-oidc-1", ""},
		{false, buckets, "arn:aws:s3:::photos", ""},
		{false, "s3:PutBucketPolicy PutBucketPublicAccessBlock", "arn:aws:s3:::ichor-mirror-1", ""},
		{true, "s3:DeleteObject PutObject", "arn:aws:s3:::ichor-oidc-1/openid/v1/jwks", ""},
		{false, "s3:DeleteObject PutObject", "arn:aws:s3:::photos/1", ""},
		{true, "ec2:DescribeIamInstanceProfileAssociations DescribeSnapshots DescribeVolumes", "*", ""},
		{true, associate, arnInstance, ofIchor},
		{false, associate, arnInstance, ""},
		{true, "ec2:CreateTags", arnVolume, assigns},
		{true, "ec2:CreateTags", arnSnapshot, assigns},
		{false, "ec2:CreateTags", arnInstance, assigns},
		{false, "ec2:CreateTags", arnVolume, assigns + setsIchors},
		{false, "ec2:CreateTags", arnVolume, assigns + " has:ichor/volumes-of=other"},
		{false, "ec2:CreateTags", arnVolume, assigns + " " + ofIchor},
	})
}

// The policy for Services of shared roles lets the cloud controller manager make load balancers and admit them to the nodes,
// and keeps it from the endpoint.
func TestPolicyForServices(t *testing.T) {
	var rights []right
	for _, tc := range []struct {
		actions, resource string
		ofIchor, ofOther  bool
	}{
		{"elb:CreateLoadBalancer RegisterInstancesWithLoadBalancer", arnClassic, false, true},
		{"elb:DeleteLoadBalancer", arnNLB, false, true},
		{"elb:DeleteListener", arnNLBListener, false, true},
		{"elb:DeregisterTargets ModifyTargetGroupAttributes", arnTargets, false, true},
		{"ec2:CreateSecurityGroup", arnVPC, true, true},
		{"ec2:AuthorizeSecurityGroupIngress", arnGroup, true, true},
		{"ec2:CreateTags DeleteSecurityGroup", arnGroup, false, true},
		{"ec2:CreateTags", arnInstance, false, false},
	} {
		rights = append(rights, right{tc.ofIchor, tc.actions, tc.resource, ofIchor}, right{tc.ofOther, tc.actions, tc.resource, ""})
	}
	checkRights(t, "the policy for Services", readPolicy(t, documents+"aws-iam-services-policy.json"), rights)
}
