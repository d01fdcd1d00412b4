package sourceview

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/gitops"
	"github.com/ichor-project/ichor/internal/model/health"
	"github.com/ichor-project/ichor/internal/secrets/store"
	"github.com/ichor-project/ichor/internal/service/ops/report"
)

// SoakLeftText says how long a cluster still soaks.
func SoakLeftText(left cluster.Duration) string {
	if left <= 0 {
		return "until its gates have passed a check"
	}
	return RoundedDuration(left) + " left"
}

// RoundedDuration is a time span that is rounded up to minutes, or to seconds if it is shorter than one.
func RoundedDuration(span cluster.Duration) string {
	d := time.Duration(span)
	if d < time.Minute {
		return (d + time.Second - 1).Truncate(time.Second).String()
	}
	text := strings.TrimSuffix((d + time.Minute - 1).Truncate(time.Minute).String(), "0s")
	return strings.Replace(text, "h0m", "h", 1)
}

// WavesNeed returns what the waves of a source need from an operator.
func (v SourceView) WavesNeed(now time.Time) []report.Problem {
	if v.Source.Waves == "" {
		return nil
	}
	return v.Fleet(now).needs(gitops.SummariseWaves(v.Status, now), now)
}

// FleetView is the fleet rollout of a source with waves, at one moment.
type FleetView struct {
	Source string           `json:"source"`
	File   string           `json:"file"`
	Commit gitops.GitCommit `json:"commit,omitzero"`
	// Since is when the fleet rollout began; zero while there is none.
	Since    time.Time        `json:"since,omitzero"`
	Canary   string           `json:"canary,omitempty"`
	Halt     gitops.Halt      `json:"halt,omitzero"`
	Problems []report.Problem `json:"troubles,omitempty"`
	// Requests are those that no worker has read yet, the oldest first.
	Requests []gitops.FleetRequest `json:"requests,omitempty"`
	// Waves are without their clusters.
	Waves []gitops.WaveSummary `json:"waves"`
	// Clusters are those of the fleet rollout by wave and name, and then others that are held.
	Clusters []FleetCluster `json:"clusters"`
	report.Warned

	GitSource gitops.GitSource    `json:"-"`
	Status    gitops.SourceStatus `json:"-"`
	// Paused says that the source does not sync, and so reads no request.
	Paused bool `json:"-"`
}

// FleetCluster is a cluster that waves concern now.
type FleetCluster struct {
	Name   string             `json:"name"`
	Wave   string             `json:"wave,omitempty"`
	Stage  gitops.FleetStage  `json:"stage"`
	State  gitops.FollowState `json:"state"`
	Reason gitops.HoldReason  `json:"reason,omitempty"`
	Detail string             `json:"detail,omitempty"`
	// Since is when it joined the fleet rollout.
	Since     time.Time        `json:"since,omitzero"`
	SoakLeft  cluster.Duration `json:"soakLeft,omitempty"`
	Expedited bool             `json:"released,omitempty"`
	Commit    string           `json:"commit,omitempty"`
	Digest    string           `json:"digest,omitempty"`

	// Check is the result of its last check, if that matters now.
	Check gitops.CheckResult `json:"check,omitempty"`
	// Failure says why it has failed by its gates or a blocked run, until it has recovered.
	Failure string `json:"failure,omitempty"`
}

// ReadFleet reads the fleet of a source. Errors: Conflict for a source without waves.
func ReadFleet(ctx context.Context, st *store.Store, src gitops.GitSource, s Schedule) (FleetView, error) {
	if src.Waves == "" {
		return FleetView{}, fault.New(fault.Conflict, "find the waves of source "+src.Name,
			"it has no waves, so a commit changes all its clusters at once; commit a file of waves, and name it with: %s",
			remedy.SetWaves(src.Name, remedy.File))
	}
	// A worker deletes a request after it has stored the effect, so in this order none is missed.
	requests, err := st.Sources().Requests(ctx, src)
	if err != nil {
		return FleetView{}, err
	}
	status, err := st.Sources().Status(ctx, src)
	v := SourceView{Source: src, Status: status, Schedule: s}.Fleet(time.Now())
	for _, key := range slices.Sorted(maps.Keys(requests)) {
		if r := requests[key].Fleet; r.Action != "" {
			v.Requests = append(v.Requests, r)
		}
	}
	slices.SortStableFunc(v.Requests, func(a, b gitops.FleetRequest) int { return a.At.Compare(b.At) })
	return v, err
}

