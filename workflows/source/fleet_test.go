package source_test

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/ichor-project/ichor/activities/source"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/gitops"
	"github.com/ichor-project/ichor/internal/secrets"
)

// watchedStore counts the reads of a source's status and of records, and can keep requests.
type watchedStore struct {
	source.SourceStore
	statusReads, recordReads atomic.Int32
	keepsRequests            bool
}

func (s *watchedStore) SourceStatus(ctx context.Context, src gitops.GitSource) (gitops.SourceStatus, error) {
	s.statusReads.Add(1)
	return s.SourceStore.SourceStatus(ctx, src)
}

func (s *watchedStore) Record(ctx context.Context, name string) (cluster.Record, int64, error) {
	s.recordReads.Add(1)
	return s.SourceStore.Record(ctx, name)
}

func (s *watchedStore) DeleteObject(ctx context.Context, key string) error {
	if s.keepsRequests {
		return nil
	}
	return s.SourceStore.DeleteObject(ctx, key)
}

// gates hold for all clusters.
func (w *world) gates(_ context.Context, of cluster.Ref, _ []cluster.Gate) cluster.GateVerdict {
	if of.Name == w.lacksNodes {
		return cluster.GateVerdict{State: cluster.GatesHold, Groups: "cp db"}
	}
	return cluster.GateVerdict{State: cluster.GatesHold, Groups: "cp db general"}
}

// withWaves returns a source with one wave, which has created some clusters.
func withWaves(t *testing.T, names ...string) *world {
	w := newWorld(t, func(s *gitops.GitSource) { s.Waves, s.Webhook = "waves.yaml", "env:HOOK" })
	w.read.Waves = &gitops.Waves{Waves: []gitops.Wave{{Name: "all", MaxParallel: "1", Soak: new(cluster.Duration(time.Minute))}}}
	w.applied(files(names)...)
	w.posted = nil
	return w
}

func files(names []string, change ...func(*cluster.Spec)) (out []source.SpecFile) {
	for _, name := range names {
		f := file(name, change...)
		f.New = len(change) == 0
		out = append(out, f)
	}
	return out
}

// minutes lets the source run once in each.
func (w *world) minutes(n int) {
	w.t.Helper()
	for range n {
		w.now = w.now.Add(time.Minute)
		w.pass()
	}
}

func (w *world) asksFleet(action gitops.FleetAction) {
	w.t.Helper()
	w.now = w.now.Add(time.Second)
	w.ask(gitops.SourceRequest{Fleet: gitops.FleetRequest{Action: action, At: w.now, By: "ann"}})
}

// More clusters than one report has are created at once, and then held.
func TestHeldClustersCostNothing(t *testing.T) {
	var names []string
	for i := range 60 {
		names = append(names, fmt.Sprintf("c%02d", i))
	}
	w := withWaves(t, names...)
	if reads := w.watched.statusReads.Load(); reads > 8 {
		t.Errorf("two runs have read the status %d times", reads)
	}
	w.push("c2", files(names, larger)...)
	w.minutes(2)
	w.wants("c59", gitops.FollowHeld, "the canary c00", "c00")
	w.running("c00", "")
	w.watched.recordReads.Store(0)
	if w.minutes(1); w.watched.recordReads.Load() != 1 || len(w.posted) > 0 {
		t.Errorf("%d records were read, and the webhook got %q", w.watched.recordReads.Load(), w.posted)
	}
}

// A base changes while a cluster is deleted. Also an edit of its own file at the time of its recovery does not bring that change out of turn.
func TestRecoveredClusterWaitsForItsWave(t *testing.T) {
	for _, edited := range []bool{false, true} {
		w := withWaves(t, "a", "b")
		w.read.Waves.Waves[0].Approve = true
		w.record(file("a"), cluster.PhaseDeleted)
		w.push("c2", file("a", larger), file("b"))
		w.minutes(3)
		w.wants("a", gitops.FollowDeleted, "")
		if w.recovers("a"); edited {
			w.push("c3", file("a", larger, func(s *cluster.Spec) { s.NodeGroups[0].Max++ }), file("b"))
		}
		w.minutes(3)
		w.wants("a", gitops.FollowHeld, "approv")
	}
}

