package cloudtest

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/cloud"
)

func TestDriveEndsWithTheLastError(t *testing.T) {
	for name, tc := range map[string]struct {
		mode         cloud.IdempotencyMode
		create, look error
	}{
		"unanswered":              {mode: cloud.TagScan, create: fault.New(fault.Ambiguous, "create", "500")},
		"unanswered with a token": {mode: cloud.NativeToken, create: fault.New(fault.Ambiguous, "create", "500")},
		"throttled":               {mode: cloud.TagScan, create: fault.New(fault.RateLimited, "create", "429")},
		"unreadable":              {mode: cloud.TagScan, create: errKilled, look: fault.New(fault.Unavailable, "list", "503")},
	} {
		Simulate(t, name, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), 2*waitTimeout)
			defer cancel()
			c := cloud.Capabilities{Idempotency: tc.mode, Settle: time.Second, AbsenceWindow: time.Second, Poll: time.Second}
			_, err := drive(ctx, c, func(_ context.Context, create bool) (*cloud.Image, error) {
				time.Sleep(time.Second)
				if create {
					return nil, tc.create
				}
				return nil, tc.look
			})
			want := tc.create
			if tc.look != nil {
				want = tc.look
			}
			if ctx.Err() != nil || !errors.Is(err, want) {
				t.Errorf("it ended with %v, want %v", err, want)
			}
		})
	}
}
