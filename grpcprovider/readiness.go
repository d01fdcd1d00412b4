package grpcprovider

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"google.golang.org/grpc/health"
	healthpb "google.golang.org/grpc/health/grpc_health_v1"

	"github.com/ichor-project/ichor/grpcprovider/provider"
	pb "github.com/ichor-project/ichor/internal/externalgrpc"
)

// maxMissedRefreshes is how many missed refreshes make the provider not ready. An outage of seconds
// must not remove it from its Service, since the autoscaler would then reach no provider at all.
const maxMissedRefreshes = 4

// readiness reports whether the groups were read recently. It refreshes the snapshot while no
// autoscaler does.
type readiness struct {
	every  time.Duration
	after  func(time.Duration) <-chan time.Time // replaced by tests
	log    *slog.Logger
	health *health.Server

	mu     sync.Mutex
	source provider.Source // nil until all groups were read once
	last   error
	ending bool
}

func newReadiness(every time.Duration, l *slog.Logger) *readiness {
	f := &readiness{every: every, after: time.After, log: l, health: health.NewServer()}
	f.announce(false)
	return f
}

func (f *readiness) announce(ready bool) {
	s := healthpb.HealthCheckResponse_NOT_SERVING
	if ready {
		s = healthpb.HealthCheckResponse_SERVING
	}
	for _, service := range []string{"", pb.CloudProvider_ServiceDesc.ServiceName} {
		f.health.SetServingStatus(service, s)
	}
}

// check returns why the provider is not ready, or nil.
func (f *readiness) check(context.Context) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.ending {
		return errors.New("the provider is stopping")
	}
	if f.source == nil {
		return fmt.Errorf("the node groups were not read yet%s", because(f.last))
	}
	if age := time.Since(f.source.Stats().Refreshed); age > maxMissedRefreshes*f.every {
		return fmt.Errorf("the node groups were last read %s ago%s", age.Round(time.Second), because(f.last))
	}
	return nil
}

// end reports the provider as not ready, so that Kubernetes sends no more calls.
func (f *readiness) end() {
	f.mu.Lock()
	f.ending = true
	f.mu.Unlock()
	f.health.Shutdown()
}

func because(err error) string {
	if err == nil {
		return ""
	}
	return ": " + err.Error()
}

// watch refreshes a source until ctx ends.
func (f *readiness) watch(ctx context.Context, source provider.Source) {
	f.mu.Lock()
	f.source = source
	f.mu.Unlock()
	f.announce(true)
	go func() {
		tick := time.NewTicker(f.every)
		defer tick.Stop()
		for {
			select {
			case <-ctx.Done():
				return
			case <-tick.C:
				f.refresh(ctx)
			}
		}
	}()
}

// refresh reads the state unless the autoscaler has done so, and updates the health service.
func (f *readiness) refresh(ctx context.Context) {
	if time.Since(f.source.Stats().Refreshed) < f.every {
		f.note(nil)
	} else if err := f.source.Refresh(ctx); ctx.Err() == nil {
		f.note(err)
	}
	f.announce(f.check(ctx) == nil)
}

// note logs the first failure of refreshes, and the first success after it.
func (f *readiness) note(err error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	switch {
	case err != nil && f.last == nil:
		f.log.Error("the node groups cannot be read; serving their last known state", "error", err)
	case err == nil && f.last != nil:
		f.log.Info("the node groups can be read again")
	}
	f.last = err
}
