//go:build systems

package rotate

import (
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"sync"
	"time"

	talosclient "github.com/siderolabs/talos/pkg/machinery/client"
	talosconfig "github.com/siderolabs/talos/pkg/machinery/client/config"
	"go.temporal.io/api/enums/v1"
	"go.temporal.io/api/serviceerror"
	"go.temporal.io/sdk/client"
	"google.golang.org/grpc/codes"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/e2e"
	"github.com/ichor-project/ichor/workflows/api"
)

// user sends requests with credentials until they are refused, and then creates others.
type user struct {
	// renew creates credentials, and returns a request with them.
	renew func(context.Context) (func(context.Context) error, error)
	// refused reports whether an error means that one side does not accept the credentials of the other.
	refused func(error) bool
}

// usage counts requests.
type usage struct {
	requests, refused, unanswered int
	// fresh are credentials that were refused at their first use.
	fresh int
}

func (u user) use(ctx context.Context) (out usage, err error) {
	var ask func(context.Context) error
	for unused := false; ctx.Err() == nil; time.Sleep(200 * time.Millisecond) {
		if ask == nil {
			if ask, err = u.renew(ctx); err != nil {
				return out, err
			}
			unused = true
		}
		err := ask(ctx)
		if ctx.Err() != nil {
			break
		}
		out.requests++
		switch {
		case err == nil:
			unused = false
		case u.refused(err):
			out.refused++
			if unused {
				out.fresh++
			}
			ask = nil
		default:
			out.unanswered++
		}
	}
	return out, nil //nolint:nilerr // the last request was interrupted
}

// users are a person with a kubeconfig, one with a talosconfig, and a program with the token of a service account.
func users(s *e2e.System, name string) map[string]user {
	create := func(ctx context.Context, kind, of string) (string, error) {
		file := filepath.Join(s.Dir(), name+"-"+of+"."+kind)
		r, err := s.Stack.Ichor(ctx, kind, name, "--write", file)
		if err == nil && r.Code != e2e.OK && ctx.Err() == nil {
			err = fmt.Errorf("ichor %s: %s", kind, r)
		}
		return file, err
	}
	kube := func(ctx context.Context, of string) (*rest.Config, error) {
		file, err := create(ctx, "kubeconfig", of)
		if err != nil {
			return nil, err
		}
		return clientcmd.BuildConfigFromFlags("", file)
	}
	return map[string]user{
		"kubeconfig": {refused: isRefused, renew: func(ctx context.Context) (func(context.Context) error, error) {
			config, err := kube(ctx, "person")
			return func(ctx context.Context) error { return listNodes(ctx, config) }, err
		}},
		"token": {refused: isRefused, renew: func(ctx context.Context) (func(context.Context) error, error) {
			config, err := kube(ctx, "program")
			var token string
			return func(ctx context.Context) (err error) {
				if token == "" {
					if token, err = newToken(ctx, config); err != nil {
						return err
					}
				}
				return whoAmI(ctx, config, token)
			}, err
		}},
		"talosconfig": {refused: isRefusedByTalos, renew: func(ctx context.Context) (func(context.Context) error, error) {
			file, err := create(ctx, "talosconfig", "person")
			if err != nil {
				return nil, err
			}
			config, err := talosconfig.Open(file)
			if err != nil {
				return nil, err
			}
			with := config.Contexts[config.Context]
			return func(ctx context.Context) error { return askVersion(ctx, with.Endpoints[0], *with) }, nil
		}},
	}
}

func isRefused(err error) bool {
	var unknown x509.UnknownAuthorityError
	return apierrors.IsUnauthorized(err) || errors.As(err, &unknown)
}

// isRefusedByTalos counts every connection that fails: the machine API does not restart during a rotation.
func isRefusedByTalos(err error) bool { return talosclient.StatusCode(err) == codes.Unavailable }

// rotateUnderLoad replaces all secrets that it can, while clients use the cluster and another command tries to change it.
func rotateUnderLoad(s *e2e.System, name string) {
	s.T.Helper()
	ctx, cancel := context.WithCancel(s.T.Context())
	defer cancel()
	var (
		all  sync.WaitGroup
		mu   sync.Mutex
		used = map[string]usage{}
	)
	for kind, u := range users(s, name) {
		all.Go(func() {
			got, err := u.use(ctx)
			if err != nil && ctx.Err() == nil {
				s.T.Errorf("a client with a %s: %v", kind, err)
			}
			mu.Lock()
			defer mu.Unlock()
			used[kind] = got
		})
	}
	rotated := s.Background("rotate", name, "--yes", "--old-tokens", "5s")
	s.Until("the rotation runs", func() bool {
		run, err := s.Temporal.DescribeWorkflowExecution(s.T.Context(), cluster.LifecycleID(name), "")
		info := run.GetWorkflowExecutionInfo()
		return err == nil && info.GetType().GetName() == api.TypeRotateSecrets && info.GetStatus() == enums.WORKFLOW_EXECUTION_STATUS_RUNNING
	})
	_, err := s.Temporal.ExecuteWorkflow(s.T.Context(), client.StartWorkflowOptions{
		ID: cluster.LifecycleID(name), TaskQueue: api.TaskQueue, WorkflowExecutionErrorWhenAlreadyStarted: true,
	}, api.TypeRollingUpgrade, api.UpgradeInput{Cluster: name})
	var runs *serviceerror.WorkflowExecutionAlreadyStarted
	if !errors.As(err, &runs) {
		s.T.Errorf("an upgrade began during the rotation: %v", err)
	}
	result := <-rotated
	cancel()
	all.Wait()
	for _, kind := range slices.Sorted(maps.Keys(used)) {
		u := used[kind]
		s.T.Logf("%s: %d requests during the rotation, %d refused until the client had a new one, %d without an answer", kind, u.requests, u.refused,
			u.unanswered)
		if u.fresh > 0 || u.requests == 0 {
			s.T.Errorf("%d new credentials of the kind %s were refused", u.fresh, kind)
		}
	}
	s.CheckResult(result, e2e.OK, []string{"refuse", "ichor kubeconfig " + name, "ichor talosconfig " + name}, "ichor rotate")
}
