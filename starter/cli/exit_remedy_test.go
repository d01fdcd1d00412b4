package cli

import (
	"strings"
	"testing"

	"go.temporal.io/sdk/temporal"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/service/ops/report"
)

func TestErrorsHaveTheirRemedy(t *testing.T) {
	apply := remedy.ContinueApply(remedy.File)
	stored := func(details ...any) error {
		failures := temporal.GetDefaultFailureConverter()
		return report.RunFailure(failures.FailureToError(failures.ErrorToFailure(temporal.NewApplicationError("run: "+string(apply), "Unsafe", details...))))
	}
	const own = "ichor apply -f 'my demo.yaml' --canary"
	for name, tc := range map[string]struct {
		err  error
		file string
		want any
	}{
		"of a run":           {stored(fault.Details("", apply)...), "my demo.yaml", own},
		"of the command":     {fault.New(fault.Conflict, "apply", "run: %s", apply), "my demo.yaml", own},
		"standard input":     {stored(fault.Details("", apply)...), "-", string(apply)},
		"of an older worker": {stored(fault.BeyondMax), "", nil},
		"of another program": {stored(1, 2), "", nil},
	} {
		ui := Terminal{SpecFile: tc.file, StrategyWords: []string{"--canary"}}
		got := ui.errorDocument(tc.err, report.ExitFailed)
		if want, advises := tc.want.(string); got["remedy"] != tc.want || advises && !strings.Contains(got["error"].(string), want) {
			t.Errorf("%s: %q, want the remedy %q", name, got, tc.want)
		}
	}
}
