package lives

func (l *Life) forcePush() {
	l.Say("The history is replaced by a force push.")
	l.Commit(l.World.Repository(Fleet).ForcePush)
	l.Pass(ReadEvery)
	if oneOf(l, true, false) {
		l.Ichor("source", "resume", Fleet, "--commit", l.Head)
	}
}

func (l *Life) pauseSource() {
	l.Say("The source is paused, and the file is edited meanwhile.")
	scope := oneOf(l, nil, []string{"--cluster", Demo})
	l.Ichor(append([]string{"source", "pause", Fleet}, scope...)...)
	l.Pass(ReadEvery)
	l.seen.paused = true
	l.edit()
	l.seen.paused = false
	if scope != nil {
		l.Stopped = nil
	}
	l.Ichor(append([]string{"source", "resume", Fleet}, scope...)...)
}

// disturbSource does what is not meant for the cluster.
func (l *Life) disturbSource() {
	l.Pass(ReadEvery)
	switch l.draw(3) {
	case 0:
		l.Say("The source is allowed another secret.")
		l.AddSource(Fleet, "--allow", "env:OTHER")
	case 1:
		l.Say("The whole source is resumed.")
		l.Ichor("source", "resume", Fleet)
	default:
		l.Say("A typo is committed, and taken back.")
		l.Forecast = nil
		for _, l.File.typo = range []bool{true, false} {
			l.Commit(l.World.Repository(Fleet).Commit)
			l.Pass(ReadEvery)
		}
	}
	l.Pass(ReadEvery)
}

func (l *Life) secondOwner() {
	l.Say("Another source gets a file for the cluster.")
	l.commitRival(Flaws{})
	l.Pass(ReadEvery)
}

func (l *Life) commitRival(with Flaws) {
	f := l.File
	f.Sysctl, f.Flaws = 1000+l.taken, with
	l.World.Repository(rival).Commit(l.WithDocuments(map[string]string{"demo.yaml": f.String()}))
	if !l.hasRival {
		l.hasRival = true
		l.AddSource(rival)
	}
}
