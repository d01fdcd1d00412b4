package ops

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/ichor-project/ichor/internal/cluster"
	"github.com/ichor-project/ichor/internal/fault"
	"github.com/ichor-project/ichor/internal/gitops"
	"github.com/ichor-project/ichor/internal/installation"
	"github.com/ichor-project/ichor/internal/phrase"
	"github.com/ichor-project/ichor/workflows/api"
)

// largeFleet has 200 clusters. The first wave is done, the second is under way, and the third waits.
func largeFleet() SourceView {
	soak := func(d time.Duration) *cluster.Duration { return new(cluster.Duration(d)) }
	v := SourceView{Source: gitops.GitSource{Name: "fleet", UID: "u", Waves: "waves.yaml"}}
	v.Status.Commit = gitops.GitCommit{ID: "0123456789abcdef", Subject: "Upgrade Talos"}
	v.Status.Fleet = gitops.Fleet{File: "waves.yaml", Since: t0.Add(-3 * time.Hour), Waves: gitops.Waves{Waves: []gitops.Wave{
		{Name: "test", Labels: map[string]string{"env": "test"}, Soak: soak(time.Hour), MaxParallel: "1"},
		{Name: "staging", Labels: map[string]string{"env": "staging"}, Soak: soak(24 * time.Hour), MaxParallel: "2"},
		{Name: "prod", Soak: soak(30 * time.Minute), MaxParallel: "10%", Approve: true},
	}}}
	add := func(wave string, n int, state gitops.FollowState, message string, turn gitops.Turn) {
		turn.Since = v.Status.Fleet.Since
		for range n {
			name := fmt.Sprintf("%s-%03d", wave, len(v.Status.Clusters))
			v.Status.Clusters = append(v.Status.Clusters, gitops.FollowedCluster{
				Name: name, File: name + ".yaml", Labels: map[string]string{"env": wave}, Wave: wave, Digest: "of " + name,
				State: state, Message: message, Turn: turn,
			})
		}
	}
	holds, fails := gitops.TurnCheck{At: t0, Result: gitops.CheckHolds}, gitops.TurnCheck{At: t0, Result: gitops.CheckFails, Detail: "gate errors: 0.2"}
	add("test", 2, gitops.FollowApplied, "1 node was upgraded", gitops.Turn{Soaked: *soak(time.Hour), Check: holds})
	add("staging", 2, gitops.FollowApplied, "", gitops.Turn{Soaked: *soak(90 * time.Minute), Check: holds})
	add("staging", 1, gitops.FollowApplied, "", gitops.Turn{Check: fails})
	add("staging", 1, gitops.FollowApplying, "", gitops.Turn{Busy: true})
	add("staging", 1, gitops.FollowHeld, "gate errors: 0.2", gitops.Turn{Reason: gitops.HoldGates, Check: fails})
	add("staging", 1, gitops.FollowHeld, "its window is closed", gitops.Turn{Reason: gitops.HoldWindow})
	add("staging", 1, gitops.FollowHeld, "it is skipped", gitops.Turn{Reason: gitops.HoldSkipped, Skipped: true})
	add("staging", 4, gitops.FollowHeld, "its wave has no room", gitops.Turn{Reason: gitops.HoldRoom})
	for i := range 7 {
		add("staging", 1, gitops.FollowInvalid, fmt.Sprintf("spec.talos (line %d):\n\x1b[31mis wrong", i+1), gitops.Turn{})
	}
	add("prod", 180, gitops.FollowHeld, "an earlier wave has not soaked", gitops.Turn{Reason: gitops.HoldOrder})
	return v
}

func halted(v SourceView, by string, clusters ...string) SourceView {
	v.Status.Fleet.Halt = gitops.Halt{Since: t0, Reason: "errors", By: by, Clusters: clusters}
	return v
}

func TestAFleetAsJSON(t *testing.T) {
	utc(t)
	v := halted(largeFleet(), "", "staging-004")
	v.Status.Clusters = v.Status.Clusters[4:7:7]
	body, err := json.MarshalIndent(v.Fleet(t0), "", "  ")
	if err != nil {
		t.Fatal(err)
	}
	golden(t, "fleet-json.golden", string(body)+"\n")
}

