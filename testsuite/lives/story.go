package lives

import (
	"fmt"
	"slices"
	"strings"
	"time"
)

// entry is a line of the story of a life.
type entry struct {
	at   time.Time
	text string
}

// Say adds a line, and returns its index.
func (l *Life) Say(format string, args ...any) int {
	l.diary = append(l.diary, entry{time.Now(), fmt.Sprintf(format, args...)})
	return len(l.diary) - 1
}

// LogStory logs the story of a test that has failed, and the output of a command if there is one.
func (l *Life) LogStory(command ...string) {
	if !l.T.Failed() {
		return
	}
	if l.T.Log(l.Story()); len(command) > 0 {
		l.T.Log(l.Run(command...).Out)
	}
}

// Story tells the steps. After a failure it has what Ichor did in between, and the state at the end.
func (l *Life) Story() string {
	all, end := slices.Clone(l.diary), ""
	if l.T.Failed() {
		for _, e := range l.World.Events() {
			all = append(all, entry{e.At, fmt.Sprintf("      %s: %s by %s", e.Machine, e.Kind, e.By.WorkflowType)})
		}
		for _, r := range l.Operations() {
			all = append(all, entry{r.Started, "    " + r.Type + " begins"})
			if !r.Closed.IsZero() {
				all = append(all, entry{r.Closed, fmt.Sprintf("    %s ends: %s %s", r.Type, r.Status, l.Failure(r))})
			}
		}
		l.World.Heal()
		end = l.Run("status", Demo).Out + l.Run("source", "show", Fleet).Out
		if l.waves != nil {
			end += l.Run("fleet", "show", Fleet, "--all").Out
		}
	}
	slices.SortStableFunc(all, func(a, b entry) int { return a.at.Compare(b.at) })
	var b strings.Builder
	for _, e := range all {
		fmt.Fprintf(&b, "\n%s  %s", e.at.UTC().Format("Mon 02 15:04:05"), e.text)
	}
	return b.String() + "\n\n" + end
}