// Fleet returns the fleet of a source with waves.
func (v SourceView) Fleet(now time.Time) FleetView {
	f := v.Status.Fleet
	out := FleetView{
		Source: v.Source.Name, File: v.Source.Waves, Commit: v.Status.Commit, Since: f.Since, Canary: f.Canary, Halt: f.Halt,
		Waves: []gitops.WaveSummary{}, Clusters: []FleetCluster{}, GitSource: v.Source, Status: v.Status, Paused: v.Schedule.Paused,
	}
	others := map[string]gitops.FollowedCluster{}
	for _, c := range v.Status.Clusters {
		others[c.Name] = c
	}
	waves := gitops.SummariseWaves(v.Status, now)
	for _, w := range waves {
		for _, member := range w.Clusters {
			out.Clusters = append(out.Clusters, fleetClusterOf(others[member.Name], w.Name, member))
			delete(others, member.Name)
		}
		w.Clusters = nil
		out.Waves = append(out.Waves, w)
	}
	for _, name := range slices.Sorted(maps.Keys(others)) {
		if c := others[name]; c.State == gitops.FollowHeld {
			out.Clusters = append(out.Clusters, fleetClusterOf(c, "", gitops.WaveCluster{Stage: gitops.FleetHeld}))
		}
	}
	out.Problems = append(v.ownProblem("source "+v.Source.Name+": "), out.needs(waves, now)...)
	return out
}

// fleetClusterOf describes a cluster. wave is empty for one that is held outside of a fleet rollout.
func fleetClusterOf(c gitops.FollowedCluster, wave string, in gitops.WaveCluster) FleetCluster {
	t := c.Rollout
	out := FleetCluster{
		Name: c.Name, Wave: wave, Stage: in.Stage, State: c.State, Reason: t.Reason, Detail: c.Message, Since: t.Since, SoakLeft: in.SoakLeft,
		Expedited: t.Expedited, Commit: c.Commit, Digest: c.Digest, Failure: gitops.FleetFailure(c),
	}
	if in.Stage != gitops.FleetSkipped && (c.State != gitops.FollowHeld || t.Reason == gitops.HoldGates) {
		out.Check = t.Check.Result
	}
	switch {
	case c.State == gitops.FollowApplied && t.Check.Detail == "" && t.Failure != "" && in.Stage != gitops.FleetDone:
		out.Detail = "its gates pass again, and have to for a whole soak; the last failure: " + t.Failure
	case c.State == gitops.FollowApplied && t.Check.Detail == "" && gitops.FailsCommit(c):
		out.Detail = "it has failed and recovered, and still counts against the failureBudget"
	case c.State == gitops.FollowApplied:
		out.Detail = t.Check.Detail
	case c.State == gitops.FollowHeld && t.Health.Result == gitops.CheckFails:
		out.Detail = fmt.Sprintf("it is unhealthy with its previous spec (%s); %s", t.Failure, c.Message)
	case in.Stage == gitops.FleetStuck:
		out.Detail = fmt.Sprintf("%s: %s", c.State, c.Message)
	}
	return out
}

// Unhealthy reports whether its gates fail or give no answer, or its run is blocked.
func (c FleetCluster) Unhealthy() bool {
	return c.Check == gitops.CheckFails || c.Check == gitops.CheckSilent || c.Check == gitops.CheckRefused
}

// LocalMinute is a time for people.
func LocalMinute(t time.Time) string { return t.Local().Format("2006-01-02 15:04") }

// HaltProblem says why the waves of a source are halted, and how they go on.
func HaltProblem(source string, f gitops.Fleet) report.Problem {
	seen := report.Seen{Pause: &report.SeenPause{Since: f.Halt.Since, By: f.Halt.By}}
	return problemOf(gitops.HaltCondition(source, f), report.Action{Kind: report.ActionFleetResume, Source: source, Seen: seen})
}

