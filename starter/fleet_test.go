package starter

import (
	"encoding/json"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/ichor-project/ichor/internal/cluster"
	"github.com/ichor-project/ichor/internal/fault"
	"github.com/ichor-project/ichor/internal/installation"
	"github.com/ichor-project/ichor/internal/remedy"
	"github.com/ichor-project/ichor/internal/secrets/store"
	"github.com/ichor-project/ichor/workflows/api"
)

// largeFleet has 200 clusters. The first wave is done, the second is under way, and the third waits.
func largeFleet() sourceView {
	soak := func(d time.Duration) *cluster.Duration { return new(cluster.Duration(d)) }
	v := sourceView{Source: cluster.GitSource{Name: "fleet", UID: "u", Waves: "waves.yaml"}}
	v.Status.Commit = cluster.GitCommit{ID: "0123456789abcdef", Subject: "Upgrade Talos"}
	v.Status.Fleet = cluster.Fleet{File: "waves.yaml", Since: t0.Add(-3 * time.Hour), Waves: cluster.Waves{Waves: []cluster.Wave{
		{Name: "test", Labels: map[string]string{"env": "test"}, Soak: soak(time.Hour), MaxParallel: "1"},
		{Name: "staging", Labels: map[string]string{"env": "staging"}, Soak: soak(24 * time.Hour), MaxParallel: "2"},
		{Name: "prod", Soak: soak(30 * time.Minute), MaxParallel: "10%", Approve: true},
	}}}
	add := func(wave string, n int, state cluster.FollowState, message string, turn cluster.Turn) {
		turn.Since = v.Status.Fleet.Since
		for range n {
			name := fmt.Sprintf("%s-%03d", wave, len(v.Status.Clusters))
			v.Status.Clusters = append(v.Status.Clusters, cluster.FollowedCluster{
				Name: name, File: name + ".yaml", Labels: map[string]string{"env": wave}, Wave: wave, Digest: "of " + name,
				State: state, Message: message, Turn: turn,
			})
		}
	}
	holds, fails := cluster.TurnCheck{At: t0, Result: cluster.CheckHolds}, cluster.TurnCheck{At: t0, Result: cluster.CheckFails, Detail: "gate errors: 0.2"}
	add("test", 2, cluster.FollowApplied, "1 node was upgraded", cluster.Turn{Soaked: *soak(time.Hour), Check: holds})
	add("staging", 2, cluster.FollowApplied, "", cluster.Turn{Soaked: *soak(90 * time.Minute), Check: holds})
	add("staging", 1, cluster.FollowApplied, "", cluster.Turn{Check: fails})
	add("staging", 1, cluster.FollowApplying, "", cluster.Turn{Busy: true})
	add("staging", 1, cluster.FollowHeld, "gate errors: 0.2", cluster.Turn{Reason: cluster.HoldGates, Check: fails})
	add("staging", 1, cluster.FollowHeld, "its window is closed", cluster.Turn{Reason: cluster.HoldWindow})
	add("staging", 1, cluster.FollowHeld, "it is skipped", cluster.Turn{Reason: cluster.HoldSkipped, Skipped: true})
	add("staging", 4, cluster.FollowHeld, "its wave has no room", cluster.Turn{Reason: cluster.HoldRoom})
	for i := range 7 {
		add("staging", 1, cluster.FollowInvalid, fmt.Sprintf("spec.talos (line %d):\n\x1b[31mis wrong", i+1), cluster.Turn{})
	}
	add("prod", 180, cluster.FollowHeld, "an earlier wave has not soaked", cluster.Turn{Reason: cluster.HoldOrder})
	return v
}

func halted(v sourceView, by string, clusters ...string) sourceView {
	v.Status.Fleet.Halt = cluster.Halt{Since: t0, Reason: "errors", By: by, Clusters: clusters}
	return v
}

// stagingDone lets the last wave have its turn.
func stagingDone(v sourceView) sourceView {
	v.Status.Clusters = slices.DeleteFunc(v.Status.Clusters, func(c cluster.FollowedCluster) bool { return c.Wave == "staging" })
	for i := range v.Status.Clusters[2:] {
		v.Status.Clusters[2+i].Turn.Reason = cluster.HoldApproval
	}
	return v
}

