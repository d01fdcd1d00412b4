package runbook

import (
	"testing"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/base/remedy"
)

func TestPartsOfAMessageKeepTheirRemedy(t *testing.T) {
	first, second := remedy.Resume("demo"), remedy.FinishDeletion("demo")
	advised, plain, rest := Fail(fault.Conflict, "run: %s", first), Fail(fault.Conflict, "it failed"), Advise("then: %s", second)
	for text, tc := range map[string]struct {
		cause Advised
		want  remedy.Remedy
	}{
		"run: ichor resume demo; then: ichor delete demo":       {Cause(advised), first},
		"it failed; then: ichor delete demo":                    {Cause(plain), second},
		"step: run: ichor resume demo; then: ichor delete demo": {Reported(FailureOf(Failed("step", advised))), first},
	} {
		if err := Fail(fault.Conflict, "%s; %s", tc.cause, rest); MessageOf(err) != text || RemedyOf(err) != tc.want {
			t.Errorf("%q advises %q; want %q with %q", MessageOf(err), RemedyOf(err), text, tc.want)
		}
	}
}
