package starter

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/ichor-project/ichor/internal/cluster"
	"github.com/ichor-project/ichor/internal/fault"
	"github.com/ichor-project/ichor/internal/plan"
	"github.com/ichor-project/ichor/internal/remedy"
	"github.com/ichor-project/ichor/internal/secrets/store"
)

// fleetView is the fleet rollout of a source with waves, at one moment.
type fleetView struct {
	Source string            `json:"source"`
	File   string            `json:"file"`
	Commit cluster.GitCommit `json:"commit,omitzero"`
	// Since is when the fleet rollout began; zero while there is none.
	Since    time.Time    `json:"since,omitzero"`
	Canary   string       `json:"canary,omitempty"`
	Halt     cluster.Halt `json:"halt,omitzero"`
	Problems []problem    `json:"troubles,omitempty"`
	// Requests are those that no worker has read yet, the oldest first.
	Requests []cluster.FleetRequest `json:"requests,omitempty"`
	// Waves are without their clusters.
	Waves []plan.WaveSummary `json:"waves"`
	// Clusters are those of the fleet rollout by wave and name, and then others that are held.
	Clusters []fleetCluster `json:"clusters"`

	source cluster.GitSource
	status cluster.SourceStatus
	// paused says that the source does not sync, and so reads no request.
	paused bool
}

// fleetCluster is a cluster that waves concern now.
type fleetCluster struct {
	Name   string              `json:"name"`
	Wave   string              `json:"wave,omitempty"`
	Stage  plan.FleetStage     `json:"stage"`
	State  cluster.FollowState `json:"state"`
	Reason cluster.HoldReason  `json:"reason,omitempty"`
	Detail string              `json:"detail,omitempty"`
	// Since is when it joined the fleet rollout.
	Since    time.Time        `json:"since,omitzero"`
	SoakLeft cluster.Duration `json:"soakLeft,omitempty"`
	Released bool             `json:"released,omitempty"`
	Commit   string           `json:"commit,omitempty"`
	Digest   string           `json:"digest,omitempty"`

	// check is the result of its last check, if that matters now.
	check cluster.CheckResult
}

// readFleet reads the fleet of a source. Errors: Conflict for a source without waves.
func readFleet(ctx context.Context, st *store.Store, src cluster.GitSource, s schedule) (fleetView, error) {
	if src.Waves == "" {
		return fleetView{}, fault.New(fault.Conflict, "find the waves of source "+src.Name,
			"it has no waves, so a commit changes all its clusters at once; commit a file of waves, and name it with: %s",
			remedy.SetWaves(src.Name, remedy.File))
	}
	// A worker deletes a request after it has stored the effect, so in this order none is missed.
	requests, err := st.Sources().Requests(ctx, src)
	if err != nil {
		return fleetView{}, err
	}
	status, err := st.Sources().Status(ctx, src)
	v := sourceView{Source: src, Status: status, Schedule: s}.fleet(time.Now())
	for _, key := range slices.Sorted(maps.Keys(requests)) {
		if r := requests[key].Fleet; r.Action != "" {
			v.Requests = append(v.Requests, r)
		}
	}
	slices.SortStableFunc(v.Requests, func(a, b cluster.FleetRequest) int { return a.At.Compare(b.At) })
	return v, err
}

// fleet returns the fleet of a source with waves.
func (v sourceView) fleet(now time.Time) fleetView {
	f := v.Status.Fleet
	out := fleetView{
		Source: v.Source.Name, File: v.Source.Waves, Commit: v.Status.Commit, Since: f.Since, Canary: f.Canary, Halt: f.Halt,
		Waves: []plan.WaveSummary{}, Clusters: []fleetCluster{}, source: v.Source, status: v.Status, paused: v.Schedule.Paused,
	}
	others := map[string]cluster.FollowedCluster{}
	for _, c := range v.Status.Clusters {
		others[c.Name] = c
	}
	for _, w := range plan.SummariseWaves(v.Status, now) {
		for _, member := range w.Clusters {
			out.Clusters = append(out.Clusters, fleetClusterOf(others[member.Name], w.Name, member))
			delete(others, member.Name)
		}
		w.Clusters = nil
		out.Waves = append(out.Waves, w)
	}
	for _, name := range slices.Sorted(maps.Keys(others)) {
		if c := others[name]; c.State == cluster.FollowHeld {
			out.Clusters = append(out.Clusters, fleetClusterOf(c, "", plan.WaveCluster{Stage: plan.FleetHeld}))
		}
	}
	if why := v.trouble(); why != "" {
		out.Problems = append(out.Problems, problem{What: "source " + v.Source.Name + ": " + why})
	}
	out.Problems = slices.Concat(out.Problems, fleetProblems(v.Source, f), out.waveProblems())
	return out
}

// fleetClusterOf describes a cluster. wave is empty for one that is held outside of a fleet rollout.
func fleetClusterOf(c cluster.FollowedCluster, wave string, in plan.WaveCluster) fleetCluster {
	t := c.Turn
	out := fleetCluster{
		Name: c.Name, Wave: wave, Stage: in.Stage, State: c.State, Reason: t.Reason, Detail: c.Message, Since: t.Since, SoakLeft: in.SoakLeft,
		Released: t.Released, Commit: c.Commit, Digest: c.Digest,
	}
	if in.Stage != plan.FleetSkipped && (c.State != cluster.FollowHeld || t.Reason == cluster.HoldGates) {
		out.check = t.Check.Result
	}
	switch {
	case c.State == cluster.FollowApplied:
		out.Detail = t.Check.Detail
	case in.Stage == plan.FleetStuck:
		out.Detail = fmt.Sprintf("%s: %s", c.State, c.Message)
	}
	return out
}

