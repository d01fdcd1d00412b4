package cloudact_test

import (
	"context"
	"testing"

	"github.com/ichor-project/ichor/activities/cloudact"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/fixture"
)

// A config contains secrets, so only machines with the record's groups, account and images get one.
func TestConfigsOfTheRecordOnly(t *testing.T) {
	for name, tc := range map[string]struct {
		change func(*cloudact.EnsureMachineInput)
		want   fault.Kind
	}{
		"as recorded": {func(*cloudact.EnsureMachineInput) {}, ""},
		"an image of the group": {func(in *cloudact.EnsureMachineInput) {
			in.Machine.Owner.Group, in.Machine.ImageID = "own", "image-own"
		}, ""},
		"a former image":            {func(in *cloudact.EnsureMachineInput) { in.Machine.ImageID = "image-former" }, ""},
		"another group's image":     {func(in *cloudact.EnsureMachineInput) { in.Machine.ImageID = "image-own" }, fault.Unsafe},
		"an image marked by others": {func(in *cloudact.EnsureMachineInput) { in.Machine.ImageID = "image-strange" }, fault.Unsafe},
		"an unknown image":          {func(in *cloudact.EnsureMachineInput) { in.Machine.ImageID = "image-x" }, fault.Unsafe},
		"another cloud":             {func(in *cloudact.EnsureMachineInput) { in.Cloud.Provider = "other" }, fault.Unsafe},
		"another account":           {func(in *cloudact.EnsureMachineInput) { in.Cloud.Credentials = "env:MINE" }, fault.Unsafe},
		"an unknown group":          {func(in *cloudact.EnsureMachineInput) { in.Machine.Owner.Group = "mine" }, fault.Unsafe},
		"the role of a control plane": {func(in *cloudact.EnsureMachineInput) {
			in.Machine.Role = cluster.RoleControlPlane
		}, fault.Unsafe},
		"another cluster of the name": {func(in *cloudact.EnsureMachineInput) { in.Machine.Owner.Cluster.UID = "u0" }, fault.Conflict},
	} {
		t.Run(name, func(t *testing.T) {
			s := &fixture.Group{}
			c := s.Cloud()
			c.Clouds = fixture.ImageFixture{Group: s, Held: []cloud.Image{{ID: "image-former", Name: "former-z1"}, {ID: "image-strange", Name: "strange-z1"}}}
			in := cloudact.EnsureMachineInput{Cloud: fixture.Cloud, Create: true, Machine: cloud.MachineSpec{
				ID: "a", Name: "demo-worker-a", Owner: fixture.Owner, Role: cluster.RoleWorker, ImageID: "image-now",
			}}
			tc.change(&in)
			err := s.Run(t, func(ctx context.Context) error {
				_, err := c.EnsureMachine(ctx, in)
				return err
			})
			fixture.WantType(t, err, tc.want)
			if refused := tc.want != ""; refused != (len(s.Created) == 0) || refused != (len(s.Rendered) == 0) {
				t.Errorf("%d machines, %d configs", len(s.Created), len(s.Rendered))
			}
			if len(s.Created) > 0 && s.Created[0].Standalone {
				t.Error("the machine is not admitted to its cluster's endpoint")
			}
		})
	}
}

// A group gets new credentials after they were recorded. Until then the former ones of the same account serve.
func TestFormerCredentialsServe(t *testing.T) {
	for account, want := range map[string]fault.Kind{"the cluster's": "", "another": fault.Unsafe} {
		s := &fixture.Group{Account: account, Accounts: []string{"the cluster's"}}
		c := s.Cloud()
		c.Clouds = fixture.ImageFixture{Group: s}
		in := cloudact.EnsureMachineInput{Cloud: fixture.Cloud, Create: true, Machine: cloud.MachineSpec{
			ID: "a", Name: "demo-worker-a", Owner: fixture.Owner, Role: cluster.RoleWorker, ImageID: "image-now",
		}}
		in.Cloud.Credentials = "env:FORMER"
		fixture.WantType(t, s.Run(t, func(ctx context.Context) error {
			_, err := c.EnsureMachine(ctx, in)
			return err
		}), want)
	}
}
