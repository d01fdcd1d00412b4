package server

import (
	"context"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/service/ops"
)

func TestSharedValuesKeepTheirAge(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var c shared[int]
		answers := make(chan error)
		reads := 0
		get := func() sample[int] {
			ctx, cancel := context.WithTimeout(t.Context(), pagePatience)
			defer cancel()
			defer synctest.Wait()
			return c.get(ctx, &Server{reading: t.Context()}, query[int]{"a", idleEvery, func(context.Context) (int, error) {
				reads++
				return reads, <-answers
			}})
		}
		answer := func(err error) {
			answers <- err
			synctest.Wait()
		}
		began := time.Now()
		if s := get(); !s.at.IsZero() || !get().at.IsZero() || reads != 1 {
			t.Fatalf("while a read hangs, there is %+v after %d reads", s, reads)
		}
		answer(nil)
		if s := get(); s.value != 1 || !s.at.Equal(began) {
			t.Fatalf("a slow read gives %+v, want the time of its beginning", s)
		}
		time.Sleep(idleEvery)
		get()
		answer(fault.New(fault.Unavailable, "", "away"))
		if s := get(); s.value != 1 || !s.at.Equal(began) || s.err == nil {
			t.Fatalf("a failed read gives %+v, want the old value with its age and the error", s)
		}
		time.Sleep(idleEvery)
		get()
		c.expire("a")
		answer(nil)
		if s := get(); s.value != 1 || reads != 4 {
			t.Fatalf("a read from before an action has counted: %+v after %d reads", s, reads)
		}
		answer(fault.New(fault.NotFound, "", "gone"))
		if s := get(); !s.at.IsZero() {
			t.Fatalf("what is gone stays: %+v", s)
		}
		time.Sleep(2 * keepUnused)
		if c.dropUnused(); len(c.slots) > 0 || reads != 4 {
			t.Errorf("while nobody looks, %d values stay, and there were %d reads", len(c.slots), reads)
		}
	})
}

func TestFormsLeadOnlyToPages(t *testing.T) {
	for back, want := range map[string]string{
		"/clusters/a/change": "/clusters/a/change", "/?name=a b": "/?name=a+b", "https://other.invalid/sources/a": "/sources/a",
		"": "/", "//other.invalid": "/", "/clusters/../auth/link": "/", "/auth/login": "/", "/api/v1/list": "/", "%": "/",
	} {
		if got := pagePath(back); got != want {
			t.Errorf("%q leads to %q, want %q", back, got, want)
		}
	}
}

func TestPanicOfASharedReadIsAFailure(t *testing.T) {
	var c shared[int]
	var log strings.Builder
	server := &Server{reading: t.Context(), log: slog.New(slog.NewTextHandler(&log, nil))}
	s := c.get(t.Context(), server, query[int]{"a", idleEvery, func(context.Context) (int, error) { panic("broken") }})
	if !s.at.IsZero() || !fault.Is(s.err, fault.Internal) || !strings.Contains(log.String(), "broken") {
		t.Errorf("the read gives %+v, and logs %q", s, log.String())
	}
}

func TestAButtonCausesANewReadOfTheChange(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, reads := &pageReader{s: &Server{reading: t.Context(), temporal: &installation{}}}, 0
		look := func() {
			for _, askNodes := range []bool{false, true} {
				l.change.get(t.Context(), l.s, query[ops.Change]{l.changeKey("demo", askNodes), fastEvery, func(context.Context) (ops.Change, error) {
					reads++
					return ops.Change{}, nil
				}})
			}
		}
		look()
		look()
		l.expireChange("demo")
		if look(); reads != 4 {
			t.Errorf("viewers and operators have caused %d reads, want one each before and after the button", reads)
		}
	})
}
