package aws_test

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/cloud/aws"
	"github.com/ichor-project/ichor/internal/cloud/cloudtest"
	"github.com/ichor-project/ichor/testsuite/advice"
	"github.com/ichor-project/ichor/testsuite/devcloud/aws/account"
	"github.com/ichor-project/ichor/testsuite/devcloud/faults"
)

const (
	ownPolicy     = "ichor-load-balancer-controller"
	managedPolicy = "service-role/AmazonEBSCSIDriverPolicy"
)

// Policies can be attached and detached twice. Control planes may have another role than workers.
func TestRoles(t *testing.T) { synctest.Test(t, testRoles) }

func testRoles(t *testing.T) {
	c := startCloud(t)
	s := c.account.Settings()
	s.PageLimit = 1
	c.account.SetSettings(s)
	p := c.open(t, func(o *aws.Options) {
		o.InstanceProfile, o.ControlPlaneInstanceProfile = "arn:aws:iam::"+account.AccountID+":instance-profile/ichor-nodes", "ichor-planes"
	})
	roles, err := p.MachineRoles(t.Context())
	if want := []string{"arn:aws:iam::123456789012:role/ichor-nodes", "arn:aws:iam::123456789012:role/ichor-planes"}; err != nil || !slices.Equal(roles, want) {
		t.Fatalf("roles %v, %v, want %v", roles, err, want)
	}
	both := []string{managedPolicy, ownPolicy}
	each := func(f func(context.Context, string, string) error) {
		t.Helper()
		for _, policy := range slices.Concat(both, both) {
			if err := f(t.Context(), roles[0], policy); err != nil {
				t.Error(err)
			}
		}
	}
	check := func(want bool, arns ...string) {
		t.Helper()
		for _, policy := range both {
			if has, err := p.HasPolicy(t.Context(), roles[0], policy); has != want || err != nil {
				t.Errorf("%s is attached: %v, %v", policy, has, err)
			}
		}
		if got := c.front.Roles().Attached("ichor-nodes"); !slices.Equal(got, arns) {
			t.Errorf("the role has %v, want %v", got, arns)
		}
	}
	each(p.AttachPolicy)
	check(true, "arn:aws:iam::aws:policy/service-role/AmazonEBSCSIDriverPolicy", "arn:aws:iam::123456789012:policy/ichor-load-balancer-controller")
	each(p.DetachPolicy)
	check(false)
	if roles, err := c.open(t).MachineRoles(t.Context()); !fault.Is(err, fault.Invalid) {
		t.Errorf("machines without a profile have the roles %v, %v", roles, err)
	}
}

// An error says what a person has to do.
func TestRolesRefused(t *testing.T) {
	attaching := func(effect, code string, status int) faults.Fault {
		return faults.Fault{Route: "POST /aws/iam/AttachRolePolicy", Effect: effect, Code: code, Status: status}
	}
	for name, tc := range map[string]struct {
		settings func(*account.Settings)
		fault    faults.Fault
		attach   bool // otherwise detach
		kind     fault.Kind
		want     string
	}{
		"no right to read": {
			settings: func(s *account.Settings) { s.Denied = []string{"GetInstanceProfile"} }, attach: true, kind: fault.Unauthorized,
			want: "lack the permission iam:GetInstanceProfile; update the policy of their user or role from docs/reference/aws-iam-policy.json",
		},
		"no right to list": {
			settings: func(s *account.Settings) { s.Denied = []string{"ListAttachedRolePolicies"} }, attach: true, kind: fault.Unauthorized,
			want: "lack the permission iam:ListAttachedRolePolicies; update",
		},
		"no right to attach": {
			settings: func(s *account.Settings) { s.Denied = []string{"AttachRolePolicy"} }, attach: true, kind: fault.Unauthorized,
			want: "lack the permission iam:AttachRolePolicy; update",
		},
		"no right to detach": {
			settings: func(s *account.Settings) { s.Denied = []string{"DetachRolePolicy"} }, kind: fault.Unauthorized,
			want: "aws iam detach-role-policy --role-name ichor-nodes --policy-arn arn:aws:iam::123456789012:policy/ichor-load-balancer-controller",
		},
		"no policy": {
			settings: func(s *account.Settings) { s.MissingPolicies = []string{ownPolicy} }, attach: true, kind: fault.Invalid,
			want: "policy ichor-load-balancer-controller to role ichor-nodes: the account has no such policy; create it",
		},
		"no profile": {
			settings: func(s *account.Settings) { s.MissingProfiles = []string{"ichor-nodes"} }, attach: true, kind: fault.Invalid,
			want: "ICHOR_AWS_INSTANCE_PROFILE",
		},
		"throttled": {
			fault: attaching(faults.JSON429, "", 0), attach: true, kind: fault.RateLimited, want: "Rate exceeded",
		},
		"no known outcome": {
			fault: attaching(faults.CommitThenDrop, "", 0), attach: true, kind: fault.NotYet, want: "attach the policy",
		},
		"too many": {
			fault: attaching(faults.Status, "LimitExceeded", http.StatusConflict), attach: true, kind: fault.Quota, want: "LimitExceeded",
		},
	} {
		cloudtest.Simulate(t, name, func(t *testing.T) {
			c := startCloud(t)
			if tc.settings != nil {
				s := c.account.Settings()
				tc.settings(&s)
				c.account.SetSettings(s)
			} else if _, err := c.Injector.Add(tc.fault); err != nil {
				t.Fatal(err)
			}
			p := c.open(t, func(o *aws.Options) { o.InstanceProfile = "ichor-nodes" })
			const role = "arn:aws:iam::123456789012:role/ichor-nodes"
			_, err := p.MachineRoles(t.Context())
			switch {
			case err != nil:
			case tc.attach:
				if _, err = p.HasPolicy(t.Context(), role, ownPolicy); err == nil {
					err = p.AttachPolicy(t.Context(), role, ownPolicy)
				}
			default:
				err = p.DetachPolicy(t.Context(), role, ownPolicy)
			}
			if !fault.Is(err, tc.kind) || !strings.Contains(err.Error(), tc.want) {
				t.Errorf("%v (%s), want %s, %q", err, fault.KindOf(err), tc.kind, tc.want)
			}
		})
	}
}

// The policy reads a profile of any name. It has to be extended for a role that is not named ichor-*.
func TestProfileAndRoleOfOtherNames(t *testing.T) { synctest.Test(t, testProfileAndRoleOfOtherNames) }

func testProfileAndRoleOfOtherNames(t *testing.T) {
	c := startCloud(t)
	p := c.open(t, func(o *aws.Options) { o.InstanceProfile = "k8s-nodes" })
	roles, err := p.MachineRoles(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	for _, sees := range []func() string{
		func() string { return fmt.Sprint(p.HasPolicy(t.Context(), roles[0], managedPolicy)) },
		func() string { return fmt.Sprint(p.AttachPolicy(t.Context(), roles[0], managedPolicy)) },
	} {
		c.editPolicy(t)
		advice.Follow(t, advice.Person{Sees: sees, Types: func([]string) string {
			c.editPolicy(t, `role/ichor-*"`, `role/ichor-*", "`+roles[0]+`"`)
			return ""
		}}, "lack the permission", remedy.AllowRole(roles[0]))
	}
}
