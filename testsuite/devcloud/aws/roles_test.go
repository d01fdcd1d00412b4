package aws_test

import (
	"crypto/sha256"
	"encoding/hex"
	"encoding/xml"
	"io"
	"net/http"
	"net/url"
	"strings"
	"testing"
	"time"

	sdk "github.com/aws/aws-sdk-go-v2/aws"
	v4 "github.com/aws/aws-sdk-go-v2/aws/signer/v4"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/aws/aws-sdk-go-v2/service/ec2/types"
	"github.com/google/go-cmp/cmp"

	"github.com/ichor-project/ichor/testsuite/devcloud/aws"
	"github.com/ichor-project/ichor/testsuite/devcloud/aws/account"
)

// Names as Ichor gives them.
const (
	nodesRole  = "ichor-demo-nodes-0123456789ab"
	planesRole = "ichor-demo-cp-0123456789ab"
	ownPath    = "/ichor/u1/"
	boundary   = account.IAM + "policy/ichor-boundary"
)

func policy(statements string) string {
	return `{"Version": "2012-10-17", "Statement": [` + statements + `]}`
}

func allowing(action string) string {
	return policy(`{"Effect": "Allow", "Action": "` + action + `", "Resource": "*"}`)
}

var trustsEC2 = policy(`{"Effect": "Allow", "Principal": {"Service": "ec2.amazonaws.com"}, "Action": "sts:AssumeRole"}`)

var owner = aws.Principal{Key: account.DefaultKey, Secret: account.DefaultSecret}

// iamClient calls IAM, for which the module has no client of the SDK. The vendor's CLI reads the answers in package peersaws.
type iamClient struct {
	t   *testing.T
	c   *cloud
	who aws.Principal
}

// gets fails the test unless an action answers with an error code; empty means success. Parameters are pairs of name and value.
func (i iamClient) gets(want, action string, parameters ...string) []byte {
	i.t.Helper()
	form := url.Values{"Action": {action}, "Version": {"2010-05-08"}}
	for n := 0; n < len(parameters); n += 2 {
		form.Set(parameters[n], parameters[n+1])
	}
	r := must(http.NewRequestWithContext(i.t.Context(), http.MethodPost, i.c.url+"aws/iam/", strings.NewReader(form.Encode())))(i.t)
	r.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	sum, keys := sha256.Sum256([]byte(form.Encode())), sdk.Credentials{AccessKeyID: i.who.Key, SecretAccessKey: i.who.Secret}
	if err := v4.NewSigner().SignHTTP(i.t.Context(), keys, r, hex.EncodeToString(sum[:]), "iam", account.Region, time.Now()); err != nil {
		i.t.Fatal(err)
	}
	_, body := fetch(i.t, r)
	var answer struct {
		Code string `xml:"Error>Code"`
	}
	if err := xml.Unmarshal(body, &answer); err != nil || answer.Code != want {
		i.t.Fatalf("%s: want the code %q, got %s, %v", action, want, body, err)
	}
	return body
}

func fetch(t *testing.T, r *http.Request) (status int, body []byte) {
	t.Helper()
	r.Close = true
	res, err := http.DefaultClient.Do(r)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = res.Body.Close() }() // read to its end
	return res.StatusCode, must(io.ReadAll(res.Body))(t)
}

// createRole creates a role as Ichor does; more overrides parameters.
func (i iamClient) createRole(want, name string, more ...string) {
	i.t.Helper()
	i.gets(want, "CreateRole", append([]string{
		"RoleName", name, "Path", ownPath, "AssumeRolePolicyDocument", trustsEC2, "PermissionsBoundary", boundary,
		"Tags.member.1.Key", "ichor/cluster", "Tags.member.1.Value", "u1",
	}, more...)...)
}

// createProfile creates a role and a profile with it.
func (i iamClient) createProfile(name string) {
	i.t.Helper()
	i.createRole("", name)
	i.gets("", "CreateInstanceProfile", "InstanceProfileName", name, "Path", ownPath)
	i.gets("", "AddRoleToInstanceProfile", "InstanceProfileName", name, "RoleName", name)
}

func (c *cloud) set(change func(*account.Settings)) {
	s := c.account.Settings()
	change(&s)
	c.account.SetSettings(s)
}

// documentedWorker admits a worker with both documented policies.
func (c *cloud) documentedWorker(t *testing.T) (aws.Principal, *ec2.Client) {
	t.Helper()
	who := aws.Worker(read(t, "aws-iam-policy.json"))
	who.RolesPolicy = read(t, "aws-iam-roles-policy.json")
	return who, c.admit(t, who)
}

