package cloudact_test

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"

	"github.com/ichor-project/ichor/activities/cloudact"
	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/internal/secrets"
	"github.com/ichor-project/ichor/testsuite/advice"
	"github.com/ichor-project/ichor/testsuite/fixture"
)

func TestCheckAccountNamesEverythingAtOnce(t *testing.T) {
	spec := fixture.MixedSpec()
	spec.ControlPlane.Replicas, spec.Cloud.Provider = 3, "x"
	spec.Secrets = []cluster.KubeSecret{{From: "env:TOKEN"}}
	quota := cloud.AccountProblem{Field: "spec.nodeGroups[0]", Problem: "5 servers are left, 9 are needed", Remedy: "ask for more"}
	a := &askable{Offered: fixture.MixedFlavors, Lacks: []cloud.AccountProblem{quota}}
	c := &cloudact.Cloud{Clouds: a, Secrets: a, Factory: fixture.NamingFactory{Refuses: "nvidia"}}
	got, err := cloudact.Lacks(c, t.Context(), wire.CheckAccountInput{Name: "demo", Spec: spec})
	if err != nil {
		t.Fatal(err)
	}
	var fields []string
	for _, l := range got.Lacks {
		fields = append(fields, l.Field)
	}
	if diff := cmp.Diff([]string{"spec.nodeGroups[0]", "spec.talos", "spec.secrets[0].from"}, fields); diff != "" {
		t.Errorf("missing (-want +got):\n%s\n%+v", diff, got.Lacks)
	}
	if len(a.Asked) != 1 || len(a.Asked[0].Machines) != 1+len(spec.NodeGroups) {
		t.Errorf("the account was asked %+v", a.Asked)
	}
	for _, m := range a.Asked[0].Machines {
		if len(m.Zones) == 0 || m.Flavor == "" || m.Max < m.Now {
			t.Errorf("the account is asked for %+v", m)
		}
	}
}

// Certificates get their dates from the worker's clock, so a wrong one is reported before anything
// is created.
func TestCheckAccountTellsAWrongClock(t *testing.T) {
	for ahead, want := range map[time.Duration]string{
		0: "",
		20 * time.Minute: "the clock of ichor-worker's machine is 20m0s ahead of the cloud's, so machines and clusters will refuse the certificates " +
			"that it issues",
		-2 * time.Hour: "the clock of ichor-worker's machine is 2h0m0s behind the cloud's, " +
			"so machines and clusters will refuse the certificates that it issues",
	} {
		a := &askable{Offered: fixture.MixedFlavors, Skew: ahead}
		got, err := cloudact.Lacks(&cloudact.Cloud{Clouds: a}, t.Context(),
			wire.CheckAccountInput{Name: "demo", Spec: cluster.Spec{Cloud: cluster.Cloud{Provider: "x"}}})
		if err != nil {
			t.Fatal(err)
		}
		text := ""
		for _, l := range got.Lacks {
			text += l.Problem
		}
		if text != want {
			t.Errorf("%s Skew: %q, want %q", ahead, text, want)
		}
	}
}

// An unknown flavor is reported with its field in the spec, without a check of its quota.
func TestCheckAccountOfUnknownSizes(t *testing.T) {
	a := &askable{Offered: fixture.MixedFlavors[:1]}
	c := &cloudact.Cloud{Clouds: a, Secrets: a, Factory: fixture.NamingFactory{}}
	spec := fixture.MixedSpec()
	spec.ControlPlane.Replicas, spec.Cloud.Provider = 3, "x"
	got, err := cloudact.Lacks(c, t.Context(), wire.CheckAccountInput{Name: "demo", Spec: spec})
	if err != nil || len(got.Lacks) == 0 || len(a.Asked) != 0 {
		t.Fatalf("%+v, %v, asked %d times", got, err, len(a.Asked))
	}
}

