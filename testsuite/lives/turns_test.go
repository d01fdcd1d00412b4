package lives

import "time"

func newTurns() turns {
	return turns{
		specs: map[string]map[string]wanted{}, starts: map[string][]*start{}, open: map[string]*start{}, approvedBases: map[shared]bool{},
		released: map[string]wanted{}, excused: map[string]bool{}, unwell: map[string]bool{}, failing: map[string]bool{}, counts: waveCounts{lives: 1},
		outages: map[string][]Span{}, withoutEarly: map[shared]bool{},
	}
}

func (c *waveCounts) add(o waveCounts) {
	*c = waveCounts{c.lives + o.lives, c.pauses + o.pauses, c.failures + o.failures, c.starts + o.starts, c.inTurn + o.inTurn, c.behindWaves + o.behindWaves}
}

func (w *drawnWaves) haltBy(failed string) {
	w.Say("  no change may begin from now on")
	w.halts = append(w.halts, halt{Span: Span{From: time.Now()}, failed: failed, base: w.File.shared()})
	w.counts.pauses += When(failed == "", 1)
	w.counts.failures += When(failed != "", 1)
}

// harmed returns a cluster at rest that has got the newest spec in its turn, and whose gate fails for that; empty if there is none.
func (w *drawnWaves) harmed() string {
	for _, name := range wavesClusters {
		s := w.lastStart(name)
		calm := name != Demo || w.Latest().RunID == s.runID && len(w.Dead) == 0 && !w.Poisoned
		if s.completed && s.wanted == w.specs[w.Head][name] && w.failing[name] && calm && !w.excused[name] && w.released[name] != s.wanted {
			return name
		}
	}
	return ""
}
