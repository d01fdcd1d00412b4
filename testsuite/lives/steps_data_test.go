package lives

import (
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/cluster"
)

// advisesLoss finds the replacement of a dead node together with its consent.
var advisesLoss = regexp.MustCompile(`replace it: ichor (replace \S+ \S+(?: --lose \S+)+)`)

func mayRiskData(l *life) int {
	return when(l.storesData && l.steady && !l.onPool && !l.ledger.paused(), 40)
}

// riskData gives a worker node data, and then stops its machine, lets it hang, or names it by mistake. People give up only what Ichor names.
func (l *life) riskData() {
	node, data := oneOf(l, l.machines(workers)...).Name, oneOf(l, claim, "longhorn:pvc-1", "rook:rook-ceph-osd-0")
	l.heal()
	l.disturb()
	l.forecast, l.pinned = nil, append(l.pinned, node)
	l.world.PinVolume(node, data)
	switch oneOf(l, "stops", "hangs", "stays") {
	case "stops":
		l.say("Machine %s has %s, and is stopped in the cloud's panel.", node, data)
		l.ledger.ails(node)
		l.world.SwitchOff(node)
		if !l.within(30*time.Minute, func() bool { return l.isReady(node) }) { // repair starts it only once in an hour
			l.says(string(remedy.StartMachine()), "status", demo)
			l.world.SwitchOn(node)
		}
	case "hangs":
		l.say("Machine %s has %s, and hangs.", node, data)
		l.dies(node, l.world.Kill)
		l.pass(30 * time.Minute)
		l.acceptLoss(node, data, l.run("status", demo).out)
	default:
		l.say("Machine %s has %s, and is named by mistake.", node, data)
		if a := l.tell("replace", demo, node); a.code == 0 || !strings.Contains(a.errOut, data) {
			l.t.Fatalf("ichor replace exits with %d:\n%s%s", a.code, a.out, a.errOut)
		}
		l.pass(5 * time.Minute)
	}
	l.putRight()
}

// acceptLoss follows the advice in a text, which has to name the data of a dead node.
func (l *life) acceptLoss(node, data, text string) {
	found := advisesLoss.FindStringSubmatch(text)
	if found == nil || !strings.Contains(text, data) || !slices.Contains(strings.Fields(found[1]), cluster.LossNames([]string{data})[0]) {
		l.t.Fatalf("no advice names %s:\n%s", data, text)
	}
	l.world.GiveUp(node)
	l.ichor(strings.Fields(found[1])...)
	delete(l.dead, node)
}
