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
	"github.com/ichor-project/ichor/internal/fault"
	"github.com/ichor-project/ichor/internal/ops"
	"github.com/ichor-project/ichor/internal/phrase"
	"github.com/ichor-project/ichor/internal/plan"
)

// compare adds to a plan what the wanted spec changes in a ready cluster. It only reads, and takes no lock.
func (p *planAnswer) compare(ctx context.Context, a *app, rec cluster.Record, l loaded, via planTemporal) {
	sizes, madeOf, machines := p.askGroups(ctx, a, rec, via)
	p.sizes = sizes
	p.Changes = plan.WithMadeOf(plan.ChangedFields(rec.Spec, l.Wanted(), sizes), rec.Spec, l.Wanted(), madeOf)
	p.Changes = plan.WithWithdrawnTalos(p.Changes, rec)
	p.Warnings = append(p.Warnings, capacityWarnings(rec.Spec, l.Wanted(), sizes)...)
	nameRemoved(p.Changes, machines)
	keepRestored(p.Changes, machines)
	if len(p.Changes) == 0 && p.unread == nil { // no number is missing
		p.NotAsked = ""
	}
}

// nameRemoved adds the names of their machines to the changes that remove groups.
func nameRemoved(changes []plan.FieldChange, machines map[string][]string) {
	for i, c := range changes {
		group, isGroup := strings.CutPrefix(c.Field, "spec.nodeGroups[")
		if !isGroup || c.Effect != plan.EffectDelete || c.To != "" {
			continue
		}
		changes[i].Note = phrase.SomeNames(machines[strings.TrimSuffix(group, "]")])
	}
}

// keepRestored corrects the changes that add groups which still have their machines, since their removal has not finished.
func keepRestored(changes []plan.FieldChange, machines map[string][]string) {
	for i, c := range changes {
		group, isGroup := strings.CutPrefix(c.Field, "spec.nodeGroups[")
		if n := len(machines[strings.TrimSuffix(group, "]")]); isGroup && c.Effect == plan.EffectCreate && n > 0 {
			changes[i].Effect, changes[i].Machines = plan.EffectNow, nil
			changes[i].Note = "its removal is canceled, and it keeps " + phrase.Count(n, "machine")
		}
	}
}

// markWaiting marks the changes that would apply at once, if the spec also changes nodes: it is not recorded before their turn.
func (p *planAnswer) markWaiting() {
	rolls := len(p.Stages) > 0 || slices.ContainsFunc(p.Changes, func(c plan.FieldChange) bool {
		grows := c.Effect == plan.EffectCreate && c.Field == "spec.controlPlane.replicas"
		return grows || c.Effect == plan.EffectConfig || c.Effect == plan.EffectReboot || c.Effect == plan.EffectReplace
	})
	for i, c := range p.Changes {
		atOnce := c.Field == "spec.updates" || strings.HasPrefix(c.Field, plan.LabelsField) // the run itself follows the first
		p.Changes[i].WithNodes = rolls && c.Effect == plan.EffectNow && !atOnce
	}
}

// hasEffects reports whether a changed field does more than change the record.
func hasEffects(changes []plan.FieldChange) bool {
	return slices.ContainsFunc(changes, func(c plan.FieldChange) bool { return c.Effect != plan.EffectNone })
}

// shrinks reports whether changed fields delete machines of groups beyond their max.
func shrinks(changes []plan.FieldChange) bool {
	return slices.ContainsFunc(changes, func(c plan.FieldChange) bool {
		return c.Effect == plan.EffectDelete && strings.HasPrefix(c.Field, "spec.nodeGroups[") && strings.HasSuffix(c.Field, "].max")
	})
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
	refused := len(cluster.RefusedConfigs(p.Configs))
	for _, c := range p.Changes {
		if c.Effect == plan.EffectRefused {
			refused++
		}
	}
	if refused == 0 {
		return p.refused
	}
	return &ops.RunError{Kind: fault.Invalid, Message: fmt.Sprintf("cluster %q cannot be changed in this way: %s; nothing was changed", p.Cluster,
		phrase.Count(refused, "refused field"))}
}

