package pools

import (
	"strings"
	"testing"
	"time"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/lives"
	"github.com/ichor-project/ichor/testsuite/tool"
)

func TestExportAndReleaseOfAPool(t *testing.T) {
	var alone lives.Export
	folder := t.TempDir() // talosctl runs after the story, in real time
	lives.OnPool(t, lives.PoolCluster{Planes: 1, Workers: 2}, lives.Boxes(3), func(p *lives.Pool) {
		p.Entry("node2").Patches = []cluster.Source{{Inline: "machine: {sysctls: {vm.swappiness: '7'}}"}}
		p.Does(lives.ApplyFile)

		p.Worker.Kill()
		time.Sleep(10 * time.Minute)
		alone = p.Export(folder, map[string]int{"confirmed": 3})
		p.StartWorker()
		wantUnknown(alone, p.T, "an operation may be running")
		if own := alone.Read(p.T, "patches/node/node2.yaml"); !strings.Contains(own, "vm.swappiness") || !strings.Contains(own, "SYSTEM-2-A") {
			p.T.Errorf("node2 lacks its patch or its disk:\n%s", own)
		}
		p.WantTexts("the page", alone.Read(p.T, "README.md"), "replace each `unknown`")

		since := len(p.World.Events())
		p.Does("export "+lives.Demo+" --unmanage --yes", "have no claims")
		p.WantLeftAlone(since)
		for _, name := range []string{"node1", "node2", "node3"} {
			if !p.Claim(name).Free() || p.World.Box(name).Maintenance {
				p.T.Errorf("%s has a claim, or was reset", name)
			}
		}
		p.Export(p.T.TempDir(), map[string]int{"confirmed": 3})
	})
	if tool.Talosctl && !t.Failed() {
		t.Run("real talosctl", func(t *testing.T) { alone.WantRegenerated(t, 5) })
	}
}
