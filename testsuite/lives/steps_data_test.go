package lives

import (
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
)

// advisesLoss finds the replacement of a dead node together with its consent.
var advisesLoss = regexp.MustCompile(`replace it: ichor (replace \S+ \S+(?: --lose \S+)+)`)

func mayRiskData(l *Life) int {
	return When(l.storesData && l.Steady && !l.OnPool && !l.ledger.paused(), 40)
}

// riskData gives a worker node data, and then stops its machine, lets it hang, or names it by mistake. People give up only what Ichor names.
func (l *Life) riskData() {
	node, data := oneOf(l, l.Machines(Workers)...).Name, oneOf(l, Claim, "longhorn:pvc-1", "rook:rook-ceph-osd-0")
	l.Heal()
	l.Disturb()
	l.Forecast, l.pinned = nil, append(l.pinned, node)
	l.World.PinVolume(node, data)
	switch oneOf(l, "stops", "hangs", "stays") {
	case "stops":
		l.Say("Machine %s has %s, and is stopped in the cloud's panel.", node, data)
		l.ledger.ails(node)
		l.World.SwitchOff(node)
		if !l.Within(30*time.Minute, func() bool { return l.IsReady(node) }) { // repair starts it only once in an hour
			l.Says(string(remedy.StartMachine()), "status", Demo)
			l.World.SwitchOn(node)
		}
	case "hangs":
		l.Say("Machine %s has %s, and hangs.", node, data)
		l.Dies(node, l.World.Kill)
		l.Pass(30 * time.Minute)
		l.acceptLoss(node, data, l.Run("status", Demo).Out)
	default:
		l.Say("Machine %s has %s, and is named by mistake.", node, data)
		if a := l.Tell("replace", Demo, node); a.Code == 0 || !strings.Contains(a.ErrOut, data) {
			l.T.Fatalf("ichor replace exits with %d:\n%s%s", a.Code, a.Out, a.ErrOut)
		}
		l.Pass(5 * time.Minute)
	}
	l.PutRight()
}

// acceptLoss follows the advice in a text, which has to name the data of a dead node.
func (l *Life) acceptLoss(node, data, text string) {
	found := advisesLoss.FindStringSubmatch(text)
	if found == nil || !strings.Contains(text, data) || !slices.Contains(strings.Fields(found[1]), live.LossNames([]string{data})[0]) {
		l.T.Fatalf("no advice names %s:\n%s", data, text)
	}
	l.World.GiveUp(node)
	l.Ichor(strings.Fields(found[1])...)
	delete(l.Dead, node)
}