// askGroups reads how many machines the groups of a cluster have, and finds the operation that runs. That needs no
// worker. Groups that answer also say of which settings their machines were made, see plan.WithMadeOf, and their names.
func (p *planAnswer) askGroups(
	ctx context.Context, a *app, rec cluster.Record, via planTemporal,
) (sizes map[string]int, madeOf, machines map[string][]string) {
	t, done, err := via.reach(ctx, a)
	if err != nil {
		p.NotAsked = err.Error()
		return nil, nil, nil
	}
	defer done()
	sizes, madeOf, machines = map[string]int{}, map[string][]string{}, map[string][]string{}
	p.addresses = map[string]map[string]string{}
	groups := ops.GroupsOf(rec.Ref.Name, rec)
	for _, g := range groups {
		_, memo, err := a.queue.Groups().Memo(ctx, t, g)
		if ops.Ended(err) || fault.Is(err, fault.NotFound) {
			continue
		}
		if err != nil {
			p.unread = fault.New(fault.Unavailable, "read the size of group "+g.String(), "%v", err)
			p.NotAsked = p.unread.Error()
			break
		}
		sizes[g.Group] = memo.Target
	}
	asking, cancel := context.WithTimeout(ctx, ops.QueryTimeout)
	defer cancel()
	for _, v := range a.queue.Groups().QueryGroups(asking, t, groups) {
		group := strings.TrimPrefix(v.Name, rec.Ref.Name+"/")
		if settings, known := machineSettings(v, rec); known {
			madeOf[group] = settings
		}
		p.addresses[group] = map[string]string{}
		for _, m := range v.Members {
			if m.Name != "" && !v.Ending {
				machines[group] = append(machines[group], m.Name)
			}
			if m.Address != "" {
				p.addresses[group][m.Name] = m.Address
			}
		}
		slices.Sort(machines[group])
	}
	if l, err := ops.DescribeRun(ctx, t, rec.Ref.Name); err == nil && l != nil && l.Running {
		p.Running = l
		if a.temporal.isSupersededBy(ctx, t, l, p.wanted) {
			p.Supersedes = l.RunID
		}
	}
	return sizes, madeOf, machines
}

// machineSettings returns of which settings the machines of a group were made, for plan.WithMadeOf. It is not known of a
// group that does not answer, nor of one that may not have got the recorded settings yet.
func machineSettings(v ops.GroupView, rec cluster.Record) (settings []string, known bool) {
	for _, m := range v.Members {
		if m.Counted() {
			settings = append(settings, m.MadeOf)
			known = known || m.MadeOf != ""
		}
	}
	return settings, v.Stale == "" && (known || len(rec.Due) == 0)
}

// contentDigest returns a digest of the record, the wanted spec and the effects of their differences. The sizes
// of groups are left out, since an autoscaler changes them at any time.
func (p planAnswer) contentDigest(rec cluster.Record) string {
	parts := []string{p.Digest, string(p.Exists)}
	if p.Exists != "" {
		parts = append(parts, rec.Ref.UID, rec.SpecDigest)
	}
	for _, c := range p.Changes {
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
		return p, usageError{fmt.Errorf("%s is not the output of ichor plan -o json: %w", file, err)}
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
				text += "\n  " + side.title + ": " + phrase.Printable(changeText(c.SettingChange)+": "+ops.EffectText(c))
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
		fmt.Fprintf(out, "  %s\n    %s\n", phrase.Printable(changeText(c.SettingChange)), phrase.Printable(ops.EffectText(c)))
	}
}

// changeText is a changed setting in a plan.
func changeText(c plan.SettingChange) string {
	if c.From == "" || c.To == "" || c.From == c.To {
		return c.String()
	}
	return c.Field + ": " + c.From + " -> " + c.To
}
