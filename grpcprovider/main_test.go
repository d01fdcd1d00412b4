package grpcprovider

import (
	"bytes"
	"context"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	healthpb "google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/status"

	"github.com/ichor-project/ichor/grpcprovider/server"
	"github.com/ichor-project/ichor/internal/base/fault"
	pb "github.com/ichor-project/ichor/internal/externalgrpc"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/process/telemetry"
	"github.com/ichor-project/ichor/testsuite/proc"
)

type lines struct {
	mu   sync.Mutex
	buf  bytes.Buffer
	wake chan struct{}
}

func newLines() *lines { return &lines{wake: make(chan struct{}, 1)} }

func (l *lines) Write(b []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	select {
	case l.wake <- struct{}{}:
	default:
	}
	return l.buf.Write(b)
}

func (l *lines) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.buf.String()
}

// wait waits until the log matches the pattern, and returns its first group.
func (l *lines) wait(t *testing.T, pattern string) string {
	t.Helper()
	re := regexp.MustCompile(pattern)
	for {
		if m := re.FindStringSubmatch(l.String()); m != nil {
			return m[1]
		}
		select {
		case <-l.wake:
		case <-time.After(2 * time.Minute):
			t.Fatalf("the log never says %s:\n%s", pattern, l)
		}
	}
}

func get(t *testing.T, url string) (int, string) {
	t.Helper()
	req, err := http.NewRequestWithContext(t.Context(), http.MethodGet, url, nil)
	if err != nil {
		t.Fatal(err)
	}
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	b, err := io.ReadAll(resp.Body)
	if err != nil {
		t.Fatal(err)
	}
	return resp.StatusCode, string(b)
}

func TestServesAndStops(t *testing.T) {
	out := newLines()
	tel, err := telemetry.New(t.Context(), telemetry.Options{MetricsListen: "127.0.0.1:0", LogOutput: out})
	if err != nil {
		t.Fatal(err)
	}
	ready := newReadiness(time.Hour, tel.Logger())
	delay, over := make(chan time.Duration, 1), make(chan time.Time)
	ready.after = func(d time.Duration) <-chan time.Time { delay <- d; return over }
	tel.Readiness("groups", ready.check)
	get := func(path string) (int, string) { return get(t, "http://"+tel.Addr().String()+path) }
	if code, _ := get("/readyz"); code != http.StatusServiceUnavailable {
		t.Errorf("/readyz is %d before anything was read", code)
	}
	s := &source{refreshed: time.Now()}
	ready.watch(t.Context(), s)

	ctx, stop := context.WithCancel(t.Context())
	done := make(chan error, 1)
	c := config{Listen: "127.0.0.1:0", Insecure: true, StopDelay: 3 * time.Second}
	go func() {
		done <- serve(ctx, c, nil, server.Options{Source: s, Logger: tel.Logger()}, ready, tel)
	}()
	addr := out.wait(t, `msg=serving .*listen=(\S+)`)
	conn, err := grpc.NewClient("passthrough:///"+addr, grpc.WithTransportCredentials(insecure.NewCredentials()))
	if err != nil {
		t.Fatal(err)
	}
	if _, err := pb.NewCloudProviderClient(conn).NodeGroups(t.Context(), &pb.NodeGroupsRequest{}); err != nil {
		t.Error(err)
	}
	health, err := healthpb.NewHealthClient(conn).Check(t.Context(), &healthpb.HealthCheckRequest{Service: pb.CloudProvider_ServiceDesc.ServiceName})
	if err != nil || health.GetStatus() != healthpb.HealthCheckResponse_SERVING {
		t.Errorf("health: %v, %v", health, err)
	}
	if code, text := get("/readyz"); code != http.StatusOK {
		t.Errorf("/readyz is %d: %s", code, text)
	}
	if _, text := get("/metrics"); !strings.Contains(text, `ichor_provider_requests_total{code="OK",method="NodeGroups"} 1`) {
		t.Errorf("/metrics does not count calls:\n%s", text)
	}

	stop()
	out.wait(t, `msg=(stopping)`)
	for code := 0; code != http.StatusServiceUnavailable; {
		code, _ = get("/readyz")
	}
	// Calls that still arrive are answered.
	if _, err := pb.NewCloudProviderClient(conn).NodeGroups(t.Context(), &pb.NodeGroupsRequest{}); err != nil {
		t.Errorf("while it stops: %v", err)
	}
	if d := <-delay; d != c.StopDelay {
		t.Errorf("it answers for another %s", d)
	}
	close(over)
	if err := <-done; err != nil {
		t.Errorf("stopping: %v", err)
	}
	if _, err := healthpb.NewHealthClient(conn).Check(t.Context(), &healthpb.HealthCheckRequest{}); status.Code(err) != codes.Unavailable {
		t.Errorf("after the end: %v", err)
	}
	if err := conn.Close(); err != nil {
		t.Error(err)
	}
	if err := tel.Shutdown(context.WithoutCancel(t.Context())); err != nil {
		t.Error(err)
	}
}

