//go:build systems

package peersaws

import (
	"maps"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	standin "github.com/ichor-project/ichor/testsuite/devcloud/aws"
	"github.com/ichor-project/ichor/testsuite/devcloud/aws/account"
	"github.com/ichor-project/ichor/testsuite/devcloud/aws/loopback"
	"github.com/ichor-project/ichor/testsuite/devcloud/faults"
	"github.com/ichor-project/ichor/testsuite/devcloud/guest"
)

// startIAM serves an account whose pages have one item.
func startIAM(t *testing.T) (awsCLI, *account.Account) {
	t.Helper()
	clock := guest.NewClock(1000)
	settings := account.DefaultSettings()
	settings.PageLimit, settings.MissingPolicies = 1, []string{"ichor-none"}
	a := account.New(account.Options{Clock: clock, Addresses: loopback.New(249), Settings: &settings})
	cloud := standin.New(a, nil)
	t.Cleanup(cloud.Close)
	mux := http.NewServeMux()
	cloud.Register(mux, faults.New(clock, 0, nil))
	server := httptest.NewServer(mux)
	t.Cleanup(server.Close)
	env := map[string]string{
		"AWS_REGION": account.Region, "AWS_DEFAULT_REGION": account.Region, "AWS_ACCESS_KEY_ID": account.DefaultKey,
		"AWS_SECRET_ACCESS_KEY": account.DefaultSecret,
	}
	maps.Copy(env, cloud.Endpoints(server.URL))
	return newAWSCLI(t, env), a
}

// TestRoles attaches policies to the role of machines and detaches them, as the guide for AWS says. It needs no cluster.
func TestRoles(t *testing.T) {
	t.Parallel()
	cli, a := startIAM(t)
	const profile, own, managed = "ichor-nodes", "arn:aws:iam::123456789012:policy/ichor-own", "arn:aws:iam::aws:policy/service-role/AmazonEBSCSIDriverPolicy"
	role := cli.text(t, "iam", "get-instance-profile", "--instance-profile-name", profile, "--query", "InstanceProfile.Roles[0].RoleName")
	list := func(want ...string) {
		t.Helper()
		got := asks[[]string](t, cli, "iam", "list-attached-role-policies", "--role-name", role, "--query", "AttachedPolicies[].PolicyArn")
		if diff := cmp.Diff(append([]string{}, want...), got); diff != "" {
			t.Errorf("policies of %s (-want +got):\n%s", role, diff)
		}
	}
	list()
	for _, arn := range []string{own, managed, own} {
		cli.does(t, "iam", "attach-role-policy", "--role-name", role, "--policy-arn", arn)
	}
	list(own, managed)
	cli.does(t, "iam", "detach-role-policy", "--role-name", role, "--policy-arn", own)
	list(managed)
	cli.refused(t, "NoSuchEntity", "iam", "detach-role-policy", "--role-name", role, "--policy-arn", own)
	cli.refused(t, "NoSuchEntity", "iam", "attach-role-policy", "--role-name", role, "--policy-arn", "arn:aws:iam::123456789012:policy/ichor-none")
	cli.refused(t, "InvalidInput", "iam", "attach-role-policy", "--role-name", role, "--policy-arn", "ichor-own-without-arn")
	settings := a.Settings()
	settings.Denied = []string{"AttachRolePolicy"}
	a.SetSettings(settings)
	cli.refused(t, "AccessDenied", "iam", "attach-role-policy", "--role-name", role, "--policy-arn", own)
}

// TestCreatedRoles creates what gives a cluster its rights, and has the vendor's client read each kind of answer.
func TestCreatedRoles(t *testing.T) {
	t.Parallel()
	cli, _ := startIAM(t)
	const (
		name, second = "ichor-a-0123456789ab", "ichor-b-0123456789ab"
		own          = account.IAM + "policy/ichor-none"
		provider     = account.IAM + "oidc-provider/issuer.example"
		tag          = "Key=ichor/cluster,Value=u1"
		trust        = `{"Version": "2012-10-17", "Statement": {"Effect": "Allow", "Principal": {"Service": "ec2.amazonaws.com"}, "Action": "sts:AssumeRole"}}`
		rights       = `{"Version": "2012-10-17", "Statement": {"Effect": "Allow", "Action": "s3:GetObject", "Resource": "arn:aws:s3:::a/b+c d"}}`
	)
	cli.does(t, "iam", "create-policy", "--policy-name", "ichor-none", "--policy-document", rights)
	for _, n := range []string{name, second} {
		cli.does(t, "iam", "create-role", "--role-name", n, "--path", "/ichor/u1/", "--assume-role-policy-document", trust,
			"--permissions-boundary", own, "--tags", tag)
		cli.does(t, "iam", "put-role-policy", "--role-name", name, "--policy-name", n, "--policy-document", rights)
		cli.does(t, "iam", "create-instance-profile", "--instance-profile-name", n, "--path", "/ichor/u1/", "--tags", tag)
	}
	cli.does(t, "iam", "add-role-to-instance-profile", "--instance-profile-name", second, "--role-name", name)
	cli.does(t, "iam", "create-open-id-connect-provider", "--url", "https://issuer.example", "--client-id-list", "sts.amazonaws.com", "--tags", tag,
		"--thumbprint-list", strings.Repeat("a", 40))
	for _, test := range []struct {
		command, query string
		want           []string
	}{
		{"list-roles --path-prefix /ichor/u1/", "Roles[?!Tags && !PermissionsBoundary].RoleName", []string{name, second}},
		{
			"get-role --role-name " + name, "Role.[PermissionsBoundary.PermissionsBoundaryArn, Tags[0].Value, AssumeRolePolicyDocument.Statement.Action]",
			[]string{own, "u1", "sts:AssumeRole"},
		},
		{"list-role-policies --role-name " + name, "PolicyNames", []string{name, second}},
		{"get-role-policy --role-name " + name + " --policy-name " + second, "[PolicyDocument.Statement.Resource]", []string{"arn:aws:s3:::a/b+c d"}},
		{"list-instance-profiles --path-prefix /ichor/", "InstanceProfiles[].Roles[].Arn", []string{account.IAM + "role/ichor/u1/" + name}},
		{"get-policy --policy-arn " + own, "[Policy.DefaultVersionId]", []string{"v1"}},
		{"get-policy-version --version-id v1 --policy-arn " + own, "[PolicyVersion.Document.Statement.Action]", []string{"s3:GetObject"}},
		{
			"get-open-id-connect-provider --open-id-connect-provider-arn " + provider, "[Url, ClientIDList[0], Tags[0].Value]",
			[]string{"issuer.example", "sts.amazonaws.com", "u1"},
		},
	} {
		got := asks[[]string](t, cli, append(strings.Fields("iam "+test.command), "--query", test.query)...)
		if diff := cmp.Diff(test.want, got); diff != "" {
			t.Errorf("%s (-want +got):\n%s", test.command, diff)
		}
	}
	cli.refused(t, "EntityAlreadyExists", "iam", "create-open-id-connect-provider", "--url", "https://issuer.example",
		"--thumbprint-list", strings.Repeat("a", 40))
	cli.does(t, "iam", "delete-open-id-connect-provider", "--open-id-connect-provider-arn", provider)
	cli.refused(t, "NoSuchEntity", "iam", "get-open-id-connect-provider", "--open-id-connect-provider-arn", provider)
}
