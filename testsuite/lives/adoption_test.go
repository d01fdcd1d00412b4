package lives

import (
	"testing"

	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/testsuite/advice"
)

func TestAdoptionTakesAClusterOnce(t *testing.T) {
	byHand(t, file{planes: 1, max: 3}, func(l *life) {
		const early, later = "early", "later"
		// commit gives a source a new file, and checks who owns the cluster then.
		commit := func(source, owner string) {
			t.Helper()
			f := l.file
			f.sysctl, l.forecast = len(l.commits)+1, nil
			l.commits[l.world.Repository(source).Commit(map[string]string{"demo.yaml": f.String()})] = f
			l.pass(2 * readEvery)
			l.await("the run has ended", l.idle)
			if got := l.record().Owner.Source; got != owner {
				l.t.Fatalf("after a commit to %s the owner is %q, want %s", source, got, owner)
			}
		}
		l.addSource(early, "--adopt", demo) // it has no file yet
		l.addSource(fleet, "--adopt", demo)
		commit(fleet, fleet)
		l.addSource(later, "--adopt", demo)
		commit(later, later)
		commit(fleet, later)
		commit(early, later)

		l.addSource(fleet, "--adopt", demo+",staging") // that asks for the new name only
		commit(fleet, later)
		advice.Follow(l.t, l.person("source", "show", fleet), "belongs to source later", remedy.AdoptAgain(fleet, demo, "staging"))
		commit(fleet, fleet)
		commit(later, fleet)
	})
}
