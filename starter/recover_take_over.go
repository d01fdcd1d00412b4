package starter

import (
	"context"
	"fmt"
	"time"

	"go.temporal.io/api/workflowservice/v1"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/people/audit"
	"github.com/ichor-project/ichor/internal/service/ops/runs"
	"github.com/ichor-project/ichor/starter/cli"
)

// takeOverStore records that this Temporal namespace manages a cluster. The workers of any other one stop their work on it.
func takeOverStore(ctx context.Context, a cli.StoreAccess, name string, yes bool) error {
	st, _, err := a.OpenRecord(ctx, name)
	if err != nil {
		return err
	}
	defer func() { _ = st.Close() }() // nothing is buffered
	t, err := a.Conn.Dial(ctx)
	if err != nil {
		return err
	}
	defer t.Close()
	own, err := t.WorkflowService().DescribeNamespace(ctx, &workflowservice.DescribeNamespaceRequest{Namespace: a.Conn.Namespace})
	if err != nil {
		return fmt.Errorf("read the id of namespace %s: %w", a.Conn.Namespace, err)
	}
	if !yes {
		text := fmt.Sprintf("This stops all workflows of cluster %q in other Temporal namespaces, including any operation in progress.", name)
		if err := a.UI.Confirmed("take over cluster "+name, text, name); err != nil {
			return err
		}
	}
	rec, rev, err := st.Record(ctx, name)
	if err == nil {
		err = runs.RefuseReleased(rec)
	}
	if err != nil {
		return err
	}
	if rec.Phase == cluster.PhaseDeleted {
		return fault.New(fault.Conflict, "take over cluster "+name, "it is deleted; to bring it back, run: %s", remedy.Recover(name))
	}
	if rec.MoveTo(own.GetNamespaceInfo().GetId(), time.Now()) {
		if err := a.Trail.Do(ctx, audit.Entry{Action: cli.ActionTakeOver, Cluster: name, Detail: "namespace " + a.Conn.Namespace}, func() error {
			_, err := st.PutRecord(ctx, rec, rev)
			return err
		}); err != nil {
			return err
		}
	}
	if a.UI.IsJSON() {
		return a.UI.PrintResult(map[string]any{"cluster": rec.Ref})
	}
	fmt.Fprintf(a.UI.Out, "This Temporal namespace manages cluster %q. Start its workflows with: %s\n", name, remedy.StartGroups(remedy.File))
	return nil
}
