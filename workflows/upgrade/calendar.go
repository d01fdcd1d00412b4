package upgrade

import (
	"fmt"
	"slices"
	"time"

	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/internal/model/plan/upgradeplan"
)

// calendar tells when maintenance windows open. Workers may have different time zone databases, so the history records each opening of
// windows with a time zone. Those in UTC leave nothing in it.
type calendar struct {
	// next is the first opening since asked, of the windows that are printed in of.
	of    string
	asked time.Time
	next  upgradeplan.OpenWindow
}

// nextWindow is upgradeplan.NextWindow for a workflow.
//
//workflowcheck:ignore The time zone database is read only within the side effect.
func (c *calendar) nextWindow(ctx workflow.Context, windows []upgradeplan.Window, now time.Time) (time.Time, bool) {
	zoned := func(w upgradeplan.Window) bool { return w.TimeZone != "" }
	if !slices.ContainsFunc(windows, zoned) {
		return upgradeplan.NextWindow(windows, now)
	}
	if of := fmt.Sprint(windows); of != c.of || now.Before(c.asked) || !now.Before(c.next.Until) {
		c.of, c.asked = of, now
		if workflow.SideEffect(ctx, func(workflow.Context) any { return upgradeplan.NextOpening(windows, now) }).Get(&c.next) != nil {
			c.next = upgradeplan.OpenWindow{}
		}
	}
	if c.next.From.After(now) {
		return c.next.From, true
	}
	return now, !c.next.From.IsZero()
}
