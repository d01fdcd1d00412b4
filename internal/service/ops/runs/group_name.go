package runs

import (
	"context"
	"fmt"
	"regexp"
	"strings"

	enumspb "go.temporal.io/api/enums/v1"
	"go.temporal.io/api/serviceerror"
	"go.temporal.io/sdk/client"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/service/ops/report"
	"github.com/ichor-project/ichor/workflows/api"
)

// GroupName is the name of a node group, CLUSTER/GROUP.
type GroupName struct{ Cluster, Group string }

func (g GroupName) String() string { return g.Cluster + "/" + g.Group }

// WorkflowID is that of the group's workflow.
func (g GroupName) WorkflowID() string { return cluster.GroupID(g.Cluster, g.Group) }

// NotRunning is the error for a group without a workflow.
func (g GroupName) NotRunning() error {
	return fault.New(fault.NotFound, "find group "+g.String(), "the group does not run; %s lists the groups and their problems", remedy.Groups())
}

// DNSLabel matches the names of clusters, groups and sources.
var DNSLabel = regexp.MustCompile(`^[a-z0-9]([a-z0-9-]*[a-z0-9])?$`)

// ParseGroup reads CLUSTER/GROUP.
func ParseGroup(s string) (GroupName, error) {
	c, g, ok := strings.Cut(s, "/")
	if !ok || !DNSLabel.MatchString(c) || !DNSLabel.MatchString(g) {
		return GroupName{}, report.BadRequest{Err: fmt.Errorf("%q does not name a node group; write CLUSTER/GROUP, as in demo/worker", s)}
	}
	return GroupName{Cluster: c, Group: g}, nil
}

// GroupsOf are the names of a cluster's groups, from the ids of their workflows.
func GroupsOf(name string, rec cluster.Record) []GroupName {
	var out []GroupName
	for _, id := range rec.GroupWorkflows {
		if _, g, ok := strings.Cut(id, "/group/"); ok {
			out = append(out, GroupName{Cluster: name, Group: g})
		}
	}
	return out
}

// GroupOf queries a running group. The query is rejected by runs that have ended, and repeated after one that
// has continued as new.
func GroupOf(ctx context.Context, t client.Client, id string) (api.GroupStatus, error) {
	var g api.GroupStatus
	ctx, cancel := context.WithTimeout(ctx, QueryTimeout)
	defer cancel()
	for {
		r, err := t.QueryWorkflowWithOptions(ctx, &client.QueryWorkflowWithOptionsRequest{
			WorkflowID: id, QueryType: api.QueryGroup, QueryRejectCondition: enumspb.QUERY_REJECT_CONDITION_NOT_OPEN,
		})
		switch {
		case err != nil:
			return g, err
		case r.QueryRejected == nil:
			return g, r.QueryResult.Get(&g)
		case r.QueryRejected.GetStatus() != enumspb.WORKFLOW_EXECUTION_STATUS_CONTINUED_AS_NEW:
			return g, serviceerror.NewNotFound("the group has ended")
		case !Sleep(ctx, RetryAfter):
			return g, ctx.Err()
		}
	}
}