// unhealthy reports whether its gates fail or give no answer, or its run is blocked.
func (c fleetCluster) unhealthy() bool {
	return c.check == cluster.CheckFails || c.check == cluster.CheckSilent || c.check == cluster.CheckRefused
}

// stalls reports whether it keeps its wave from finishing until somebody acts. One that fails after its change halts the source instead.
func (c fleetCluster) stalls() bool {
	return c.Stage == plan.FleetStuck || c.Reason == cluster.HoldGates || c.Stage == plan.FleetSoaking && c.check == cluster.CheckSilent
}

func localMinute(t time.Time) string { return t.Local().Format("2006-01-02 15:04") }

// fleetProblems say why a source begins nothing at all.
func fleetProblems(src cluster.GitSource, f cluster.Fleet) (out []problem) {
	switch {
	case src.Waves == "":
		return nil
	case f.Problem != "":
		out = append(out, problem{What: "no change starts until the file of waves can be used: " + f.Problem})
	case f.File != src.Waves:
		out = append(out, problem{What: "no worker has read the file of waves yet"})
	}
	if f.Halt.Active() {
		out = append(out, haltProblem(src.Name, f))
	}
	return out
}

func haltProblem(source string, f cluster.Fleet) problem {
	h, resume := f.Halt, remedy.FleetResume(source)
	what := fmt.Sprintf("source %s is halted since %s", source, localMinute(h.Since))
	if h.By != "" {
		what += " by " + h.By
	}
	if h.Reason != "" {
		what += ": " + h.Reason
	}
	switch {
	case h.By != "" || len(h.Clusters) == 0:
		return problem{what, "continue with: " + resume}
	case h.Mending:
		return problem{what, remedy.Remedy("a newer commit has changed "+f.Canary+", whose soak ends the halt; to continue without waiting: ") + resume}
	}
	return problem{what, "revert or fix the change in Git; or, if the change is not the cause, continue with: " + resume}
}

// waveProblems say what the wave whose turn it is needs from an operator.
func (v fleetView) waveProblems() (out []problem) {
	for _, w := range v.Waves {
		if w.State == plan.WaveWaiting {
			continue
		}
		if w.NeedsApproval && w.State != plan.WaveHalted {
			out = append(out, problem{
				"wave " + w.Name + " waits for an approval", "approve these specs with: " + remedy.FleetApproveDigest(v.Source, w.Name, short(w.Digest)),
			})
		}
		if names := v.names(func(c fleetCluster) bool { return c.Wave == w.Name && c.stalls() }); len(names) > 0 {
			out = append(out, problem{
				"wave " + w.Name + " cannot finish because of " + someNames(names),
				"fix that, or leave a cluster out with: " + remedy.FleetSkip(v.Source, names[0]),
			})
		}
	}
	return out
}

// names returns those of some of the clusters.
func (v fleetView) names(wanted func(fleetCluster) bool) (out []string) {
	for _, c := range v.Clusters {
		if wanted(c) {
			out = append(out, c.Name)
		}
	}
	return out
}

// clusterTurn is what the waves of its source mean for one cluster.
type clusterTurn struct {
	fleetCluster
	// problems are those of the cluster itself. note tells of what only takes time, or concerns the whole source.
	problems []problem
	note     string
}

// readTurn sets the turn of an owner that has waves.
func (o *owner) readTurn(ctx context.Context, st *store.Store, name string) error {
	if o == nil || o.source.Waves == "" {
		return nil
	}
	status, err := st.Sources().Status(ctx, o.source)
	o.Turn = turnOf(o.source, status, name, time.Now())
	return err
}

// turn is empty for a cluster without an owner or a turn.
func (o *owner) turn() clusterTurn {
	if o == nil || o.Turn == nil {
		return clusterTurn{}
	}
	return *o.Turn
}

// turnOf returns the part of a cluster in the fleet rollout of its source; nil if it has none.
func turnOf(src cluster.GitSource, status cluster.SourceStatus, name string, now time.Time) *clusterTurn {
	v := sourceView{Source: src, Status: status}.fleet(now)
	i := slices.IndexFunc(v.Clusters, func(c fleetCluster) bool { return c.Name == name })
	if i < 0 {
		return nil
	}
	t := &clusterTurn{fleetCluster: v.Clusters[i]}
	show := "; see: " + string(remedy.FleetShow(src.Name))
	switch {
	case slices.Contains(v.Halt.Clusters, name):
		t.problems = []problem{haltProblem(src.Name, status.Fleet)}
	case t.Reason == cluster.HoldGates:
		t.problems = []problem{{What: "its change is held: " + t.Detail}}
	case t.unhealthy() && t.State == cluster.FollowApplied: // a run has its own problems
		t.problems = []problem{{"it does not soak in wave " + t.Wave + ": " + t.Detail, "see: " + remedy.FleetShow(src.Name)}}
	case t.Reason == cluster.HoldHalted:
		t.note = "its change is held: " + haltProblem(src.Name, status.Fleet).String()
	case t.State == cluster.FollowHeld:
		t.note = "its change is held: " + strings.TrimSuffix(t.Detail, show) + show
	case t.Stage == plan.FleetSoaking:
		t.note = "it soaks in wave " + t.Wave + ", " + soakLeftText(t.SoakLeft) + show
	}
	return t
}
