package peersaws

import (
	"maps"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/google/go-cmp/cmp"

	standin "github.com/ichor-project/ichor/testsuite/devcloud/aws"
	"github.com/ichor-project/ichor/testsuite/devcloud/aws/account"
	"github.com/ichor-project/ichor/testsuite/devcloud/aws/loopback"
	"github.com/ichor-project/ichor/testsuite/devcloud/faults"
	"github.com/ichor-project/ichor/testsuite/devcloud/guest"
)

// TestRoles attaches policies to the role of machines and detaches them, as the guide for AWS says. It needs no cluster.
func TestRoles(t *testing.T) {
	t.Parallel()
	clock := guest.NewClock(1000)
	settings := account.DefaultSettings()
	settings.PageLimit, settings.MissingPolicies = 1, []string{"ichor-none"}
	a := account.New(account.Options{Clock: clock, Addresses: loopback.New(249), Settings: &settings})
	cloud := standin.New(a, nil)
	defer cloud.Close()
	mux := http.NewServeMux()
	cloud.Register(mux, faults.New(clock, 0, nil))
	server := httptest.NewServer(mux)
	defer server.Close()
	env := map[string]string{
		"AWS_REGION": account.Region, "AWS_DEFAULT_REGION": account.Region, "AWS_ACCESS_KEY_ID": account.DefaultKey,
		"AWS_SECRET_ACCESS_KEY": account.DefaultSecret,
	}
	maps.Copy(env, cloud.Endpoints(server.URL))
	cli := newAWSCLI(t, env)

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
	settings.Denied = []string{"AttachRolePolicy"}
	a.SetSettings(settings)
	cli.refused(t, "AccessDenied", "iam", "attach-role-policy", "--role-name", role, "--policy-arn", own)
}
