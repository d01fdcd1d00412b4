// Package grpcprovider is the command ichor-grpcprovider, which answers the Cluster
// Autoscaler for the node groups that Ichor's workflows own. It has no state of its own: it reads the
// groups from Temporal, and sends accepted requests to them as signals.
package grpcprovider

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"log/slog"
	"net"
	"os"
	"os/signal"
	"runtime"
	"syscall"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"go.temporal.io/sdk/client"
	"go.temporal.io/sdk/converter"
	"go.temporal.io/sdk/log"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	healthpb "google.golang.org/grpc/health/grpc_health_v1"

	"github.com/ichor-project/ichor/grpcprovider/mtls"
	"github.com/ichor-project/ichor/grpcprovider/server"
	"github.com/ichor-project/ichor/grpcprovider/snapshot"
	"github.com/ichor-project/ichor/internal/base/build"
	"github.com/ichor-project/ichor/internal/base/settings"
	"github.com/ichor-project/ichor/internal/process/codec"
	"github.com/ichor-project/ichor/internal/process/connect"
	"github.com/ichor-project/ichor/internal/process/owner"
	"github.com/ichor-project/ichor/internal/process/telemetry"
	"github.com/ichor-project/ichor/internal/secrets"
	"github.com/ichor-project/ichor/internal/secrets/resolve"
	"github.com/ichor-project/ichor/internal/secrets/store"
)

// stopTimeout lets calls that are under way finish; they take 4 s at most.
const stopTimeout = 5 * time.Second

// Main is the command.
func Main() {
	// The autoscaler waits for each answer before its next call. With more processors, every call wakes several threads,
	// which takes longer than the answer.
	if os.Getenv("GOMAXPROCS") == "" {
		runtime.GOMAXPROCS(1)
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	if err := run(ctx, os.Args[1:]); err != nil && !errors.Is(err, flag.ErrHelp) && !errors.Is(err, context.Canceled) {
		fmt.Fprintln(os.Stderr, "ichor-grpcprovider:", err)
		os.Exit(1)
	}
}

// run serves until ctx ends. It listens only after it has read all groups: the autoscaler repeats a
// refused call, but would believe an empty list of groups.
func run(ctx context.Context, args []string) (err error) {
	c, err := parseConfig(args, os.Getenv, os.Stderr)
	if errors.Is(err, settings.ErrVersion) {
		_, err := fmt.Println(build.Version())
		return err
	}
	if err != nil {
		return err
	}
	prices, err := loadPrices(c)
	if err != nil {
		return err
	}
	tel, err := telemetry.New(ctx, telemetry.Options{
		Service: "ichor-grpcprovider", Version: build.Version(), MetricsListen: c.MetricsListen, OTLPEndpoint: c.OTLPEndpoint,
		LogFormat: c.LogFormat, LogLevel: c.LogLevel,
	})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, tel.Shutdown(context.WithoutCancel(ctx))) }()
	ready := newReadiness(c.Refresh, tel.Logger())
	tel.Readiness("groups", ready.check)
	creds, err := loadTLS(ctx, c, tel)
	if err != nil {
		return err
	}

	var st *store.Store
	if c.Store != "" || c.File != "" {
		if st, err = openStore(ctx, c, tel.Logger()); err != nil {
			return err
		}
		defer func() { err = errors.Join(err, st.Close()) }()
	}
	resolver := tel.Redact.Watch(newResolver(c, st))
	temporal, cfg, err := dial(ctx, c, tel.Redact.Watch(settingsResolver(st)), tel)
	if err != nil {
		return err
	}
	defer temporal.Close()
	groups, err := standaloneGroups(ctx, c, st, temporal, cfg, tel.Logger())
	if err != nil {
		return err
	}
	cfg.Temporal, cfg.Log, cfg.Cluster = temporal, tel.Logger(), c.Cluster
	cfg.Cloud = newClouds(c, resolver, tel).list
	if groups != nil {
		cfg.Cluster = groups.Cluster.Name
		if prices == nil && groups.Prices != nil {
			prices = &server.Prices{Flavors: groups.Prices}
		}
	}
	cfg.AllGroupsUntil = time.Now().Add(snapshot.AllGroupsTimeout)
	source, err := open(ctx, cfg, groups, tel.Logger())
	if err != nil {
		return err
	}
	defer source.Close()
	if err := tel.Registerer().Register(snapshotCollector{source.Numbers}); err != nil {
		return err
	}
	ready.watch(ctx, source)
	return serve(ctx, c, creds, server.Options{Source: source, Prices: prices, GPULabel: c.GPULabel, Logger: tel.Logger()}, ready, tel)
}

func loadPrices(c config) (*server.Prices, error) {
	if c.Prices == "" {
		return nil, nil
	}
	return server.LoadPrices(c.Prices)
}

