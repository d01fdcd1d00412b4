package lives

import (
	"regexp"
	"strings"
	"testing"

	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/testsuite/advice"
)

func TestGroupOfAPoolIsAdvisedToAddAMachine(t *testing.T) {
	onPool(t, poolCluster{planes: 1, workers: 1}, boxes(4), func(p *pool) {
		p.spec.Machines = p.spec.Machines[:2]
		p.does(applyFile)
		p.does("scale " + workerPath + " --to 2")
		p.addNode4()
		advice.Follow(p.t, p.reading("status "+demo, nil), "add one to the pool", remedy.ApplyEdited(remedy.File))
		p.until("node4 is ready", func() bool { return p.world.NodeObjects(demo)["node4"].Ready })
		p.wantHealthy(workers, "node2", "node4")
	})
}

// The only control plane is dead, and only the file knows its successor.
func TestAdviceToRestoreKeepsTheNewPool(t *testing.T) {
	for name, lose := range map[string]func(*pool){"with Temporal": func(*pool) {}, "without": func(p *pool) { p.world.LoseStore(); p.loseTemporal() }} {
		t.Run(name, func(t *testing.T) {
			onPool(t, poolCluster{planes: 1, workers: 1}, boxes(3), func(p *pool) {
				p.entry("node3").Flavor = "small"
				bought := p.spec.Machines
				p.spec.Machines = bought[:2]
				p.does(applyFile)
				p.does("backup " + demo)
				p.world.Vanish("node1")
				lose(p)
				p.spec.Machines = bought
				p.followUntilItWorks("recover " + demo + " -f FILE")
				p.wantServing(planes, "node3")
				p.wantServing(workers, "node2")
			})
		})
	}
}

var advisesRestore = regexp.MustCompile(`ichor (restore demo(?: --snapshot [\w./-]+| --unreachable-is-lost| -f FILE)*)`)

// followUntilItWorks types a command, and then what each refusal advises.
func (p *pool) followUntilItWorks(command string) {
	p.t.Helper()
	for range 3 {
		a := p.run(strings.Fields(strings.ReplaceAll(command, remedy.File, "-") + " --yes")...)
		p.say("  ichor %s\n%s", command, a.errOut)
		if a.code == 0 {
			return
		}
		if m := advisesRestore.FindStringSubmatch(a.errOut); m != nil {
			command = m[1]
		}
	}
	p.t.Fatal("the advice leads nowhere")
}
