// Package drift compares clusters with their records.
package drift

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"go.temporal.io/sdk/temporal"
	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/activities/drift"
	"github.com/ichor-project/ichor/activities/talosact"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/internal/model/plan/driftplan"
	"github.com/ichor-project/ichor/workflows/api"
	"github.com/ichor-project/ichor/workflows/runbook"
)

// readTimeout limits each comparison. What does not answer by then is not known.
const readTimeout = 5 * time.Minute

// CheckDrift compares a cluster with its record: groups, machines and network in the cloud, the versions and configs of
// nodes, and the objects in Kubernetes. A part that does not answer is not known, and stops no other.
func CheckDrift(ctx workflow.Context, in api.CheckDriftInput) (api.DriftReport, error) {
	out, err := Compare(ctx, in)
	return out.DriftReport, err
}

// Comparison is a report with what it is based on.
type Comparison struct {
	api.DriftReport
	Groups runbook.AnsweredGroups
	// Gone are the machines of node groups that were deleted without Ichor.
	Gone []driftplan.GroupMachine
	// Harmless are the entries of Unknown that fail no change: machines that are no nodes, and tolerated differences that are not listed.
	Harmless []string
	// Unanswered has the entries of Unknown about single nodes, by their names.
	Unanswered map[string]string
	// Unverified is that of the record.
	Unverified []string
}

// Compare is CheckDrift as a part of another workflow.
func Compare(ctx workflow.Context, in api.CheckDriftInput) (Comparison, error) {
	c := &check{within: time.Duration(in.Within)}
	rec, err := runbook.Call(ctx, &c.Caller, c.Short("read the record"), runbook.A.Records.GetRecord, activities.GetRecordInput{Name: in.Cluster})
	if err != nil {
		return c.out, err
	}
	if rec.Phase != cluster.PhaseReady {
		return c.out, runbook.Fail(fault.Conflict, "cluster %q is %s, so there is nothing to compare; see: %s", in.Cluster, rec.Phase,
			remedy.Status(in.Cluster))
	}
	c.rec, c.out.Cluster, c.out.Want = rec, rec.Ref, activities.VersionsOf(rec.Pinned)
	c.out.Unverified = rec.Unverified
	c.unfinished()
	limited, stop := c.limit(ctx)
	defer stop()
	if c.AnsweredGroups, err = runbook.ReadAllGroups(limited, &c.Caller, rec); err != nil {
		c.out.Unknown = failed("the node groups", err).unknown
		return c.out, ctx.Err()
	}
	c.out.Groups = c.AnsweredGroups
	c.groups()
	compares := []func(workflow.Context) part{c.cloud, c.nodes, c.objects}
	if rec.Spec.HasDatabase() {
		compares = append(compares, c.database)
	}
	parts := make([]part, len(compares))
	wg := workflow.NewWaitGroup(ctx)
	for i, f := range compares {
		wg.Add(1)
		workflow.GoNamed(limited, fmt.Sprint("compare ", i+1), func(ctx workflow.Context) {
			defer wg.Done()
			parts[i] = f(ctx)
		})
	}
	wg.Wait(ctx)
	for _, p := range parts {
		c.out.Differences = append(c.out.Differences, p.found...)
		c.out.Unknown = append(c.out.Unknown, p.unknown...)
	}
	c.out.Differences = driftplan.EnforceUnverified(c.out.Differences, rec.Unverified)
	c.out.Message = fmt.Sprintf("cluster %q: %d differences, %d not known", in.Cluster, len(c.out.Differences), len(c.out.Unknown))
	return c.out, ctx.Err()
}

// check is one comparison.
type check struct {
	runbook.Caller
	runbook.AnsweredGroups
	rec cluster.Record
	out Comparison
	// within is the limit that the caller has set, if any.
	within time.Duration
}

// limit returns a context that ends soon after the caller's limit, also if no worker takes an activity.
func (c *check) limit(ctx workflow.Context) (workflow.Context, func()) {
	if c.within <= 0 {
		return ctx, func() {}
	}
	limited, cancel := workflow.WithCancel(ctx)
	workflow.GoNamed(limited, "limit", func(ctx workflow.Context) {
		_ = runbook.Sleep(ctx, c.within+c.within/4, "limit of the comparison") // or it has ended
		cancel()
	})
	return limited, cancel
}

// reading has the options for one comparison.
func (c *check) reading(summary string) workflow.ActivityOptions {
	opts := c.Waiting(summary, cmp.Or(max(c.within, 0), readTimeout))
	opts.HeartbeatTimeout = c.Short(summary).HeartbeatTimeout // so that a lost worker leaves time for another
	return opts
}

// part is the result of comparing one part of a cluster.
type part struct {
	found   []driftplan.Difference
	unknown []string
}

// failed is the result of a comparison without an answer.
func failed(what string, err error) part {
	if temporal.IsCanceledError(err) {
		return part{unknown: []string{what + ": no answer in time"}}
	}
	return part{unknown: []string{what + ": " + runbook.MessageOf(err)}}
}