// loadTLS reads the certificates and watches their files. It returns nil without TLS.
func loadTLS(ctx context.Context, c config, tel *telemetry.Telemetry) (credentials.TransportCredentials, error) {
	if c.Insecure {
		tel.Logger().Warn("serving without TLS: every local process that may connect can delete nodes", "listen", c.Listen)
		return nil, nil
	}
	refused := prometheus.NewCounterVec(prometheus.CounterOpts{
		Name: "ichor_provider_refused_connections_total", Help: "TLS connections that were refused, by reason.",
	}, []string{"reason"})
	for _, r := range mtls.Reasons() { // Prometheus misses an increase from nothing to 1
		refused.WithLabelValues(string(r))
	}
	files, err := mtls.Load(mtls.Options{
		Cert: c.TLSCert, Key: c.TLSKey, ClientCA: c.TLSClientCA, ClientNames: c.ClientNames, Logger: tel.Logger(),
		Refused: func(r mtls.Reason) { refused.WithLabelValues(string(r)).Inc() },
	})
	if err != nil {
		return nil, err
	}
	until := prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "ichor_provider_certificate_not_after_seconds", Help: "Expiry time of the server's certificate, in seconds since 1970.",
	}, func() float64 { return float64(files.NotAfter().Unix()) })
	if err := errors.Join(tel.Registerer().Register(refused), tel.Registerer().Register(until)); err != nil {
		return nil, err
	}
	go files.Watch(ctx, mtls.DefaultEvery)
	return files.Credentials(), nil
}

// newResolver resolves references from specs: the credentials of the accounts whose machines are listed.
func newResolver(c config, st *store.Store) secrets.Resolver {
	o := resolve.Options{Kube: resolve.NewKube(""), EnvNames: c.SecretEnv, FileRoots: c.SecretFiles, Own: references(c.CodecKeys)}
	if st != nil {
		o.Objects = st
		if key := c.store().KeyFile(); key != "" {
			o.Own = append(o.Own, secrets.Ref("file:"+key))
		}
	}
	return resolve.New(o)
}

// settingsResolver resolves references from the provider's own settings.
func settingsResolver(st *store.Store) secrets.Resolver {
	o := resolve.Options{Kube: resolve.NewKube("")}
	if st != nil {
		o.Objects = st
	}
	return resolve.New(o)
}

// dial returns a client of Temporal with the settings of the temporal CLI. The client connects with
// its first call, which the caller repeats until it succeeds.
func dial(ctx context.Context, c config, resolver secrets.Resolver, tel *telemetry.Telemetry) (client.Client, snapshot.Config, error) {
	opts, err := connect.Options("")
	if err != nil {
		return nil, snapshot.Config{}, err
	}
	host, err := os.Hostname()
	if err != nil {
		host = "unknown"
	}
	opts.Identity = fmt.Sprintf("ichor-grpcprovider@%s/%d", host, os.Getpid())
	// To compress and decompress the state of hundreds of nodes takes longer than to send it.
	opts.ConnectionOptions.GrpcCompression = &client.GrpcCompressionNone{}
	opts.Logger = log.NewStructuredLogger(tel.Logger())
	opts.MetricsHandler = tel.MetricsHandler()
	opts.Interceptors = tel.Interceptors()
	keys, err := codec.LoadKeys(ctx, resolver, references(c.CodecKeys))
	if err != nil {
		return nil, snapshot.Config{}, err
	}
	if err := codec.StrictOptions(&opts, keys, c.CodecClear); err != nil {
		return nil, snapshot.Config{}, err
	}
	if opts.DataConverter == nil {
		opts.DataConverter = converter.GetDefaultDataConverter()
	}
	t, err := client.NewLazyClient(opts)
	if err != nil {
		return nil, snapshot.Config{}, fmt.Errorf("connect to Temporal at %s: %w", opts.HostPort, err)
	}
	return t, snapshot.Config{Namespace: opts.Namespace, Converter: opts.DataConverter, Identity: opts.Identity}, nil
}

func references(list []string) []secrets.Ref {
	out := make([]secrets.Ref, 0, len(list))
	for _, r := range list {
		out = append(out, secrets.Ref(r))
	}
	return out
}

// serve answers until ctx ends.
func serve(ctx context.Context, c config, creds credentials.TransportCredentials, o server.Options, ready *readiness, tel *telemetry.Telemetry) error {
	metrics, err := server.NewMetrics(tel.Registerer(), o.Source)
	if err != nil {
		return err
	}
	var lc net.ListenConfig
	ln, err := lc.Listen(ctx, "tcp", c.Listen)
	if err != nil {
		return err
	}
	if c.Insecure {
		ln = owner.Only(ln, os.Getenv(owner.TrustVariable))
	}
	g := server.NewGRPC(creds, o.Logger, metrics)
	server.New(o).Register(g)
	healthpb.RegisterHealthServer(g, ready.health)
	failed := make(chan error, 1)
	go func() { failed <- g.Serve(ln) }()
	o.Logger.Info("serving", "version", build.Version(), "listen", ln.Addr().String(), "groups", len(o.Source.Groups()))
	select {
	case err := <-failed:
		return err
	case <-ctx.Done():
	}
	// Calls still arrive for a moment, and after one refused call the autoscaler backs off from the group.
	o.Logger.Info("stopping", "after", c.StopDelay)
	ready.end()
	select {
	case err := <-failed:
		return err
	case <-ready.after(c.StopDelay):
	}
	stop(g, o.Logger)
	return <-failed
}

// stop waits for running calls, for stopTimeout at most.
func stop(g *grpc.Server, l *slog.Logger) {
	done := make(chan struct{})
	go func() { g.GracefulStop(); close(done) }()
	select {
	case <-done:
	case <-time.After(stopTimeout):
		l.Warn("calls did not end in time", "after", stopTimeout)
		g.Stop()
		<-done
	}
}
