package lives

import (
	"fmt"
	"path/filepath"
	"runtime"
	"syscall"
	"testing"
	"time"

	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/testsuite/lives/world"
)

// TestPoolAtSize creates a cluster on blank machines, with the default waits. MACHINES is another number of them.
func TestPoolAtSize(t *testing.T) {
	machines := sizeFrom(t, "MACHINES", 5)
	out := struct {
		ControlPlanes, Workers int
		Times                  world.PoolTimes
		Took, CriticalPath     time.Duration
	}{ControlPlanes: 3, Workers: machines - 3, Times: world.TimesOfAPool()}
	out.CriticalPath = out.Times.CriticalPath(out.ControlPlanes)
	onPool(t, poolCluster{planes: out.ControlPlanes, workers: out.Workers}, boxes(machines), func(p *pool) {
		p.worker.Stop()
		p.workerFlags = []string{"--poll", wire.DefaultTiming().Poll.String()}
		p.startWorker()
		began := time.Now()
		p.does(applyFile + " --detach")
		p.until("the run ends", p.idle)
		p.succeeds()
		out.Took = p.latest().Closed.Sub(began)
		for _, b := range boxes(machines) {
			if p.wantDisks(b.Name, 1); !p.world.NodeObjects(demo)[b.Name].Ready {
				p.t.Errorf("%s is not ready", b.Name)
			}
		}
	})
	writeFigures(t, out)
	if out.Took < out.CriticalPath || out.Took > out.CriticalPath*105/100 {
		t.Errorf("the creation takes %s, and its critical path %s", out.Took, out.CriticalPath)
	}
}

// importCost is that of the whole process. testsuite/bench reads it.
type importCost struct {
	Nodes              int
	Processor          time.Duration
	Allocated, History int
}

func (l *life) spent() importCost {
	var usage syscall.Rusage
	l.must(syscall.Getrusage(syscall.RUSAGE_SELF, &usage))
	var memory runtime.MemStats
	runtime.ReadMemStats(&memory)
	return importCost{Processor: time.Duration(usage.Utime.Nano() + usage.Stime.Nano()), Allocated: int(memory.TotalAlloc)}
}

// measureImport imports a cluster in which each node has a host name and a static address.
func measureImport(t *testing.T, nodes int) importCost {
	out := importCost{Nodes: nodes}
	onPool(t, poolCluster{}, nil, func(p *pool) {
		c := world.Foreign{Contract: "v1.6.7", Kubernetes: "1.35.2", Endpoint: "https://10.0.0.2:6443", Planes: 3, Boxes: boxes(nodes)}
		c.Patch = func(b world.Box, _ bool) string {
			return fmt.Sprintf("machine: {network: {hostname: %s, interfaces: [{interface: eth0, addresses: [%s/24]}]}}", b.Name, b.Address)
		}
		f := &foreign{pool: p, talosconfig: p.world.AddForeign(c), login: filepath.Join(p.t.TempDir(), "talosconfig")}
		f.logIn("os:admin")
		f.imports, f.before = p.world.Reader(), len(p.world.Events())
		runtime.GC()
		began, before := time.Now(), f.spent()
		f.does(f.first(demo))
		f.does(f.second(), fmt.Sprintf("none of its %d nodes", nodes))
		after := f.spent()
		out.Processor, out.Allocated = after.Processor-before.Processor, after.Allocated-before.Allocated
		var histories sized
		f.weigh(&histories, began)
		for _, bytes := range histories.Bytes {
			out.History += bytes
		}
		f.wantUntouched()
	})
	return out
}

// TestImportAtSize wants that a node costs no more in a larger cluster. NODES is another size of that one. The first import also fills
// the caches of the process.
func TestImportAtSize(t *testing.T) {
	small, large := measureImport(t, 4), measureImport(t, sizeFrom(t, "NODES", 6))
	writeFigures(t, large)
	if large.Allocated*small.Nodes > small.Allocated*large.Nodes || large.History*small.Nodes > small.History*large.Nodes {
		t.Errorf("the costs grow faster than the nodes, from %+v to %+v", small, large)
	}
}
