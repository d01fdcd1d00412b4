package cloudtest

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/cloud"
)

// The settings stay changed, as after RunLive.
func TestLiveDoesNotRepeatACreateThatLostItsTags(t *testing.T) {
	goLive("live", time.Second)
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
		defer cancel()
		creates := 0
		c := cloud.Capabilities{Idempotency: cloud.TagScan, Settle: time.Minute, AbsenceWindow: time.Minute, Poll: time.Minute}
		_, err := drive(ctx, c, func(_ context.Context, create bool) (found *cloud.Image, err error) {
			if create {
				creates++
				err = fault.New(fault.Internal, "import image", "the cloud did not create what was requested")
			}
			return found, err
		})
		if creates != 1 || !fault.Is(err, fault.Internal) {
			t.Errorf("%d creates, %v", creates, err)
		}
	})
}