func fleetText(t *testing.T, v sourceView, all bool) string {
	t.Helper()
	var out strings.Builder
	if err := v.fleet(t0).write(&out, all); err != nil {
		t.Fatal(err)
	}
	return out.String()
}

func TestALargeFleetFitsOnAScreen(t *testing.T) {
	utc(t)
	golden(t, "fleet.golden", fleetText(t, largeFleet(), false))
	all := fleetText(t, largeFleet(), true)
	for _, c := range largeFleet().Status.Clusters {
		if !strings.Contains(all, "  "+c.Name) {
			t.Errorf("--all has no line for %s", c.Name)
		}
	}
	var source strings.Builder
	if err := largeFleet().write(&source); err != nil {
		t.Fatal(err)
	}
	wantText(t, source.String(), "waves:    waves.yaml", "see: ichor fleet show fleet", "prod-199     prod     held",
		"and 170 more: an earlier wave has not soaked")
}

func TestAFleetAsJSON(t *testing.T) {
	utc(t)
	v := halted(largeFleet(), "", "staging-004")
	v.Status.Clusters = v.Status.Clusters[4:7:7]
	body, err := json.MarshalIndent(v.fleet(t0), "", "  ")
	if err != nil {
		t.Fatal(err)
	}
	golden(t, "fleet-json.golden", string(body)+"\n")
}

func TestWhatAFleetNeeds(t *testing.T) {
	unread, wrong, paused, mending := largeFleet(), largeFleet(), largeFleet(), halted(largeFleet(), "", "test-000")
	unread.Status, wrong.Status.Fleet.Problem, paused.Schedule.Paused = cluster.SourceStatus{}, "waves.yaml: is empty", true
	mending.Status.Fleet.Halt.Mending, mending.Status.Fleet.Canary = true, "test-000"
	for name, tc := range map[string]struct {
		v    sourceView
		want []string
	}{
		"not read":       {unread, []string{"no worker has read the file of waves yet", "rollout:  none"}},
		"wrong file":     {wrong, []string{"until the file of waves can be used: waves.yaml: is empty"}},
		"paused source":  {paused, []string{"source fleet: paused; resume it with: ichor source resume fleet"}},
		"halted by hand": {halted(largeFleet(), "ann"), []string{"by ann: errors\n  → continue with: ichor fleet resume fleet"}},
		"failure":        {halted(largeFleet(), "", "staging-004"), []string{"revert or fix the change in Git", "staging  halted"}},
		"mending":        {mending, []string{"has changed test-000, whose soak ends the halt"}},
		"approval":       {stagingDone(largeFleet()), []string{"wave prod waits for an approval", "ichor fleet approve fleet prod --digest "}},
	} {
		t.Run(name, func(t *testing.T) { wantText(t, fleetText(t, tc.v, false), tc.want...) })
	}
}

func TestStatusTellsOfWaves(t *testing.T) {
	for _, tc := range []struct {
		v             sourceView
		name          string
		problem, note string
	}{
		{largeFleet(), "test-000", "", ""},
		{largeFleet(), "staging-002", "", "it soaks in wave staging, 22h30m left; see: ichor fleet show fleet"},
		{largeFleet(), "staging-004", "it does not soak in wave staging: gate errors: 0.2; see: ichor fleet show fleet", ""},
		{largeFleet(), "staging-006", "its change is held: gate errors: 0.2", ""},
		{largeFleet(), "staging-008", "", "its change is held: it is skipped"},
		{largeFleet(), "prod-100", "", "its change is held: an earlier wave has not soaked; see: ichor fleet show fleet"},
		{halted(largeFleet(), "", "staging-004"), "staging-004", "continue with: ichor fleet resume fleet", ""},
	} {
		s := state{Cluster: cluster.Ref{Name: tc.name}, Owner: &owner{Turn: turnOf(tc.v.Source, tc.v.Status, tc.name, t0)}}
		var out strings.Builder
		if err := s.print(&out, t0); err != nil {
			t.Fatal(err)
		}
		problems := s.problems(t0)
		if (len(problems) > 0) != (tc.problem != "") || !strings.Contains(fmt.Sprint(problems), tc.problem) ||
			strings.Contains(out.String(), "Note:") != (tc.note != "") || !strings.Contains(out.String(), tc.note) {
			t.Errorf("%s: want the problem %q and the note %q:\n%s", tc.name, tc.problem, tc.note, out.String())
		}
	}
	pause := clusterHolds{Pause: &cluster.Pause{Since: t0, By: cluster.GitSourceID("fleet")}}
	wantText(t, fmt.Sprint(pause.pauseProblem("shop")), string(remedy.FleetResume("fleet")), string(remedy.EndPause("shop")))
}

