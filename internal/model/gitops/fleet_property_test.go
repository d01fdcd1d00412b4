package gitops

import (
	"cmp"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/ichor-project/ichor/internal/model/plan/upgradeplan"
)

// begins judges the start of a run.
func (m *modelFleet) begins(fleet Fleet, f FollowedCluster, c *modelCluster) {
	mends := fleet.Halt.By == "" && (slices.Contains(fleet.Halt.Clusters, c.name) || f.Digest == f.Rollout.From || slices.Contains(c.soakedWith, f.Digest))
	switch {
	case f.Rollout.Expedited:
	case m.lost:
		m.fatalf("%s begins without waves", c.name)
	case fleet.Halt.Active() && !mends:
		m.fatalf("%s begins after the halt %+v", c.name, fleet.Halt)
	case c.queued != "" && f.Rollout.Member():
		m.fatalf("%s begins without its turn", c.name)
	}
}

// judge checks the permits that a decision has given. before are the clusters before the files were read, and asked after that.
func (m *modelFleet) judge(s SourceStatus, before, asked []FollowedCluster, halt Halt) {
	for i, c := range m.clusters {
		f := s.Clusters[i]
		switch {
		case !f.Rollout.Member() && c.queued != "":
			// It may leave the fleet rollout if it is back at its earlier spec.
			if f.State != FollowApplied && f.Digest != asked[i].Rollout.From && f.Digest != c.has {
				m.fatalf("%s leaves the fleet rollout with a change: %+v", c.name, f)
			}
			c.queued = ""
		case f.State == FollowApplied || f.Rollout.Expedited:
			c.queued = ""
		case f.Rollout.Permit && !asked[i].Rollout.Permit:
			if !halt.Active() && before[i].Name != m.stored.Fleet.Canary {
				m.judgeOrder(s, i)
			}
			c.queued = ""
		}
		if f.Rollout.Soaked > 0 && time.Duration(f.Rollout.Soaked) > time.Duration(c.healthy)*watchSpan {
			m.fatalf("%s has soaked for %v after %d checks", c.name, time.Duration(f.Rollout.Soaked), c.healthy)
		}
	}
}

// judgeOrder checks that it is the turn of a cluster.
func (m *modelFleet) judgeOrder(s SourceStatus, i int) {
	c, f := m.clusters[i], s.Clusters[i]
	w := s.Fleet.Waves.Waves[s.Fleet.Waves.WaveOf(f.Labels)]
	reverts := f.Digest == f.Rollout.From || slices.Contains(c.soakedWith, f.Digest)
	if w.Approve && f.Rollout.Approved != w.Name && !reverts {
		m.fatalf("%s begins without an approval", c.name)
	}
	changing, untried := 0, !reverts && !m.hasSoaked(f.Digest)
	for j, o := range m.clusters {
		of := s.Clusters[j]
		failed := of.State == FollowFailed || time.Duration(of.Rollout.Failing) >= failsAfter
		switch {
		case !of.Rollout.Member() && o.queued == "" || of.Rollout.Skipped || failed:
		case o.wave < c.wave && !c.harmed && !reverts && (o.invalid || o.has != o.file || !o.soaked()):
			m.fatalf("%s begins before %s has soaked: %+v", c.name, o.name, *o)
		case j != i && untried && o.name == s.Fleet.Canary:
			m.fatalf("%s begins beside the canary %s", c.name, o.name)
		case o.wave == c.wave && !of.Rollout.Expedited && (o.runs != "" && of.Rollout.Begun || of.Rollout.Permit):
			changing++
		}
	}
	if limit, _, _ := upgradeplan.ParseAmount(w.MaxParallel); changing > limit {
		m.fatalf("with %s, %d clusters of wave %s change at once", c.name, changing, w.Name)
	}
	if untried && s.Fleet.Canary != c.name {
		m.fatalf("%s tries a change, and is not the canary", c.name)
	}
}

