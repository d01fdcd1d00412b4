package upgrades

import (
	"strings"
	"testing"

	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/testsuite/advice"
	"github.com/ichor-project/ichor/testsuite/lives"
)

func TestPlanWarnsOfUntriedNetworkSettings(t *testing.T) {
	lives.AfterCreation(t, "an empty group", lives.File{Planes: 1, Max: 3}, func(l *lives.Life) {
		const untried, tried = "no running node can try", "one node tries the network settings first"
		withEmpty := func(f lives.File, patch string) string {
			return f.String() + "    - {name: batch, flavor: flex-4-2, min: 0, max: 3, patches: [" + patch + "]}\n"
		}
		l.Exits(0, "", withEmpty(l.File, ""), "apply", "-f", "-", "--yes")
		route, all := "{inline: '"+lives.Blackhole("192.0.2.0/24")+"'}", l.File
		all.Network = lives.Blackhole("192.0.2.0/24")
		if said := l.Exits(0, tried, withEmpty(all, route), "plan", "-f", "-"); strings.Contains(said, untried) {
			l.T.Fatalf("other groups try the same settings:\n%s", said)
		}
		person := l.Person()
		person.Waits, person.Sees = nil, func() string {
			said := l.Exits(0, "", withEmpty(l.File, route), "plan", "-f", "-")
			if strings.Contains(said, untried) == strings.Contains(said, tried) {
				l.T.Fatalf("the plan must say one of the two:\n%s", said)
			}
			return said
		}
		advice.Follow(l.T, person, untried, remedy.AddFirstNode(lives.Demo, lives.Batch))
	})
}
