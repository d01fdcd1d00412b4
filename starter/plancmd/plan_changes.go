package plancmd

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"

	"go.temporal.io/sdk/client"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/base/phrase"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/internal/model/preview"
	"github.com/ichor-project/ichor/internal/secrets/store"
	"github.com/ichor-project/ichor/internal/service/ops/groupview"
	"github.com/ichor-project/ichor/internal/service/ops/report"
	"github.com/ichor-project/ichor/internal/service/ops/runs"
	"github.com/ichor-project/ichor/internal/specs/compare"
	"github.com/ichor-project/ichor/starter/cli"
	"github.com/ichor-project/ichor/workflows/api"
)

// compare adds to a plan what the wanted spec changes in a ready cluster. It only reads, and takes no lock.
func (p *Plan) compare(ctx context.Context, a *cli.App, st *store.Store, rec cluster.Record, l cli.Loaded, via Via) (err error) {
	seen := p.askTemporal(ctx, a, rec, via)
	stored := compare.Stored{Store: st, Record: rec, Unpublished: l.Documents, Addresses: seen.Addresses, NodeConfig: a.Systems.ReadConfig}
	if seen.Documents, err = stored.Compare(ctx, p.Wanted.Spec); err != nil {
		return err
	}
	p.Preview = preview.Of(rec, l.Wanted(), seen)
	p.Warnings = append(p.Warnings, p.Cautions...)
	if len(p.Changes) == 0 && p.Unread == nil { // no number is missing
		p.NotAsked = ""
	}
	for _, r := range live.RefusedConfigs(p.Configs) {
		p.Unchangeable = append(p.Unchangeable, r.String())
		p.Verdict = "the cluster exists with another spec: it cannot take these patches"
	}
	return nil
}

// PlanUpgrade is the part of PlanSpec that holds for an upgrade of a ready cluster to a file, whose versions a request may override.
func PlanUpgrade(ctx context.Context, a *cli.App, t client.Client, st *store.Store, rec cluster.Record, l cli.Loaded, in api.UpgradeInput) (Plan, error) {
	l.ReuseRecorded(ctx, rec, st)
	l.Cluster.Spec = withVersions(l.Cluster.Spec, in)
	p := Plan{Cluster: in.Cluster, Exists: rec.Phase, Wanted: l.WithDigests()}
	err := p.compare(ctx, a, st, rec, l, Via{Connected: t})
	return p, err
}

// askTemporal reads the groups of a cluster, and finds the operation that runs.
func (p *Plan) askTemporal(ctx context.Context, a *cli.App, rec cluster.Record, via Via) (seen preview.Observed) {
	t, done, err := via.reach(ctx, a)
	if err != nil {
		p.NotAsked = err.Error()
		return seen
	}
	defer done()
	if seen, p.Unread = groupview.NewGroupReader(a.Queue).Observe(ctx, t, rec); p.Unread != nil {
		p.NotAsked = p.Unread.Error()
	}
	if l, err := runs.DescribeRun(ctx, t, rec.Ref.Name); err == nil && l != nil && l.Running {
		p.Running = l
		if isSupersededBy(ctx, a.Temporal, t, l, p.Wanted) {
			p.Supersedes = l.RunID
		}
	}
	return seen
}

// PrintWithoutEffect lists the changed fields that are only used at creation.
func PrintWithoutEffect(out io.Writer, rec cluster.Record, l cli.Loaded) {
	for _, c := range plan.ChangedFields(rec.Spec, l.Wanted(), nil) {
		if c.Effect == plan.EffectNone {
			fmt.Fprintf(out, "%s has no effect: %s\n", phrase.Printable(c.Field), c.Note)
		}
	}
}

// Refusal is the error for a plan with changes that the cluster cannot make; nil if there are none.
func (p Plan) Refusal() error {
	refused := len(live.RefusedConfigs(p.Configs)) + len(p.Refused())
	if refused == 0 {
		return p.refused
	}
	return &report.RunError{Kind: fault.Invalid, Message: fmt.Sprintf("cluster %q cannot be changed in this way: %s; nothing was changed", p.Cluster,
		phrase.Count(refused, "refused field"))}
}

