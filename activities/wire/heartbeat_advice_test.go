package wire

import (
	"testing"

	"github.com/ichor-project/ichor/internal/base/remedy"
)

func TestAdviceIsNotRepeated(t *testing.T) {
	for o, want := range map[Observation]remedy.Remedy{
		{Saw: "a budget", Remedy: "relax it"}:                     "relax it",
		{Saw: "a budget; relax it", Remedy: "relax it"}:           "",
		{LastError: "a budget; relax it now", Remedy: "relax it"}: "",
	} {
		if got := o.Advice(); got != want {
			t.Errorf("the advice of %+v is %q, want %q", o, got, want)
		}
	}
}