// needs are the conditions of the waves, with their actions.
func (v FleetView) needs(waves []gitops.WaveSummary, now time.Time) (out []report.Problem) {
	for _, c := range gitops.WaveConditions(v.GitSource, v.Status, now) {
		p, at := problemOf(c), slices.IndexFunc(waves, func(w gitops.WaveSummary) bool { return w.Name == c.Key })
		switch c.Reason {
		case health.WavesHalted:
			p = HaltProblem(v.Source, v.Status.Fleet)
		case health.WaveNeedsApproval:
			p.Actions = []report.Action{{Kind: report.ActionFleetApprove, Source: v.Source, Wave: c.Key, Seen: report.Seen{Digest: waves[at].Digest}}}
		case health.WaveStalled:
			p.Actions = v.skipActions(waves[at].Stalling(v.Status))
		}
		out = append(out, p)
	}
	return out
}

// failedInWave returns the problem of a cluster whose gates have failed after a change. A blocked run has its own.
func failedInWave(source string, c FleetCluster) []report.Problem {
	if c.Failure == "" || c.State == gitops.FollowApplying {
		return nil
	}
	return []report.Problem{{What: "it has failed in wave " + c.Wave + ": " + c.Failure, Do: gitops.AfterFailure(source)}}
}

// Names returns those of some of the clusters.
func (v FleetView) Names(wanted func(FleetCluster) bool) (out []string) {
	for _, c := range v.Clusters {
		if wanted(c) {
			out = append(out, c.Name)
		}
	}
	return out
}

// ClusterRollout is what the waves of its source mean for one cluster.
type ClusterRollout struct {
	FleetCluster
	// Problems are those of the cluster itself.
	Problems []report.Problem `json:"-"`
	// Note tells of what only takes time, or concerns the whole source.
	Note string `json:"note,omitempty"`
}

// RolloutOrNone is empty for a cluster without an owner, or outside a fleet rollout.
func (o *Owner) RolloutOrNone() ClusterRollout {
	if o == nil || o.Rollout == nil {
		return ClusterRollout{}
	}
	return *o.Rollout
}

// RolloutOf returns the part of a cluster in the fleet rollout of its source; nil if it has none.
func (v FleetView) RolloutOf(name string) *ClusterRollout {
	src, status := v.GitSource, v.Status
	i := slices.IndexFunc(v.Clusters, func(c FleetCluster) bool { return c.Name == name })
	if i < 0 {
		return nil
	}
	t := &ClusterRollout{FleetCluster: v.Clusters[i]}
	show := "; see: " + string(remedy.FleetShow(src.Name))
	switch {
	case slices.Contains(v.Halt.Clusters, name):
		t.Problems = []report.Problem{HaltProblem(src.Name, status.Fleet)}
	case t.Failure != "":
		t.Problems = failedInWave(src.Name, t.FleetCluster)
	case t.Reason == gitops.HoldGates:
		t.Problems = []report.Problem{{What: "its change is held: " + t.Detail}}
	case t.Unhealthy() && t.State == gitops.FollowApplied: // a run has its own problems
		t.Problems = []report.Problem{{What: "it does not soak in wave " + t.Wave + ": " + t.Detail, Do: "see: " + remedy.FleetShow(src.Name)}}
	case t.Reason == gitops.HoldHalted:
		t.Note = "its change is held: " + HaltProblem(src.Name, status.Fleet).String()
	case t.State == gitops.FollowHeld:
		t.Note = "its change is held: " + strings.TrimSuffix(t.Detail, show) + show
	case t.Stage == gitops.FleetSoaking:
		t.Note = "it soaks in wave " + t.Wave + ", " + SoakLeftText(t.SoakLeft) + show
	}
	return t
}

// skipActions leave out one cluster each.
func (v FleetView) skipActions(names []string) (out []report.Action) {
	for _, c := range v.Clusters {
		if slices.Contains(names, c.Name) {
			out = append(out, report.Action{
				Kind: report.ActionFleetSkip, Source: v.Source, Cluster: c.Name, Seen: report.Seen{Digests: map[string]string{c.Name: c.Digest}},
			})
		}
	}
	return out
}
