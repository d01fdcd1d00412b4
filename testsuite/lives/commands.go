package lives

import (
	"slices"
	"strings"
	"time"

	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/testsuite/advice"
	"github.com/ichor-project/ichor/testsuite/lives/world"
)

// Slowly waits for what takes minutes.
func (l *Life) Slowly(what string, done func() bool) {
	l.T.Helper()
	for end := time.Now().Add(time.Hour); !done(); time.Sleep(15 * time.Second) {
		if time.Now().After(end) {
			l.T.Fatalf("not after an hour: %s\n%s", what, l.Run("status", Demo).Out)
		}
	}
}

// AnswersYes is a person who confirms what these commands ask, or what all do.
func AnswersYes(p advice.Person, commands ...string) advice.Person {
	types := p.Types
	p.Types = func(words []string) string {
		if len(commands) == 0 || slices.Contains(commands, words[1]) {
			words = append(words, "--yes")
		}
		return types(words)
	}
	return p
}

// Agreeing is a person who confirms what a command asks.
func (l *Life) Agreeing(reads ...string) advice.Person {
	return AnswersYes(l.Person(reads...), "apply", "delete", "restore")
}

// Person reads the output of a command, and types commands of ichor. The newest file stands for FILE.
func (l *Life) Person(reads ...string) advice.Person {
	return advice.Person{
		Sees: func() string {
			a := l.Run(reads...)
			return a.Out + a.ErrOut
		},
		Types: func(words []string) string {
			l.T.Helper()
			if i := slices.Index(words, remedy.File); i >= 0 {
				words[i] = "-"
			}
			a := l.Tell(words[1:]...)
			if words[0] != "ichor" || a.Code != 0 {
				l.T.Fatalf("%s exits with %d:\n%s%s", strings.Join(words, " "), a.Code, a.Out, a.ErrOut)
			}
			return a.Out + a.ErrOut
		},
		Waits: l.Await,
	}
}

// Follow types the remedy that ichor status shows for a problem, and waits until it no longer shows the problem.
func (l *Life) Follow(problem string, r remedy.Remedy) {
	l.T.Helper()
	advice.Follow(l.T, l.Person("status", Demo), problem, r)
}

// Exits runs a command with a spec that no file stands for, and wants an exit code and a text.
func (l *Life) Exits(code int, text, spec string, args ...string) string {
	l.T.Helper()
	a := l.RunWith(spec, args...)
	if a.Code != code || !strings.Contains(a.Out+a.ErrOut, text) {
		l.T.Fatalf("ichor %s exits with %d, want %d and %q:\n%s%s", strings.Join(args, " "), a.Code, code, text, a.Out, a.ErrOut)
	}
	return a.Out + a.ErrOut
}

// Consenting is a person who confirms what a command asks, and whose remedies work at once.
func (l *Life) Consenting(reads ...string) advice.Person {
	p := AnswersYes(l.Person(reads...), "apply", "upgrade", "rotate", "restore", "recover")
	p.Waits = nil
	return p
}

// Finishes approves whatever the change asks for, and wants that it ends with the cluster as the file says.
func (l *Life) Finishes() {
	l.T.Helper()
	l.Await("the change ends", func() bool {
		if l.Progress().PendingApproval != "" {
			l.Ichor("approve", Demo)
		}
		return l.Idle()
	})
	if run := l.Latest(); !l.IsMet(run) || l.Unhealthy() != "" {
		l.T.Fatalf("it ends as %s: %s %s", run.Status, l.Failure(run), l.Unhealthy())
	}
}

// Says runs a command whose output has to contain a text.
func (l *Life) Says(text string, args ...string) {
	l.T.Helper()
	if a := l.Run(args...); !strings.Contains(a.Out+a.ErrOut, text) {
		l.T.Fatalf("ichor %s does not say %q:\n%s%s", strings.Join(args, " "), text, a.Out, a.ErrOut)
	}
}

// BlockDrain changes the worker nodes until the drain of one is blocked, after so many have been changed. It returns that one and the other.
func (l *Life) BlockDrain(changed int) (draining, other string) {
	f := l.File
	f.Env++
	if changed == 0 {
		Lasting(world.BudgetBlocks)(l)
	}
	l.Hasty = true
	l.Deliver(f)
	has := func(m world.Machine) bool { return strings.Contains(m.Config, f.Settings(Workers)[1]) }
	for end := time.Now().Add(Patience); changed > 0 && !slices.ContainsFunc(l.Machines(Workers), has) && time.Now().Before(end); {
		time.Sleep(time.Second)
	}
	Lasting(world.BudgetBlocks)(l)
	l.Await("a drain is blocked", func() bool { return l.Progress().Blocked != "" })
	all := l.Machines(Workers)
	if all[1].Cordoned {
		slices.Reverse(all)
	}
	return all[0].Name, all[1].Name
}

func (l *Life) Exists(name string) bool {
	return slices.ContainsFunc(l.World.Machines(), func(m world.Machine) bool { return m.Name == name })
}
