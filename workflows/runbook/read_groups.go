package runbook

import (
	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/activities/temporalact"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/workflows/api"
)

// maxParallelReads limits the groups that are read at the same time. Each takes a query of a worker.
const maxParallelReads = 10

// readGroups reads the members of the groups with these workflow ids.
func (l *Runbook) readGroups(ctx workflow.Context, ids []string) error {
	return ForEach(ctx, "read group", maxParallelReads, ids, func(ctx workflow.Context, id string) error {
		name := GroupOf(id)
		s, err := Call(ctx, &l.Caller, l.Short("read group "+name), A.Groups.ReadGroup, temporalact.ReadGroupInput{Ref: l.Ref(), Group: name})
		if KindOf(err) == fault.NotFound {
			return groupLost(name)
		}
		if err != nil {
			return err
		}
		*l.Group(name) = viewOf(name, s)
		return nil
	})
}

// groupLost is the error for a group whose workflow does not run.
func groupLost(name string) error {
	return Fail(fault.NotFound, "group %s does not run; start it with: %s", name, remedy.StartGroups(remedy.File))
}

// viewOf returns a group that was read in the form of one that has reported all its members.
func viewOf(group string, s activities.GroupState) GroupView {
	v := GroupView{Full: true, Blocked: s.Blocked}
	if !s.Removal {
		v.Paused = s.Paused
	}
	if s.Failure != "" {
		v.Failure = &api.Failure{Kind: s.Kind, Message: s.Failure, Machine: s.Machine}
	}
	for _, m := range s.Members {
		v.Members = append(v.Members, api.MemberStatus{
			ID: m.ID, Name: m.Name, Group: group, Role: m.Role, Phase: api.MemberPhase(m.Phase), Address: m.Address, Private: m.Private,
			Surge: m.Surge, Kept: m.Kept, CreatedWith: m.CreatedWith, Note: m.Note,
		})
	}
	return v
}