func TestOrdersThatDoNotFitAreRefused(t *testing.T) {
	v, failed, paused, idle := largeFleet().fleet(t0), largeFleet(), largeFleet(), largeFleet()
	failed.Status.Clusters[0].State, paused.Schedule.Paused = cluster.FollowFailed, true
	idle.Status.Clusters = []cluster.FollowedCluster{{Name: "shop", State: cluster.FollowApplied}}
	refusal := func(_ fleetOrder, err error) error { return err }
	for want, tc := range map[string]struct {
		err  error
		code int
	}{
		"it is not halted; ichor fleet show fleet says": {refusal(v.resumeOrder()), exitConflict},
		"to retry test-000: ichor source resume fleet":  {refusal(failed.fleet(t0).resumeOrder()), exitConflict},
		"no such wave; did you mean prod?":              {refusal(v.approveOrder("prd", "")), exitNotFound},
		"no such wave; it has test, staging, prod":      {refusal(v.approveOrder("everything", "")), exitNotFound},
		"has not read a valid file of waves":            {refusal(sourceView{}.fleet(t0).approveOrder("prod", "")), exitNotFound},
		"none of its clusters waits for an approval":    {refusal(v.approveOrder("staging", "")), exitConflict},
		"have changed since they were shown":            {refusal(v.approveOrder("prod", "000000000000")), exitConflict},
		`no cluster "tset-000"; did you mean test-000?`: {refusal(v.skipOrder([]string{"prod-100", "tset-000"})), exitNotFound},
		"and 190 more": {refusal(v.releaseOrder([]string{""})), exitNotFound},
		"shop is applied, and not in a fleet rollout":        {refusal(idle.fleet(t0).skipOrder([]string{"shop"})), exitConflict},
		"staging-013 is invalid, not held; nothing was done": {refusal(v.releaseOrder([]string{"prod-100", "staging-013"})), exitConflict},
		"source fleet holds none":                            {refusal(idle.fleet(t0).releaseOrder(nil)), exitConflict},
		"first resume it with: ichor source resume fleet":    {paused.fleet(t0).refuseWhilePaused(fleetOrder{}), exitConflict},
	} {
		if exitCode(tc.err) != tc.code || !strings.Contains(fmt.Sprint(tc.err), want) {
			t.Errorf("want exit code %d and %q, got %d: %v", tc.code, want, exitCode(tc.err), tc.err)
		}
	}
	v.Requests = []cluster.FleetRequest{{Action: cluster.FleetPause}}
	if _, err := v.resumeOrder(); err != nil || paused.fleet(t0).refuseWhilePaused(haltOrder("fleet", "", "")) != nil {
		t.Errorf("a halt must be able to wait for a worker, and to be taken back then: %v", err)
	}
}

// An order names the specs that were shown, and says so if a commit was quicker.
func TestOrdersAreForTheSpecsShown(t *testing.T) {
	before, later := largeFleet().fleet(t0), largeFleet()
	later.Status.Clusters[100].Digest = "another"
	approve, err := before.approveOrder("prod", short(before.Waves[2].Digest))
	if err != nil || approve.request.Digest != before.Waves[2].Digest || len(approve.changes) != 180 {
		t.Fatalf("%+v, %v", approve.request, err)
	}
	release, err := before.releaseOrder(nil)
	if _, skipped := release.request.Clusters["staging-008"]; err != nil || skipped || len(release.request.Clusters) != 186 || release.answer != "fleet" {
		t.Fatalf("%d clusters, confirmed by %q, %v", len(release.request.Clusters), release.answer, err)
	}
	skip, err := before.skipOrder([]string{"prod-100", "prod-100"})
	if diff := cmp.Diff(map[string]string{"prod-100": "of prod-100"}, skip.request.Clusters); err != nil || diff != "" {
		t.Fatalf("%v (-want +got):\n%s", err, diff)
	}
	for _, order := range []fleetOrder{approve, release, skip, haltOrder("fleet", "ann", "")} {
		if text, err := order.effect(later.fleet(t0)); !fault.Is(err, fault.Conflict) {
			t.Errorf("%s had no effect, and says %q, %v", order.op, text, err)
		}
	}
}

