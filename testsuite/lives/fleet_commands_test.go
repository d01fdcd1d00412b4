package lives

import (
	"encoding/json"
	"strings"
	"testing"
	"time"

	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/gitops"
	"github.com/ichor-project/ichor/testsuite/advice"
)

// The commands of a fleet meet a source without waves, a stopped worker, a paused source, and a commit after a review.
func TestFleetCommands(t *testing.T) {
	waves := wavesFile("{name: test, labels: {env: test}, soak: 0s}", "{name: rest, soak: 0s, approve: true}")
	inFleet(t, time.Time{}, waves, map[string]*member{"a": {env: "test"}, "b": {env: "prod"}}, func(f *fleetLife) {
		typed := func(code int, command string, want ...string) {
			f.t.Helper()
			volumes{life: f.life}.with("", code, command, want...)
		}
		digest := func() string {
			var shown struct{ Waves []gitops.WaveSummary }
			f.must(json.Unmarshal([]byte(f.run("fleet", "show", fleet, "-o", "json").out), &shown))
			return shown.Waves[1].Digest[:12]
		}
		patch := func(m *member) { m.sysctl++ }

		typed(0, "source add fleet --waves= --every 5m")
		typed(2, "source add fleet --waves waves.yaml", "--every must be at most 1m")
		typed(0, "source add fleet --every 1m")
		p := f.person("fleet", "show", fleet)
		p.Types = func(words []string) string {
			f.ichor(append(words[1:len(words)-1], "waves.yaml")...)
			return ""
		}
		advice.Follow(f.t, p, "it has no waves", remedy.SetWaves(fleet, remedy.File))
		typed(4, "fleet resume fleet", "it is not halted")

		f.push("Both get a patch.", patch)
		f.reaches("done approval")
		typed(0, "status b", "wave rest", "its change is held", string(remedy.FleetApprove(fleet, "rest")))
		typed(0, "source list", "wave rest waits for an approval")
		typed(2, "source add fleet --waves=", "starts the changes of 1 held cluster at once", "--yes")
		typed(2, "fleet expedite fleet --all", "1 cluster: b", "spec.controlPlane.patches", "confirm with --yes")
		reviewed := digest()
		f.push("A commit follows the review.", patch, "b")
		typed(4, "fleet approve fleet rest --digest "+reviewed, "have changed since they were shown")

		f.worker.Kill()
		typed(7, "fleet pause fleet --reason lunch", "no worker runs", "the request stays stored")
		typed(0, "fleet show fleet", "request:  pause")
		f.startWorker()
		f.reaches("done halted")
		typed(0, "source pause fleet")
		typed(4, "fleet resume fleet", string(remedy.ResumeSource(fleet)))
		typed(0, "source resume fleet", "is halted since", "lunch")
		advice.Follow(f.t, f.person("status", "b"), "is halted since", remedy.FleetResume(fleet))
		f.wantBegun("a")

		advice.Follow(f.t, f.person("fleet", "show", fleet), "waits for an approval", remedy.FleetApproveDigest(fleet, "rest", digest()))
		f.awaitRest()
		f.wantBegun("b")
		if out := f.run("fleet", "show", fleet).out; !strings.Contains(out, "rollout:  none") {
			f.t.Errorf("after the rollout:\n%s", out)
		}
	})
}
