package activities

import (
	"context"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/cluster"
	"github.com/ichor-project/ichor/internal/fault"
)

// TestAnotherAccountProvesNothing calls all activities that conclude from an account that a
// resource is absent, with the credential of the cluster, a renewed one, and that of another
// account, in which all resources seem to be gone.
func TestAnotherAccountProvesNothing(t *testing.T) {
	gone := cloud.MachineRef{Owner: testOwner, ID: "a", Cloud: "1"}
	known := []MemberFact{fact("a", "1", wasReady)}
	asks := map[string]func(context.Context, *groupFixture, string) error{
		"ListOwned": func(ctx context.Context, s *groupFixture, _ string) error {
			_, err := s.cloud().ListOwned(ctx, ListOwnedInput{Owner: cloud.Owner{Cluster: testRef}})
			return err
		},
		"DeleteMachine": func(ctx context.Context, s *groupFixture, account string) error {
			return s.cloud().DeleteMachine(ctx, DeleteMachineInput{Ref: gone, Account: account})
		},
		"DeleteMachines": func(ctx context.Context, s *groupFixture, account string) error {
			return s.cloud().DeleteMachines(ctx, DeleteMachinesInput{Machines: []cloud.MachineRef{gone}, Account: account})
		},
		"WaitDeleted": func(ctx context.Context, s *groupFixture, _ string) error {
			_, err := s.cloud().WaitDeleted(ctx, ListOwnedInput{Owner: cloud.Owner{Cluster: testRef}})
			return err
		},
		"InspectGroup": func(ctx context.Context, s *groupFixture, account string) error {
			_, err := watchOf(s).InspectGroup(ctx, InspectGroupInput{Owner: testOwner, Kube: KubeTarget{None: true}, Known: known, Account: account})
			return err
		},
		"WatchGroup": func(ctx context.Context, s *groupFixture, account string) error {
			out, err := watchOf(s).WatchGroup(ctx, WatchGroupInput{Owner: testOwner, Kube: KubeTarget{None: true}, Known: known, Account: account})
			unnamed := cloud.IsUnproven(s.account) && len(s.machines) == 0
			if (err != nil || unnamed) && len(out.Missing) > 0 {
				t.Errorf("a refused proof tells of %v", out.Missing)
			}
			return err
		},
	}
	rest := []cloud.Machine{machine("b", "2", cloud.MachineRunning)}
	for _, tc := range []struct {
		name     string
		s        groupFixture
		began    string // of an owner without a record
		want     fault.Kind
		accounts []string // of the record afterwards
		not      string   // an activity to which this does not apply
	}{
		{name: "the cluster's own", s: groupFixture{account: "A", accounts: []string{"A"}}, accounts: []string{"A"}},
		{name: "an old record", s: groupFixture{account: "B"}},
		{name: "another", s: groupFixture{account: "B", accounts: []string{"A"}}, want: fault.Unauthorized, accounts: []string{"A"}},
		{
			name: "one that the cloud does not name", s: groupFixture{account: cloud.UnprovenAccount("A"), accounts: []string{"A"}}, want: fault.Unavailable,
			accounts: []string{"A"}, not: "WatchGroup",
		},
		{name: "unnamed and new", s: groupFixture{account: cloud.UnprovenAccount("A")}, want: fault.Unavailable, not: "WatchGroup"},
		{
			name: "unnamed, with something of the cluster", s: groupFixture{account: cloud.UnprovenAccount("A"), accounts: []string{"A"}, machines: rest},
			accounts: []string{"A"},
		},
		{name: "a renewed credential", s: groupFixture{account: "B", accounts: []string{"A"}, machines: rest}, accounts: []string{"A", "B"}},
		{name: "of a stand-alone group", s: groupFixture{account: "A", unknown: true}, began: "A"},
		{name: "another of a stand-alone group", s: groupFixture{account: "B", unknown: true}, began: "A", want: fault.Unauthorized, not: "ListOwned"},
		{name: "renewed of a stand-alone group", s: groupFixture{account: "B", unknown: true, machines: rest}, began: "A"},
		{name: "a stand-alone group that does not know", s: groupFixture{account: "B", unknown: true}},
	} {
		for name, ask := range asks {
			if name == tc.not || name == "WaitDeleted" && tc.not == "ListOwned" {
				continue
			}
			t.Run(tc.name+" "+name, func(t *testing.T) {
				s := tc.s
				err := s.run(t, func(ctx context.Context) error { return ask(ctx, &s, tc.began) })
				wantType(t, err, tc.want)
				if diff := cmp.Diff(tc.accounts, s.accounts); diff != "" {
					t.Errorf("accounts of the record (-want +got):\n%s", diff)
				}
			})
		}
	}
}

// partial is a cloud of which one list fails.
type partial struct {
	*groupFixture
	cloud.Infrastructure
	cloud.Images
	fails string
}

func (p partial) Open(context.Context, cluster.Cloud) (cloud.Provider, string, error) {
	return p, p.account, nil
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
			s := &groupFixture{account: "A", accounts: []string{"A"}}
			c := s.cloud()
			c.Clouds = partial{groupFixture: s, fails: fails}
			wantType(t, s.run(t, func(ctx context.Context) error {
				_, err := c.ListOwned(ctx, ListOwnedInput{Owner: cloud.Owner{Cluster: testRef}})
				return err
			}), want)
		})
	}
}

// A deletion that the activity has observed needs no further proof.
func TestDeletionThatWasSeenIsBelieved(t *testing.T) {
	s := &groupFixture{account: "B", accounts: []string{"A"}, machines: []cloud.Machine{machine("a", "1", cloud.MachineRunning)}}
	err := s.run(t, func(ctx context.Context) error {
		return s.cloud().DeleteMachine(ctx, DeleteMachineInput{Ref: s.machines[0].Ref})
	})
	wantType(t, err, "")
}

func TestResolveCloudNotesTheAccount(t *testing.T) {
	resolve := func(s *groupFixture) error {
		s.flavors = []cloud.Flavor{{Name: "a"}}
		return s.run(t, func(ctx context.Context) error {
			_, err := s.cloud().ResolveCloud(ctx, ResolveCloudInput{Ref: testRef, Spec: cluster.Spec{ControlPlane: cluster.ControlPlane{Flavor: "a"}}})
			return err
		})
	}
	s := &groupFixture{account: "A"}
	for range 2 {
		wantType(t, resolve(s), "")
	}
	if diff := cmp.Diff([]string{"A"}, s.accounts); diff != "" {
		t.Errorf("accounts (-want +got):\n%s", diff)
	}
	s.account = "B"
	wantType(t, resolve(s), fault.Unauthorized, "another account", "ichor/cluster=u1")
	if diff := cmp.Diff([]string{"A"}, s.accounts); diff != "" {
		t.Errorf("accounts (-want +got):\n%s", diff)
	}
}
