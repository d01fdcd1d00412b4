package addons

import (
	"testing"

	"github.com/ichor-project/ichor/internal/model/cluster"
)

// Addons that an earlier run could not apply are waited for less long, unless others are waited for as well.
func TestInstallAddonsAgain(t *testing.T) {
	run := &installation{left: []cluster.Addon{{Name: "cni"}, {Name: "jobs"}}}
	for name, tc := range map[string]struct {
		in             InstallAddonsInput
		progress, late bool
		want           bool
	}{
		"time is left":          {in: InstallAddonsInput{Again: []string{"cni", "jobs"}}},
		"late":                  {in: InstallAddonsInput{Again: []string{"cni", "jobs"}}, late: true, want: true},
		"late, and one is new":  {in: InstallAddonsInput{Again: []string{"jobs"}}, late: true},
		"late, and all are new": {late: true},
		"begins with progress":  {in: InstallAddonsInput{Begin: true}, progress: true},
		"begins and is stuck":   {in: InstallAddonsInput{Begin: true}, want: true},
	} {
		run.in = tc.in
		if got := run.ends(tc.progress, tc.late); got != tc.want {
			t.Errorf("%s: ends %t, want %t", name, got, tc.want)
		}
	}
	if run.in, run.running = (InstallAddonsInput{Begin: true}), map[string]*helmCall{"jobs": {}}; run.ends(false, false) || !run.ends(false, true) {
		t.Error("the beginning does not wait for a hook, or for ever")
	}
	if run.left = nil; !run.ends(true, false) {
		t.Error("it waits for nothing")
	}
}
