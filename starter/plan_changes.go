package starter

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"

	"github.com/ichor-project/ichor/internal/cluster"
	"github.com/ichor-project/ichor/internal/compare"
	"github.com/ichor-project/ichor/internal/fault"
	"github.com/ichor-project/ichor/internal/ops/groupview"
	"github.com/ichor-project/ichor/internal/ops/report"
	"github.com/ichor-project/ichor/internal/ops/runs"
	"github.com/ichor-project/ichor/internal/phrase"
	"github.com/ichor-project/ichor/internal/plan"
	"github.com/ichor-project/ichor/internal/preview"
	"github.com/ichor-project/ichor/internal/secrets/store"
)

// compare adds to a plan what the wanted spec changes in a ready cluster. It only reads, and takes no lock.
func (p *planAnswer) compare(ctx context.Context, a *app, st *store.Store, rec cluster.Record, l loaded, via planTemporal) (err error) {
	seen := p.askTemporal(ctx, a, rec, via)
	if seen.Documents, err = storedCluster(a, st, rec, l, seen).Compare(ctx, p.wanted.Spec); err != nil {
		return err
	}
	p.Preview = preview.Of(rec, l.Wanted(), seen)
	p.Warnings = append(p.Warnings, p.Cautions...)
	if len(p.Changes) == 0 && p.unread == nil { // no number is missing
		p.NotAsked = ""
	}
	for _, r := range cluster.RefusedConfigs(p.Configs) {
		p.Unchangeable = append(p.Unchangeable, r.String())
		p.Verdict = "the cluster exists with another spec: it cannot take these patches"
	}
	return nil
}

func storedCluster(a *app, st *store.Store, rec cluster.Record, l loaded, seen preview.Observed) compare.Stored {
	return compare.Stored{Store: st, Record: rec, Unpublished: l.Documents, Addresses: seen.Addresses, NodeConfig: a.systems.readConfig}
}

// askTemporal reads the groups of a cluster, and finds the operation that runs.
func (p *planAnswer) askTemporal(ctx context.Context, a *app, rec cluster.Record, via planTemporal) (seen preview.Observed) {
	t, done, err := via.reach(ctx, a)
	if err != nil {
		p.NotAsked = err.Error()
		return seen
	}
	defer done()
	if seen, p.unread = groupview.NewGroupReader(a.queue).Observe(ctx, t, rec); p.unread != nil {
		p.NotAsked = p.unread.Error()
	}
	if l, err := runs.DescribeRun(ctx, t, rec.Ref.Name); err == nil && l != nil && l.Running {
		p.Running = l
		if isSupersededBy(ctx, a.temporal, t, l, p.wanted) {
			p.Supersedes = l.RunID
		}
	}
	return seen
}

// printWithoutEffect lists the changed fields that are only used at creation.
func printWithoutEffect(out io.Writer, rec cluster.Record, l loaded) {
	for _, c := range plan.ChangedFields(rec.Spec, l.Wanted(), nil) {
		if c.Effect == plan.EffectNone {
			fmt.Fprintf(out, "%s has no effect: %s\n", phrase.Printable(c.Field), c.Note)
		}
	}
}

// refusal is the error for a plan with changes that the cluster cannot make; nil if there are none.
func (p planAnswer) refusal() error {
	refused := len(cluster.RefusedConfigs(p.Configs)) + len(p.Refused())
	if refused == 0 {
		return p.refused
	}
	return &report.RunError{Kind: fault.Invalid, Message: fmt.Sprintf("cluster %q cannot be changed in this way: %s; nothing was changed", p.Cluster,
		phrase.Count(refused, "refused field"))}
}

// contentDigest returns a digest of the record, the wanted spec and the effects of their differences. The sizes
// of groups are left out, since an autoscaler changes them at any time.
func (p planAnswer) contentDigest(rec cluster.Record) string {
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

// readPlan reads the output of ichor plan -o json.
func readPlan(file string) (planAnswer, error) {
	var p planAnswer
	data, err := os.ReadFile(file)
	if err == nil {
		err = json.Unmarshal(data, &p)
	}
	if err == nil && p.PlanDigest == "" {
		err = errors.New("it has no planDigest")
	}
	if err != nil {
		return p, usageError{Err: fmt.Errorf("%s is not the output of ichor plan -o json: %w", file, err)}
	}
	return p, nil
}

const stalePlan = "the reviewed plan is stale: the cluster or the spec has changed since; make and review a new one"

// refuseStale returns an error if a plan is not the reviewed one. It lists the changes that only one of them has.
func (p planAnswer) refuseStale(reviewed planAnswer) error {
	unreviewed := p.Supersedes != "" && p.Supersedes != reviewed.Supersedes
	if p.PlanDigest == reviewed.PlanDigest && !unreviewed {
		return nil
	}
	text := stalePlan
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
	printChangedFields(out, changes)
}

func printChangedFields(out io.Writer, changes []plan.FieldChange) {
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

// changesReadyCluster reports whether the cluster is ready, and the plan is not refused.
func (p planAnswer) changesReadyCluster() bool {
	return p.Exists == cluster.PhaseReady && p.refusal() == nil
}
