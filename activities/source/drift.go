package source

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/gitops"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/internal/model/plan/driftplan"
	"github.com/ichor-project/ichor/internal/model/preview"
)

const (
	// driftEvery is the time between two comparisons of a cluster with its record. Each reads all nodes.
	driftEvery = time.Hour
	// mostDrift limits the differences that a status lists.
	mostDrift = 20
)

// DriftDue reports whether there is something to do about the drift of a cluster: only one that is as its file says, or
// whose change is held and has not begun, is compared.
func DriftDue(c gitops.FollowedCluster, now time.Time) bool {
	return c.ShowsDrift() && c.Name != "" && (c.Drift.Run != "" || c.Drift.Correcting != "" || !now.Before(c.Drift.Next))
}

// drift brings the comparison of a settled cluster a step further: it reads the outcome of the last one or of what was
// done about it, or says what to begin now. While another operation changes the cluster it waits.
func (f *follower) drift(ctx context.Context, run ClusterRun, out *FollowClusterResult) error {
	d := &f.c.Drift
	of := f.rec.SpecDigest + "/" + run.ID
	if d.Run != "" && d.Of != of { // the comparison is out of date
		d.Run, d.Next = "", time.Time{}
	}
	switch {
	case run.Running && run.ID == d.Correcting:
		d.Failure = run.Blocked
	case f.rec.Phase != cluster.PhaseReady:
		d.Run, d.Correcting = "", ""
		d.Next = f.Now().UTC().Add(driftEvery)
	case run.Running:
	case d.Correcting != "":
		return f.readCorrecting(ctx)
	case d.Run != "":
		return f.readDrift(ctx, out)
	case !f.Now().Before(d.Next):
		out.CheckDrift, d.Of = true, of
		d.Next = f.Now().UTC().Add(driftEvery)
	}
	return nil
}

// readCorrecting reads how the run has ended that was to put drift right. A comparison then shows what is left.
func (f *follower) readCorrecting(ctx context.Context) error {
	d := &f.c.Drift
	out, err := f.Runs.Outcome(ctx, f.c.Name, d.Correcting)
	if err != nil && !fault.Is(err, fault.NotFound) {
		return err
	}
	d.Correcting, d.Failure, d.Next = "", "", time.Time{}
	if out.Kind != "" {
		d.Failure = out.Message
	}
	return nil
}

// readDrift reads the outcome of a comparison, and decides whether to put right what it has found.
func (f *follower) readDrift(ctx context.Context, out *FollowClusterResult) error {
	d := &f.c.Drift
	report, err := f.Runs.Drift(ctx, f.c.Name, d.Run)
	if fault.Is(err, fault.NotYet, fault.Unavailable) {
		return nil // the next look reads it
	}
	d.Run, d.Read, d.Found, d.Unknown = "", f.Now().UTC(), nil, nil
	if err != nil {
		report.Unknown = append(report.Unknown, err.Error())
	}
	for _, x := range report.Differences {
		d.Found = append(d.Found, x.String()+" ("+string(x.Remedy)+")")
	}
	if f.c.State != gitops.FollowHeld { // a held change is no drift
		spec, err := f.spec(ctx)
		if err != nil {
			return err
		}
		d.Found = append(d.Found, otherThanFile(f.rec.Spec, spec.Spec)...)
	}
	d.Found, d.Unknown = wire.FirstOf(d.Found, mostDrift), wire.FirstOf(report.Unknown, mostDrift)
	correctable := driftplan.Correctable(report.Differences)
	if len(correctable) == 0 {
		if len(report.Unknown) == 0 {
			d.Tried, d.Failure = "", ""
		}
		return nil
	}
	if what := cluster.Digest([]byte(strings.Join(texts(correctable), "\n"))); what != d.Tried && d.Failure == "" && f.mayCorrect(ctx, report) {
		d.Tried, d.Failure, out.Corrects = what, "", true
		out.Apply = f.recorded()
	}
	return nil
}

// mayCorrect reports whether the recorded spec may be applied for what a comparison has found. That run finishes all that
// is left, and what is not known may be a difference that people want.
func (f *follower) mayCorrect(ctx context.Context, report wire.DriftReport) bool {
	if f.src.Drift != gitops.DriftCorrect || !f.owns() || f.src.Pauses(f.c.Name) || f.fleet.Halts(*f.c) || len(report.Unknown) > 0 {
		return false
	}
	left := preview.RemovalsOf(f.rec, f.rec.Spec, f.sizeOfPlanes(ctx)) // a run deletes these two kinds without a flag
	return !left.Has(preview.Group) && !left.Has(preview.ControlPlanes)
}

func texts(all []driftplan.Difference) []string {
	out := make([]string, len(all))
	for i, d := range all {
		out[i] = d.String()
	}
	slices.Sort(out)
	return out
}

// recorded is the spec that the cluster has. What people have changed by hand stays in it, and no version is lowered.
func (f *follower) recorded() *SourceChange {
	c := cluster.Cluster{APIVersion: cluster.APIVersion, Kind: cluster.Kind, Metadata: cluster.Metadata{Name: f.c.Name}, Spec: f.rec.Spec}
	return &SourceChange{Spec: c, From: f.rec.SpecDigest, Repository: f.src.Repository, Commit: f.c.Commit}
}

// otherThanFile lists the fields that people have changed by hand. They stay until the file changes.
func otherThanFile(have, file cluster.Spec) []string {
	var out []string
	for _, d := range plan.ChangedFields(have, file, nil) {
		if d.Effect != plan.EffectNone {
			out = append(out, fmt.Sprintf("%s: %q in the cluster, %q in the file (stays until the file changes)", d.Field, d.From, d.To))
		}
	}
	return out
}

// driftNews returns the message about the drift of a cluster that a webhook does not know yet. Silence is no news: it
// does not say that a difference has gone.
func driftNews(src gitops.GitSource, c gitops.FollowedCluster) (SourceMessage, string, bool) {
	d := c.Drift
	text := strings.Join(d.Found, "; ")
	if !c.ShowsDrift() || d.Run != "" || d.Read.IsZero() || text == d.Reported || text == "" && len(d.Unknown) > 0 {
		return SourceMessage{}, "", false
	}
	m := SourceMessage{
		Source: src.Name, Repository: src.Repository, Commit: c.Commit, Cluster: c.Name, File: c.File, State: gitops.FollowDrifted, Message: text,
	}
	m.Text = fmt.Sprintf("%s (%s) has drifted: %s", c.File, src.Name, text)
	if text == "" {
		m.State, m.Text = c.State, fmt.Sprintf("%s (%s) has no drift any more", c.File, src.Name)
	}
	return m, text, true
}