func TestRefusalsOfIAM(t *testing.T) {
	c := startWith(t, account.Settings{MissingPolicies: []string{"gone"}})
	i := iamClient{t, c, owner}
	i.gets("NoSuchEntity", "GetRole", "RoleName", nodesRole)
	i.createRole("NoSuchEntity", nodesRole, "PermissionsBoundary", account.IAM+"policy/gone")
	i.createRole("MalformedPolicyDocument", nodesRole, "AssumeRolePolicyDocument", allowing("sts:AssumeRole"))
	i.createRole("ValidationError", nodesRole, "Path", "/ichor")
	i.createRole("ValidationError", "ichor-"+strings.Repeat("x", 46)+"-0123456789ab")
	i.createRole("EntityAlreadyExists", "ichor-nodes")
	i.createProfile(nodesRole)
	i.createRole("EntityAlreadyExists", nodesRole, "Path", "/other/")
	i.gets("EntityAlreadyExists", "CreateInstanceProfile", "InstanceProfileName", nodesRole)
	i.gets("LimitExceeded", "AddRoleToInstanceProfile", "InstanceProfileName", nodesRole, "RoleName", nodesRole)

	put := func(want, name, document string) {
		t.Helper()
		i.gets(want, "PutRolePolicy", "RoleName", nodesRole, "PolicyName", name, "PolicyDocument", document)
	}
	sized := func(n int) string {
		return allowing("ec2:" + strings.Repeat("x", n-len(strings.ReplaceAll(allowing("ec2:"), " ", ""))))
	}
	put("MalformedPolicyDocument", "a", trustsEC2)
	put("MalformedPolicyDocument", "a", policy(`{"Effect": "Allow", "Action": "*", "Resource": "arn:PARTITION:s3:::b"}`))
	put("", "a", sized(10000))
	put("", "a", sized(10000)) // replaces it
	put("LimitExceeded", "b", sized(241))
	put("", "b", sized(240))
	i.gets("", "AttachRolePolicy", "RoleName", nodesRole, "PolicyArn", account.IAM+"policy/own")

	i.gets("DeleteConflict", "DeleteInstanceProfile", "InstanceProfileName", nodesRole)
	for _, step := range [][]string{
		{"RemoveRoleFromInstanceProfile", "InstanceProfileName", nodesRole},
		{"DetachRolePolicy", "PolicyArn", account.IAM + "policy/own"},
		{"DeleteRolePolicy", "PolicyName", "a"},
		{"DeleteRolePolicy", "PolicyName", "b"},
	} {
		i.gets("DeleteConflict", "DeleteRole", "RoleName", nodesRole)
		i.gets("", step[0], step[1], step[2], "RoleName", nodesRole)
		i.gets("NoSuchEntity", step[0], step[1], step[2], "RoleName", nodesRole)
	}
	if n := c.aws.State().Count; n != 2 {
		t.Errorf("a role and a profile count as %d", n)
	}
	i.gets("", "DeleteRole", "RoleName", nodesRole)
	i.gets("", "DeleteInstanceProfile", "InstanceProfileName", nodesRole)
	if n := c.aws.State().Count; n != 0 {
		t.Errorf("%d resources are left", n)
	}
}

// A client that deletes what a page has listed misses nothing on the next one.
func TestPagesOfRoles(t *testing.T) {
	i := iamClient{t, startWith(t, account.Settings{PageLimit: 1}), owner}
	i.createRole("", "ichor-a-0123456789ab", "Path", "/ichor/u2/")
	i.createRole("", nodesRole)
	i.createRole("", planesRole)
	var got []string
	for marker := ""; ; {
		var page struct {
			Names  []string `xml:"ListRolesResult>Roles>member>RoleName"`
			Marker string   `xml:"ListRolesResult>Marker"`
		}
		if err := xml.Unmarshal(i.gets("", "ListRoles", "PathPrefix", ownPath, "Marker", marker), &page); err != nil || len(page.Names) != 1 {
			t.Fatalf("%+v, %v", page, err)
		}
		i.gets("", "DeleteRole", "RoleName", page.Names[0])
		if got, marker = append(got, page.Names...), page.Marker; marker == "" {
			break
		}
	}
	if diff := cmp.Diff([]string{planesRole, nodesRole}, got); diff != "" {
		t.Error(diff)
	}
}