func TestBaseChangesDuringARecovery(t *testing.T) {
	w := withWaves(t, "a", "b")
	w.read.Waves.Waves[0].Approve = true
	w.record(file("a"), cluster.PhaseDeleted)
	w.push("c2", file("a", larger), file("b"))
	w.minutes(3)
	w.edits("a", func(r *cluster.Record) { r.Phase, r.Recovery = cluster.PhaseCreating, &cluster.Recovery{} })
	w.runs["a"] = source.ClusterRun{ID: "back", Current: "back", Running: true}
	w.push("c3", files([]string{"a", "b"}, larger, func(s *cluster.Spec) { s.NodeGroups[0].Max++ })...)
	w.minutes(3)
	w.recovers("a")
	w.runs["a"] = source.ClusterRun{ID: "back", Current: "back"}
	w.minutes(3)
	w.wants("a", gitops.FollowHeld, "approv")
}

func TestSourceWithoutWavesStoresNone(t *testing.T) {
	w := newWorld(t, nil)
	w.applied(file("a"), file("b"))
	w.asksFleet(gitops.FleetPause)
	w.push("c2", files([]string{"a", "b"}, larger)...)
	w.pass()
	w.wants("a", gitops.FollowApplying, "", "a", "b")
	stored, err := w.st.GetObject(t.Context(), "sources/fleet/u1/status")
	if text := string(stored.Reveal()); err != nil || strings.Contains(text, `"fleet"`) || strings.Contains(text, `"turn"`) || strings.Contains(text, `"wave"`) {
		t.Errorf("%s, %v", text, err)
	}
}

// A pause by hand holds new clusters, too. Without waves the source holds nothing, and with waves that it has not read it holds all.
func TestSettingOfWaves(t *testing.T) {
	w, both := withWaves(t, "a", "b"), []string{"a", "b"}
	w.asksFleet(gitops.FleetResume)
	w.asksFleet(gitops.FleetPause)
	w.push("c2", append(files(both, larger), file("new"))...)
	w.minutes(3)
	w.wants("new", gitops.FollowHeld, "is halted")

	src := w.stored()
	src.Waves = ""
	w.source(src)
	w.minutes(1)
	w.wants("a", gitops.FollowApplying, "", "a", "b", "new")
	if want := []string{" halted the fleet rollout of source fleet is paused by ann", " resolved"}; !slices.Equal(w.posted, want) {
		t.Errorf("posted %q, want %q", w.posted, want)
	}

	src.Waves, w.headErr = "other.yaml", fault.New(fault.Unavailable, "read", "no answer")
	w.source(src)
	clear(w.outcomes) // the runs are lost, and would begin again
	w.minutes(1)
	w.wants("a", gitops.FollowHeld, "")
	w.headErr = nil
	w.minutes(1)
	w.wants("a", gitops.FollowApplying, "", "a", "b", "new")
}

// A run that fails for good halts the source. One request to resume tries it again once, although the request stays in the store.
func TestResumeIsGrantedOnce(t *testing.T) {
	w := withWaves(t, "a", "b")
	changed := files([]string{"a", "b"}, larger)
	w.push("c2", changed...)
	w.minutes(2)
	fails := func() {
		t.Helper()
		w.wants("b", gitops.FollowHeld, "the canary a", "a")
		w.ends(changed[0], source.RunOutcome{Kind: fault.Invalid, Message: "it is broken"})
		w.minutes(4)
		w.wants("b", gitops.FollowHeld, "is halted")
	}
	fails()
	w.watched.keepsRequests = true
	w.asksFleet(gitops.FleetResume)
	w.minutes(2)
	fails()
	if len(w.published) != 3 || w.published[2].Cluster != "a" || !strings.Contains(w.published[2].Notices[0].What, "it is broken") {
		t.Errorf("%+v", w.published)
	}
}

