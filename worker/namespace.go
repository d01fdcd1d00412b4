package worker

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	enumspb "go.temporal.io/api/enums/v1"
	"go.temporal.io/api/operatorservice/v1"
	"go.temporal.io/api/serviceerror"
	"go.temporal.io/api/workflowservice/v1"
	"go.temporal.io/sdk/client"
	"go.temporal.io/sdk/temporal"
	"google.golang.org/grpc/codes"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/workflows/api"
)

// firstRetry and lastRetry are the shortest and the longest pause between two attempts to reach
// Temporal at start.
const (
	firstRetry = time.Second
	lastRetry  = 15 * time.Second
)

// whileUnavailable repeats do while Temporal is not available or an operator has to prepare the
// namespace, so that the worker waits instead of failing.
func whileUnavailable(ctx context.Context, first time.Duration, log *slog.Logger, do func(context.Context) error) error {
	last := ""
	for pause := first; ; pause = min(2*pause, lastRetry) {
		err := do(ctx)
		if !temporary(err) {
			return err
		}
		if err.Error() != last { // log each message once
			log.WarnContext(ctx, "waiting for Temporal", "error", err)
			last = err.Error()
		}
		select {
		case <-ctx.Done():
			return err
		case <-time.After(pause):
		}
	}
}

// temporary reports whether an error may be resolved without a change of this worker.
func temporary(err error) bool {
	var (
		unavailable *serviceerror.Unavailable
		late        *serviceerror.DeadlineExceeded
		exhausted   *serviceerror.ResourceExhausted
	)
	return errors.As(err, &unavailable) || errors.As(err, &late) || errors.As(err, &exhausted) || fault.Is(err, fault.NotYet)
}

// startup is the state of a starting worker, for /readyz.
type startup struct{ missing atomic.Pointer[string] }

func (b *startup) note(missing string) { b.missing.Store(&missing) }

func (b *startup) check(context.Context) error {
	if m := b.missing.Load(); m == nil || *m != "" {
		text := "the worker does not poll yet"
		if m != nil {
			text += ": " + *m
		}
		return errors.New(text)
	}
	return nil
}

// attributes returns the search attributes that the namespace must have to start workflows.
func attributes() []temporal.SearchAttributeKeyKeyword {
	return []temporal.SearchAttributeKeyKeyword{api.AttrCluster, api.AttrPhase, api.AttrCloud, api.AttrKind}
}

// prepareNamespace checks that the namespace exists, and adds Ichor's search attributes to it.
// Errors: NotYet, with the command to run, when the operator has to do this.
func prepareNamespace(ctx context.Context, c client.Client, namespace string, log *slog.Logger) error {
	const op = "prepare the namespace"
	is, err := c.WorkflowService().DescribeNamespace(ctx, &workflowservice.DescribeNamespaceRequest{Namespace: namespace})
	switch {
	case absent(err):
		return fault.New(fault.NotYet, op, "there is no namespace %q; make it: %s", namespace, remedy.CreateNamespace(remedy.Temporal{Namespace: namespace}))
	case refused(err):
		return fault.New(fault.Unauthorized, op, "Temporal refuses these credentials for namespace %q; they need a role with write permission in it: %v",
			namespace, err)
	case err != nil:
		return fmt.Errorf("describe namespace %s: %w", namespace, err)
	}
	if can := is.GetNamespaceInfo().GetCapabilities(); can != nil && !can.GetSyncUpdate() {
		log.WarnContext(ctx, "updates of workflows are off in this namespace, and `ichor scale` and upgrades of node groups need them; "+
			"use a server of 1.25 or later, or set frontend.enableUpdateWorkflowExecution in its dynamic configuration", "namespace", namespace)
	}
	return ensureSearchAttributes(ctx, c, namespace, log)
}