func TestRightsToRoles(t *testing.T) {
	c := start(t)
	who, _ := c.documentedWorker(t)
	worker, admin := iamClient{t, c, who}, iamClient{t, c, owner}

	// These refusals are no gaps in the policies.
	c.set(func(s *account.Settings) { s.WithoutRolesPolicy = true })
	worker.createRole("AccessDenied", nodesRole)
	c.set(func(s *account.Settings) { s.WithoutRolesPolicy = false })
	worker.gets("AccessDenied", "DeleteRole", "RoleName", nodesRole)
	worker.gets("AccessDenied", "DeleteInstanceProfile", "InstanceProfileName", nodesRole)
	if refused := c.aws.Usage()[0].Refused; len(refused) > 0 {
		t.Errorf("counted: %v", refused)
	}

	worker.createRole("AccessDenied", nodesRole, "Path", "/")
	worker.createRole("AccessDenied", nodesRole, "PermissionsBoundary", account.IAM+"policy/wider")
	worker.createProfile(nodesRole)
	worker.gets("", "PutRolePolicy", "RoleName", nodesRole, "PolicyName", "a", "PolicyDocument", allowing("*"))
	admin.createRole("", planesRole, "PermissionsBoundary", "")
	worker.gets("AccessDenied", "PutRolePolicy", "RoleName", planesRole, "PolicyName", "a", "PolicyDocument", allowing("*"))
	worker.gets("", "RemoveRoleFromInstanceProfile", "InstanceProfileName", nodesRole, "RoleName", nodesRole)
	worker.gets("AccessDenied", "AddRoleToInstanceProfile", "InstanceProfileName", nodesRole, "RoleName", "admin")
	if refused := c.aws.Usage()[0].Refused; len(refused) != 4 || refused["iam:PassRole on "+account.IAM+"role/admin"] != 1 {
		t.Errorf("counted: %v", refused)
	}

	who.RolesPolicy = []byte(strings.ReplaceAll(string(who.RolesPolicy), "iam:TagRole", "iam:GetRole"))
	c.admit(t, who)
	worker.createRole("AccessDenied", "ichor-tagged-0123456789ab")
}

func withProfile(name, role string) func(*ec2.RunInstancesInput) {
	return func(in *ec2.RunInstancesInput) {
		in.IamInstanceProfile = &types.IamInstanceProfileSpecification{Name: &name}
		in.TagSpecifications = nil
		for _, kind := range []types.ResourceType{"instance", "volume", "network-interface"} {
			in.TagSpecifications = append(in.TagSpecifications, types.TagSpecification{ResourceType: kind, Tags: []types.Tag{
				{Key: p("ichor/cluster"), Value: p("u1")}, {Key: p("kubernetes.io/cluster/demo"), Value: p("owned")}, {Key: p("ichor/role"), Value: &role},
			}})
		}
	}
}

func TestProfilesOfInstances(t *testing.T) {
	c, ctx := start(t), t.Context()
	who, worker := c.documentedWorker(t)
	n := c.network(t)
	_, err := worker.RunInstances(ctx, c.spec(t, n, withProfile(nodesRole, "worker")))
	refused(t, err, "InvalidParameterValue")
	iamClient{t, c, who}.createProfile(nodesRole)
	c.set(func(s *account.Settings) {
		s.Visibility = map[string]account.Duration{"InstanceProfile": account.Duration(100000 * time.Hour)}
	})
	_, err = worker.RunInstances(ctx, c.spec(t, n, withProfile(nodesRole, "worker")))
	refused(t, err, "InvalidParameterValue")
	id := must(worker.RunInstances(ctx, c.spec(t, n, withProfile("ichor-nodes", "worker"))))(t).Instances[0].InstanceId
	c.set(func(s *account.Settings) { s.Visibility = nil })
	c.reaches(t, *id, "running")

	settled := func(want int) (all []types.IamInstanceProfileAssociation) {
		t.Helper()
		until(t, "associations", func() bool {
			all = must(worker.DescribeIamInstanceProfileAssociations(ctx, &ec2.DescribeIamInstanceProfileAssociationsInput{
				Filters: []types.Filter{{Name: p("instance-id"), Values: []string{*id}}},
			}))(t).IamInstanceProfileAssociations
			return len(all) == want && (want == 0 || all[0].State == "associated")
		})
		return all
	}
	own := &types.IamInstanceProfileSpecification{Name: p(nodesRole)}
	associate := &ec2.AssociateIamInstanceProfileInput{InstanceId: id, IamInstanceProfile: own}
	_, err = worker.AssociateIamInstanceProfile(ctx, associate)
	refused(t, err, "IncorrectState")
	replace := &ec2.ReplaceIamInstanceProfileAssociationInput{
		AssociationId: settled(1)[0].AssociationId, IamInstanceProfile: &types.IamInstanceProfileSpecification{Name: p("admin")},
	}
	_, err = worker.ReplaceIamInstanceProfileAssociation(ctx, replace)
	refused(t, err, "UnauthorizedOperation")
	replace.IamInstanceProfile = own
	next := must(worker.ReplaceIamInstanceProfileAssociation(ctx, replace))(t).IamInstanceProfileAssociation
	if next.State != "associating" || *next.AssociationId == *replace.AssociationId || *settled(1)[0].AssociationId != *next.AssociationId {
		t.Errorf("%+v", next)
	}
	if arn := *must(c.instance(ctx, *id))(t).IamInstanceProfile.Arn; arn != account.IAM+"instance-profile"+ownPath+nodesRole {
		t.Errorf("the instance shows %s", arn)
	}
	_, err = worker.ReplaceIamInstanceProfileAssociation(ctx, replace)
	refused(t, err, "InvalidAssociationID.NotFound")

	must(c.StopInstances(ctx, &ec2.StopInstancesInput{InstanceIds: []string{*id}}))(t)
	c.reaches(t, *id, "stopped")
	replace.AssociationId = next.AssociationId
	_, err = worker.ReplaceIamInstanceProfileAssociation(ctx, replace)
	refused(t, err, "IncorrectState")
	must(worker.DisassociateIamInstanceProfile(ctx, &ec2.DisassociateIamInstanceProfileInput{AssociationId: next.AssociationId}))(t)
	settled(0)
	must(worker.AssociateIamInstanceProfile(ctx, associate))(t)
	settled(1)
	must(c.TerminateInstances(ctx, &ec2.TerminateInstancesInput{InstanceIds: []string{*id}}))(t)
	settled(0)
	_, err = worker.AssociateIamInstanceProfile(ctx, associate)
	refused(t, err, "IncorrectInstanceState")
}