// step does something to a fleet.
func (m *modelFleet) step(t *rapid.T, n int) {
	c := m.clusters[rapid.IntRange(0, len(m.clusters)-1).Draw(t, "cluster")]
	spec := fmt.Sprint("v", n+1, rapid.SampledFrom([]string{"", "", "", " fails", " blocks", " harms"}).Draw(t, "spec"))
	steps := []func(){
		func() { m.push(spec) },
		func() { m.push(spec) },
		func() { m.push(spec, c.name) },
		func() { m.push(spec, c.name, m.clusters[rapid.IntRange(0, len(m.clusters)-1).Draw(t, "other")].name) },
		func() { m.push("v0") },
		func() { m.commit, c.invalid = m.commit+"+", !c.invalid },
		func() { m.commit, m.lost = m.commit+"+", !m.lost },
		func() { c.wave = rapid.SampledFrom([]string{"a", "b", "c"}).Draw(t, "wave") },
		func() { c.sick = !c.sick },
		func() { c.silent = !c.silent },
		func() { c.closed = !c.closed },
		func() { m.ask(FleetPause) },
		func() { m.ask(FleetResume) },
		func() { m.ask(FleetResume) },
		func() { m.ask(FleetSkip, c.name) },
		func() { m.ask(FleetExpedite, c.name) },
		m.approveAll,
		m.approveAll,
		func() { m.pass(6 * time.Hour) },
		func() { c.runs, c.ended = "", "" }, // Temporal has lost its run
	}
	steps[rapid.IntRange(0, len(steps)-1).Draw(t, "step")]()
	defer m.log(t)
	for range rapid.IntRange(0, 15).Draw(t, "minutes") {
		m.pass(time.Minute)
		m.follow(rapid.IntRange(0, 7).Draw(t, "reports") < 7)
	}
}

// log describes the fleet for the report of a failure.
func (m *modelFleet) log(t *rapid.T) {
	t.Logf("%s: canary %q, halt %+v", m.now.Format(time.TimeOnly), m.stored.Fleet.Canary, m.stored.Fleet.Halt)
	for i, c := range m.clusters {
		f := m.stored.Clusters[i]
		turn, _ := json.Marshal(f.Rollout)
		t.Logf("  %v %s %s", *c, f.State, turn)
	}
}

func (m *modelFleet) approveAll() {
	for _, w := range SummariseWaves(m.stored, m.now) {
		if w.NeedsApproval {
			m.approve(w)
		}
	}
}

// Whatever happens to a fleet, no cluster begins out of turn. Afterwards a revert or a correction reaches all of them, and ends a halt.
func TestFleetKeepsItsOrder(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		var waves []Wave
		var names []string
		for _, name := range []string{"a", "b", "c"} {
			waves = append(waves, Wave{
				Name: name, Approve: rapid.Bool().Draw(t, "approve"), FailureBudget: rapid.IntRange(0, 1).Draw(t, "budget"),
				MaxParallel: rapid.SampledFrom([]string{"1", "2"}).Draw(t, "parallel"),
			})
			for i := range rapid.IntRange(strings.Count(name, "c")*2, 3).Draw(t, "clusters") {
				names = append(names, fmt.Sprint(name, i))
			}
		}
		m := newModelFleet(t.Fatalf, waves, names...)
		defer m.log(t)
		for n := range rapid.IntRange(1, 30).Draw(t, "steps") {
			m.step(t, n)
		}

		m.run(1)
		last, halt := rapid.SampledFrom([]string{"v0", "fixed"}).Draw(t, "last"), m.stored.Fleet.Halt
		mends := halt.By == "" && slices.ContainsFunc(halt.Clusters, func(name string) bool { return m.followed(name).Digest != last })
		mends = mends && halt.Cause != "" && !strings.Contains(halt.Cause, modelChange("", last)) // or else the revert itself has failed
		for _, c := range m.clusters {
			if f := m.followed(c.name); last == "v0" && cmp.Or(f.Rollout.From, f.Digest) != last { // it is a new value here, which no revert tries
				mends = false
			}
			c.sick, c.silent, c.closed = false, false, false
		}
		m.lost = false
		m.push(last)
		if !mends || halt.TryingFix {
			m.ask(FleetResume)
		}
		for range 20 {
			m.run(10)
			m.approveAll()
			for _, c := range m.clusters { // harm from before the fleet rollout holds it like any other sickness
				if turn := m.followed(c.name).Rollout; turn.Reason == HoldGates && c.got.Before(turn.Since) && strings.HasSuffix(c.has, "harms") {
					m.ask(FleetExpedite, c.name)
				}
			}
		}
		for i, c := range m.clusters {
			if f := m.stored.Clusters[i]; !f.Rollout.Skipped && (c.has != last || f.State != FollowApplied || f.Rollout != RolloutStatus{}) {
				t.Fatalf("%s is not at rest with %s", c.name, last)
			}
		}
		if f := m.stored.Fleet; !f.Since.IsZero() || f.Halt.Active() || f.Canary != "" {
			t.Fatal("the fleet rollout has not ended")
		}
	})
}