func TestOrdersThatDoNotFitAreRefused(t *testing.T) {
	v, failed, paused, idle := largeFleet().Fleet(t0), largeFleet(), largeFleet(), largeFleet()
	failed.Status.Clusters[0].State, paused.Schedule.Paused = gitops.FollowFailed, true
	idle.Status.Clusters = []gitops.FollowedCluster{{Name: "shop", State: gitops.FollowApplied}}
	refusal := func(_ fleetOrder, err error) error { return err }
	for want, tc := range map[string]struct {
		err  error
		code int
	}{
		"it is not halted; ichor fleet show fleet says": {refusal(resumeOrder(v)), ExitConflict},
		"to retry test-000: ichor source resume fleet":  {refusal(resumeOrder(failed.Fleet(t0))), ExitConflict},
		"no such wave; did you mean prod?":              {refusal(approveOrder(v, "prd", "")), ExitNotFound},
		"no such wave; it has test, staging, prod":      {refusal(approveOrder(v, "everything", "")), ExitNotFound},
		"has not read a valid file of waves":            {refusal(approveOrder(SourceView{}.Fleet(t0), "prod", "")), ExitNotFound},
		"none of its clusters waits for an approval":    {refusal(approveOrder(v, "staging", "")), ExitConflict},
		"have changed since they were shown":            {refusal(approveOrder(v, "prod", "000000000000")), ExitConflict},
		`no cluster "tset-000"; did you mean test-000?`: {refusal(skipOrder(v, []string{"prod-100", "tset-000"})), ExitNotFound},
		"and 190 more": {refusal(expediteOrder(v, []string{""})), ExitNotFound},
		"shop is applied, and not in a fleet rollout":        {refusal(skipOrder(idle.Fleet(t0), []string{"shop"})), ExitConflict},
		"staging-013 is invalid, not held; nothing was done": {refusal(expediteOrder(v, []string{"prod-100", "staging-013"})), ExitConflict},
		"source fleet holds none":                            {refusal(expediteOrder(idle.Fleet(t0), nil)), ExitConflict},
		"first resume it with: ichor source resume fleet":    {refuseWhilePaused(paused.Fleet(t0), fleetOrder{}), ExitConflict},
	} {
		if ExitCode(tc.err) != tc.code || !strings.Contains(fmt.Sprint(tc.err), want) {
			t.Errorf("want exit code %d and %q, got %d: %v", tc.code, want, ExitCode(tc.err), tc.err)
		}
	}
	v.Requests = []gitops.FleetRequest{{Action: gitops.FleetPause}}
	if _, err := resumeOrder(v); err != nil || refuseWhilePaused(paused.Fleet(t0), haltOrder("fleet", "", "")) != nil {
		t.Errorf("a halt must be able to wait for a worker, and to be taken back then: %v", err)
	}
}

// A halt keeps its time when a person takes it over.
func TestAnOlderDialogEndsNoHaltOfAPerson(t *testing.T) {
	shown, v := &SeenPause{Since: t0}, FleetView{Source: "fleet", Halt: gitops.Halt{Since: t0}}
	if err := checkHalt(shown, v); err != nil {
		t.Error(err)
	}
	if v.Halt.By = "bob"; ExitCode(checkHalt(shown, v)) != ExitConflict {
		t.Error("it ends the halt that bob has taken over")
	}
}

// An order names the specs that were shown, and says so if a commit was quicker.
func TestOrdersAreForTheSpecsShown(t *testing.T) {
	before, later := largeFleet().Fleet(t0), largeFleet()
	later.Status.Clusters[100].Digest = "another"
	approve, err := approveOrder(before, "prod", phrase.Short(before.Waves[2].Digest))
	if err != nil || approve.request.Digest != before.Waves[2].Digest || len(approve.changes) != 180 {
		t.Fatalf("%+v, %v", approve.request, err)
	}
	release, err := expediteOrder(before, nil)
	if _, skipped := release.request.Clusters["staging-008"]; err != nil || skipped || len(release.request.Clusters) != 186 || release.answer != "fleet" {
		t.Fatalf("%d clusters, confirmed by %q, %v", len(release.request.Clusters), release.answer, err)
	}
	skip, err := skipOrder(before, []string{"prod-100", "prod-100"})
	if diff := cmp.Diff(map[string]string{"prod-100": "of prod-100"}, skip.request.Clusters); err != nil || diff != "" {
		t.Fatalf("%v (-want +got):\n%s", err, diff)
	}
	for _, order := range []fleetOrder{approve, release, skip, haltOrder("fleet", "ann", "")} {
		if text, err := order.effect(later.Fleet(t0)); !fault.Is(err, fault.Conflict) {
			t.Errorf("%s had no effect, and says %q, %v", order.op, text, err)
		}
	}
}

func TestWavesNeedWorkersThatKnowThem(t *testing.T) {
	older := slices.DeleteFunc(slices.Clone(api.LaterTypes), func(s string) bool { return s == api.FeatureWaves })
	for _, tc := range []struct {
		types []string
		waves string
		want  fault.Kind
	}{{api.LaterTypes, "waves.yaml", ""}, {older, "waves.yaml", fault.Unavailable}, {older, "", ""}} {
		synctest.Test(t, func(t *testing.T) {
			worker := lateWorker{identity: installation.Identity("ichor-worker", "s3://clusters"), types: tc.types}
			if err := New(Opened{}).TaskQueue().ServesWaves(t.Context(), worker, gitops.GitSource{Waves: tc.waves}); fault.KindOf(err) != tc.want {
				t.Errorf("%+v: %v", tc, err)
			}
		})
	}
}
