package importer

import (
	"context"
	"time"

	"github.com/ichor-project/ichor/internal/base/fault"
)

// What does not answer is asked again, since one lost packet or a busy moment must not end an import.
const (
	tries      = 3
	retryPause = 2 * time.Second
)

// ask calls a method of a Client until it answers, or the tries are used up.
func ask[Access, T any](ctx context.Context, method func(context.Context, Access, string) (T, error), as Access, address string) (T, error) {
	for try := 1; ; try++ {
		out, err := method(ctx, as, address)
		if try == tries || !fault.Is(err, fault.Unavailable, fault.NotYet) {
			return out, err
		}
		select {
		case <-time.After(retryPause):
		case <-ctx.Done():
			return out, err
		}
	}
}
