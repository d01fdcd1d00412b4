package worker

import (
	"bytes"
	"context"
	"log/slog"
	"net"
	"slices"
	"strings"
	"testing"

	enumspb "go.temporal.io/api/enums/v1"
	namespacepb "go.temporal.io/api/namespace/v1"
	"go.temporal.io/api/operatorservice/v1"
	"go.temporal.io/api/serviceerror"
	"go.temporal.io/api/workflowservice/v1"
	"go.temporal.io/sdk/client"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	healthpb "google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/status"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/process/connect"
)

// frontend answers the calls that a worker makes before it polls, as Temporal does. Errors are by
// method.
type frontend struct {
	workflowservice.UnimplementedWorkflowServiceServer
	operatorservice.UnimplementedOperatorServiceServer
	healthpb.UnimplementedHealthServer
	errs  map[string]error
	have  []string
	added []string
	// old means a server with updates switched off.
	old bool
}

func (f *frontend) DescribeNamespace(context.Context, *workflowservice.DescribeNamespaceRequest) (*workflowservice.DescribeNamespaceResponse, error) {
	return &workflowservice.DescribeNamespaceResponse{NamespaceInfo: &namespacepb.NamespaceInfo{
		Capabilities: &namespacepb.NamespaceInfo_Capabilities{SyncUpdate: !f.old},
	}}, f.errs["DescribeNamespace"]
}

func (f *frontend) GetSystemInfo(context.Context, *workflowservice.GetSystemInfoRequest) (*workflowservice.GetSystemInfoResponse, error) {
	return &workflowservice.GetSystemInfoResponse{}, nil
}

func (f *frontend) CountWorkflowExecutions(context.Context, *workflowservice.CountWorkflowExecutionsRequest) (*workflowservice.CountWorkflowExecutionsResponse,
	error,
) {
	return &workflowservice.CountWorkflowExecutionsResponse{}, f.errs["CountWorkflowExecutions"]
}

func (f *frontend) ListSearchAttributes(context.Context, *operatorservice.ListSearchAttributesRequest) (*operatorservice.ListSearchAttributesResponse, error) {
	out := map[string]enumspb.IndexedValueType{}
	for _, name := range f.have {
		out[name] = enumspb.INDEXED_VALUE_TYPE_KEYWORD
	}
	return &operatorservice.ListSearchAttributesResponse{CustomAttributes: out}, f.errs["ListSearchAttributes"]
}

func (f *frontend) AddSearchAttributes(_ context.Context, r *operatorservice.AddSearchAttributesRequest) (*operatorservice.AddSearchAttributesResponse, error) {
	for name := range r.GetSearchAttributes() {
		f.added = append(f.added, name)
	}
	slices.Sort(f.added)
	return &operatorservice.AddSearchAttributesResponse{}, f.errs["AddSearchAttributes"]
}

// Check is refused to API keys: the request names no namespace.
func (f *frontend) Check(context.Context, *healthpb.HealthCheckRequest) (*healthpb.HealthCheckResponse, error) {
	return nil, status.Error(codes.PermissionDenied, "Request unauthorized.")
}

func (f *frontend) serve(t *testing.T) client.Client {
	t.Helper()
	ln, err := new(net.ListenConfig).Listen(t.Context(), "tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	g := grpc.NewServer()
	workflowservice.RegisterWorkflowServiceServer(g, f)
	operatorservice.RegisterOperatorServiceServer(g, f)
	healthpb.RegisterHealthServer(g, f)
	done := make(chan error, 1)
	go func() { done <- g.Serve(ln) }()
	c, err := client.NewLazyClient(client.Options{HostPort: ln.Addr().String(), Namespace: "shop"})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		c.Close()
		g.Stop()
		if err := <-done; err != nil {
			t.Error(err)
		}
	})
	return c
}

