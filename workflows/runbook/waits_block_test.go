package runbook

import (
	"errors"
	"strings"
	"testing"
	"time"

	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/internal/base/remedy"
)

// refusedChild is blocked for a minute, and then runs for another.
func refusedChild(ctx workflow.Context) error {
	ctx, d := withWaits(ctx), &Caller{}
	d.ShowBlocks("demo")
	TellParent(ctx)
	if err := d.BlockUntil(ctx, "find the image", errors.New("no token"), workflow.NewTimer(ctx, time.Minute).IsReady); err != nil {
		return err
	}
	return workflow.Sleep(ctx, time.Minute)
}

func TestBlockOfAChildReachesItsParent(t *testing.T) {
	env := pagesEnv()
	env.RegisterWorkflow(refusedChild)
	env.ExecuteWorkflow(func(ctx workflow.Context) (pages []string, err error) {
		ctx = withWaits(ctx)
		WaitsOf(ctx).listen(ctx)
		child := workflow.ExecuteChildWorkflow(workflow.WithChildOptions(ctx, workflow.ChildWorkflowOptions{WorkflowID: "image"}), refusedChild)
		err = Waiting(ctx, "image", "use the image", func() error {
			for range 2 {
				if err := workflow.Sleep(ctx, 45*time.Second); err != nil {
					return err
				}
				pages = append(pages, workflow.GetCurrentDetails(ctx))
			}
			return child.Get(ctx, nil)
		})
		return pages, err
	})
	var pages []string
	if err := env.GetWorkflowResult(&pages); err != nil {
		t.Fatal(err)
	}
	for _, part := range []string{"use the image: blocked: find the image: no token", string(remedy.Resume("demo"))} {
		if !strings.Contains(pages[0], part) || strings.Contains(pages[1], part) {
			t.Errorf("only the first page must have %q: %q", part, pages)
		}
	}
}
