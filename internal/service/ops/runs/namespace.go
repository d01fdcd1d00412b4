package runs

import (
	"context"

	"go.temporal.io/api/workflowservice/v1"
	"go.temporal.io/sdk/client"

	"github.com/ichor-project/ichor/internal/process/connect"
)

// NamespaceID returns the id of the installation's Temporal namespace, by which records name it.
func (q *TaskQueue) NamespaceID(ctx context.Context, t client.Client) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, QueryTimeout)
	defer cancel()
	name := q.Installation.Namespace()
	out, err := t.WorkflowService().DescribeNamespace(ctx, &workflowservice.DescribeNamespaceRequest{Namespace: name})
	return out.GetNamespaceInfo().GetId(), connect.CLI.Fault("read the id of namespace "+name, err)
}