// contentDigest returns a digest of the record, the wanted spec and the effects of their differences. The sizes
// of groups are left out, since an autoscaler changes them at any time.
func (p Plan) contentDigest(rec cluster.Record) string {
	parts := []string{p.Digest, string(p.Exists)}
	if p.Exists != "" {
		parts = append(parts, rec.Ref.UID, rec.SpecDigest)
	}
	for _, c := range p.Fields() {
		parts = append(parts, c.String(), string(c.Effect))
	}
	parts = append(parts, p.Removed...)
	return cluster.Digest([]byte(strings.Join(parts, "\x00")))
}

// ReadPlan reads the output of ichor plan -o json.
func ReadPlan(file string) (Plan, error) {
	var p Plan
	data, err := os.ReadFile(file)
	if err == nil {
		err = json.Unmarshal(data, &p)
	}
	if err == nil && p.PlanDigest == "" {
		err = errors.New("it has no planDigest")
	}
	if err != nil {
		return p, cli.UsageError{Err: fmt.Errorf("%s is not the output of ichor plan -o json: %w", file, err)}
	}
	return p, nil
}

// StalePlan is the message for a plan that is not the reviewed one.
const StalePlan = "the reviewed plan is stale: the cluster or the spec has changed since; make and review a new one"

// Check returns an error if a plan may lack deletions, or is not the reviewed one, if that has a digest. It lists the changes that only one of
// them has.
func (p Plan) Check(reviewed Plan) error {
	if p.Unread != nil {
		return fmt.Errorf("%w; nothing was changed, run the command again", p.Unread)
	}
	unreviewed := p.Supersedes != "" && p.Supersedes != reviewed.Supersedes
	if reviewed.PlanDigest == "" || p.PlanDigest == reviewed.PlanDigest && !unreviewed {
		return nil
	}
	text := StalePlan
	if unreviewed {
		text += "\n  not reviewed: the cancellation of run " + p.Supersedes
	}
	for _, side := range []struct {
		title     string
		has, less []plan.FieldChange
	}{{"only reviewed", reviewed.Changes, p.Changes}, {"not reviewed", p.Changes, reviewed.Changes}} {
		for _, c := range side.has {
			if !slices.ContainsFunc(side.less, func(o plan.FieldChange) bool { return o.SettingChange == c.SettingChange && o.Effect == c.Effect }) {
				text += "\n  " + side.title + ": " + phrase.Printable(changeText(c.SettingChange)+": "+preview.EffectText(c))
			}
		}
	}
	return fault.New(fault.Conflict, "apply the plan for cluster "+p.Cluster, "%s", text)
}

// printFieldChanges lists changed fields with their effects.
func printFieldChanges(out io.Writer, changes []plan.FieldChange) {
	if len(changes) > 0 {
		fmt.Fprintln(out, "\nChanges:")
	}
	PrintChangedFields(out, changes)
}

// PrintChangedFields lists changed fields with their effects, without a heading.
func PrintChangedFields(out io.Writer, changes []plan.FieldChange) {
	for _, c := range changes {
		fmt.Fprintf(out, "  %s\n    %s\n", phrase.Printable(changeText(c.SettingChange)), phrase.Printable(preview.EffectText(c)))
	}
}

// changeText is a changed setting in a plan.
func changeText(c plan.SettingChange) string {
	if c.From == "" || c.To == "" || c.From == c.To {
		return c.String()
	}
	return c.Field + ": " + c.From + " -> " + c.To
}

// ChangesReadyCluster reports whether the cluster is ready, and the plan is not refused.
func (p Plan) ChangesReadyCluster() bool {
	return p.Exists == cluster.PhaseReady && p.Refusal() == nil
}
