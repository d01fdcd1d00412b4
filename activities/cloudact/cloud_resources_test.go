package cloudact

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/cloud"
)

// NotFound is no error while reads may lag behind the creation, and is one afterwards.
func TestAppearing(t *testing.T) { synctest.Test(t, testAppearing) }

func testAppearing(t *testing.T) {
	missing := fault.New(fault.NotFound, "read", "not there")
	caps := cloud.Capabilities{Settle: 20 * time.Millisecond, AbsenceWindow: 20 * time.Millisecond}
	answers := []error{missing, nil}
	f := untilVisible(caps, func(context.Context) (bool, string, error) {
		err := answers[0]
		if len(answers) > 1 {
			answers = answers[1:]
		}
		return err == nil, "", err
	})
	if done, _, err := f(t.Context()); done || err != nil {
		t.Errorf("first look: %v, %v", done, err)
	}
	if done, _, err := f(t.Context()); !done || err != nil {
		t.Errorf("second look: %v, %v", done, err)
	}
	answers = []error{missing}
	for _, want := range []fault.Kind{"", "", fault.NotFound} {
		if done, _, err := f(t.Context()); done || fault.KindOf(err) != want {
			t.Errorf("%v, %v; want %q", done, err, want)
		}
		time.Sleep(caps.Settle)
	}
}
