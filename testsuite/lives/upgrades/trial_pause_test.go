package upgrades

import (
	"testing"
	"time"

	"github.com/ichor-project/ichor/testsuite/lives"
)

// A lost result makes the recording last long enough for the pause to arrive during it.
func TestPauseWhileATrialIsRecorded(t *testing.T) {
	lives.AfterCreation(t, "no node counts as in progress", lives.File{Planes: 1, Max: 3}, func(l *lives.Life) {
		f, digest := l.File, l.Record().SpecDigest
		f.Network = lives.Blackhole("192.0.2.0/24")
		l.LosingResults([]string{"UpdateRecord"}, func() {
			l.ApplyDetached(f.String())
			l.Soon("the patch is recorded", func() bool { return l.Record().SpecDigest != digest })
			l.Ichor("pause", lives.Demo)
		})
		time.Sleep(10 * time.Minute)
		if s := l.Progress(); !s.OnlyWaits() || !s.TakesReplacement {
			l.T.Fatalf("the paused change does not only wait: %+v", s.Nodes)
		}
		l.Ichor("resume", lives.Demo)
		l.EndsWithSizes(nil)
	})
}
