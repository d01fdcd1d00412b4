package lives

import (
	"testing"
	"time"
)

// A lost result makes the recording last long enough for the pause to arrive during it.
func TestPauseWhileATrialIsRecorded(t *testing.T) {
	afterCreation(t, "no node counts as in progress", file{planes: 1, max: 3}, func(l *life) {
		f, digest := l.file, l.record().SpecDigest
		f.network = blackhole("192.0.2.0/24")
		l.losingResults([]string{"UpdateRecord"}, func() {
			l.applyDetached(f.String())
			l.soon("the patch is recorded", func() bool { return l.record().SpecDigest != digest })
			l.ichor("pause", demo)
		})
		time.Sleep(10 * time.Minute)
		if s := l.progress(); !s.OnlyWaits() || !s.TakesReplacement {
			l.t.Fatalf("the paused change does not only wait: %+v", s.Nodes)
		}
		l.ichor("resume", demo)
		l.endsWithSizes(nil)
	})
}
