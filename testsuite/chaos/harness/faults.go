package harness

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"time"

	"github.com/ichor-project/ichor/testsuite/devcloud/faults"
)

// AddFaults installs faults in the cloud.
func (h *Harness) AddFaults(ctx context.Context, fs ...faults.Fault) error {
	for _, f := range fs {
		if err := h.Cloud(ctx, http.MethodPost, "_devcloud/faults", f, nil); err != nil {
			return err
		}
	}
	return nil
}

// LimitMachines lowers the account's quota to one machine less than the cluster has.
func (h *Harness) LimitMachines(ctx context.Context) error { return h.cloud.limitMachines(ctx, h) }

// CheckFaultsFired returns an error if an installed fault did not fire as often as
// its count says. One with a negative count has to fire at least once.
func (h *Harness) CheckFaultsFired(ctx context.Context) error {
	var fs []faults.Fault
	if err := h.Cloud(ctx, http.MethodGet, "_devcloud/faults", nil, &fs); err != nil {
		return err
	}
	for _, f := range fs {
		if f.Fired < max(f.Count, 1) {
			return fmt.Errorf("the fault %s of %s fired %d times, want %d", f.Effect, f.Route, f.Fired, max(f.Count, 1))
		}
	}
	return nil
}

// SetChaos makes random requests to the cloud fail; nil ends that.
func (h *Harness) SetChaos(ctx context.Context, c *faults.Chaos) error {
	if c == nil {
		return h.Cloud(ctx, http.MethodDelete, "_devcloud/chaos", nil, nil)
	}
	return h.Cloud(ctx, http.MethodPut, "_devcloud/chaos", c, nil)
}

// Requests is the log of the cloud's API without the requests of the tests.
func (h *Harness) Requests(ctx context.Context) ([]faults.Request, error) {
	var out []faults.Request
	err := h.Cloud(ctx, http.MethodGet, "_devcloud/requests?path="+path(h.Home), nil, &out)
	return slices.DeleteFunc(out, func(q faults.Request) bool { return q.UserAgent == testUserAgent }), err
}

// testUserAgent is the user agent of stack.Cloud.
const testUserAgent = "Go-http-client/1.1"

// createTimeout limits one create call in tests in which the cloud answers later.
const createTimeout = 3 * time.Second

// Late is how long the cloud takes for such a create, in real time.
const Late = createTimeout + time.Second

// LateSettings are for creates that take Late. They take effect before ICHOR_SETTLE is over, as on the real cloud with
// its default of 30 s.
func LateSettings() map[string]string {
	return map[string]string{"ICHOR_CREATE_TIMEOUT": createTimeout.String(), "ICHOR_POST_WINDOW": "1s", "ICHOR_SETTLE": "3s"}
}
