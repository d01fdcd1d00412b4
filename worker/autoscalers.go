package worker

import (
	"context"
	"crypto/rand"
	"log/slog"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/clients/kube/tunnel"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/preset"
	"github.com/ichor-project/ichor/internal/secrets/store"
)

// autoscalersEvery is the time between two listings of the store. Only records that have changed are read.
const autoscalersEvery = 15 * time.Second

// autoscalers serve the autoscaler of each cluster that has the preset and is managed here. They run outside Temporal, so they cost no actions.
type autoscalers struct {
	store *store.Store
	// namespace returns the id of Temporal's namespace.
	namespace func(context.Context) (string, error)
	// tunnel returns that to a cluster, without its namespace and identity.
	tunnel func(cluster.Record) *tunnel.Tunnel
	log    *slog.Logger

	known   map[string]*servedCluster
	running sync.WaitGroup
}

// servedCluster is what is known of a cluster.
type servedCluster struct {
	// keys are the versions of its record in the store.
	keys   []string
	record cluster.Record
	// target is what its tunnel was made for, and end ends that.
	target tunnelTarget
	end    context.CancelFunc
}

// tunnelTarget has all for which a tunnel is made anew. It is zero for a cluster without one.
type tunnelTarget struct{ uid, endpoint, bundle, namespace string }

// targetOf returns the target of a cluster, whoever manages it.
func targetOf(rec cluster.Record) tunnelTarget {
	i := slices.IndexFunc(rec.Spec.Addons, func(a cluster.Addon) bool { return a.Rendered.Preset == preset.Autoscaler })
	gone := slices.Contains([]cluster.Phase{cluster.PhaseDeleting, cluster.PhaseDeleted, cluster.PhaseReleased}, rec.Phase)
	if i < 0 || gone || rec.Endpoint == "" {
		return tunnelTarget{}
	}
	return tunnelTarget{rec.Ref.UID, rec.Endpoint, rec.Pinned.Bundle, rec.Spec.Addons[i].Namespace}
}

// start works until stop is called.
func (a *autoscalers) start(ctx context.Context) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	host, _ := os.Hostname() // only for people
	identity := host + "_" + rand.Text()
	a.known = map[string]*servedCluster{}
	a.running.Go(func() {
		for failing := false; ; {
			err := a.pass(ctx, identity)
			if err != nil && !failing && ctx.Err() == nil {
				a.log.Warn("cannot tell which clusters have an autoscaler; those that are served stay so", "error", err)
			}
			failing = err != nil
			select {
			case <-ctx.Done():
				return
			case <-time.After(autoscalersEvery):
			}
		}
	})
	return func() { cancel(); a.running.Wait() }
}

// pass starts and ends tunnels.
func (a *autoscalers) pass(ctx context.Context, identity string) error {
	reading, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	err := a.read(reading)
	own := sync.OnceValues(func() (string, error) { return a.namespace(reading) })
	for _, c := range a.known {
		want := targetOf(c.record)
		if want != (tunnelTarget{}) {
			id, err := own()
			if err != nil {
				return err
			}
			if c.record.Temporal.Ownership(id) != cluster.Manages {
				want = tunnelTarget{}
			}
		}
		if want == c.target {
			continue
		}
		if c.end != nil {
			c.end()
		}
		if c.target, c.end = want, nil; want != (tunnelTarget{}) {
			t := a.tunnel(c.record)
			t.Namespace, t.Identity = want.namespace, identity
			life, end := context.WithCancel(ctx)
			c.end = end
			a.running.Go(func() { t.Run(life) })
		}
	}
	return err
}

// read reads the records that have changed. One that cannot be read stays as it was.
func (a *autoscalers) read(ctx context.Context) error {
	all, err := a.store.List(ctx, "clusters/")
	if err != nil {
		return err
	}
	versions := map[string][]string{}
	for _, key := range all {
		if parts := strings.Split(key, "/"); len(parts) == 4 && parts[2] == "record" {
			versions[parts[1]] = append(versions[parts[1]], key)
			if a.known[parts[1]] == nil {
				a.known[parts[1]] = &servedCluster{}
			}
		}
	}
	for name, c := range a.known {
		if slices.Equal(c.keys, versions[name]) {
			continue
		}
		if rec, _, unread := a.store.Record(ctx, name); unread == nil || fault.Is(unread, fault.NotFound) {
			c.keys, c.record = versions[name], rec
		} else {
			err = unread
		}
	}
	return err
}
