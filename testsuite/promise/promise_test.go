package promise

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"testing"
)

// record is a test that only records how it fails.
type record struct {
	testing.TB
	calls []string
}

func (r *record) Attr(key, value string) { r.calls = append(r.calls, key+"="+value) }

func (r *record) Errorf(format string, _ ...any) { r.calls = append(r.calls, format) }

func TestOnlyABrokenPromiseSetsTheAttribute(t *testing.T) {
	t.Parallel()
	plain, marked := []string{"failed"}, []string{Attribute + "=" + string(NoLeak), "failed"}
	for name, c := range map[string]struct {
		err  error
		want []string
	}{
		"another error": {io.EOF, plain},
		"kept":          {NoLeak.If(false).Broken("too few"), plain},
		"broken":        {NoLeak.If(true).Broken("too many"), marked},
		"joined":        {errors.Join(None.Broken("too few"), fmt.Errorf("at the end: %w", NoLeak.Broken("too many"))), marked},
	} {
		got := &record{TB: t}
		Of(c.err).Errorf(got, "failed")
		if !slices.Equal(got.calls, c.want) {
			t.Errorf("%s: %q, want %q", name, got.calls, c.want)
		}
	}
}
