package activities_test

import (
	"context"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/ichor-project/ichor/activities/cloudact"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/fixture"
)

// partial is a cloud of which one list fails.
type partial struct {
	*fixture.Group
	cloud.Infrastructure
	cloud.Images
	fails string
}

func (p partial) Open(context.Context, cluster.Cloud) (cloud.Provider, string, error) {
	return p, p.Account, nil
}

func (p partial) list(what string) error {
	if p.fails != what {
		return nil
	}
	return fault.New(fault.Unavailable, "list "+what, "503")
}

func (p partial) ListMachines(context.Context, cloud.Owner) ([]cloud.Machine, error) {
	return nil, p.list("machines")
}

func (p partial) ListResources(context.Context, cloud.Owner) ([]cloud.Resource, error) {
	return nil, p.list("resources")
}

func (p partial) ListImages(context.Context, cloud.Owner) ([]cloud.Image, error) {
	return nil, p.list("images")
}

// An account is empty only when all its lists are.
func TestPartOfTheListsProvesNothing(t *testing.T) {
	for fails, want := range map[string]fault.Kind{"nothing": "", "machines": fault.Unavailable, "resources": fault.Unavailable, "images": fault.Unavailable} {
		t.Run(fails, func(t *testing.T) {
			s := &fixture.Group{Account: "A", Accounts: []string{"A"}}
			c := s.Cloud()
			c.Clouds = partial{Group: s, fails: fails}
			fixture.WantType(t, s.Run(t, func(ctx context.Context) error {
				_, err := c.ListOwned(ctx, cloudact.ListOwnedInput{Owner: cloud.Owner{Cluster: fixture.Ref}})
				return err
			}), want)
		})
	}
}

// A deletion that the activity has observed needs no further proof.
func TestDeletionThatWasSeenIsBelieved(t *testing.T) {
	s := &fixture.Group{Account: "B", Accounts: []string{"A"}, Machines: []cloud.Machine{fixture.Machine("a", "1", cloud.MachineRunning)}}
	err := s.Run(t, func(ctx context.Context) error {
		return s.Cloud().DeleteMachine(ctx, cloudact.DeleteMachineInput{Ref: s.Machines[0].Ref})
	})
	fixture.WantType(t, err, "")
}

func TestResolveCloudNotesTheAccount(t *testing.T) {
	resolve := func(s *fixture.Group) error {
		s.Offered = []cloud.Flavor{{Name: "a"}}
		return s.Run(t, func(ctx context.Context) error {
			_, err := s.Cloud().ResolveCloud(ctx,
				cloudact.ResolveCloudInput{Ref: fixture.Ref, Spec: cluster.Spec{ControlPlane: cluster.ControlPlane{Flavor: "a"}}})
			return err
		})
	}
	s := &fixture.Group{Account: "A"}
	for range 2 {
		fixture.WantType(t, resolve(s), "")
	}
	if diff := cmp.Diff([]string{"A"}, s.Accounts); diff != "" {
		t.Errorf("accounts (-want +got):\n%s", diff)
	}
	s.Account = "B"
	fixture.WantType(t, resolve(s), fault.Unauthorized, "another account", "ichor/cluster=u1")
	if diff := cmp.Diff([]string{"A"}, s.Accounts); diff != "" {
		t.Errorf("accounts (-want +got):\n%s", diff)
	}
}