// The cloud controller of a cluster acts with the role of a control plane, never with that of a worker.
func TestCredentialsOfInstances(t *testing.T) {
	c := start(t)
	i, n := iamClient{t, c, owner}, c.network(t)
	for _, x := range []struct{ profile, role, want string }{{nodesRole, "worker", ""}, {planesRole, "controlplane", planesRole}} {
		i.createProfile(x.profile)
		c.reaches(t, *c.run(t, c.spec(t, n, withProfile(x.profile, x.role))).InstanceId, "running")
		if home, _ := c.account.ClusterLocation("demo"); home.Profile != x.want {
			t.Fatalf("with a %s the profile is %q", x.role, home.Profile)
		}
	}
	i.gets("", "PutRolePolicy", "RoleName", planesRole, "PolicyName", "a", "PolicyDocument", allowing("ec2:DescribeVpcs"))
	vars := must(c.aws.InstanceCredentials(planesRole))(t)
	controller := c.client(vars["AWS_ACCESS_KEY_ID"], vars["AWS_SECRET_ACCESS_KEY"], vars["AWS_SESSION_TOKEN"], account.Region)
	must(controller.DescribeVpcs(t.Context(), nil))(t)
	_, err := controller.DescribeSubnets(t.Context(), nil)
	refused(t, err, "UnauthorizedOperation")
	if usage := c.aws.Usage(); len(usage) != 1 || len(usage[0].Refused) != 1 {
		t.Errorf("%+v", usage)
	}
	if vars := must(c.aws.InstanceCredentials("ichor-nodes"))(t); vars != nil {
		t.Errorf("a presumed profile has %v", vars)
	}
	i.gets("", "UpdateAssumeRolePolicy", "RoleName", planesRole, "PolicyDocument", strings.ReplaceAll(trustsEC2, "ec2.", "lambda."))
	if _, err := c.aws.InstanceCredentials(planesRole); err == nil {
		t.Error("a role that does not trust EC2 has credentials")
	}
}

func TestSnapshotsOfAVolume(t *testing.T) {
	c, ctx := start(t), t.Context()
	_, worker := c.documentedWorker(t)
	v := c.account.Consistent()
	volume := v.AddVolume(zones[0], "", nil).ID
	snapshot := must(v.AddSnapshot(volume, nil))(t).ID
	must(v.AddSnapshot(v.AddVolume(zones[0], "", nil).ID, nil))(t)
	tag := &ec2.CreateTagsInput{Resources: []string{volume, snapshot}, Tags: []types.Tag{{Key: p("ichor/volumes-of"), Value: p("demo")}}}
	must(worker.CreateTags(ctx, tag))(t)
	must(worker.CreateTags(ctx, tag))(t)
	tag.Tags[0].Value = p("other")
	_, err := worker.CreateTags(ctx, tag)
	refused(t, err, "UnauthorizedOperation")
	got := must(worker.DescribeSnapshots(ctx, &ec2.DescribeSnapshotsInput{Filters: []types.Filter{{Name: p("volume-id"), Values: []string{volume}}}}))(t)
	if s := got.Snapshots; len(s) != 1 || *s[0].SnapshotId != snapshot || *s[0].VolumeId != volume || len(s[0].Tags) != 1 {
		t.Errorf("%+v", s)
	}
}
