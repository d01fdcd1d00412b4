//go:build systems

// Package console tests ichor server as people use it: in Chromium, with the real Dex, and with kubectl. With ICHOR_TEST_SCREENSHOTS set to
// a folder, it takes pictures of every page: wide, dark and on a phone.
package console

import (
	"testing"

	"github.com/ichor-project/ichor/testsuite/e2e"
	"github.com/ichor-project/ichor/testsuite/stack"
)

func TestMain(m *testing.M) { e2e.Main(m, "tools/dex", "tools/kubectl") }

// TestConsoleVisit is the first step of TestConsoleSituations, for the gate.
func TestConsoleVisit(t *testing.T) {
	t.Parallel()
	start(t, 0).followLink()
}

// TestConsoleSituations has one cluster for all its steps.
func TestConsoleSituations(t *testing.T) {
	t.Parallel()
	w := start(t, 1)
	for _, step := range []struct {
		name string
		run  func()
	}{
		{"a link to a cluster", w.followLink},
		{"without a grant", w.withoutGrant},
		{"without scripts", w.withoutScripts},
		{"keyboard only", w.keyboardOnly},
		{"a refresh while typing", w.refreshWhileTyping},
		{"a form on another port", w.formOnAnotherPort},
		{"a broken access file", w.brokenAccessFile},
		{"a sign-in has expired", w.signInHasExpired},
		{"a sign-in ends", w.signInEnds},
		{"a late approval", w.lateApproval},
		{"a restart during an upgrade", w.restartDuringUpgrade},
		{"a commit while reading", w.commitWhileReading},
		{"a wave", w.approveWave},
		{"all pages", w.allPages},
		{"kubectl", w.useKubectl},
		{"a service account", w.serviceAccount},
		{"a second login and a sign-out", w.renewAndSignOut},
		{"Temporal stops", w.temporalStops},
		{"a viewer loses the grant", w.loseGrant},
		{"a kill after an entry", w.killAfterEntry},
	} {
		stack.Step(t, step.name, func(t *testing.T) {
			w.On(t)
			step.run()
		})
	}
}
