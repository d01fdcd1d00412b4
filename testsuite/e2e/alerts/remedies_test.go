//go:build systems

package alerts

import (
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/e2e"
	"github.com/ichor-project/ichor/testsuite/promise"
	"github.com/ichor-project/ichor/testsuite/stack"
)

// broken is the cluster of TestStatusNamesRemedies.
const broken = "broken"

// TestStatusNamesRemedies breaks a cluster in ways that no operation notices. `ichor status` tells of each unasked, with a command that ends it
// when it is typed as it stands there. People are told, too.
func TestStatusNamesRemedies(t *testing.T) {
	t.Parallel()
	r := startReceivers(t)
	settings := map[string]string{"ICHOR_NODE_INTERVAL": "1s", "ICHOR_NOTIFY_AFTER": "1s", "ICHOR_BACKUP_EVERY": "40s"}
	maps.Copy(settings, r.settings())
	s := e2e.Start(t, e2e.Options{Settings: settings})
	spec := s.Spec(broken)
	spec.Spec.ControlPlane.Replicas = 3
	spec.Spec.NodeGroups[0].Min, spec.Spec.NodeGroups[0].Max = 1, 3
	s.Ichor(e2e.OK, nil, "provision", "-f", s.Write(spec))

	stack.Step(t, "a group cannot grow", func(t *testing.T) {
		s := s.On(t)
		s.Fault(s.Provider.Making(s.Provider.Routes.Machine, "-general-").Fault())
		s.Ichor(e2e.OK, nil, "scale", broken+"/general", "--by", "1")
		do := untilTold(s, "(Quota)")
		untilOpen(s, r, "node group general cannot create its machines", true)
		s.ClearFaults()
		_, less, _ := strings.Cut(do, "; or give up these machines: ")
		typed(s, less)
		untilNothingIsTold(s)
		untilOpen(s, r, "node group general cannot create its machines", false)
	})
	stack.Step(t, "a member leaves etcd", func(t *testing.T) {
		s := s.On(t)
		gone := s.NodesOf(broken, cluster.ControlPlaneGroup)[2]
		s.Talosctl(broken, gone, "etcd", "leave")
		do := untilTold(s, "control plane "+gone+" is not a member of etcd")
		untilOpen(s, r, gone+" is not a member of etcd", true)
		typed(s, do)
		if planes := s.NodesOf(broken, cluster.ControlPlaneGroup); len(planes) != 3 || slices.Contains(planes, gone) {
			promise.NoSurplus.If(len(planes) > 3).Errorf(t, "the control planes are %v", planes)
		}
		untilNothingIsTold(s)
		untilOpen(s, r, gone+" is not a member of etcd", false)
	})
	stack.Step(t, "the last backup is old", func(t *testing.T) {
		s := s.On(t)
		toggle := func(args ...string) {
			t.Helper()
			s.CheckResult(s.Tool("temporal", append(args, "--address", s.TemporalAddress)...), e2e.OK, nil, "temporal")
		}
		s.Ichor(e2e.OK, nil, "backup", broken)
		toggle("schedule", "toggle", "--pause", "--reason", "too large", "--schedule-id", cluster.SnapshotID(broken))
		do := untilTold(s, "backups are paused: too large")
		untilOpen(s, r, "backups are paused: too large", true)
		_, command, _ := strings.Cut(do, "resume them: temporal ")
		toggle(strings.Fields(command)...)
		untilNothingIsTold(s)
		untilOpen(s, r, "backups are paused: too large", false)
	})

	if len(r.refused) > 0 {
		t.Errorf("refused: %q", r.refused)
	}
	s.Ichor(e2e.OK, nil, "delete", "--yes", broken)
	s.WantEmpty()
}

// problems are the lines of `ichor status` before the report: what is wrong, each followed by what to do.
func problems(s *e2e.System) []string {
	s.T.Helper()
	report, _, _ := strings.Cut(s.Ichor(e2e.OK, nil, "status", broken).Stdout, "\nCluster ")
	var out []string
	for line := range strings.Lines(report) {
		if strings.HasPrefix(line, "✘ ") || strings.HasPrefix(line, "  → ") {
			out = append(out, strings.TrimSpace(line))
		}
	}
	return out
}

// untilTold waits until a problem with some words is shown, and returns what to do.
func untilTold(s *e2e.System, words string) (do string) {
	s.T.Helper()
	s.Until("ichor status tells: "+words, func() bool {
		lines := problems(s)
		at := slices.IndexFunc(lines, func(line string) bool { return strings.Contains(line, words) })
		if at < 0 || at+1 == len(lines) {
			return false
		}
		do = strings.TrimPrefix(lines[at+1], "→ ")
		s.T.Logf("%s\n  %s", lines[at], lines[at+1])
		return true
	})
	return do
}

// typed runs a command line that was shown.
func typed(s *e2e.System, command string) {
	s.T.Helper()
	words := strings.Fields(command)
	if len(words) < 2 || words[0] != "ichor" {
		s.T.Fatalf("%q is no command", command)
	}
	s.Ichor(e2e.OK, nil, words[1:]...)
}

func untilNothingIsTold(s *e2e.System) {
	s.T.Helper()
	last := ""
	defer func() {
		if s.T.Failed() {
			s.T.Logf("the last problems:\n%s", last)
		}
	}()
	s.Until("ichor status has no problem", func() bool {
		last = strings.Join(problems(s), "\n")
		return last == ""
	})
}

// untilOpen waits until the pager has one incident with some words, which is open or closed.
func untilOpen(s *e2e.System, r *receivers, words string, open bool) {
	s.T.Helper()
	s.Until("the pager knows: "+words, func() bool {
		all := r.find("pagerduty", words)
		return len(all) == 1 && all[0].open == open
	})
}
