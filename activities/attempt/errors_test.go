package attempt_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"go.temporal.io/sdk/temporal"

	"github.com/ichor-project/ichor/activities/attempt"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/testsuite/fixture"
)

func TestBoundaryMakesTheKindTheOutermostType(t *testing.T) {
	for _, kind := range fault.Kinds() {
		var seen fault.Kind
		err := fixture.Execute(t, func(_ string, k fault.Kind, _ time.Duration) { seen = k }, func(context.Context) error {
			return fmt.Errorf("group worker: %w", &fault.Error{Kind: kind, Op: "create server", Message: "no", RetryAfter: 7 * time.Second})
		})
		var app *temporal.ApplicationError
		if !errors.As(err, &app) {
			t.Fatalf("%s: %v is no application error", kind, err)
		}
		if app.Type() != string(kind) || app.NonRetryable() == kind.Retryable() || app.NextRetryDelay() != 7*time.Second {
			t.Errorf("%s: type %q, non-retryable %v, next retry after %v", kind, app.Type(), app.NonRetryable(), app.NextRetryDelay())
		}
		if app.Message() != "group worker: create server: no" || app.Unwrap() != nil {
			t.Errorf("%s: message %q, cause %v", kind, app.Message(), app.Unwrap())
		}
		if benign := app.Category() == temporal.ApplicationErrorCategoryBenign; benign != (kind == fault.NotYet) {
			t.Errorf("%s: benign %v", kind, benign)
		}
		if seen != kind {
			t.Errorf("%s: observed %q", kind, seen)
		}
	}
}

func TestBoundaryKeepsTheReason(t *testing.T) {
	for _, reason := range []fault.Reason{"", fault.ImageMissing} {
		err := fixture.Execute(t, nil, func(context.Context) error {
			return fmt.Errorf("group worker: %w", &fault.Error{Kind: fault.Invalid, Reason: reason, Message: "no"})
		})
		var app *temporal.ApplicationError
		var got fault.Reason
		if !errors.As(err, &app) || app.HasDetails() != (reason != "") || app.HasDetails() && app.Details(&got) != nil || got != reason {
			t.Errorf("reason %q became %q in %v", reason, got, err)
		}
	}
}

func TestPollKeepsGoingThroughTransientErrors(t *testing.T) {
	checks := 0
	err := fixture.Execute(t, nil, func(ctx context.Context) error {
		return attempt.Poll(ctx, "wait", time.Millisecond, func(context.Context) (bool, string, error) {
			checks++
			if checks < 3 {
				return true, "nothing", fault.New(fault.Unavailable, "read", "connection refused")
			}
			return true, "all", nil
		})
	})
	if err != nil || checks != 3 {
		t.Errorf("%d checks, error %v", checks, err)
	}
}

func TestPollEndsAtOnceWhenWaitingCannotHelp(t *testing.T) {
	err := fixture.Execute(t, nil, func(ctx context.Context) error {
		return attempt.Poll(ctx, "wait", time.Millisecond, func(context.Context) (bool, string, error) {
			return false, "", fault.New(fault.Invalid, "read", "image failed")
		})
	})
	if err == nil || !strings.Contains(err.Error(), "image failed") {
		t.Errorf("error %v", err)
	}
}

func TestPollSaysWhatWasMissing(t *testing.T) {
	err := fixture.Run(t, func(ctx context.Context) error {
		return attempt.Poll(ctx, "wait for etcd", time.Millisecond, func(context.Context) (bool, string, error) {
			return false, "2 of 3 voters", fault.New(fault.Unavailable, "ask cp-1", "refused")
		})
	})
	var app *temporal.ApplicationError
	if !errors.As(err, &app) || app.Type() != string(fault.Unavailable) || !strings.Contains(app.Message(), "2 of 3 voters (last error: ask cp-1: refused)") {
		t.Errorf("error %v", err)
	}
}
