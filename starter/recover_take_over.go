package starter

import (
	"context"
	"fmt"
	"time"

	"go.temporal.io/api/workflowservice/v1"

	"github.com/ichor-project/ichor/internal/audit"
	"github.com/ichor-project/ichor/internal/cluster"
	"github.com/ichor-project/ichor/internal/fault"
	"github.com/ichor-project/ichor/internal/ops/runs"
	"github.com/ichor-project/ichor/internal/remedy"
)

// takeOverStore records that this Temporal namespace manages a cluster. The workers of any other one stop their work on it.
func takeOverStore(ctx context.Context, a storeAccess, name string, yes bool) error {
	st, _, err := a.openRecord(ctx, name)
	if err != nil {
		return err
	}
	defer func() { _ = st.Close() }() // nothing is buffered
	t, err := a.conn.dial(ctx)
	if err != nil {
		return err
	}
	defer t.Close()
	own, err := t.WorkflowService().DescribeNamespace(ctx, &workflowservice.DescribeNamespaceRequest{Namespace: a.conn.namespace})
	if err != nil {
		return fmt.Errorf("read the id of namespace %s: %w", a.conn.namespace, err)
	}
	if !yes {
		text := fmt.Sprintf("This stops all workflows of cluster %q in other Temporal namespaces, including any operation in progress.", name)
		if err := a.ui.confirmed("take over cluster "+name, text, name); err != nil {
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
		if err := a.trail.do(ctx, audit.Entry{Action: actionTakeOver, Cluster: name, Detail: "namespace " + a.conn.namespace}, func() error {
			_, err := st.PutRecord(ctx, rec, rev)
			return err
		}); err != nil {
			return err
		}
	}
	if a.ui.isJSON() {
		return a.ui.printResult(map[string]any{"cluster": rec.Ref})
	}
	fmt.Fprintf(a.ui.out, "This Temporal namespace manages cluster %q. Start its workflows with: %s\n", name, remedy.StartGroups(remedy.File))
	return nil
}
