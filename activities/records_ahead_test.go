package activities_test

import (
	"strings"
	"testing"
	"time"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/activities/talosact"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/fixture"
)

var newerAPIServer = cluster.Components{APIServer: "v1.36.2"}

// The record forgets a version only if no config with it can have arrived.
func TestRefusedConfigIsNotAhead(t *testing.T) {
	for name, tc := range map[string]struct {
		earlier, runs bool
		first         fault.Kind
		stays, since  bool
	}{
		"refused":                        {first: fault.Invalid},
		"refused after a lost answer":    {first: fault.Ambiguous, stays: true, since: true},
		"refused after an attempt":       {first: fault.Invalid, earlier: true, stays: true, since: true},
		"refused by a node that runs it": {first: fault.Invalid, runs: true, stays: true},
	} {
		t.Run(name, func(t *testing.T) {
			s := fixture.New()
			if tc.earlier {
				activities.AddPlannedAhead(&s.Rec, newerAPIServer, time.Unix(1, 0))
			}
			if tc.runs {
				s.Nodes[fixture.Planes[0].Node.Address].Facts.APIServer = "registry.k8s.io/kube-apiserver:v1.36.2"
			}
			next := tc.first
			s.Hook = func(method, _ string, _ bool) error {
				if !strings.HasPrefix(method, "apply") {
					return nil
				}
				err := fault.New(next, "apply", "no")
				next = fault.Invalid
				return err
			}
			_, err := fixture.Act(t, s.Activities().ApplyMachineConfig,
				talosact.ApplyConfigInput{NodeWorkInput: fixture.WorkOn(fixture.Planes[0]), Components: newerAPIServer})
			fixture.WantType(t, err, fault.Invalid)
			if (s.Rec.VersionsAhead == newerAPIServer) != tc.stays || s.Rec.AheadSince.IsZero() == tc.since {
				t.Errorf("%+v since %v", s.Rec.VersionsAhead, s.Rec.AheadSince)
			}
		})
	}
}

func TestOlderDataDropsAhead(t *testing.T) {
	since := time.Date(2026, 1, 1, 12, 0, 0, 0, time.UTC)
	for name, tc := range map[string]struct {
		since, taken time.Time
		stays        bool
	}{
		"older":             {since: since, taken: since.Add(-time.Second)},
		"newer":             {since: since, taken: since.Add(time.Second), stays: true},
		"of an unknown age": {since: since, stays: true},
		"set by hand":       {taken: since, stays: true},
	} {
		restored, recovered := fixture.New(), fixture.New()
		restored.Rec.VersionsAhead, restored.Rec.AheadSince = newerAPIServer, tc.since
		recovered.Rec.VersionsAhead, recovered.Rec.AheadSince = newerAPIServer, tc.since
		_, err := fixture.Act(t, restored.Activities().UpdateRecord, activities.RecordChange{Ref: fixture.Ref, Restored: tc.taken})
		fixture.WantType(t, err, "")
		_, err = fixture.Act(t, recovered.Activities().ReopenRecord,
			activities.ReopenRecordInput{Ref: fixture.Ref, Recovery: cluster.Recovery{ID: "run"}, TakenBy: tc.taken})
		fixture.WantType(t, err, "")
		if (restored.Rec.VersionsAhead == newerAPIServer) != tc.stays || recovered.Rec.VersionsAhead != restored.Rec.VersionsAhead {
			t.Errorf("%s: %+v after a restore, %+v after a recovery", name, restored.Rec.VersionsAhead, recovered.Rec.VersionsAhead)
		}
	}
}
