package runbook

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/activities/drift"
	"github.com/ichor-project/ichor/activities/temporalact"
	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan/driftplan"
	"github.com/ichor-project/ichor/workflows/api"
)

// answerTimeout limits the time for a group that does not answer.
const answerTimeout = 5 * time.Minute

// AnsweredGroups has the node groups of a cluster as they answered.
type AnsweredGroups struct {
	// Members are sorted by group and name. Names are the groups that have answered, and Paused those of them that create
	// and delete no machines now.
	Members []AnsweredMember
	Names   []string
	Paused  []string
	// Leaving are the machines that are being drained or deleted, which are no members.
	Leaving []AnsweredMember
	// Failed are those that wait until their failed machines are tried again.
	Failed []string
	// Removals are those that are paused for their removal.
	Removals []string
	// Lost are the groups whose workflows do not run. Silent says which did not answer, and why.
	Lost   []string
	Silent []string
}

// AnsweredMember is a machine with its group.
type AnsweredMember struct {
	activities.GroupMember
	Group string
}

// ReadAllGroups reads all groups of a cluster. It only fails when it is cancelled.
func ReadAllGroups(ctx workflow.Context, d *Caller, rec cluster.Record) (AnsweredGroups, error) {
	var out AnsweredGroups
	err := ForEach(ctx, "read group", maxParallelReads, rec.GroupWorkflows, func(ctx workflow.Context, id string) error {
		name := GroupOf(id)
		s, err := Call(ctx, d, d.Waiting("read group "+name, answerTimeout), A.Groups.ReadGroup,
			temporalact.ReadGroupInput{Ref: rec.Ref, Group: name})
		switch {
		case ctx.Err() != nil:
			return ctx.Err()
		case KindOf(err) == fault.NotFound:
			out.Lost = append(out.Lost, name)
			return nil
		case err != nil:
			out.Silent = append(out.Silent, "group "+name+": "+MessageOf(err))
			return nil
		case s.Kind == fault.Conflict && len(s.Members) == 0: // it belongs to another cluster
			out.Silent = append(out.Silent, "group "+name+": "+s.Failure)
			return nil
		}
		out.Names = append(out.Names, name)
		if s.Paused+s.Blocked+s.Failure != "" {
			out.Paused = append(out.Paused, name)
		}
		if s.Failure != "" {
			out.Failed = append(out.Failed, name)
		}
		if s.Removal {
			out.Removals = append(out.Removals, name)
		}
		for _, m := range s.Members {
			out.Members = append(out.Members, AnsweredMember{m, name})
		}
		for _, m := range s.Leaving {
			out.Leaving = append(out.Leaving, AnsweredMember{m, name})
		}
		return nil
	})
	for _, list := range []*[]string{&out.Names, &out.Paused, &out.Failed, &out.Removals, &out.Lost, &out.Silent} {
		slices.Sort(*list)
	}
	for _, list := range [][]AnsweredMember{out.Members, out.Leaving} {
		slices.SortFunc(list, func(a, b AnsweredMember) int {
			return cmp.Or(strings.Compare(a.Group, b.Group), strings.Compare(a.Name, b.Name))
		})
	}
	return out, err
}

// Targets names the members that have joined for activities that read their nodes.
func (g AnsweredGroups) Targets(which func(AnsweredMember) bool) []wire.UpgradeTarget {
	var out []wire.UpgradeTarget
	for _, m := range g.Members {
		if phase := api.MemberPhase(m.Phase); !m.Surge && !m.Kept && (phase == api.MemberReady || phase == api.MemberJoined) && which(m) {
			out = append(out, wire.UpgradeTarget{
				Node: cluster.NodeAddress{MachineID: m.ID, Name: m.Name, Address: m.Address, Private: m.Private}, Group: m.Group, Role: m.Role,
			})
		}
	}
	return out
}

// CompareInput is the input for a comparison of the groups with the cloud.
func (g AnsweredGroups) CompareInput(rec cluster.Record) drift.CompareCloudInput {
	in := drift.CompareCloudInput{Ref: rec.Ref, Groups: g.Names}
	settings := map[string]string{}
	for _, i := range (GroupInputs{Spec: rec.Spec}).All() {
		settings[i.Group] = MachineSettings(i)
	}
	whole := true // all control planes serve
	for _, m := range g.Members {
		if m.Surge || m.Kept {
			continue
		}
		phase := api.MemberPhase(m.Phase)
		in.Members = append(in.Members, driftplan.GroupMachine{
			ID: m.ID, Name: m.Name, Group: m.Group, Joined: phase == api.MemberReady || phase == api.MemberJoined,
			Former: m.CreatedWith != "" && m.CreatedWith != settings[m.Group],
		})
		if m.Role == cluster.RoleControlPlane {
			whole = whole && phase == api.MemberReady && m.Private != "" &&
				slices.ContainsFunc(rec.ControlPlanes, func(n cluster.NodeAddress) bool { return n.MachineID == m.ID }) // it has not left etcd
			in.ControlPlanes = append(in.ControlPlanes, cloud.Member{MachineID: m.ID, Name: m.Name, Address: m.Private})
		}
	}
	if !whole {
		in.ControlPlanes = nil
	}
	return in
}
