package lives

import (
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/cluster"
)

// People with a small pool take each command and each value from what Ichor prints.
var (
	advisesConsent = regexp.MustCompile(`ichor (machines allow-reset demo (\S+) --lose ([\w-]+))`)
	advisesReplace = regexp.MustCompile(`(box-[\w-]+): [^\n]*\n?[^\n]*?(?:replace it|reinstall it): ichor (replace demo [\w-]+)`)
	advisesErasure = regexp.MustCompile(`(box-[\w-]+): its volume (\S+) is not usable[^\n]*\n?[^\n]*(talosctl -n \S+ wipe disk [^\n]*)`)
	advisesCancel  = regexp.MustCompile(`Blocked: (box-[\w-]+): [^\n]*\n[^\n]*ichor cancel demo`)
	advisesFewer   = regexp.MustCompile(`(box-[\w-]+): it does not answer on [^\n]*\n[^\n]*give up these machines: ichor (scale \S+ --to \d)`)
	advisesDisk    = regexp.MustCompile(`set disk: "(\S+)" for (\S+) in the pool`)
	namesNewBoard  = regexp.MustCompile(`(box-[\w-]+)(?::| +\S+ +\S+ +dirty [^\n]*?) (?:it|its entry) has MAC \S+ UUID \S+ but the machine at \S+ has MAC (\S+), UUID ([\w-]+)`)
	namesSilent    = regexp.MustCompile(`(box-[\w-]+): it does not answer on [^\n]*`)
)

// heed reads the status of a cluster on a small pool every five minutes, and does what it advises for machines.
func (l *Life) heed() {
	if l.small == nil || time.Since(l.heeded) < 5*time.Minute {
		return
	}
	defer func() { l.heeded = time.Now() }()
	status := l.Run("status", Demo).Out + l.Run("machines", "list").Out
	l.consentTo(status)
	for _, m := range advisesErasure.FindAllStringSubmatch(status, -1) {
		if v := l.World.Volume(m[1], m[2]); v.Data && !v.Mounted && !l.Dead[m[1]] {
			l.T.Fatalf("the status advises to erase a volume that a key can open:\n%s", status)
		}
		l.Say("  %s", m[3])
		l.small.counts["volume erased"] += When(l.World.WipeVolume(m[1], m[2], strings.Fields(m[3])...), 1)
	}
	if m := advisesCancel.FindStringSubmatch(status); m != nil && l.Dead[m[1]] {
		l.Cancel()
	}
	if m := advisesFewer.FindStringSubmatch(status); m != nil && l.small.scrapped[m[1]] {
		l.Ichor(strings.Fields(m[2])...)
	}
	l.correctPool(status)
	if m := advisesReplace.FindStringSubmatch(status); m != nil && (l.Dead[m[1]] || strings.Contains(m[0], "reinstall it")) {
		l.replaceAsAdvised(m[1], strings.Fields(m[2]))
	}
}

// consentTo gives each consent that a text asks for, and reports whether one of them is new.
func (l *Life) consentTo(text string) (given bool) {
	if l.small == nil {
		return false
	}
	for _, m := range advisesConsent.FindAllStringSubmatch(text, -1) {
		lacks := func(c cluster.Claim) bool {
			return c.Name == m[2] && !c.Free() && !slices.Contains(c.Use.Consent.Lose, m[3])
		}
		if slices.ContainsFunc(l.Claims(), lacks) {
			l.small.counts["consent"]++
			given, l.Forecast = true, nil
			l.World.AllowLoss(m[2], m[3])
			l.Try(strings.Fields(m[1])...)
		}
	}
	return given
}

// replaceAsAdvised types a replacement for as long as its refusals have new advice.
func (l *Life) replaceAsAdvised(name string, command []string) {
	l.checkDisruptions()
	l.ledger.of(name).named = true
	l.Floor[GroupOf(name)] -= When(!l.Dead[name], 1)
	for {
		l.Forecast = nil
		l.takeLock()
		a := l.Tell(command...)
		if l.Followed {
			l.resumeCluster()
		}
		if a.Code == 0 || !l.consentTo(a.ErrOut) && !l.resetAtConsole(a.ErrOut) && !l.correctPool(a.ErrOut) {
			return
		}
	}
}

// resetAtConsole reports whether a text has advised that for a machine that is repaired.
func (l *Life) resetAtConsole(text string) bool {
	m := namesSilent.FindStringSubmatch(text)
	if m == nil || l.small.scrapped[m[1]] || !strings.Contains(m[0], string(remedy.ResetAtConsole())) || l.World.Box(m[1]).Maintenance {
		return false
	}
	l.Say("Machine %s is reset at its console.", m[1])
	l.small.counts["reset at the console"]++
	l.World.ResetAtConsole(m[1])
	l.Pass(2 * time.Minute)
	return true
}

// correctPool makes the edits that a text advises, and reports whether there were any. Nothing may keep the cluster from getting them.
func (l *Life) correctPool(text string) bool {
	s, was := l.small, l.PoolText
	for _, m := range advisesDisk.FindAllStringSubmatch(text, -1) {
		s.entry(m[2]).Disk = m[1]
	}
	for _, m := range namesNewBoard.FindAllStringSubmatch(text, -1) {
		if e := s.entry(m[1]); e != nil {
			e.MAC, e.UUID = m[2], m[3]
		}
	}
	if m := namesSilent.FindStringSubmatch(text); m != nil && s.scrapped[m[1]] && s.entry(m[1]) != nil && strings.Contains(m[0], "add another machine") {
		s.Spec.Machines = slices.DeleteFunc(s.Spec.Machines, func(e cluster.PoolMachine) bool { return e.Name == m[1] })
		l.buyMachine(GroupOf(m[1]))
	}
	if l.writePool(s.Pool); l.PoolText == was {
		return false
	}
	l.Say("The pool is corrected.")
	l.Disturb()
	recorded, helped := l.Record().Spec.Cloud.Pool, time.Now()
	l.Stopped = nil
	l.disrupt(l.lastGood())
	l.Forecast = nil
	l.Await("the cluster gets the pool", func() bool {
		if time.Since(helped) > 10*time.Minute {
			helped = time.Now()
			l.help()
		}
		return l.Record().Spec.Cloud.Pool != recorded
	})
	l.Within(10*time.Minute, l.Idle)
	return true
}

func (l *Life) isMember(name string) bool {
	return slices.ContainsFunc(l.Claims(), func(c cluster.Claim) bool { return c.Name == name && c.State == cluster.ClaimMember })
}
