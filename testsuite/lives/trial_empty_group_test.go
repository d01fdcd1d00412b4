package lives

import (
	"strings"
	"testing"

	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/testsuite/advice"
)

func TestPlanWarnsOfUntriedNetworkSettings(t *testing.T) {
	afterCreation(t, "an empty group", file{planes: 1, max: 3}, func(l *life) {
		const untried, tried = "no running node can try", "one node tries the network settings first"
		withEmpty := func(f file, patch string) string {
			return f.String() + "    - {name: batch, flavor: flex-4-2, min: 0, max: 3, patches: [" + patch + "]}\n"
		}
		l.exits(0, "", withEmpty(l.file, ""), "apply", "-f", "-", "--yes")
		route, all := "{inline: '"+blackhole("192.0.2.0/24")+"'}", l.file
		all.network = blackhole("192.0.2.0/24")
		if said := l.exits(0, tried, withEmpty(all, route), "plan", "-f", "-"); strings.Contains(said, untried) {
			l.t.Fatalf("other groups try the same settings:\n%s", said)
		}
		person := l.person()
		person.Waits, person.Sees = nil, func() string {
			said := l.exits(0, "", withEmpty(l.file, route), "plan", "-f", "-")
			if strings.Contains(said, untried) == strings.Contains(said, tried) {
				l.t.Fatalf("the plan must say one of the two:\n%s", said)
			}
			return said
		}
		advice.Follow(l.t, person, untried, remedy.AddFirstNode(demo, batch))
	})
}
