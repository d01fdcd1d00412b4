package cli

import (
	"cmp"
	"errors"
	"time"

	"github.com/spf13/cobra"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/service/ops"
	"github.com/ichor-project/ichor/internal/service/ops/runs"
)

// RequestFlags are the flags of commands that send a request to a group or an upgrade.
type RequestFlags struct {
	id, reason string
	timeout    time.Duration
}

// Add adds the flags to a command.
func (f *RequestFlags) Add(c *cobra.Command) {
	c.Flags().StringVar(&f.reason, "reason", "", "reason to record with the request")
	c.Flags().StringVar(&f.id, "request-id", "", "idempotency key: requests with the same id are applied once")
	c.Flags().DurationVar(&f.timeout, "timeout", runs.RequestTimeout, "how long to wait for a response")
}

// Request returns the part of a request that the flags set. It has an id, so that it can be repeated.
func (f *RequestFlags) Request() (ops.Request, error) {
	if f.timeout <= 0 {
		return ops.Request{}, UsageError{Err: errors.New("--timeout must be positive")}
	}
	r := ops.Request{ID: cmp.Or(f.id, ops.NewRequestID()), Reason: f.reason, Timeout: cluster.Duration(f.timeout)}
	return r, r.Validate()
}
