package temporalact

import (
	"context"
	"strings"
	"testing"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/testsuite/fixture"
)

type leaseFunc func(activities.LeaseInput) (activities.LeaseResult, error)

func (f leaseFunc) Lease(_ context.Context, in activities.LeaseInput) (activities.LeaseResult, error) {
	return f(in)
}

// Each attempt is a request of its own, whose answer is the group's.
func TestLeaseMember(t *testing.T) {
	in := activities.LeaseInput{Ref: fixture.Ref, Group: "worker", Machine: "w1", Holder: "h", RequestID: "r"}
	for kind, answer := range map[fault.Kind]error{"": nil, fault.NotFound: fault.New(fault.NotFound, "lease", "the group's workflow does not run")} {
		g := &Groups{Leases: leaseFunc(func(got activities.LeaseInput) (activities.LeaseResult, error) {
			id := got.RequestID
			if got.RequestID = in.RequestID; got != in || !strings.HasPrefix(id, "r-") {
				t.Errorf("asked %+v as %q", got, id)
			}
			return activities.LeaseResult{Held: answer == nil}, answer
		})}
		out, err := fixture.Act(t, g.LeaseMember, in)
		if fixture.WantType(t, err, kind); out.Held != (answer == nil) {
			t.Errorf("got %+v", out)
		}
	}
}
