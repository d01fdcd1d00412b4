package lives

import (
	"strings"
	"testing"
	"time"

	"github.com/ichor-project/ichor/internal/model/cluster"
)

func TestExportAndReleaseOfAPool(t *testing.T) {
	var alone export
	folder := t.TempDir() // talosctl runs after the story, in real time
	onPool(t, poolCluster{planes: 1, workers: 2}, boxes(3), func(p *pool) {
		p.entry("node2").Patches = []cluster.Source{{Inline: "machine: {sysctls: {vm.swappiness: '7'}}"}}
		p.does(applyFile)

		p.worker.Kill()
		time.Sleep(10 * time.Minute)
		alone = p.export(folder, map[string]int{"confirmed": 3})
		p.startWorker()
		alone.wantUnknown(p.t, "an operation may be running")
		if own := alone.read(p.t, "patches/node/node2.yaml"); !strings.Contains(own, "vm.swappiness") || !strings.Contains(own, "SYSTEM-2-A") {
			p.t.Errorf("node2 lacks its patch or its disk:\n%s", own)
		}
		p.wantTexts("the page", alone.read(p.t, "README.md"), "replace each `unknown`")

		since := len(p.world.Events())
		p.does("export "+demo+" --unmanage --yes", "have no claims")
		p.wantLeftAlone(since)
		for _, name := range []string{"node1", "node2", "node3"} {
			if !p.claim(name).Free() || p.world.Box(name).Maintenance {
				p.t.Errorf("%s has a claim, or was reset", name)
			}
		}
		p.export(p.t.TempDir(), map[string]int{"confirmed": 3})
	})
	if !t.Failed() {
		t.Run("real talosctl", func(t *testing.T) { alone.wantRegenerated(t, 5) })
	}
}
