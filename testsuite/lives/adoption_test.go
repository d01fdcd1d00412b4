package lives

import (
	"strings"
	"testing"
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
		const advice = "ichor source add fleet --adopt=staging && ichor source add fleet --adopt=staging,demo"
		if out := l.run("source", "show", fleet).out; !strings.Contains(out, "belongs to source later") || !strings.Contains(out, advice) {
			l.t.Fatalf("the source names no owner, or no command:\n%s", out)
		}
		for command := range strings.SplitSeq(advice, "&&") {
			l.ichor(strings.Fields(command)[1:]...)
		}
		commit(fleet, fleet)
		commit(later, fleet)
	})
}
