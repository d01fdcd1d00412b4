package server

import (
	"cmp"

	"github.com/ichor-project/ichor/internal/people/access"
	"github.com/ichor-project/ichor/internal/people/audit"
	"github.com/ichor-project/ichor/internal/service/ops"
)

// EntryOf describes a call as the guard does, so that direct commands write the same entries. It is false for one that changes nothing, but for
// the first read of a log.
func EntryOf(c ops.Call) (audit.Entry, bool) {
	if q, is := c.Request.(*ops.LogQuery); is && q.After == "" && q.Check() == nil {
		s := subjectOf(c)
		return audit.Entry{Action: s.action, Cluster: s.Cluster, Detail: s.Detail}, true
	}
	if !c.Changes {
		return audit.Entry{}, false
	}
	s := subjectOf(c)
	return audit.Entry{
		Action: cmp.Or(s.action, c.Needs), Cluster: s.Cluster, Group: s.Group, Source: s.Source, Detail: s.Detail,
		Reason: s.Request.Reason, RequestID: s.Request.ID,
	}, true
}

// ActionOfRun is the name in the trail of a workflow that people start.
func ActionOfRun(workflowType string) access.Action { return observedActions[workflowType] }
