package cloudact_test

import (
	"context"
	"net/http"
	"slices"
	"strings"
	"testing"

	"go.temporal.io/sdk/testsuite"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/activities/cloudact"
	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/fixture"
)

// withRoles is an account whose machines have a role, unless reading it fails.
type withRoles struct {
	*askable
	cloud.Roles
	rolesErr, flavorsErr error
}

func (a withRoles) Open(context.Context, cluster.Cloud) (cloud.Provider, string, error) {
	return a, "acc0", nil
}

func (a withRoles) MachineRoles(context.Context) ([]string, error) { return nil, a.rolesErr }

func (a withRoles) Flavors(context.Context) ([]cloud.Flavor, error) {
	return fixture.MixedFlavors, a.flavorsErr
}

// inPhase is a store with one cluster, or with none if the phase is empty.
type inPhase struct {
	activities.Store
	phase         cluster.Phase
	controlPlanes int
}

func (s inPhase) Record(context.Context, string) (cluster.Record, int64, error) {
	if s.phase == "" {
		return cluster.Record{}, 0, fault.New(fault.NotFound, "read the record", "there is none")
	}
	rec := cluster.Record{Ref: cluster.Ref{Name: "demo"}, Phase: s.phase, Accounts: []string{"acc0"}, Pinned: cluster.Pinned{TalosVersion: "v1.13.5"}}
	rec.ControlPlanes = slices.Grow(rec.ControlPlanes, s.controlPlanes)[:s.controlPlanes]
	return rec, 1, nil
}

func TestMachinesWithoutARole(t *testing.T) {
	none := fault.New(fault.Invalid, "read the role of machines", "machines have no role")
	for name, tc := range map[string]struct {
		rolesErr        error
		ownController   bool
		phase           cluster.Phase
		controlPlanes   int
		lacks, warnings int
	}{
		"a new cluster":          {rolesErr: none, lacks: 1},
		"a name that is reused":  {rolesErr: none, phase: cluster.PhaseDeleted, lacks: 1},
		"a ready cluster":        {rolesErr: none, phase: cluster.PhaseReady, warnings: 1},
		"a recovery":             {rolesErr: none, phase: cluster.PhaseCreating, lacks: 1},
		"failed before machines": {rolesErr: none, phase: cluster.PhaseFailed, lacks: 1},
		"failed with machines":   {rolesErr: none, phase: cluster.PhaseFailed, controlPlanes: 1, warnings: 1},
		"a proxy's redirect":     {rolesErr: &fault.Error{Kind: fault.Invalid, HTTPStatus: http.StatusFound}},
		"another controller":     {rolesErr: none, ownController: true},
		"a role":                 {},
		"no permission to check": {rolesErr: fault.New(fault.Unauthorized, "read", "denied")},
		"no answer":              {rolesErr: fault.New(fault.Unavailable, "read", "silence")},
	} {
		t.Run(name, func(t *testing.T) {
			spec := fixture.MixedSpec()
			spec.ControlPlane.Replicas, spec.Cloud.Provider = 1, "x"
			if !tc.ownController {
				spec.Manifests = []cluster.Manifest{{Name: cluster.ControllerManifest, BuiltinFor: "v1.36"}}
			}
			a := withRoles{askable: &askable{}, rolesErr: tc.rolesErr}
			c := &cloudact.Cloud{Clouds: a, Factory: fixture.NamingFactory{}, Store: inPhase{phase: tc.phase, controlPlanes: tc.controlPlanes}}
			got, err := cloudact.Lacks(c, t.Context(), wire.CheckAccountInput{Name: "demo", Spec: spec})
			if err != nil || len(got.Lacks) != tc.lacks || len(got.Warnings) != tc.warnings {
				t.Errorf("the check: %+v, %v", got, err)
			}
			// A recovery, and a creation from Git, by a custom resource or through Temporal, have no check before them.
			env := new(testsuite.WorkflowTestSuite).NewTestActivityEnvironment()
			env.RegisterActivity(c.ResolveCloud)
			_, err = env.ExecuteActivity(c.ResolveCloud, cloudact.ResolveCloudInput{Ref: cluster.Ref{Name: "demo"}, Spec: spec})
			if (err != nil) != (tc.lacks > 0) || err != nil && !strings.Contains(err.Error(), "ICHOR_AWS_INSTANCE_PROFILE=NAME") {
				t.Errorf("the creation: %v", err)
			}
		})
	}
}

func TestUncertainProblemsAreWarnings(t *testing.T) {
	spec := fixture.MixedSpec()
	spec.ControlPlane.Replicas, spec.Cloud.Provider = 1, "x"
	a := &askable{
		Offered: fixture.MixedFlavors, Lacks: []cloud.AccountProblem{{Problem: "a dry run is refused", Uncertain: true}},
	}
	got, err := cloudact.Lacks(&cloudact.Cloud{Clouds: a, Factory: fixture.NamingFactory{}}, t.Context(), wire.CheckAccountInput{Spec: spec})
	if err != nil || len(got.Lacks) != 0 || len(got.Warnings) != 1 {
		t.Errorf("%+v, %v", got, err)
	}
}

func TestCheckAccountDoesNotWaitForCredentials(t *testing.T) {
	for reason, want := range map[fault.Reason]fault.Kind{fault.NoCredentials: fault.Unauthorized, "": fault.Unavailable} {
		a := withRoles{askable: &askable{}, flavorsErr: &fault.Error{Kind: fault.Unavailable, Reason: reason}}
		in := wire.CheckAccountInput{Spec: cluster.Spec{Cloud: cluster.Cloud{Provider: "x"}}}
		if _, err := cloudact.Lacks(&cloudact.Cloud{Clouds: a}, t.Context(), in); fault.KindOf(err) != want {
			t.Errorf("with the reason %q: %s, want %s", reason, fault.KindOf(err), want)
		}
	}
}
