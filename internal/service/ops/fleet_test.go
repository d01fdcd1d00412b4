package ops

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/base/phrase"
	"github.com/ichor-project/ichor/internal/model/gitops"
	"github.com/ichor-project/ichor/internal/service/ops/report"
	"github.com/ichor-project/ichor/internal/service/ops/sourceview"
	"github.com/ichor-project/ichor/testsuite/fixture/opstest"
)

func TestAFleetAsJSON(t *testing.T) {
	opstest.UTC(t)
	v := opstest.Halted(opstest.LargeFleet(), "", "staging-004")
	v.Status.Clusters = v.Status.Clusters[4:7:7]
	body, err := json.MarshalIndent(v.Fleet(opstest.T0), "", "  ")
	if err != nil {
		t.Fatal(err)
	}
	opstest.Golden(t, "fleet-json.golden", string(body)+"\n")
}

func TestOrdersThatDoNotFitAreRefused(t *testing.T) {
	v, failed, paused, idle := opstest.LargeFleet().Fleet(opstest.T0), opstest.LargeFleet(), opstest.LargeFleet(), opstest.LargeFleet()
	failed.Status.Clusters[0].State, paused.Schedule.Paused = gitops.FollowFailed, true
	idle.Status.Clusters = []gitops.FollowedCluster{{Name: "shop", State: gitops.FollowApplied}}
	refusal := func(_ fleetOrder, err error) error { return err }
	for want, tc := range map[string]struct {
		err  error
		code int
	}{
		"it is not halted; ichor fleet show fleet says": {refusal(resumeOrder(v)), report.ExitConflict},
		"cluster test-000: ichor source resume fleet":   {refusal(resumeOrder(failed.Fleet(opstest.T0))), report.ExitConflict},
		"no such wave; did you mean prod?":              {refusal(approveOrder(v, "prd", "")), report.ExitNotFound},
		"no such wave; it has test, staging, prod":      {refusal(approveOrder(v, "everything", "")), report.ExitNotFound},
		"has not read a valid file of waves":            {refusal(approveOrder(sourceview.SourceView{}.Fleet(opstest.T0), "prod", "")), report.ExitNotFound},
		"none of its clusters waits for an approval":    {refusal(approveOrder(v, "staging", "")), report.ExitConflict},
		"have changed since they were shown":            {refusal(approveOrder(v, "prod", "000000000000")), report.ExitConflict},
		`no cluster "tset-000"; did you mean test-000?`: {refusal(skipOrder(v, []string{"prod-100", "tset-000"})), report.ExitNotFound},
		"and 190 more": {refusal(expediteOrder(v, []string{""})), report.ExitNotFound},
		"shop is applied, and not in a fleet rollout":        {refusal(skipOrder(idle.Fleet(opstest.T0), []string{"shop"})), report.ExitConflict},
		"staging-013 is invalid, not held; nothing was done": {refusal(expediteOrder(v, []string{"prod-100", "staging-013"})), report.ExitConflict},
		"source fleet holds none":                            {refusal(expediteOrder(idle.Fleet(opstest.T0), nil)), report.ExitConflict},
		"first resume it with: ichor source resume fleet":    {refuseWhilePaused(paused.Fleet(opstest.T0), fleetOrder{}), report.ExitConflict},
	} {
		if report.ExitCode(tc.err) != tc.code || !strings.Contains(fmt.Sprint(tc.err), want) {
			t.Errorf("want exit code %d and %q, got %d: %v", tc.code, want, report.ExitCode(tc.err), tc.err)
		}
	}
	v.Requests = []gitops.FleetRequest{{Action: gitops.FleetPause}}
	if _, err := resumeOrder(v); err != nil || refuseWhilePaused(paused.Fleet(opstest.T0), haltOrder("fleet", "", "")) != nil {
		t.Errorf("a halt must be able to wait for a worker, and to be taken back then: %v", err)
	}
}

// A halt keeps its time when a person takes it over.
func TestAnOlderDialogEndsNoHaltOfAPerson(t *testing.T) {
	shown, v := &report.SeenPause{Since: opstest.T0}, sourceview.FleetView{Source: "fleet", Halt: gitops.Halt{Since: opstest.T0}}
	if err := checkHalt(shown, v); err != nil {
		t.Error(err)
	}
	if v.Halt.By = "bob"; report.ExitCode(checkHalt(shown, v)) != report.ExitConflict {
		t.Error("it ends the halt that bob has taken over")
	}
}

// An order names the specs that were shown, and says so if a commit was quicker.
func TestOrdersAreForTheSpecsShown(t *testing.T) {
	before, later := opstest.LargeFleet().Fleet(opstest.T0), opstest.LargeFleet()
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
		if text, err := order.effect(later.Fleet(opstest.T0)); !fault.Is(err, fault.Conflict) {
			t.Errorf("%s had no effect, and says %q, %v", order.op, text, err)
		}
	}
}
