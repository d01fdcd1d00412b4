package lives

import (
	"fmt"
	"strings"

	"github.com/ichor-project/ichor/internal/model/cluster"
)

func (l *life) addSource(name string, flags ...string) {
	if l.onPool {
		flags = append(flags, "--allow", cluster.AllowPool+poolRange)
	}
	if l.waves != nil && name == fleet {
		flags = append(flags, "--waves", "waves.yaml", "--every", "1m")
	}
	if l.file.datastore != "" {
		flags = append(flags, "--allow", restoredURL)
	}
	l.ichor(append([]string{
		"source", "add", name, "--repository", l.world.Repository(name).URL, "--allow", "env:TOKEN", "--every", readEvery.String(),
	}, flags...)...)
}

// withDocuments adds the files that a spec may name.
func (l *life) withDocuments(files map[string]string) map[string]string {
	if files[chartFile] = chart; l.onPool {
		files[poolFile] = l.poolText
	}
	return files
}

// commit pushes the newest file. Another valid one ends a stop.
func (l *life) commit(push func(map[string]string) string) {
	files := l.withDocuments(map[string]string{"demo.yaml": l.file.String(), "README.md": fmt.Sprint("commit ", len(l.commits))})
	l.head = l.waves.commit(push, files)
	l.commits[l.head] = l.file
	if l.stopped != nil && *l.stopped != l.file && !l.file.typo {
		l.stopped = nil
	}
}

func (l *life) approveDeletions() {
	l.say("The deletions of a commit are approved.")
	_, c := l.source()
	l.consent(l.commits[c.Commit])
	for _, name := range c.Removes {
		if node, _, isLoss := strings.Cut(name, "="); isLoss {
			l.world.GiveUp(node)
		}
	}
	if l.try("approve", demo, "--commit", c.Commit) {
		l.within(readEvery, l.busy)
	}
}

func (l *life) forcePush() {
	l.say("The history is replaced by a force push.")
	l.commit(l.world.Repository(fleet).ForcePush)
	l.pass(readEvery)
	if oneOf(l, true, false) {
		l.ichor("source", "resume", fleet, "--commit", l.head)
	}
}

func (l *life) pauseSource() {
	l.say("The source is paused, and the file is edited meanwhile.")
	scope := oneOf(l, nil, []string{"--cluster", demo})
	l.ichor(append([]string{"source", "pause", fleet}, scope...)...)
	l.pass(readEvery)
	l.seen.paused = true
	l.edit()
	l.seen.paused = false
	if scope != nil {
		l.stopped = nil
	}
	l.ichor(append([]string{"source", "resume", fleet}, scope...)...)
}

// disturbSource does what is not meant for the cluster.
func (l *life) disturbSource() {
	l.pass(readEvery)
	switch l.draw(3) {
	case 0:
		l.say("The source is allowed another secret.")
		l.addSource(fleet, "--allow", "env:OTHER")
	case 1:
		l.say("The whole source is resumed.")
		l.ichor("source", "resume", fleet)
	default:
		l.say("A typo is committed, and taken back.")
		l.forecast = nil
		for _, l.file.typo = range []bool{true, false} {
			l.commit(l.world.Repository(fleet).Commit)
			l.pass(readEvery)
		}
	}
	l.pass(readEvery)
}

func (l *life) resumeCluster() {
	l.say("The source may go on with the cluster.")
	l.stopped = nil
	l.ichor("source", "resume", fleet, "--cluster", demo)
}

func (l *life) adopt() {
	l.say("A source adopts the cluster.")
	l.addSource(fleet, "--adopt", demo)
	l.followed = true
	l.deliver(l.file)
}

func (l *life) secondOwner() {
	l.say("Another source gets a file for the cluster.")
	l.commitRival(flaws{})
	l.pass(readEvery)
}

func (l *life) commitRival(with flaws) {
	f := l.file
	f.sysctl, f.flaws = 1000+l.taken, with
	l.world.Repository(rival).Commit(l.withDocuments(map[string]string{"demo.yaml": f.String()}))
	if !l.hasRival {
		l.hasRival = true
		l.addSource(rival)
	}
}
