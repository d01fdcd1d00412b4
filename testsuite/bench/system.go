package main

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"go.temporal.io/sdk/client"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	healthpb "google.golang.org/grpc/health/grpc_health_v1"

	pb "github.com/ichor-project/ichor/internal/externalgrpc"
	"github.com/ichor-project/ichor/testsuite/autoscaler/certs"
	"github.com/ichor-project/ichor/testsuite/proc"
	"github.com/ichor-project/ichor/testsuite/stack"
)

// system runs Temporal, a cloud, a worker, and the autoscaler providers of serve.
type system struct {
	*stack.Stack
	dir      string
	temporal client.Client
	worker   *worker
	// The providers of one system have the same certificates.
	certificates certs.Files
	clientTLS    *tls.Config
	undo         []func() error
}

// begin starts a system with some settings of the worker; all others have their defaults.
func (s settings) begin(ctx context.Context, name string, speed float64, worker map[string]string) (*system, error) {
	dir, forget, err := s.folder(name)
	if err != nil {
		return nil, err
	}
	out := &system{dir: dir, undo: []func() error{forget}}
	out.Stack, err = stack.Start(ctx, stack.Options{
		Bin: s.bin, Dir: dir, Speed: speed, LoopbackPrefix: s.prefix, UIPort: -1, Settings: worker, OpenStack: s.project,
	})
	out.undo = append(out.undo, out.Close)
	if err != nil {
		return nil, errors.Join(err, out.end())
	}
	if out.temporal, err = out.Dial(ctx); err != nil {
		return nil, errors.Join(err, out.end())
	}
	out.undo = append(out.undo, func() error { out.temporal.Close(); return nil })
	if out.worker, err = startWorker(ctx, out.Stack); err != nil {
		return nil, errors.Join(err, out.end())
	}
	return out, nil
}

// folder is where a run keeps its files, and how they are removed.
func (s settings) folder(name string) (string, func() error, error) {
	if s.keep != "" {
		dir, err := filepath.Abs(filepath.Join(s.keep, name))
		if err != nil {
			return "", nil, err
		}
		if _, err := os.Stat(dir); err == nil {
			return "", nil, fmt.Errorf("%s holds an earlier run", dir)
		}
		return dir, func() error { return nil }, nil
	}
	dir, err := os.MkdirTemp("", "ichor-bench-")
	return dir, func() error { return os.RemoveAll(dir) }, err
}

// end stops everything, last things first.
func (s *system) end() error {
	var errs []error
	for i := len(s.undo) - 1; i >= 0; i-- {
		errs = append(errs, s.undo[i]())
	}
	return errors.Join(errs...)
}

// explain adds the ends of all logs to an error.
func (s *system) explain(err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("%w\n%s--- provider\n%s", err, s.Tail(20), proc.Tail(s.Log("provider"), 20))
}

// worker is an ichor-worker with the address of its metrics.
type worker struct {
	*proc.Process
	address string
}

func startWorker(ctx context.Context, st *stack.Stack) (*worker, error) {
	address, err := proc.FreeAddress()
	if err != nil {
		return nil, err
	}
	p, _, err := st.LaunchWorker("ICHOR_METRICS_LISTEN=" + address)
	if err != nil {
		return nil, err
	}
	w := &worker{p, address}
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	err = w.WaitReady(ctx, 50*time.Millisecond, func(ctx context.Context) error {
		_, err := w.get(ctx, "/readyz")
		return err
	})
	if err != nil {
		return w, err
	}
	return w, st.AcceptLoss(ctx)
}

func (w *worker) get(ctx context.Context, path string) (string, error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+w.address+path, nil)
	if err != nil {
		return "", err
	}
	res, err := http.DefaultClient.Do(req)
	if err != nil {
		return "", err
	}
	defer func() { _ = res.Body.Close() }() // read to its end or given up
	body, err := io.ReadAll(res.Body)
	if err == nil && res.StatusCode != http.StatusOK {
		err = fmt.Errorf("%s: %s", path, res.Status)
	}
	return string(body), err
}

