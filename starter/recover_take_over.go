package starter

import (
	"context"
	"fmt"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/starter/cli"
)

// takeOver is recover --take-over.
func takeOver(ctx context.Context, a *cli.App, name string, yes bool) error {
	st, rec, err := a.Store.OpenRecord(ctx, name)
	if err != nil {
		return err
	}
	defer func() { _ = st.Close() }() // nothing is buffered
	if rec.Phase == cluster.PhaseDeleted {
		return fault.New(fault.Conflict, "take over cluster "+name, "it is deleted; to bring it back, run: %s", remedy.Recover(name))
	}
	t, err := a.Temporal.Dial(ctx)
	if err != nil {
		return err
	}
	defer t.Close()
	if !yes {
		text := fmt.Sprintf("This stops all workflows of cluster %q in other installations, including any operation in progress. "+
			"From then on the spec in this store applies, even if another store has a newer one.", name)
		if err := a.Confirmed("take over cluster "+name, text, name); err != nil {
			return err
		}
	}
	if err := cli.TakeOver(ctx, a, t, st, rec.Ref); err != nil {
		return err
	}
	if a.IsJSON() {
		return a.PrintResult(map[string]any{"cluster": rec.Ref})
	}
	fmt.Fprintf(a.Out, "This installation manages cluster %q, and starts its workflows within a minute. Check it with: %s\n", name, remedy.Status(name))
	return nil
}
