package server_test

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"go.temporal.io/api/workflowservice/v1"
	"go.temporal.io/sdk/client"
	"google.golang.org/grpc"

	"github.com/ichor-project/ichor/internal/service/ops/report"
	"github.com/ichor-project/ichor/internal/service/remote"
	"github.com/ichor-project/ichor/testsuite/people"
)

// hanging is a Temporal that never answers a start.
type hanging struct{ deserted }

func (hanging) ExecuteWorkflow(ctx context.Context, _ client.StartWorkflowOptions, _ any, _ ...any) (client.WorkflowRun, error) {
	<-ctx.Done()
	return nil, ctx.Err()
}

func (hanging) WorkflowService() workflowservice.WorkflowServiceClient { return alive{} }

type alive struct {
	workflowservice.WorkflowServiceClient
}

func (alive) GetSystemInfo(context.Context, *workflowservice.GetSystemInfoRequest, ...grpc.CallOption) (*workflowservice.GetSystemInfoResponse, error) {
	return &workflowservice.GetSystemInfoResponse{}, nil
}

// pipes is a listener for simulated time.
type pipes chan net.Conn

func (p pipes) Accept() (net.Conn, error) {
	if c, open := <-p; open {
		return c, nil
	}
	return nil, net.ErrClosed
}

func (p pipes) Close() error { close(p); return nil }
func (pipes) Addr() net.Addr { return &net.TCPAddr{} }

func (p pipes) dial(context.Context, string, string) (net.Conn, error) {
	near, far := net.Pipe()
	p <- far
	return near, nil
}

// A change that the end of the server cuts off has the exit code and the id with which a script repeats it. It comes over TLS.
func TestShutdownLeavesAChangeUnanswered(t *testing.T) {
	lender := httptest.NewTLSServer(nil) // of its certificate
	lender.Close()
	withTemporal(t, hanging{}, func(w *world) {
		ln, served := make(pipes), make(chan error)
		ctx, stop := context.WithCancel(w.t.Context())
		defer stop()
		go func() {
			served <- w.Serve(ctx, ln, &tls.Config{Certificates: lender.TLS.Certificates, MinVersion: tls.VersionTLS12})
		}()
		trust := lender.Client().Transport.(*http.Transport).TLSClientConfig.Clone()
		trust.ServerName = "example.com"
		transport := &http.Transport{DialContext: ln.dial, TLSClientConfig: trust}
		defer time.Sleep(time.Minute) // a pipe has no buffer, so the last TLS alert may wait for its deadline
		defer transport.CloseIdleConnections()

		request := strings.NewReader(`{"cluster": "shop", "requestID": "cut"}`)
		r, err := http.NewRequestWithContext(w.t.Context(), http.MethodPost, people.URL+remote.Prefix+"backup", request)
		w.must(err)
		r.Header.Set("Authorization", "Bearer "+w.member("operator").Token)
		go func() { synctest.Wait(); stop() }()
		answer, err := transport.RoundTrip(r)
		w.must(err)
		body, err := io.ReadAll(answer.Body)
		w.must(err)
		w.must(answer.Body.Close())
		var got struct{ Error report.Failure }
		if w.must(json.Unmarshal(body, &got)); got.Error.ExitCode != report.ExitUnanswered || got.Error.RequestID != "cut" {
			w.t.Errorf("the answer is %s", body)
		}
		w.must(<-served)
	})
}
