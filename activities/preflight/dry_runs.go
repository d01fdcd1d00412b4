package preflight

import (
	"fmt"
	"slices"
	"strings"

	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/internal/model/plan"
)

// dryRuns tells which refusals of the API server are certain. A dry run sees the cluster as it is, without the other parts of the change.
type dryRuns struct {
	in   DiffUpgradeManifestsInput
	rec  cluster.Record
	out  *wire.DiffUpgradeManifestsResult
	runs []dryRun
}

// dryRun is the result for a manifest or an addon.
type dryRun struct {
	of      string
	changes []live.ObjectChange
	err     error
}

// mostRefusals limits the refusals and the doubts of a result. Their texts are long.
const mostRefusals = 10

func (d *dryRuns) add(of string, changes []live.ObjectChange, err error) {
	d.runs = append(d.runs, dryRun{of, changes, err})
}

// addons returns those that the change installs or upgrades.
func (d *dryRuns) addons() (out []cluster.Addon) {
	for _, name := range plan.SortedSet(append(plan.ChangedAddons(d.rec.Spec, d.in.Stage.Spec), plan.PendingAddons(d.rec)...)) {
		if a, has := d.in.Stage.Spec.Addon(name); has {
			out = append(out, a)
		}
	}
	return out
}

// judge adds the problems of all dry runs to the result.
func (d *dryRuns) judge() {
	for _, run := range d.runs {
		explained := false
		for _, c := range run.changes {
			if len(c.Kept) > 0 && len(d.out.Doubts) < mostRefusals {
				why := fmt.Sprintf("%s keeps fields that other clients own: %s", c, strings.Join(c.Kept, ", "))
				d.out.Doubts = append(d.out.Doubts, plan.Refusal{Field: run.of, Reason: wire.Clip(why)})
			}
			if c.Problem == nil {
				continue
			}
			if explained = explained || c.Change == ""; !d.defines(c) {
				d.report(run.of, c.Problem.Message, d.isCertain(c))
			}
		}
		if run.err != nil && !explained { // such as a template, which may look for an object that the change creates
			d.report(run.of, fmt.Sprintf("%.1500s", run.err), fault.Is(run.err, fault.Invalid) && !d.changesOthers(run.of))
		}
	}
}

func (d *dryRuns) report(of, why string, certain bool) {
	to, verdict := &d.out.Doubts, "it may fail, unless another part of the change resolves this: "
	if certain {
		to, verdict = &d.out.Refused, "it would fail: "
	}
	if len(*to) < mostRefusals {
		*to = append(*to, plan.Refusal{Field: of, Reason: verdict + why})
	}
}

// changes reports whether the change creates or changes an object of some sort.
func (d *dryRuns) changes(is func(live.ObjectChange) bool) bool {
	return slices.ContainsFunc(d.runs, func(run dryRun) bool {
		return slices.ContainsFunc(run.changes, func(c live.ObjectChange) bool {
			return (c.Change == live.ChangeCreated || c.Change == live.ChangeChanged) && is(c)
		})
	})
}

// changesOthers reports whether the change has more for the Kubernetes API than one manifest or addon.
func (d *dryRuns) changesOthers(own string) bool {
	return len(plan.ChangedSecrets(d.rec.Spec.Secrets, d.in.Stage.Spec.Secrets)) > 0 || d.in.Stage.Spec.Kubernetes.Version != d.rec.Spec.Kubernetes.Version ||
		slices.ContainsFunc(d.runs, func(run dryRun) bool { return run.of != own })
}

// defines reports whether the change brings a definition for the kind of an object, by which it cannot be judged yet.
func (d *dryRuns) defines(o live.ObjectChange) bool {
	group, _, _ := strings.Cut(o.APIVersion, "/")
	return slices.ContainsFunc(d.addons(), func(a cluster.Addon) bool { return slices.Contains(a.Rendered.APIs, o.APIVersion+"/"+o.Kind) }) ||
		d.changes(func(c live.ObjectChange) bool {
			_, of, _ := strings.Cut(c.Name, ".")
			return c.Kind == "CustomResourceDefinition" && of == group
		})
}

// isCertain reports whether nothing else in the change can resolve the problem of an object.
func (d *dryRuns) isCertain(o live.ObjectChange) bool {
	// A machine config may switch on any API. A new minor version of Kubernetes brings fields and stable APIs.
	version := o.APIVersion[strings.LastIndexByte(o.APIVersion, '/')+1:]
	isStable := !strings.Contains(version, "alpha") && !strings.Contains(version, "beta")
	upgrades := cluster.MinorOf(d.in.Stage.Spec.Kubernetes.Version) != cluster.MinorOf(d.rec.Spec.Kubernetes.Version)
	switch o.Problem.Cause {
	case live.FailsValidation:
		return true
	case live.FailsSchema:
		return !upgrades
	case live.APINotServed:
		return !d.in.ConfigChanged && (!upgrades || !isStable)
	case live.KindNotDefined: // an operator may define it when it starts
		return !d.in.ConfigChanged && !d.changes(func(c live.ObjectChange) bool {
			return strings.HasPrefix(c.APIVersion, "apps/") || cluster.RunsOnce(c.Kind)
		})
	}
	return !d.in.ConfigChanged && !d.changes(func(live.ObjectChange) bool { return true })
}
