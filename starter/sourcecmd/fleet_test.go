package sourcecmd

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/gitops"
	"github.com/ichor-project/ichor/internal/secrets/store"
	"github.com/ichor-project/ichor/internal/service/ops"
	"github.com/ichor-project/ichor/internal/service/ops/runs"
	"github.com/ichor-project/ichor/internal/service/ops/sourceview"
	"github.com/ichor-project/ichor/testsuite/fixture/opstest"
)

// largeFleet has 200 clusters. The first wave is done, the second is under way, and the third waits.
func largeFleet() sourceview.SourceView {
	soak := func(d time.Duration) *cluster.Duration { return new(cluster.Duration(d)) }
	v := sourceview.SourceView{Source: gitops.GitSource{Name: "fleet", UID: "u", Waves: "waves.yaml"}}
	v.Status.Commit = gitops.GitCommit{ID: "0123456789abcdef", Subject: "Upgrade Talos"}
	v.Status.Fleet = gitops.Fleet{File: "waves.yaml", Since: opstest.T0.Add(-3 * time.Hour), Waves: gitops.Waves{Waves: []gitops.Wave{
		{Name: "test", Labels: map[string]string{"env": "test"}, Soak: soak(time.Hour), MaxParallel: "1"},
		{Name: "staging", Labels: map[string]string{"env": "staging"}, Soak: soak(24 * time.Hour), MaxParallel: "2"},
		{Name: "prod", Soak: soak(30 * time.Minute), MaxParallel: "10%", Approve: true},
	}}}
	add := func(wave string, n int, state gitops.FollowState, message string, turn gitops.RolloutStatus) {
		turn.Since = v.Status.Fleet.Since
		for range n {
			name := fmt.Sprintf("%s-%03d", wave, len(v.Status.Clusters))
			v.Status.Clusters = append(v.Status.Clusters, gitops.FollowedCluster{
				Name: name, File: name + ".yaml", Labels: map[string]string{"env": wave}, Wave: wave, Digest: "of " + name,
				State: state, Message: message, Rollout: turn,
			})
		}
	}
	holds, fails := gitops.RolloutCheck{At: opstest.T0, Result: gitops.CheckHolds}, gitops.RolloutCheck{
		At: opstest.T0, Result: gitops.CheckFails, Detail: "gate errors: 0.2",
	}
	add("test", 2, gitops.FollowApplied, "1 node was upgraded", gitops.RolloutStatus{Soaked: *soak(time.Hour), Check: holds})
	add("staging", 2, gitops.FollowApplied, "", gitops.RolloutStatus{Soaked: *soak(90 * time.Minute), Check: holds})
	add("staging", 1, gitops.FollowApplied, "", gitops.RolloutStatus{Check: fails})
	add("staging", 1, gitops.FollowApplying, "", gitops.RolloutStatus{Busy: true})
	add("staging", 1, gitops.FollowHeld, "gate errors: 0.2", gitops.RolloutStatus{Reason: gitops.HoldGates, Check: fails})
	add("staging", 1, gitops.FollowHeld, "its window is closed", gitops.RolloutStatus{Reason: gitops.HoldWindow})
	add("staging", 1, gitops.FollowHeld, "it is skipped", gitops.RolloutStatus{Reason: gitops.HoldSkipped, Skipped: true})
	add("staging", 4, gitops.FollowHeld, "its wave has no room", gitops.RolloutStatus{Reason: gitops.HoldRoom})
	for i := range 7 {
		add("staging", 1, gitops.FollowInvalid, fmt.Sprintf("spec.talos (line %d):\n\x1b[31mis wrong", i+1), gitops.RolloutStatus{})
	}
	add("prod", 180, gitops.FollowHeld, "an earlier wave has not soaked", gitops.RolloutStatus{Reason: gitops.HoldOrder})
	return v
}

func halted(v sourceview.SourceView, by string, clusters ...string) sourceview.SourceView {
	v.Status.Fleet.Halt = gitops.Halt{Since: opstest.T0, Reason: "errors", By: by, Clusters: clusters}
	return v
}

// stagingDone lets the last wave have its turn.
func stagingDone(v sourceview.SourceView) sourceview.SourceView {
	v.Status.Clusters = slices.DeleteFunc(v.Status.Clusters, func(c gitops.FollowedCluster) bool { return c.Wave == "staging" })
	for i := range v.Status.Clusters[2:] {
		v.Status.Clusters[2+i].Rollout.Reason = gitops.HoldApproval
	}
	return v
}

