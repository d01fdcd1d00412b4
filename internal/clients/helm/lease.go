package helm

import (
	"context"
	"crypto/rand"
	"errors"
	"net/http"
	"strings"
	"sync/atomic"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	coordinationv1 "k8s.io/client-go/kubernetes/typed/coordination/v1"
	"k8s.io/client-go/tools/leaderelection"
	"k8s.io/client-go/tools/leaderelection/resourcelock"

	"github.com/ichor-project/ichor/internal/base/fault"
)

// A child that changes a release holds its Lease. Another one takes it when it has seen no renewal for leaseDuration, and the holder
// stops writing leaseMargin before that, also after a pause of its machine. No clocks are compared.
const (
	leaseDuration = 20 * time.Second
	leaseMargin   = 5 * time.Second
	leaseRenewal  = 2 * time.Second
)

// fence lets changes pass only while the Lease is held.
type fence struct {
	elector atomic.Pointer[leaderelection.LeaderElector]
	// broken says that a request got no answer. Helm passes some of these errors on as text.
	broken atomic.Bool
}

type fenced struct {
	*fence
	next http.RoundTripper
}

func (f fenced) RoundTrip(req *http.Request) (*http.Response, error) {
	e := f.elector.Load()
	free := req.Method == http.MethodGet || req.URL.Query().Has("dryRun") || strings.HasPrefix(req.URL.Path, "/apis/coordination.k8s.io/")
	if !free && (e == nil || !e.IsLeader() || e.Check(-leaseMargin) != nil) {
		f.broken.Store(true)
		return nil, errors.New("the Lease of the Helm release was not renewed in time")
	}
	resp, err := f.next.RoundTrip(req)
	if err != nil && req.Context().Err() == nil {
		f.broken.Store(true)
	}
	return resp, err
}

// lock takes the Lease of a release, and ends the child if it is lost. Errors: NotYet while another child holds it.
func (c *child) lock(ctx context.Context, leases coordinationv1.LeasesGetter, f *fence) (unlock func(), err error) {
	const op = "lock the Helm release"
	held, ended := make(chan struct{}), make(chan struct{})
	elector, err := leaderelection.NewLeaderElector(leaderelection.LeaderElectionConfig{
		Lock: &resourcelock.LeaseLock{
			LeaseMeta: metav1.ObjectMeta{Namespace: metav1.NamespaceSystem, Name: "ichor-addon-" + c.Release.Name},
			Client:    leases, LockConfig: resourcelock.ResourceLockConfig{Identity: rand.Text()},
		},
		LeaseDuration: leaseDuration, RenewDeadline: leaseDuration - leaseMargin - leaseRenewal, RetryPeriod: leaseRenewal, ReleaseOnCancel: true,
		Callbacks: leaderelection.LeaderCallbacks{OnStartedLeading: func(context.Context) { close(held) }, OnStoppedLeading: func() {}},
	})
	if err != nil {
		return nil, fault.Wrap(fault.Internal, op, err)
	}
	f.elector.Store(elector)
	ctx, cancel := context.WithCancel(ctx)
	go func() {
		if elector.Run(ctx); ctx.Err() == nil {
			c.end(reply{}, fault.New(fault.Unavailable, op, "the Kubernetes API has not renewed its Lease"))
		}
		close(ended)
	}()
	unlock = func() { cancel(); <-ended }
	select {
	case <-held:
		return unlock, nil
	case <-time.After(2 * leaseDuration):
		unlock()
		return nil, fault.New(fault.NotYet, op, "another worker holds the Lease ichor-addon-%s in kube-system, or it cannot be written", c.Release.Name)
	}
}