func TestRefusesToStart(t *testing.T) {
	dir := t.TempDir()
	bad := filepath.Join(dir, "bad.yaml")
	if err := os.WriteFile(bad, []byte("flavors: {flex-8-4: -1}"), 0o600); err != nil {
		t.Fatal(err)
	}
	for name, tc := range map[string]struct {
		args []string
		want string
	}{
		"without TLS":       {nil, "tls-cert: is required"},
		"with absent files": {[]string{"--tls-cert", dir + "/c", "--tls-key", dir + "/k", "--tls-client-ca", dir + "/a"}, "no such file"},
		"with bad prices":   {[]string{"--insecure", "--listen", "127.0.0.1:0", "--prices", bad}, "is not a positive number"},
	} {
		err := run(t.Context(), append(tc.args, "--metrics-listen", ""))
		if err == nil || !strings.Contains(err.Error(), tc.want) {
			t.Errorf("%s: %v, want %q", name, err, tc.want)
		}
	}
}

// Without Temporal the provider logs that it waits, and does not listen.
func TestWaitsForTemporal(t *testing.T) {
	t.Setenv("TEMPORAL_ADDRESS", proc.Refusing(t))
	out := newLines()
	tel, err := telemetry.New(t.Context(), telemetry.Options{LogOutput: out})
	if err != nil {
		t.Fatal(err)
	}
	temporal, cfg, err := dial(t.Context(), defaultConfig(), newResolver(defaultConfig(), nil), tel)
	if err != nil {
		t.Fatal(err)
	}
	defer temporal.Close()
	cfg.Temporal, cfg.Log = temporal, tel.Logger()
	ctx, stop := context.WithCancel(t.Context())
	done := make(chan error, 1)
	go func() {
		_, err := open(ctx, cfg, nil, tel.Logger())
		done <- err
	}()
	out.wait(t, `(waiting to read the node groups)`)
	stop()
	if err := <-done; err == nil {
		t.Error("there was no error although nothing was read")
	}
	if err := tel.Shutdown(context.WithoutCancel(t.Context())); err != nil {
		t.Error(err)
	}
}

func cloudSpec(provider, credentials string) cluster.Cloud {
	return cluster.Cloud{Provider: provider, Credentials: credentials}
}

func TestOneClientPerAccount(t *testing.T) {
	t.Setenv("ICHOR_TEST_TOKEN_A", "token-a-token")
	t.Setenv("ICHOR_TEST_TOKEN_B", "token-b-token")
	tel, err := telemetry.New(t.Context(), telemetry.Options{LogOutput: io.Discard})
	if err != nil {
		t.Fatal(err)
	}
	cfg := defaultConfig()
	c := newClouds(cfg, newResolver(cfg, nil), tel)
	open := func(provider, ref string) (any, error) {
		p, _, err := c.accounts.Open(t.Context(), cloudSpec(provider, ref))
		return p, err
	}
	a, err := open("cloudscale", "env:ICHOR_TEST_TOKEN_A")
	if err != nil {
		t.Fatal(err)
	}
	if again, err := open("cloudscale", "env:ICHOR_TEST_TOKEN_A"); err != nil || again != a {
		t.Errorf("one account has two clients: %v", err)
	}
	if b, err := open("cloudscale", "env:ICHOR_TEST_TOKEN_B"); err != nil || b == a {
		t.Errorf("two accounts share a client: %v", err)
	}
	t.Setenv("ICHOR_TEST_TOKEN_A", "token-a-renewed")
	if renewed, err := open("cloudscale", "env:ICHOR_TEST_TOKEN_A"); err != nil || renewed == a {
		t.Errorf("a renewed token is not used: %v", err)
	}
	if _, err := open("nimbus", "env:ICHOR_TEST_TOKEN_A"); !fault.Is(err, fault.Invalid) {
		t.Errorf("an unknown cloud: %v", err)
	}
	if _, err := open("cloudscale", "env:ICHOR_TEST_TOKEN_ABSENT"); err == nil {
		t.Error("an absent token was found")
	}
	if err := tel.Shutdown(t.Context()); err != nil {
		t.Error(err)
	}
}
