package fleets

import (
	"encoding/json"
	"strings"
	"testing"
	"time"

	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/gitops"
	"github.com/ichor-project/ichor/testsuite/advice"
	"github.com/ichor-project/ichor/testsuite/lives"
)

// The commands of a fleet meet a source without waves, a stopped worker, a paused source, and a commit after a review.
func TestFleetCommands(t *testing.T) {
	waves := lives.WavesFile("{name: test, labels: {env: test}, soak: 0s}", "{name: rest, soak: 0s, approve: true}")
	lives.InFleet(t, time.Time{}, waves, map[string]*lives.Member{"a": {Env: "test"}, "b": {Env: "prod"}}, func(f *lives.FleetLife) {
		typed := func(code int, command string, want ...string) {
			f.T.Helper()
			lives.Volumes{Life: f.Life}.With("", code, command, want...)
		}
		digest := func() string {
			var shown struct{ Waves []gitops.WaveSummary }
			f.Must(json.Unmarshal([]byte(f.Run("fleet", "show", lives.Fleet, "-o", "json").Out), &shown))
			return shown.Waves[1].Digest[:12]
		}
		patch := func(m *lives.Member) { m.Sysctl++ }

		typed(0, "source add fleet --waves= --every 5m")
		typed(2, "source add fleet --waves waves.yaml", "--every must be at most 1m")
		typed(0, "source add fleet --every 1m")
		p := f.Person("fleet", "show", lives.Fleet)
		p.Types = func(words []string) string {
			f.Ichor(append(words[1:len(words)-1], "waves.yaml")...)
			return ""
		}
		advice.Follow(f.T, p, "it has no waves", remedy.SetWaves(lives.Fleet, remedy.File))
		typed(4, "fleet resume fleet", "it is not halted")

		f.Push("Both get a patch.", patch)
		f.Reaches("done approval")
		typed(0, "status b", "wave rest", "its change is held", string(remedy.FleetApprove(lives.Fleet, "rest")))
		typed(0, "source list", "wave rest waits for an approval")
		typed(2, "source add fleet --waves=", "starts the changes of 1 held cluster at once", "--yes")
		typed(2, "fleet expedite fleet --all", "1 cluster: b", "spec.controlPlane.patches", "confirm with --yes")
		reviewed := digest()
		f.Push("A commit follows the review.", patch, "b")
		typed(4, "fleet approve fleet rest --digest "+reviewed, "have changed since they were shown")

		f.Worker.Kill()
		typed(7, "fleet pause fleet --reason lunch", "no worker runs", "the request stays stored")
		typed(0, "fleet show fleet", "request:  pause")
		f.StartWorker()
		f.Reaches("done halted")
		typed(0, "source pause fleet")
		typed(4, "fleet resume fleet", string(remedy.ResumeSource(lives.Fleet)))
		typed(0, "source resume fleet", "is halted since", "lunch")
		advice.Follow(f.T, f.Person("status", "b"), "is halted since", remedy.FleetResume(lives.Fleet))
		wantBegun(f, "a")

		advice.Follow(f.T, f.Person("fleet", "show", lives.Fleet), "waits for an approval", remedy.FleetApproveDigest(lives.Fleet, "rest", digest()))
		f.AwaitRest()
		wantBegun(f, "b")
		if out := f.Run("fleet", "show", lives.Fleet).Out; !strings.Contains(out, "rollout:  none") {
			f.T.Errorf("after the rollout:\n%s", out)
		}
	})
}
