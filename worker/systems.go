package worker

import (
	"context"
	"io"
	"log/slog"
	"time"

	"go.temporal.io/sdk/client"
	"go.temporal.io/sdk/converter"
	"go.temporal.io/sdk/interceptor"
	"go.temporal.io/sdk/worker"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/activities/attempt"
	"github.com/ichor-project/ichor/activities/backup"
	"github.com/ichor-project/ichor/activities/reach"
	"github.com/ichor-project/ichor/activities/rotate"
	"github.com/ichor-project/ichor/internal/clients/etcd"
	"github.com/ichor-project/ichor/internal/clients/talos"
	"github.com/ichor-project/ichor/internal/clients/talos/imagefactory"
	"github.com/ichor-project/ichor/internal/cloud/registry"
	"github.com/ichor-project/ichor/internal/process/telemetry"
	"github.com/ichor-project/ichor/internal/secrets"
	"github.com/ichor-project/ichor/internal/secrets/store"
	"github.com/ichor-project/ichor/worker/adapter"
	"github.com/ichor-project/ichor/worker/controller"
	"github.com/ichor-project/ichor/workflows"
)

// Systems are the clients of what a worker calls, apart from Temporal, the store and Git.
type Systems struct {
	Clouds   activities.Clouds
	Machines interface {
		activities.Machines
		activities.Completer
		activities.NodeVolumes
		registry.PoolNodes
	}
	Kube interface {
		activities.Kubernetes
		rotate.RotationObjects
	}
	Factory   imagefactory.Factory
	Configs   activities.MachineConfigs
	Kine      activities.KineConfigs
	Rotating  rotate.RotatingSecrets
	Inspect   activities.Inspector
	Files     backup.SnapshotFiles
	Databases activities.Databases
	Replicas  activities.Replicas
	// Secrets resolves the references in specs, and Own those in the worker's settings.
	Secrets, Own secrets.Resolver
	// Boundary is around each activity.
	Boundary attempt.Boundary
	// Payloads is the data converter of the client of Temporal.
	Payloads converter.DataConverter
	// Namespace is that of the client; empty for Temporal's default.
	Namespace string
}

// newSystems returns the clients that the settings describe.
func newSystems(c config, st *store.Store, seen *telemetry.Telemetry) Systems {
	resolver, factory := seen.Redact.Watch(newResolver(c, st)), imagefactory.Factory{URL: c.FactoryURL}
	files := etcd.Files{Dir: c.Scratch, Programs: c.EtcdPrograms}
	return Systems{
		Clouds: accounts(c, resolver, seen), Machines: talos.Machines{}, Kube: kubeAdapter{}, Factory: factory, Inspect: inspector{factory},
		Configs: adapter.Configs{Resolver: resolver}, Kine: adapter.Kine{}, Rotating: adapter.Rotating{}, Replicas: adapter.Replicas{Files: files},
		Files: files, Databases: adapter.Databases{Files: files}, Secrets: resolver, Own: seen.Redact.Watch(settingsResolver(st)),
		Boundary: attempt.Boundary{Observe: seen.ActivityDone},
	}
}

// New returns a worker with the flags of the command that calls these systems. It is not started, and follows no Cluster
// objects. Its activities end with ctx.
func New(ctx context.Context, flags []string, st *store.Store, sys Systems, temporal client.Client) (worker.Worker, error) {
	c, err := parseConfig(flags, func(string) string { return "" }, io.Discard)
	if err != nil {
		return nil, err
	}
	from, err := controller.NewSources(c.Objects, st, sys.Secrets)
	if err != nil {
		return nil, err
	}
	return newWorker(ctx, c, st, sys, from, temporal, slog.New(slog.DiscardHandler)), nil
}

func newWorker(ctx context.Context, c config, st *store.Store, sys Systems, from controller.Sources, temporal client.Client, log *slog.Logger) worker.Worker {
	owned := newOwnership(st, sys, temporal, log)
	acts := newActivities(c, st, sys, from, temporal, owned)
	fresh := newFreshAddresses(reach.Addresses{Store: acts.Cloud.Store, Clouds: acts.Cloud.Clouds, Groups: groups{temporal}})
	w := worker.New(temporal, c.TaskQueue, worker.Options{
		BackgroundActivityContext:          ctx,
		MaxConcurrentActivityExecutionSize: c.Activities + 1, // the monitor of nodes keeps one
		WorkerStopTimeout:                  10 * time.Second,
		StickyScheduleToStartTimeout:       2 * time.Second, // limits the pause after a worker is lost
		Interceptors: []interceptor.WorkerInterceptor{
			&sys.Boundary, newResetRuns(temporal), &attempt.Waits{Signal: signalWait(temporal)}, &ownSignals{}, fresh,
		},
	})
	workflows.Register(w, acts)
	life, end := context.WithCancel(ctx)
	w = withHealer(ctx, w, c, sys, owned, acts.Cloud.Clouds)
	return &keepingMonitor{Worker: w, groups: newMonitored(temporal, sys, c.TaskQueue), timing: c.Timing, log: log, life: life, end: end}
}