func fleetText(t *testing.T, v sourceview.SourceView, all bool) string {
	t.Helper()
	var out strings.Builder
	if err := printFleet(&out, v.Fleet(opstest.T0), all); err != nil {
		t.Fatal(err)
	}
	return out.String()
}

func TestALargeFleetFitsOnAScreen(t *testing.T) {
	opstest.UTC(t)
	opstest.Golden(t, "fleet.golden", fleetText(t, largeFleet(), false))
	all := fleetText(t, largeFleet(), true)
	for _, c := range largeFleet().Status.Clusters {
		if !strings.Contains(all, "  "+c.Name) {
			t.Errorf("--all has no line for %s", c.Name)
		}
	}
	var source strings.Builder
	if err := printSource(&source, largeFleet()); err != nil {
		t.Fatal(err)
	}
	opstest.WantText(t, source.String(), "waves:    waves.yaml", "see: ichor fleet show fleet", "prod-199     prod     held",
		"and 170 more: an earlier wave has not soaked")
}

func TestWhatAFleetNeeds(t *testing.T) {
	unread, wrong, paused, mending := largeFleet(), largeFleet(), largeFleet(), halted(largeFleet(), "", "test-000")
	unread.Status, wrong.Status.Fleet.Problem, paused.Schedule.Paused = gitops.SourceStatus{}, "waves.yaml: is empty", true
	mending.Status.Fleet.Halt.TryingFix, mending.Status.Fleet.Canary = true, "test-000"
	for name, tc := range map[string]struct {
		v    sourceview.SourceView
		want []string
	}{
		"not read":       {unread, []string{"no worker has read the file of waves yet", "rollout:  none"}},
		"wrong file":     {wrong, []string{"until the file of waves can be used: waves.yaml: is empty"}},
		"paused source":  {paused, []string{"source fleet: paused; resume it with: ichor source resume fleet"}},
		"halted by hand": {halted(largeFleet(), "ann"), []string{"by ann (errors)\n  → continue with: ichor fleet resume fleet"}},
		"failure":        {halted(largeFleet(), "", "staging-004"), []string{"revert or fix the change in Git", "staging  halted"}},
		"mending":        {mending, []string{"has changed cluster test-000, whose soak ends the halt"}},
		"approval":       {stagingDone(largeFleet()), []string{"wave prod waits for an approval", "ichor fleet approve fleet prod --digest "}},
	} {
		t.Run(name, func(t *testing.T) { opstest.WantText(t, fleetText(t, tc.v, false), tc.want...) })
	}
}

func TestEqualChangesAreShownOnce(t *testing.T) {
	st, err := store.Create(t.Context(), store.Options{URL: "file://" + filepath.Join(t.TempDir(), "store")})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = st.Close() })
	src := largeFleet().Source
	var clusters []sourceview.FleetCluster
	for i, talos := range []string{"v1.13.5", "v1.13.2", "v1.13.5", ""} {
		spec := cluster.Cluster{Metadata: cluster.Metadata{Name: fmt.Sprint("shop-", i)}, Spec: cluster.Spec{Talos: cluster.Talos{Version: "v1.13.9"}}}
		spec.Spec.Talos.Contract = "v1.13"
		rec := cluster.Record{Ref: cluster.Ref{Name: spec.Metadata.Name, UID: "c1"}, Phase: cluster.PhaseReady, Spec: spec.Spec}
		if rec.Spec.Talos.Version = talos; talos != "" {
			_, err = st.PutRecord(t.Context(), rec, 0)
		}
		if err != nil || st.Sources().PutSpec(t.Context(), src, spec) != nil {
			t.Fatal("cannot store the cluster", err)
		}
		clusters = append(clusters, sourceview.FleetCluster{Name: spec.Metadata.Name, Digest: spec.Digest()})
	}
	groups, err := ops.ChangesOf(t.Context(), ops.New(runs.Opened{}).TaskQueue(), st, src, clusters)
	var out strings.Builder
	if printEqualChanges(&out, groups); err != nil || len(groups) != 3 {
		t.Fatalf("%v:\n%s", err, out.String())
	}
	opstest.WantText(t, out.String(), "2 clusters: shop-0, shop-2\n  spec.talos.version: v1.13.5 -> v1.13.9\n    drains and reboots nodes",
		"1 cluster: shop-3\n  new:")
	clusters[1].Digest = "older"
	if _, err := ops.ChangesOf(t.Context(), ops.New(runs.Opened{}).TaskQueue(), st, src, clusters); !fault.Is(err, fault.Conflict) {
		t.Errorf("the changes of another spec are shown: %v", err)
	}
}
