package lives

import (
	"context"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	enumspb "go.temporal.io/api/enums/v1"
	"google.golang.org/grpc"

	"github.com/ichor-project/ichor/internal/model/cluster"
)

// BeforeCreation tells a story that begins without a cluster.
func BeforeCreation(t *testing.T, name string, story func(*Life)) {
	t.Run(name, func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			l := NewLife(t, nil)
			defer l.LogStory()
			story(l)
		})
	})
}

// Detached starts an operation that has to succeed, and waits for its end. To watch its silent minutes takes long to compute.
func (l *Life) Detached(args ...string) {
	l.T.Helper()
	l.Ichor(append(args, "--detach")...)
	for end := time.Now().Add(time.Hour); l.Busy() && time.Now().Before(end); {
		time.Sleep(15 * time.Second)
	}
	if run := l.Latest(); run.Status != enumspb.WORKFLOW_EXECUTION_STATUS_COMPLETED {
		l.T.Fatalf("%s is %s: %s", run.Type, run.Status, l.Failure(run))
	}
}

// SlowQueries holds each query of the commands for four seconds, until restore is called. A long wait would cost thousands otherwise.
func (l *Life) SlowQueries() (restore func()) {
	l.Dial = []grpc.DialOption{grpc.WithChainUnaryInterceptor(
		func(ctx context.Context, method string, in, out any, c *grpc.ClientConn, next grpc.UnaryInvoker, opts ...grpc.CallOption) error {
			if strings.HasSuffix(method, "/QueryWorkflow") {
				select {
				case <-time.After(4 * time.Second):
				case <-ctx.Done():
					return ctx.Err()
				}
			}
			return next(ctx, method, in, out, c, opts...)
		})}
	return func() { l.Dial = nil }
}

// WantWhole wants healthy machines in the numbers of the file, and that the endpoint and the record name the control planes.
func (l *Life) WantWhole() {
	l.T.Helper()
	l.Await("the cluster is healthy", func() bool { return l.Unhealthy() == "" })
	var have, recorded []string
	for _, m := range l.Machines(Planes) {
		have = append(have, m.ID)
	}
	for _, n := range l.Record().ControlPlanes {
		recorded = append(recorded, n.MachineID)
	}
	slices.Sort(have)
	slices.Sort(recorded)
	if served := l.World.EndpointMembers(l.Record().Ref); !slices.Equal(have, recorded) || !slices.Equal(have, served) {
		l.T.Errorf("the control planes are %v, the record has %v and the endpoint %v", have, recorded, served)
	}
	if n := len(l.Machines(Workers)); n < 2 {
		l.T.Errorf("%d worker nodes", n)
	}
}

// IsKept wants that a creation has ended with a text, and has deleted none of these machines.
func (l *Life) IsKept(said, why string, machines []string) {
	l.T.Helper()
	if left := l.AllNames(); !strings.Contains(said, why) || l.Record().Phase != cluster.PhaseFailed ||
		slices.ContainsFunc(machines, func(name string) bool { return !slices.Contains(left, name) }) {
		l.T.Fatalf("the cluster is %s, and has %v of %v, after:\n%s", l.Record().Phase, left, machines, said)
	}
}

func (l *Life) AllNames() []string { return slices.Concat(l.Names(Planes), l.Names(Workers)) }

// CreateUntil begins a creation, and returns when it has reached a point.
func (l *Life) CreateUntil(what string, reached func(cluster.Record) bool) {
	l.Ichor("provision", "-f", "-", "--detach")
	l.Soon(what, func() bool {
		rec, _, err := l.World.Observed().Record(l.T.Context(), Demo)
		return err == nil && reached(rec)
	})
}
