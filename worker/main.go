// Package worker is the command ichor-worker, which runs Ichor's workflows and activities. It has the
// settings of the command and the clients with which activities call Temporal, Kubernetes and the Image
// Factory; wire.go puts all together. Clients that test suites use, too, are in package adapter, and
// the controller of the Cluster custom resource is in package controller.
package worker

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"syscall"

	"go.temporal.io/sdk/client"
	"go.temporal.io/sdk/log"
	"go.temporal.io/sdk/worker"

	"github.com/ichor-project/ichor/internal/base/build"
	"github.com/ichor-project/ichor/internal/base/settings"
	"github.com/ichor-project/ichor/internal/process/codec"
	"github.com/ichor-project/ichor/internal/process/connect"
	"github.com/ichor-project/ichor/internal/process/installation"
	"github.com/ichor-project/ichor/internal/process/telemetry"
	"github.com/ichor-project/ichor/internal/secrets"
	"github.com/ichor-project/ichor/worker/controller"
)

// Main is the command.
func Main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	if err := run(ctx, os.Args[1:]); err != nil && !errors.Is(err, flag.ErrHelp) {
		fmt.Fprintln(os.Stderr, "ichor-worker:", err)
		os.Exit(1)
	}
}

// run runs the worker until ctx ends, and then gives activities some seconds to finish. Those that
// poll end at once, so that another worker continues them.
func run(ctx context.Context, args []string) (err error) {
	c, err := parseConfig(args, os.Getenv, os.Stderr)
	if errors.Is(err, settings.ErrVersion) {
		_, err := fmt.Println(build.Version())
		return err
	}
	if err != nil {
		return err
	}
	seen, err := telemetry.New(ctx, telemetry.Options{
		Service: "ichor-worker", Version: build.Version(), MetricsListen: c.MetricsListen, OTLPEndpoint: c.OTLPEndpoint,
		LogFormat: c.LogFormat, LogLevel: c.LogLevel,
	})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, seen.Shutdown(context.WithoutCancel(ctx))) }()
	var starting startup
	seen.Readiness("polling", starting.check)
	st, err := openStore(ctx, c, seen.Logger())
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, st.Close()) }()
	seen.Readiness("store", st.Ready)
	defer keepMirror(ctx, st.Mirror().Sync, seen.Logger())()
	seen.Registerer().MustRegister(&sourceMetrics{sources: st.Sources(), logger: seen.Logger()})
	sys := newSystems(c, st, seen)
	from, err := controller.NewSources(c.Objects, st, sys.Secrets)
	if err != nil {
		return err
	}
	temporal, opts, err := dial(ctx, c, st.Location(), sys.Own, seen)
	if err != nil {
		return err
	}
	defer temporal.Close()
	sys.Payloads, sys.Namespace = opts.DataConverter, opts.Namespace
	seen.Readiness("temporal", connect.Ready(temporal, opts.Namespace))
	if err := awaitNamespace(ctx, temporal, opts.Namespace, &starting, seen); err != nil {
		return err
	}
	// Histories name the version then. Otherwise the SDK reads the whole program at each start to name its MD5 sum.
	worker.SetBinaryChecksum(build.Version())
	w := newWorker(context.WithoutCancel(ctx), c, st, sys, from, temporal, seen.Logger())
	if err := w.Start(); err != nil {
		return err
	}
	defer w.Stop()
	defer controller.Start(ctx, from, temporal, lifecycleRuns{temporal}, c.TaskQueue, seen.Logger())()
	defer wakeOlderRuns(ctx, temporal, c.TaskQueue, seen.Logger())()
	behind := &behindWatch{
		store: st, releases: sys.Factory.Releases, notices: noticeQueue{temporal, c.TaskQueue}, notifies: len(c.Notify.Receivers) > 0,
		metrics: seen.MetricsHandler(),
	}
	defer behind.start(ctx, seen.Logger())()
	defer keepBindings(ctx, st, sys.Kube, seen.Logger())()
	defer newAutoscalers(st, temporal, opts, seen).start(ctx)()
	starting.note("")
	seen.Logger().Info("working", "version", build.Version(), "taskQueue", c.TaskQueue)
	<-ctx.Done()
	seen.Logger().Info("stopping")
	return nil
}

// awaitNamespace prepares the namespace once Temporal is available. Until then, the readiness check has the cause.
func awaitNamespace(ctx context.Context, temporal client.Client, namespace string, starting *startup, seen *telemetry.Telemetry) error {
	return whileUnavailable(ctx, firstRetry, seen.Logger(), func(ctx context.Context) error {
		err := prepareNamespace(ctx, temporal, namespace, seen.Logger())
		if err != nil {
			starting.note(err.Error())
		}
		return err
	})
}

// dial connects to Temporal by the same settings as the temporal CLI, and encrypts payloads if
// there are keys.
func dial(
	ctx context.Context, c config, store string, resolver secrets.Resolver, seen *telemetry.Telemetry,
) (t client.Client, opts client.Options, err error) {
	opts, err = connect.Options("")
	if err != nil {
		return nil, opts, err
	}
	opts.Identity = installation.Identity("ichor-worker", store)
	opts.Logger = log.NewStructuredLogger(seen.Logger())
	opts.MetricsHandler = seen.MetricsHandler()
	opts.Interceptors = seen.Interceptors()
	keys, err := codec.LoadKeys(ctx, resolver, references(c.CodecKeys))
	if err != nil {
		return nil, opts, err
	}
	if err := codec.StrictOptions(&opts, keys, c.CodecClear); err != nil {
		return nil, opts, err
	}
	// The client connects at the first call, so that the worker can start before Temporal does.
	if t, err = client.NewLazyClient(opts); err != nil {
		return nil, opts, fmt.Errorf("connect to Temporal at %s: %w", opts.HostPort, err)
	}
	return t, opts, nil
}

// references splits a comma-separated list of references.
func references(text string) []secrets.Ref {
	var out []secrets.Ref
	for _, r := range settings.Split(text) {
		out = append(out, secrets.Ref(r))
	}
	return out
}
