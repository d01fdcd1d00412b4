package sweep

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/cloud"
)

// oneMachine is an account with a machine that is listed from a time on.
type oneMachine struct {
	Provider
	visible  time.Time
	deleted  bool
	noImages error
}

func (*oneMachine) Capabilities() cloud.Capabilities {
	return cloud.Capabilities{Settle: 30 * time.Second, AbsenceWindow: 5 * time.Minute, Poll: 5 * time.Second}
}

func (a *oneMachine) ListMachines(context.Context, cloud.Owner) ([]cloud.Machine, error) {
	if a.deleted || time.Now().Before(a.visible) {
		return nil, nil
	}
	return []cloud.Machine{{Name: "m1"}}, nil
}

func (a *oneMachine) DeleteMachine(context.Context, cloud.MachineRef) (bool, error) {
	a.deleted = true
	return false, nil
}

func (*oneMachine) ListResources(context.Context, cloud.Owner) ([]cloud.Resource, error) {
	return nil, nil
}

func (a *oneMachine) ListImages(context.Context, cloud.Owner) ([]cloud.Image, error) {
	return nil, a.noImages
}

func TestSweepDeletesTheMachine(t *testing.T) {
	for name, tc := range map[string]struct {
		hidden   time.Duration
		noImages error
	}{
		"that is listed late":        {hidden: 4 * time.Minute},
		"if another list fails":      {noImages: fault.New(fault.Unavailable, "list images", "no answer")},
		"if another list is refused": {noImages: fault.New(fault.Unauthorized, "list images", "denied")},
	} {
		synctest.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), Limit)
			defer cancel()
			a := &oneMachine{visible: time.Now().Add(tc.hidden), noImages: tc.noImages}
			err := Run(ctx, a, []cloud.Owner{{}}, ProofTime(a.Capabilities()), func(string) {})
			if !a.deleted || (err == nil) != (tc.noImages == nil) {
				t.Errorf("%s: deleted %t, %v", name, a.deleted, err)
			}
		})
	}
}