func TestCheckAccountWithoutMachines(t *testing.T) {
	refused := fault.New(fault.Unauthorized, "open the account", "no")
	for name, tc := range map[string]struct {
		spec   cluster.Spec
		closed error
		want   wire.CheckAccountResult
		kind   fault.Kind
	}{
		"only the time":        {closed: refused},
		"accepted credentials": {spec: cluster.Spec{Cloud: cluster.Cloud{Provider: "x"}}, want: wire.CheckAccountResult{Account: "acc0"}},
		"refused credentials":  {spec: cluster.Spec{Cloud: cluster.Cloud{Provider: "x"}}, closed: refused, kind: fault.Unauthorized},
	} {
		t.Run(name, func(t *testing.T) {
			c := &cloudact.Cloud{Clouds: &askable{Closed: tc.closed}}
			got, err := cloudact.Lacks(c, t.Context(), wire.CheckAccountInput{Name: "demo", Spec: tc.spec})
			if (err != nil) != (tc.kind != "") || err != nil && fault.KindOf(err) != tc.kind {
				t.Fatalf("error %v, want kind %q", err, tc.kind)
			}
			if got.At.IsZero() {
				t.Error("the worker does not tell its time")
			}
			if diff := cmp.Diff(tc.want, got, cmpopts.IgnoreFields(wire.CheckAccountResult{}, "At")); diff != "" {
				t.Error(diff)
			}
		})
	}
}

func TestSynchronisedClockIsAccepted(t *testing.T) {
	a := &askable{Offered: fixture.MixedFlavors, Skew: time.Hour}
	advice.Follow(t, advice.Person{
		Sees: func() string {
			in := wire.CheckAccountInput{Name: "demo", Spec: cluster.Spec{Cloud: cluster.Cloud{Provider: "x"}}}
			return fmt.Sprint(cloudact.Lacks(&cloudact.Cloud{Clouds: a}, t.Context(), in))
		},
		Types: func([]string) string { // a test must not set the clock of its host
			a.Skew = 0
			return ""
		},
	}, "ahead of the cloud's", remedy.SyncClock())
}

// surveying is a cloud whose regions differ between accounts.
type surveying struct {
	*askable
	offer cloud.Offer
	err   error
}

func (p surveying) Open(context.Context, cluster.Cloud) (cloud.Provider, string, error) {
	return p, "", nil
}

func (p surveying) Survey(context.Context) (cloud.Offer, error) { return p.offer, p.err }

func (surveying) Rules(context.Context) (plan.VersionRules, error) { return plan.VersionRules{}, nil }

func TestOfferHasTheSurvey(t *testing.T) {
	open, selected := cloud.Offer{Regions: []string{"one", "two"}}, cloud.Offer{Regions: []string{"one", "two"}, Region: "two", Zones: []string{"nova"}}
	for name, tc := range map[string]struct {
		cloud surveying
		want  *wire.Offer
		kind  fault.Kind
	}{
		"a region":       {cloud: surveying{offer: selected}, want: &wire.Offer{Survey: &selected, Flavors: fixture.MixedFlavors}},
		"none selected":  {cloud: surveying{offer: open}, want: &wire.Offer{Survey: &open}},
		"no credentials": {cloud: surveying{err: &fault.Error{Kind: fault.Unavailable, Reason: fault.NoCredentials}}, kind: fault.Unauthorized},
	} {
		t.Run(name, func(t *testing.T) {
			tc.cloud.askable = &askable{Offered: fixture.MixedFlavors}
			in := wire.CheckAccountInput{Spec: cluster.Spec{Cloud: cluster.Cloud{Provider: "x"}}, Offer: true}
			got, err := cloudact.Lacks(&cloudact.Cloud{Clouds: tc.cloud, Releases: tc.cloud}, t.Context(), in)
			if diff := cmp.Diff(tc.want, got.Offer); diff != "" || fault.KindOf(err) != tc.kind {
				t.Errorf("error %v, offer (-want +got):\n%s", err, diff)
			}
		})
	}
}

var workers = cloud.Owner{Cluster: fixture.Ref, Group: "worker"}

// askable is an account with canned answers to a check.
type askable struct {
	cloud.Provider
	Offered []cloud.Flavor
	Lacks   []cloud.AccountProblem
	Asked   []cloud.Needs
	Closed  error
	Skew    time.Duration
}

func (a *askable) Open(context.Context, cluster.Cloud) (cloud.Provider, string, error) {
	return a, "acc0", a.Closed
}
func (a *askable) Capabilities() cloud.Capabilities                { return cloud.Capabilities{} }
func (a *askable) Flavors(context.Context) ([]cloud.Flavor, error) { return a.Offered, nil }
func (a *askable) Ahead() time.Duration                            { return a.Skew }

func (a *askable) CheckAccount(_ context.Context, n cloud.Needs) ([]cloud.AccountProblem, error) {
	a.Asked = append(a.Asked, n)
	return a.Lacks, nil
}

func (a *askable) Resolve(context.Context, secrets.Ref) (secrets.Value, error) {
	return secrets.Value{}, fault.New(fault.NotFound, "resolve", "nothing there")
}