// If the namespace is incomplete, the worker logs the command that completes it, and waits.
func TestPrepareNamespace(t *testing.T) {
	unauthorized := status.Error(codes.PermissionDenied, "Request unauthorized.")
	invalid := func(text string) error { return serviceerror.ToStatus(serviceerror.NewInvalidArgument(text)).Err() }
	all := []string{"IchorCloud", "IchorCluster", "IchorKind", "IchorPhase"}
	for name, tc := range map[string]struct {
		f     frontend
		want  fault.Kind
		says  string // in the error, or in the log without one
		added []string
	}{
		"all is there":     {f: frontend{have: all}},
		"some are missing": {f: frontend{have: all[:2]}, added: all[2:]},
		"no namespace": {
			f:    frontend{errs: map[string]error{"DescribeNamespace": serviceerror.ToStatus(serviceerror.NewNamespaceNotFound("shop")).Err()}},
			want: fault.NotYet, says: "temporal operator namespace create --namespace shop",
		},
		"wrong credentials":  {f: frontend{errs: map[string]error{"DescribeNamespace": unauthorized}}, want: fault.Unauthorized, says: "role"},
		"listing is refused": {f: frontend{errs: map[string]error{"ListSearchAttributes": unauthorized}}},
		"refused, none known": {
			f:    frontend{errs: map[string]error{"ListSearchAttributes": unauthorized, "CountWorkflowExecutions": invalid("IchorKind")}},
			want: fault.NotYet, says: "--sa IchorCluster=Keyword",
		},
		"refused, none told": {
			f:    frontend{errs: map[string]error{"ListSearchAttributes": unauthorized, "CountWorkflowExecutions": unauthorized}},
			says: "--name IchorCluster",
		},
		"adding is refused": {
			f: frontend{have: all[1:], errs: map[string]error{"AddSearchAttributes": unauthorized}}, added: all[:1], want: fault.NotYet,
			says: "--type Keyword --name IchorCloud ",
		},
		"no attribute is free": {
			f: frontend{errs: map[string]error{"AddSearchAttributes": invalid("cannot have more than 10")}}, added: all,
			want: fault.NotYet, says: "namespace create --namespace shop-ichor",
		},
		"updates are off": {f: frontend{have: all, old: true}, says: "frontend.enableUpdateWorkflowExecution"},
		"another worker's turn": {f: frontend{errs: map[string]error{
			"AddSearchAttributes": serviceerror.ToStatus(serviceerror.NewAlreadyExists("there")).Err(),
		}}, added: all},
	} {
		t.Run(name, func(t *testing.T) {
			var log bytes.Buffer
			err := prepareNamespace(t.Context(), tc.f.serve(t), "shop", slog.New(slog.NewTextHandler(&log, nil)))
			text := log.String()
			if err != nil {
				text = err.Error()
			}
			if (err == nil) != (tc.want == "") || err != nil && !fault.Is(err, tc.want) || !strings.Contains(text, tc.says) || tc.says == "" && text != "" {
				t.Errorf("error %v, want %q; log: %s", err, tc.want, &log)
			}
			if !slices.Equal(tc.f.added, tc.added) {
				t.Errorf("added %v, want %v", tc.f.added, tc.added)
			}
		})
	}
}

// With an API key the general health check is refused, and the worker is ready nevertheless.
func TestReadyWithAnAPIKey(t *testing.T) {
	f := &frontend{}
	c := f.serve(t)
	if _, err := c.CheckHealth(t.Context(), &client.CheckHealthRequest{}); err == nil {
		t.Error("the simulator does not refuse what Temporal Cloud refuses")
	}
	if err := connect.Ready(c, "shop")(t.Context()); err != nil {
		t.Errorf("not ready: %v", err)
	}
}

func TestAWorkerSaysWhatItWaitsFor(t *testing.T) {
	var b startup
	if err := b.check(t.Context()); err == nil {
		t.Error("ready before it began")
	}
	b.note("there is no namespace")
	if err := b.check(t.Context()); err == nil || !strings.Contains(err.Error(), "there is no namespace") {
		t.Errorf("not ready: %v", err)
	}
	b.note("")
	if err := b.check(t.Context()); err != nil {
		t.Errorf("it polls: %v", err)
	}
}
