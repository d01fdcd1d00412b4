package workflows

import (
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"go.temporal.io/sdk/testsuite"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/internal/model/plan/upgradeplan"
	"github.com/ichor-project/ichor/workflows/api"
)

var (
	onlyTalos = plan.Versions{Talos: v14.Talos, Schematic: v13.Schematic, Kubernetes: v13.Kubernetes}
	alone     = api.UpgradeInput{Cluster: "demo", Strategy: upgradeplan.UpgradeStrategy{SingleControlPlane: true}}
)

// stepsOn returns what was done to a node to change its system, in order.
func (f *fakeFleet) stepsOn(node string) string {
	var out []string
	for _, line := range f.log {
		if step, ok := strings.CutSuffix(line, " "+node); ok && slices.Contains([]string{"pull", "drain", "install", "roll back", "reboot"}, step) {
			out = append(out, step)
		}
	}
	return strings.Join(out, ", ")
}

// A node may have an installation from an attempt that was killed, from an older Ichor or from a person.
func TestUpgradeInstallsOnce(t *testing.T) {
	other := plan.Versions{Talos: "v1.14.0", Schematic: v13.Schematic}
	for _, tc := range []struct {
		name       string
		installed  plan.Versions
		unsure     bool
		crashes    bool // during the drain
		steps      string
		installers int
	}{
		{name: "nothing installed", steps: "pull, drain, install, reboot", installers: 1},
		{name: "the new system", installed: onlyTalos, steps: "pull, drain, install, reboot"},
		{name: "the new system, unknown", installed: onlyTalos, unsure: true, steps: "pull, drain, install, reboot"},
		{name: "nothing, unknown", unsure: true, steps: "pull, drain, install, reboot, install, reboot", installers: 1},
		{name: "another version", installed: other, steps: "pull, drain, install, roll back, reboot, install, reboot", installers: 1},
		{name: "another version, unknown", installed: other, unsure: true, steps: "pull, drain, install, reboot, install, reboot", installers: 1},
		{
			name: "another schematic", installed: plan.Versions{Talos: v14.Talos, Schematic: "s3"},
			steps: "pull, drain, install, reboot, install, reboot", installers: 1,
		},
		// The first reboot finds another boot, and does nothing.
		{name: "a crash during the drain", crashes: true, steps: "pull, drain, install, reboot, install, reboot", installers: 1},
	} {
		t.Run(tc.name, func(t *testing.T) {
			f := newFleet(1, 1, v13, onlyTalos)
			n := f.nodes[1]
			n.installed, n.unsure = tc.installed, tc.unsure
			f.refuse = func(action, node string, _ int) error {
				if tc.crashes && action == "drain" && node == n.Name {
					n.BootID = "crashed"
				}
				return nil
			}
			if _, err := f.run(t, alone, nil); err != nil {
				t.Fatal(err)
			}
			if got := f.stepsOn(n.Name); got != tc.steps || f.counts["installer "+n.Name] != tc.installers {
				t.Errorf("%s with %d installers, want %s with %d", got, f.counts["installer "+n.Name], tc.steps, tc.installers)
			}
			if n.Talos != onlyTalos.Talos || n.Schematic != onlyTalos.Schematic {
				t.Errorf("it runs %s %s", n.Talos, n.Schematic)
			}
		})
	}
}

// A worker installs while its evicted pods terminate, and does not reboot before they are gone.
func TestUpgradeInstallsWhilePodsTerminate(t *testing.T) {
	for _, stuck := range []bool{false, true} {
		f := newFleet(1, 1, v13, onlyTalos)
		cp, n := f.nodes[0], f.nodes[1]
		f.drained.Terminating = true
		f.refuse = func(action, node string, _ int) error {
			if stuck && action == "drain" && node == n.Name && f.counts["installer "+node] > 0 {
				return fault.New(fault.NotYet, "drain", "web is ending")
			}
			return nil
		}
		_, err := f.run(t, alone, map[time.Duration]act{time.Hour: func(env *testsuite.TestWorkflowEnvironment) {
			if s := upgradeStatus(t, env); !strings.Contains(s.Blocked, "web is ending") || f.counts["reboot "+n.Name] > 0 {
				t.Errorf("blocked: %q, after %s", s.Blocked, f.stepsOn(n.Name))
			}
			stuck = false
			env.SignalWorkflow(api.SignalResume, nil)
		}})
		if got := f.stepsOn(n.Name); err != nil || !regexp.MustCompile(`^pull, drain, install, (drain, )+reboot$`).MatchString(got) {
			t.Errorf("the worker: %s, %v", got, err)
		}
		if got := f.stepsOn(cp.Name); got != "pull, drain, install, reboot" {
			t.Errorf("the control plane: %s", got)
		}
	}
}

// A node that shows an installation in every boot is not rebooted for ever.
func TestUpgradeOfANodeThatNeverInstalls(t *testing.T) {
	f := newFleet(1, 1, v13, onlyTalos)
	n := f.nodes[1]
	f.refuse = func(action, node string, _ int) error {
		n.unsure = n.unsure || action == "install" && node == n.Name
		return nil
	}
	out, err := f.run(t, alone, map[time.Duration]act{
		time.Hour: func(env *testsuite.TestWorkflowEnvironment) {
			if s := upgradeStatus(t, env); !strings.Contains(s.Blocked, "after 3 reboots") {
				t.Errorf("blocked: %q", s.Blocked)
			}
			env.SignalWorkflow(api.SignalSkipNode, api.UpgradeRequest{Node: n.Name})
		},
	})
	if err != nil || len(out.Skipped) != 1 || f.counts["reboot "+n.Name] != 3 {
		t.Errorf("%+v, %v, %v", out, err, f.log)
	}
}

// A DaemonSet that the new system has broken does not count as broken before when the node's upgrade is resumed.
func TestResumedNodeAwaitsWhatWorkedAtFirst(t *testing.T) {
	f := newFleet(1, 1, v13, onlyTalos)
	n := f.nodes[1]
	n.Working = []string{"cni", "proxy"}
	resumed := false
	f.refuse = func(action, node string, _ int) error {
		if action != "boot" || node != n.Name || resumed {
			return nil
		}
		n.Working, n.Talos, f.out[node] = []string{"proxy"}, onlyTalos.Talos, false
		return fault.New(fault.Unsafe, "wait for the node", "not ready")
	}
	_, err := f.run(t, alone, map[time.Duration]act{
		time.Hour: func(env *testsuite.TestWorkflowEnvironment) {
			resumed = true
			env.SignalWorkflow(api.SignalResume, nil)
		},
	})
	if err != nil || !resumed || !slices.Equal(n.awaited, []string{"cni", "proxy"}) {
		t.Errorf("awaited %q; resumed: %t; %v", n.awaited, resumed, err)
	}
}
