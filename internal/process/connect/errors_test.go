package connect

import (
	"context"
	"errors"
	"fmt"
	"testing"

	"go.temporal.io/api/serviceerror"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/ichor-project/ichor/internal/base/fault"
)

// Retries and exit codes depend on these kinds.
func TestKindsOfEachCaller(t *testing.T) {
	for _, tc := range []struct {
		err                   error
		worker, provider, cli fault.Kind
	}{
		{nil, "", "", ""},
		{serviceerror.NewUnavailable("down"), fault.Unavailable, fault.Unavailable, fault.Unavailable},
		{serviceerror.NewNamespaceNotFound("other"), fault.Unavailable, fault.Unavailable, fault.Unavailable},
		{context.DeadlineExceeded, fault.Unavailable, fault.Unavailable, fault.Unavailable},
		{status.Error(codes.ResourceExhausted, "busy"), fault.Unavailable, fault.Unavailable, fault.Unavailable},
		{serviceerror.NewPermissionDenied("no", ""), fault.Unavailable, fault.Unauthorized, fault.Unauthorized},
		{status.Error(codes.Unauthenticated, "no key"), fault.Unavailable, fault.Unavailable, fault.Unauthorized},
		{serviceerror.NewInvalidArgument("too long"), fault.Unavailable, fault.Invalid, fault.Internal},
		{serviceerror.NewInvalidArgument("unknown search attribute"), fault.Unavailable, fault.Invalid, fault.Unavailable},
		{serviceerror.NewInternal("broken"), fault.Unavailable, fault.Unavailable, fault.Internal},
	} {
		for c, want := range map[Caller]fault.Kind{Worker: tc.worker, Provider: tc.provider, CLI: tc.cli} {
			if got := fault.KindOf(c.Fault("call", tc.err)); got != want {
				t.Errorf("caller %d, %v: %q, want %q", c, tc.err, got, want)
			}
		}
	}
}

func TestLacksSearchAttributes(t *testing.T) {
	for err, want := range map[error]bool{
		nil: false,
		errors.New("search attribute IchorKind is not defined"):                                                      false,
		serviceerror.NewInvalidArgument("workflow id is too long"):                                                   false,
		serviceerror.NewInvalidArgument("Namespace default has no mapping defined for search attribute IchorKind"):   true,
		fmt.Errorf("list: %w", serviceerror.NewInvalidArgument("invalid query: column name 'IchorKind' is unknown")): true,
	} {
		if got := LacksSearchAttributes(err); got != want {
			t.Errorf("%v: %v", err, got)
		}
	}
}
