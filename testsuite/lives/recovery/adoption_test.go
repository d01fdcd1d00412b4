package recovery

import (
	"testing"

	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/testsuite/advice"
	"github.com/ichor-project/ichor/testsuite/lives"
)

func TestAdoptionTakesAClusterOnce(t *testing.T) {
	lives.ByHand(t, lives.File{Planes: 1, Max: 3}, func(l *lives.Life) {
		const early, later = "early", "later"
		// commit gives a source a new file, and checks who owns the cluster then.
		commit := func(source, owner string) {
			t.Helper()
			f := l.File
			f.Sysctl, l.Forecast = len(l.Commits)+1, nil
			l.Commits[l.World.Repository(source).Commit(map[string]string{"demo.yaml": f.String()})] = f
			l.Pass(2 * lives.ReadEvery)
			l.Await("the run has ended", l.Idle)
			if got := l.Record().Owner.Source; got != owner {
				l.T.Fatalf("after a commit to %s the owner is %q, want %s", source, got, owner)
			}
		}
		l.AddSource(early, "--adopt", lives.Demo) // it has no file yet
		l.AddSource(lives.Fleet, "--adopt", lives.Demo)
		commit(lives.Fleet, lives.Fleet)
		l.AddSource(later, "--adopt", lives.Demo)
		commit(later, later)
		commit(lives.Fleet, later)
		commit(early, later)

		l.AddSource(lives.Fleet, "--adopt", lives.Demo+",staging") // that asks for the new name only
		commit(lives.Fleet, later)
		advice.Follow(l.T, l.Person("source", "show", lives.Fleet), "belongs to source later", remedy.AdoptAgain(lives.Fleet, lives.Demo, "staging"))
		commit(lives.Fleet, lives.Fleet)
		commit(later, lives.Fleet)
	})
}