// ensureSearchAttributes adds missing search attributes.
func ensureSearchAttributes(ctx context.Context, c client.Client, namespace string, log *slog.Logger) error {
	const op = "prepare the search attributes"
	have, err := c.OperatorService().ListSearchAttributes(ctx, &operatorservice.ListSearchAttributesRequest{Namespace: namespace})
	if refused(err) {
		return triedSearchAttributes(ctx, c, namespace, log, err)
	}
	if err != nil {
		return fmt.Errorf("list search attributes: %w", err)
	}
	missing := map[string]enumspb.IndexedValueType{}
	var names []string
	for _, a := range attributes() {
		if _, ok := have.GetCustomAttributes()[a.GetName()]; !ok {
			missing[a.GetName()] = enumspb.INDEXED_VALUE_TYPE_KEYWORD
			names = append(names, a.GetName())
		}
	}
	if len(missing) == 0 {
		return nil
	}
	_, err = c.OperatorService().AddSearchAttributes(ctx, &operatorservice.AddSearchAttributesRequest{Namespace: namespace, SearchAttributes: missing})
	var (
		exists  *serviceerror.AlreadyExists
		invalid *serviceerror.InvalidArgument
	)
	switch {
	case err == nil, errors.As(err, &exists): // another worker was faster
		return nil
	case refused(err):
		return fault.New(fault.NotYet, op, "this worker lacks permission to add search attributes; %s", howToAdd(namespace, names))
	case errors.As(err, &invalid):
		// With an SQL database a namespace has ten attributes of a type.
		return fault.New(fault.NotYet, op,
			"namespace %q has no room for %d more of type Keyword (%v); give Ichor a namespace of its own, and name it in TEMPORAL_NAMESPACE: %s",
			namespace, len(names), err, remedy.CreateNamespace(remedy.Temporal{Namespace: namespace + "-ichor"}))
	}
	return fmt.Errorf("add search attributes: %w", err)
}

// triedSearchAttributes checks the search attributes by a query with all of them, for credentials
// that may not list them, such as an API key of Temporal Cloud.
func triedSearchAttributes(ctx context.Context, c client.Client, namespace string, log *slog.Logger, why error) error {
	var names, terms []string
	for _, a := range attributes() {
		names, terms = append(names, a.GetName()), append(terms, a.GetName()+" = 'none'")
	}
	_, err := c.CountWorkflow(ctx, &workflowservice.CountWorkflowExecutionsRequest{Namespace: namespace, Query: strings.Join(terms, " AND ")})
	var invalid *serviceerror.InvalidArgument
	switch {
	case err == nil:
		return nil
	case errors.As(err, &invalid):
		return fault.New(fault.NotYet, "prepare the search attributes", "namespace %q lacks some; %s", namespace, howToAdd(namespace, names))
	case temporary(err):
		return err
	}
	log.WarnContext(ctx, "it is not known whether the namespace has Ichor's search attributes; if workflows do not start, "+string(howToAdd(namespace, names)),
		"refused", why, "error", err)
	return nil
}

func howToAdd(namespace string, names []string) remedy.Remedy {
	inCloud := fmt.Sprintf(" (on Temporal Cloud: tcld namespace search-attributes add --namespace %s --sa %s=Keyword)",
		namespace, strings.Join(names, "=Keyword --sa "))
	return "add them: " + remedy.AddSearchAttributes(remedy.Temporal{Namespace: namespace}, names) + remedy.Remedy(inCloud)
}

// absent reports whether the namespace does not exist.
func absent(err error) bool {
	var (
		namespace *serviceerror.NamespaceNotFound
		missing   *serviceerror.NotFound
	)
	return errors.As(err, &namespace) || errors.As(err, &missing)
}

// refused reports whether the worker lacks permission.
func refused(err error) bool {
	if err == nil {
		return false
	}
	return slices.Contains([]codes.Code{codes.PermissionDenied, codes.Unauthenticated, codes.Unimplemented}, serviceerror.ToStatus(err).Code())
}