// requests is how many requests of one kind the worker has sent to the server.
func (w *worker) requests(ctx context.Context, operation string) (int, error) {
	metrics, err := w.get(ctx, "/metrics")
	sum := 0.0
	for line := range strings.Lines(metrics) {
		if strings.HasPrefix(line, "temporal_request_total{") && strings.Contains(line, `operation="`+operation+`"`) {
			n, err := strconv.ParseFloat(strings.TrimSpace(line[strings.LastIndex(line, " ")+1:]), 64)
			if err != nil {
				return 0, err
			}
			sum += n
		}
	}
	return int(sum), err
}

// serving is a running provider, and a connection to it as the autoscaler has one.
type serving struct {
	pb.CloudProviderClient
	health  healthpb.HealthClient
	process *proc.Process
}

// serve starts the provider behind mutual TLS and waits until it answers.
func (s *system) serve(ctx context.Context, args ...string) (*serving, error) {
	address, err := proc.FreeAddress()
	if err != nil {
		return nil, err
	}
	if s.clientTLS == nil {
		if s.certificates, s.clientTLS, err = s.trust(); err != nil {
			return nil, err
		}
	}
	p, err := proc.Start(proc.Spec{
		Name: "ichor-grpcprovider", Path: s.Program("ichor-grpcprovider"), Log: s.Log("provider"), Env: s.Env(),
		Args: append([]string{
			"--listen", address, "--metrics-listen", "",
			"--tls-cert", s.certificates.Cert, "--tls-key", s.certificates.Key, "--tls-client-ca", s.certificates.CA,
		}, args...),
		Grace: 15 * time.Second,
	})
	if err != nil {
		return nil, err
	}
	s.undo = append(s.undo, p.Stop)
	conn, err := grpc.NewClient(address, grpc.WithTransportCredentials(credentials.NewTLS(s.clientTLS)), grpc.WithUnaryInterceptor(withCallTimeout))
	if err != nil {
		return nil, err
	}
	s.undo = append(s.undo, conn.Close)
	out := &serving{CloudProviderClient: pb.NewCloudProviderClient(conn), health: healthpb.NewHealthClient(conn), process: p}
	ctx, cancel := context.WithTimeout(ctx, 2*time.Minute)
	defer cancel()
	return out, p.WaitReady(ctx, 100*time.Millisecond, func(ctx context.Context) error {
		_, err := out.NodeGroups(ctx, &pb.NodeGroupsRequest{})
		return err
	})
}

// withCallTimeout gives each call the autoscaler's default timeout, which travels in a header.
func withCallTimeout(ctx context.Context, method string, in, out any, conn *grpc.ClientConn, call grpc.UnaryInvoker, opts ...grpc.CallOption) error {
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	return call(ctx, method, in, out, conn, opts...)
}

// trust makes the certificates of both ends.
func (s *system) trust() (files certs.Files, config *tls.Config, err error) {
	authority, err := certs.NewAuthority("bench")
	if err != nil {
		return files, nil, err
	}
	of, err := authority.Issue("provider", "127.0.0.1")
	if err != nil {
		return files, nil, err
	}
	if files, err = authority.Write(filepath.Join(s.dir, "tls"), of); err != nil {
		return files, nil, err
	}
	own, err := authority.Issue("autoscaler")
	if err != nil {
		return files, nil, err
	}
	config, err = authority.Config(own)
	return files, config, err
}

// until calls f until it returns true. Errors of f are tried again; the last one explains a timeout.
func until(ctx context.Context, every time.Duration, what string, f func(context.Context) (bool, error)) error {
	tick := time.NewTicker(every)
	defer tick.Stop()
	var last error
	for {
		ok, err := f(ctx)
		if ok {
			return nil
		}
		if err != nil && ctx.Err() == nil {
			last = err
		}
		select {
		case <-ctx.Done():
			return fmt.Errorf("wait until %s: %w", what, errors.Join(ctx.Err(), last))
		case <-tick.C:
		}
	}
}