// unfinished lists what an interrupted change has left, according to the record.
func (c *check) unfinished() {
	add := func(what string) {
		c.out.Differences = append(c.out.Differences, driftplan.Difference{
			Where: "the last change", What: what, Remedy: driftplan.RemedyApply, Blocks: true, Check: plan.CheckRecord,
		})
	}
	var pending []string
	for _, w := range c.rec.Pending {
		pending = append(pending, w.String())
	}
	if len(pending) > 0 {
		add("has not finished: " + strings.Join(pending, ", "))
	}
	for _, text := range c.rec.FailedAddons() {
		add("has left work: " + text)
	}
	if open := c.rec.Former.Admins; len(open) > 0 {
		add("has left access to " + strings.Join(open, ", "))
	}
}

// groups lists the groups that do not run or cannot work.
func (c *check) groups() {
	for _, name := range c.Lost {
		c.out.Differences = append(c.out.Differences, driftplan.Difference{
			Where: "group " + name, What: "its workflow does not run", Remedy: driftplan.RemedyApply, Correctable: true, Early: true,
		})
	}
	for _, name := range c.Removals {
		c.out.Differences = append(c.out.Differences, driftplan.Difference{
			Where: "group " + name, What: "is paused for a removal that has not finished, which cordons its nodes", Remedy: driftplan.RemedyApply, Blocks: true,
		})
	}
	// The record has nothing with which to compare their machines.
	c.Names = slices.DeleteFunc(slices.Clone(c.Names), func(name string) bool { return slices.Contains(c.Removals, name) })
	c.Members = slices.DeleteFunc(slices.Clone(c.Members), func(m runbook.AnsweredMember) bool { return slices.Contains(c.Removals, m.Group) })
	c.out.Unknown = append(c.out.Unknown, c.Silent...)
	for _, m := range c.Members {
		if phase := api.MemberPhase(m.Phase); !m.Surge && !m.Kept && phase != api.MemberReady && phase != api.MemberJoined {
			c.out.Harmless = append(c.out.Harmless, fmt.Sprintf("node %s: it is %s", m.Name, strings.TrimSuffix(m.Phase+": "+m.Note, ": ")))
		}
	}
	c.out.Unknown = append(c.out.Unknown, c.out.Harmless...)
}

func (c *check) cloud(ctx workflow.Context) part {
	out, err := runbook.Call(ctx, &c.Caller, c.reading("compare the cloud with the record"), runbook.A.Drift.CompareCloud, c.CompareInput(c.rec))
	if err != nil {
		return failed("the cloud", err)
	}
	c.out.Gone = out.Gone
	for i, d := range out.Differences {
		out.Differences[i].Early = d.Correctable
	}
	for _, m := range out.Strays {
		out.Differences = append(out.Differences, driftplan.Difference{
			Where: "node " + m.Name, What: "is Ready, but its group does not know it, so no change reaches it", Blocks: true,
			Remedy: "to adopt it: " + remedy.AdoptMachines(runbook.TemporalOf(ctx), cluster.GroupID(c.rec.Ref.Name, m.Group), remedy.File),
		})
	}
	return part{out.Differences, out.Unknown}
}

func (c *check) nodes(ctx workflow.Context) part {
	targets := c.Targets(func(runbook.AnsweredMember) bool { return true })
	if len(targets) == 0 {
		return part{}
	}
	seen, err := c.ObserveNodes(ctx, c.reading("read the versions of every node"), talosact.ObserveNodesInput{Ref: c.rec.Ref, Nodes: targets})
	if err != nil {
		return failed("the versions of all nodes", err)
	}
	c.out.Nodes, c.out.Unanswered = seen.Nodes, map[string]string{}
	var out part
	for _, n := range seen.Nodes {
		if n.Problem != "" {
			c.out.Unanswered[n.Name] = "node " + n.Name + ": no answer: " + n.Problem
			out.unknown = append(out.unknown, c.out.Unanswered[n.Name])
		}
		out.found = append(out.found, driftplan.NodeDrift(c.rec.Ref.Name, n, c.out.Want)...)
		out.found = append(out.found, driftplan.LackingDrift(c.rec, n)...)
	}
	return out
}

func (c *check) objects(ctx workflow.Context) part {
	out, err := runbook.Call(ctx, &c.Caller, c.reading("compare objects with the record"), runbook.A.Drift.CompareObjects,
		drift.CompareObjectsInput{
			Ref:           c.rec.Ref,
			ControlPlanes: c.Targets(func(m runbook.AnsweredMember) bool { return m.Role == cluster.RoleControlPlane }),
		})
	if err != nil {
		return failed("the objects in Kubernetes", err)
	}
	if out.Omitted > 0 {
		more := fmt.Sprintf("%d more differences of objects are not listed", out.Omitted)
		if out.Unknown = append(out.Unknown, more); out.OmittedTolerated == out.Omitted {
			c.out.Harmless = append(c.out.Harmless, more)
		}
	}
	return part{out.Differences, out.Unknown}
}
