package aws_test

import (
	"fmt"
	"testing"
	"testing/synctest"

	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/cloud/aws"
	"github.com/ichor-project/ichor/testsuite/advice"
)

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
