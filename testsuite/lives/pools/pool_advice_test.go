package pools

import (
	"regexp"
	"strings"
	"testing"

	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/testsuite/advice"
	"github.com/ichor-project/ichor/testsuite/lives"
)

func TestGroupOfAPoolIsAdvisedToAddAMachine(t *testing.T) {
	lives.OnPool(t, lives.PoolCluster{Planes: 1, Workers: 1}, lives.Boxes(4), func(p *lives.Pool) {
		p.Spec.Machines = p.Spec.Machines[:2]
		p.Does(lives.ApplyFile)
		p.Does("scale " + lives.WorkerPath + " --to 2")
		addNode4(p)
		advice.Follow(p.T, p.Reading("status "+lives.Demo, nil), "add one to the pool", remedy.ApplyEdited(remedy.File))
		p.Until("node4 is ready", func() bool { return p.World.NodeObjects(lives.Demo)["node4"].Ready })
		wantHealthy(p, lives.Workers, "node2", "node4")
	})
}

// The only control plane is dead, and only the file knows its successor.
func TestAdviceToRestoreKeepsTheNewPool(t *testing.T) {
	for name, lose := range map[string]func(*lives.Pool){
		"with Temporal": func(*lives.Pool) {},
		"without":       func(p *lives.Pool) { p.World.LoseStore(); p.LoseTemporal() },
	} {
		t.Run(name, func(t *testing.T) {
			lives.OnPool(t, lives.PoolCluster{Planes: 1, Workers: 1}, lives.Boxes(3), func(p *lives.Pool) {
				p.Entry("node3").Flavor = "small"
				bought := p.Spec.Machines
				p.Spec.Machines = bought[:2]
				p.Does(lives.ApplyFile)
				p.Does("backup " + lives.Demo)
				p.World.Vanish("node1")
				lose(p)
				p.Spec.Machines = bought
				followUntilItWorks(p, "recover "+lives.Demo+" -f FILE")
				p.WantServing(lives.Planes, "node3")
				p.WantServing(lives.Workers, "node2")
			})
		})
	}
}

var advisesRestore = regexp.MustCompile(`ichor (restore demo(?: --snapshot [\w./-]+| --unreachable-is-lost| -f FILE)*)`)

// followUntilItWorks types a command, and then what each refusal advises.
func followUntilItWorks(p *lives.Pool, command string) {
	p.T.Helper()
	for range 3 {
		a := p.Run(strings.Fields(strings.ReplaceAll(command, remedy.File, "-") + " --yes")...)
		p.Say("  ichor %s\n%s", command, a.ErrOut)
		if a.Code == 0 {
			return
		}
		if m := advisesRestore.FindStringSubmatch(a.ErrOut); m != nil {
			command = m[1]
		}
	}
	p.T.Fatal("the advice leads nowhere")
}