// A canary whose run is blocked halts the source, which pauses that run. A revert cancels it, and does not inherit the pause.
func TestRevertEndsThePausedRun(t *testing.T) {
	w, both := withWaves(t, "a", "b"), []string{"a", "b"}
	w.push("c2", files(both, larger)...)
	w.minutes(2)
	w.running("a", "a node is not Ready")
	w.minutes(7)
	if !slices.Equal(w.pauses, []string{"a true"}) {
		t.Fatalf("requests: %q", w.pauses)
	}
	run := w.runs["a"]
	run.Paused = true
	w.runs["a"] = run
	w.edit(func(r *cluster.Record) { r.Pause = cluster.Pause{Since: w.now, By: "source/fleet"} })

	w.push("c3", files(both, func(*cluster.Spec) {})...)
	w.minutes(1)
	if len(w.pauses) != 1 || !slices.Equal(w.cancelled, []string{"a"}) {
		t.Fatalf("requests: %q; cancelled: %q", w.pauses, w.cancelled)
	}
	w.ends(file("a"), source.RunOutcome{Kind: fault.Unsafe, Stopped: true})
	w.minutes(3)
	w.wants("b", gitops.FollowApplied, "", "a")
	if rec := w.edit(func(*cluster.Record) {}); rec.Pause.Active() {
		t.Fatalf("%+v", rec.Pause)
	}
	w.ends(file("a"), source.RunOutcome{})
	if w.minutes(3); w.status().Fleet.Halt.Active() {
		t.Fatalf("%+v", w.status())
	}
}

// A run that is blocked while a person has paused it could not go on anyway.
func TestAPausedRunIsNoFailure(t *testing.T) {
	w := withWaves(t, "a", "b")
	w.push("c2", files([]string{"a", "b"}, larger)...)
	w.minutes(2)
	w.running("a", "the old machine is still there")
	run := w.runs["a"]
	run.Paused = true
	w.runs["a"] = run
	w.minutes(8)
	w.wants("b", gitops.FollowHeld, "the canary a")
}

// The revert of a version is refused for the half-upgraded canary, so its file gets the version again. That is no fix.
func TestAPinFinishesNoUpgrade(t *testing.T) {
	version, nothing := func(s *cluster.Spec) { s.Talos.Version = "v1.14.1" }, func(*cluster.Spec) {}
	for name, rest := range map[string]func(*cluster.Spec){"alone": nothing, "beside an edit that stays reverted": larger} {
		t.Run(name, func(t *testing.T) {
			w, both := withWaves(t, "a", "b"), []string{"a", "b"}
			newer, older := files(both, version, rest), files(both, nothing)
			w.push("c2", newer...)
			w.minutes(2)
			w.record(newer[0], cluster.PhaseReady)
			w.running("a", "a node is not Ready")
			w.minutes(7)
			run := w.runs["a"]
			run.Paused = true
			w.runs["a"] = run
			w.edit(func(r *cluster.Record) { r.Pause = cluster.Pause{Since: w.now, By: "source/fleet"} })

			w.push("c3", older...)
			w.minutes(2)
			w.wants("a", gitops.FollowWaiting, "cannot be applied")
			w.push("c4", files(both, version)[0], older[1])
			w.minutes(2)
			w.asksFleet(gitops.FleetResume)
			if w.minutes(2); !slices.Equal(w.pauses, []string{"a true"}) || !w.followed("a").Rollout.Skipped {
				t.Fatalf("requests: %q", w.pauses)
			}
			w.ends(newer[0], source.RunOutcome{Kind: fault.Unsafe, Stopped: true})
			w.minutes(3)
			w.wants("b", gitops.FollowApplied, "") // and no run has begun
		})
	}
}

// A patch of the group general changes in three clusters. The two others begin together only if the canary has it on a node.
func TestACanaryThatLacksTheChange(t *testing.T) {
	for name, c := range map[string]struct {
		own, lacksNodes string
		begin           []string
	}{
		"it has it":          {own: "machine: {sysctls: {b: '1'}}", begin: []string{"b", "c"}},
		"it overrides it":    {own: "machine: {sysctls: {a: '1'}}", begin: []string{"b"}},
		"its group is empty": {own: "machine: {sysctls: {b: '1'}}", lacksNodes: "a", begin: []string{"b"}},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t, func(s *gitops.GitSource) { s.Waves = "waves.yaml" })
			w.read.Waves = &gitops.Waves{Waves: []gitops.Wave{{Name: "all", MaxParallel: "3", Soak: new(cluster.Duration(time.Minute))}}}
			patched := func(name string, patches ...string) source.SpecFile {
				f := file(name)
				for _, text := range patches {
					ref, sum, err := w.st.PutBody(t.Context(), name, secrets.NewValue([]byte(text)))
					if err != nil {
						t.Fatal(err)
					}
					f.Spec.Spec.NodeGroups[0].Patches = append(f.Spec.Spec.NodeGroups[0].Patches, cluster.Source{Ref: ref, SHA256: sum})
				}
				f.New = w.head == ""
				return f
			}
			all := func(base string) []source.SpecFile {
				return []source.SpecFile{patched("a", base, c.own), patched("b", base), patched("c", base)}
			}
			w.applied(all("machine: {sysctls: {a: '2'}}")...)
			w.lacksNodes = c.lacksNodes
			w.push("c2", all("machine: {sysctls: {a: '3'}}")...)
			w.minutes(2)
			w.ends(w.files[0], source.RunOutcome{})
			w.minutes(3)
			w.wants("b", gitops.FollowApplying, "", c.begin...)
		})
	}
}

