package cli

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/people/audit"
	"github.com/ichor-project/ichor/internal/secrets/store"
	"github.com/ichor-project/ichor/internal/service/ops/report"
	"github.com/ichor-project/ichor/internal/service/ops/runs"
)

func TestOutcomesThatAreUnknown(t *testing.T) {
	away := fault.New(fault.Unavailable, "start", "Temporal is away")
	for _, tc := range []struct {
		err  error
		want fault.Kind
	}{
		{nil, ""},
		{away, fault.Unavailable},
		{fmt.Errorf("%w; %w", away, runs.ErrMayHaveStarted), fault.Ambiguous},
		{&report.Failure{ExitCode: report.ExitUnanswered}, fault.Ambiguous},
		{report.InterruptedError{}, fault.Ambiguous},
		{&report.RunError{Kind: fault.Conflict}, fault.Conflict},
		{UsageError{Err: errors.New("wrong")}, fault.Invalid},
	} {
		if got := fault.KindOf(outcomeOf(tc.err)); got != tc.want {
			t.Errorf("%v has the kind %q, want %q", tc.err, got, tc.want)
		}
	}
}

func TestTheTrailWarnsOnceAndOnlyOfAConfiguredStore(t *testing.T) {
	t.Setenv("XDG_DATA_HOME", t.TempDir())
	for url, want := range map[string]int{"": 0, "file://" + t.TempDir() + "/missing": 1} {
		var errOut strings.Builder
		a, done := NewApp(Systems{}, nil, &errOut, &errOut), 0
		a.Config.Store = url
		for range 2 {
			if err := a.Store.Trail.Do(t.Context(), audit.Entry{}, func() error { done++; return nil }); err != nil {
				t.Fatal(err)
			}
		}
		if got := strings.Count(errOut.String(), "\n"); got != want || done != 2 || !errors.Is(a.Store.Trail.failure, store.ErrNoStore) {
			t.Errorf("store %q: %d actions, and %q", url, done, errOut.String())
		}
	}
}