func TestEqualChangesAreShownOnce(t *testing.T) {
	st, err := store.Create(t.Context(), store.Options{URL: "file://" + filepath.Join(t.TempDir(), "store")})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = st.Close() })
	src := largeFleet().Source
	var clusters []fleetCluster
	for i, talos := range []string{"v1.13.5", "v1.13.2", "v1.13.5", ""} {
		spec := cluster.Cluster{Metadata: cluster.Metadata{Name: fmt.Sprint("shop-", i)}, Spec: cluster.Spec{Talos: cluster.Talos{Version: "v1.13.9"}}}
		spec.Spec.Talos.Contract = "v1.13"
		rec := cluster.Record{Schema: 1, Ref: cluster.Ref{Name: spec.Metadata.Name, UID: "c1"}, Phase: cluster.PhaseReady, Spec: spec.Spec}
		if rec.Spec.Talos.Version = talos; talos != "" {
			_, err = st.PutRecord(t.Context(), rec, 0)
		}
		if err != nil || st.Sources().PutSpec(t.Context(), src, spec) != nil {
			t.Fatal("cannot store the cluster", err)
		}
		clusters = append(clusters, fleetCluster{Name: spec.Metadata.Name, Digest: spec.Digest()})
	}
	groups, err := changesOf(t.Context(), st, src, clusters)
	var out strings.Builder
	if printEqualChanges(&out, groups); err != nil || len(groups) != 3 {
		t.Fatalf("%v:\n%s", err, out.String())
	}
	wantText(t, out.String(), "2 clusters: shop-0, shop-2\n  spec.talos.version: v1.13.5 -> v1.13.9\n    drains and reboots nodes", "1 cluster: shop-3\n  new:")
	clusters[1].Digest = "older"
	if _, err := changesOf(t.Context(), st, src, clusters); !fault.Is(err, fault.Conflict) {
		t.Errorf("the changes of another spec are shown: %v", err)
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
			if err := quietApp().queue.servesWaves(t.Context(), worker, cluster.GitSource{Waves: tc.waves}); fault.KindOf(err) != tc.want {
				t.Errorf("%+v: %v", tc, err)
			}
		})
	}
}

func TestMistypedFleetCommands(t *testing.T) {
	t.Setenv("ICHOR_STORE", "file://"+filepath.Join(t.TempDir(), "none"))
	const add = "source add fleet --repository https://git.example.com/fleet --waves "
	for call, want := range map[string]string{
		"fleet show":                          "which source? ichor fleet show SOURCE",
		"fleet approve fleet":                 "which wave? ichor fleet approve SOURCE WAVE",
		"fleet skip fleet":                    "which cluster?",
		"fleet release fleet":                 "name the clusters to release, or give --all",
		"fleet release fleet shop --all":      "one of the two",
		"fleet approve fleet prod --digest=":  "--digest must be the digest of a wave",
		"fleet approve fleet prod --digest 1": "its first twelve digits",
		"fleet pause fleet --timeout 0":       "--timeout must be positive",
		"fleet resme fleet":                   "did you mean resume?",
		add + "../waves.yaml":                 "--waves must be the path of a YAML or JSON file from the root of the repository",
		add + "waves/":                        "--waves must be the path",
	} {
		_, errOut := ichor(t, exitUsage, strings.Fields(call)...)
		wantText(t, errOut, want)
	}
}

func TestRoughly(t *testing.T) {
	for d, want := range map[time.Duration]string{
		time.Millisecond: "1s", 50 * time.Second: "50s", 61 * time.Second: "2m", 10 * time.Minute: "10m", 24 * time.Hour: "24h", 70 * time.Minute: "1h10m",
	} {
		if got := roughly(cluster.Duration(d)); got != want {
			t.Errorf("%s is %s, want %s", d, got, want)
		}
	}
}