// A canary that people have changed back by hand proves nothing about the change.
func TestChangeByHandIsNoSoak(t *testing.T) {
	w := withWaves(t, "a", "b")
	changed := files([]string{"a", "b"}, larger)
	w.push("c2", changed...)
	w.minutes(2)
	w.ends(changed[0], source.RunOutcome{})
	w.record(file("a"), cluster.PhaseReady)
	w.minutes(5)
	w.wants("b", gitops.FollowHeld, "the canary a")
	if check := w.followed("a").Rollout.Check; !strings.Contains(check.Detail, "changed by hand") {
		t.Errorf("%+v", check)
	}
}

// A cluster whose run refuses to begin, since it is unhealthy, is no canary and takes no room.
func TestUnhealthyClusterHoldsNoNeighbour(t *testing.T) {
	w := withWaves(t, "a", "b")
	changed := files([]string{"a", "b"}, larger)
	w.push("c2", changed...)
	w.minutes(2)
	w.ends(changed[0], source.RunOutcome{Kind: fault.Unsafe, Reason: fault.Unhealthy, Message: "etcd has an alarm"})
	w.minutes(1)
	w.pass()
	w.wants("a", gitops.FollowHeld, "", "b")
	if check := w.followed("a").Rollout.Check; !strings.Contains(check.Detail, "etcd has an alarm") || w.status().Fleet.Canary != "b" {
		t.Errorf("%+v", w.status())
	}
}

// The start of the canary's run is not stored, and the run is blocked. No other cluster begins, and a revert cancels it.
func TestLostStartOfARun(t *testing.T) {
	w, both := withWaves(t, "a", "b"), []string{"a", "b"}
	w.push("c2", files(both, larger)...)
	w.minutes(2)
	status := w.status()
	a := &status.Clusters[0]
	a.State, a.RunID, a.Applying = gitops.FollowWaiting, "", ""
	if err := w.st.PutSourceStatus(t.Context(), w.stored(), status); err != nil {
		t.Fatal(err)
	}
	w.runs["a"] = source.ClusterRun{ID: "lost", Current: "lost", Running: true, Blocked: "a node is not Ready", Parent: scheduledRun}
	w.push("c3", files(both, func(*cluster.Spec) {})...)
	w.minutes(1)
	w.wants("a", gitops.FollowWaiting, "ends at its next safe point")
	if !slices.Equal(w.cancelled, []string{"a"}) {
		t.Errorf("cancelled: %q", w.cancelled)
	}
}

// A worker stores the specs of a commit, and dies before it stores the status. The next one still knows that both have the same change.
func TestChangeIsKnownAfterALostStatus(t *testing.T) {
	w := withWaves(t, "a", "b")
	status := w.status()
	w.push("c2", files([]string{"a", "b"}, larger)...)
	w.minutes(1)
	change := w.followed("a").Rollout.Change
	if err := w.st.PutSourceStatus(t.Context(), w.stored(), status); err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{"a", "b"} {
		w.edits(name, func(r *cluster.Record) { r.Spec.NodeGroups[0].Flavor = "by-hand" })
	}
	if w.minutes(1); change == "" || w.followed("a").Rollout.Change != change || w.followed("b").Rollout.Change != change {
		t.Errorf("the change was %q: %+v", change, w.status().Clusters)
	}
}
