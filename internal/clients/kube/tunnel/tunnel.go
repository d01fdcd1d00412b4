// Package tunnel brings the connections of a cluster's autoscaler to a process that the cluster cannot reach. The process runs socat in the
// autoscaler's pod through the Kubernetes API, and uses its input and output as the connection. Both ends prove themselves by certificates.
// The objects are those of the preset cluster-autoscaler.
package tunnel

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"net"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/ichor-project/ichor/internal/clients/kube"
)

const (
	// every is the time between two passes, and soon that while the autoscaler is not connected.
	every, soon = 10 * time.Second, 2 * time.Second
	// restartAfter is longer than the longest pause of a gRPC client between two dials, 144 seconds.
	restartAfter = 3 * time.Minute
	// fieldManager is not that of the chart, whose upgrade would otherwise remove the fields.
	fieldManager = "ichor-tunnel"
)

// Server answers the connections of a listener until it is stopped.
type Server interface {
	Serve(net.Listener) error
	Stop()
}

// Tunnel serves the autoscaler of one cluster. Of several processes, the one that holds a Lease in the cluster does.
type Tunnel struct {
	// Open returns a client whose credentials are still valid.
	Open func(context.Context) (*kube.Client, error)
	// Start is called when this process has got the Lease, and again after an error.
	Start func(context.Context) (Server, error)
	// Identity is that of the Lease's holder. No other process has it.
	Namespace, Identity string
	Log                 *slog.Logger

	// other is the version of the Lease that another process holds, and when it was first seen.
	other      string
	otherSince time.Time
	// relays is nil unless this process serves.
	relays *relays
	// silentSince is since when a pod runs that is not connected, and restarted says that it has been restarted for that.
	silentSince time.Time
	restarted   bool
}

// Run works until ctx ends.
func (t *Tunnel) Run(ctx context.Context) {
	defer t.resign(ctx)
	for logged := ""; ; {
		problem := t.pass(ctx)
		if problem != logged && problem != "" && ctx.Err() == nil {
			t.Log.Warn("the autoscaler is not connected", "reason", problem)
		}
		pause := every
		if logged = problem; problem != "" {
			pause = soon
		}
		select {
		case <-ctx.Done():
			return
		case <-time.After(pause):
		}
	}
}

// pass serves if no other process does, and says in the Lease how that goes. It returns the same problem.
func (t *Tunnel) pass(ctx context.Context) (problem string) {
	api, err := t.Open(ctx)
	if err != nil {
		return err.Error()
	}
	lease, err := t.acquire(ctx, api)
	switch {
	case err != nil: // connections that work are kept
		return err.Error()
	case lease == nil:
		t.stop()
		return ""
	}
	err = t.serve(ctx, api)
	if t.relays == nil || !t.relays.isConnected() {
		problem = cmp.Or(err, t.relays.lastError(), errors.New("it has not called yet, which it does once it holds the Lease cluster-autoscaler")).Error()
	} else if err != nil && ctx.Err() == nil {
		t.Log.Warn("the tunnel to the autoscaler cannot be maintained", "error", err)
	}
	if err := t.report(ctx, api, lease, problem); err != nil {
		return err.Error()
	}
	return problem
}

// serve keeps the certificates valid, and a relay in each pod that runs.
func (t *Tunnel) serve(ctx context.Context, api *kube.Client) error {
	config, renewed, err := keepCertificates(ctx, api.Clientset.CoreV1().Secrets(t.Namespace), time.Now())
	if err != nil {
		return err
	}
	if t.relays == nil {
		server, err := t.Start(ctx)
		if err != nil {
			return err
		}
		t.relays = newRelays(ctx, server, t.open)
	}
	t.relays.config.Store(config)
	pods, ours := api.Clientset.CoreV1().Pods(t.Namespace), metav1.ListOptions{LabelSelector: "app.kubernetes.io/name=" + kube.Tunnel}
	list, err := pods.List(ctx, ours)
	if err != nil {
		return kube.APIError("list the autoscaler's pods", err)
	}
	var running []string
	for i := range list.Items {
		if p := &list.Items[i]; p.Status.Phase == corev1.PodRunning && p.DeletionTimestamp == nil {
			running = append(running, p.Name)
		}
	}
	t.relays.keep(running)
	// The autoscaler reads its certificates only when it starts, and never gives up a connection whose other end has vanished.
	if stuck := t.isStuck(len(running) > 0, time.Now()); stuck || renewed && len(running) > 0 {
		t.Log.Info("restarting the autoscaler", "newCertificate", renewed)
		err := pods.DeleteCollection(ctx, metav1.DeleteOptions{}, ours)
		t.restarted = stuck && err == nil
		return kube.APIError("restart the autoscaler", err)
	}
	if len(running) == 0 {
		return errors.New("no pod of it runs")
	}
	return nil
}

// isStuck reports whether a pod has run for long without a connection. A restart that does not help is not repeated.
func (t *Tunnel) isStuck(runs bool, now time.Time) bool {
	connected := t.relays.isConnected()
	if t.restarted = t.restarted && !connected; connected || !runs || t.silentSince.IsZero() {
		t.silentSince = now
	}
	return !t.restarted && now.Sub(t.silentSince) >= restartAfter
}

// stop ends all connections.
func (t *Tunnel) stop() {
	if t.relays != nil {
		t.relays.stop()
	}
	t.relays, t.silentSince = nil, time.Time{}
}
