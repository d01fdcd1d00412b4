package pools

import (
	"fmt"
	"path/filepath"
	"runtime"
	"syscall"
	"testing"
	"time"

	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/testsuite/lives"
	"github.com/ichor-project/ichor/testsuite/lives/world"
)

// TestPoolAtSize creates a cluster on blank machines, with the default waits. MACHINES is another number of them.
func TestPoolAtSize(t *testing.T) {
	machines := lives.SizeFrom(t, "MACHINES", 5)
	out := struct {
		ControlPlanes, Workers int
		Times                  world.PoolTimes
		Took, CriticalPath     time.Duration
	}{ControlPlanes: 3, Workers: machines - 3, Times: world.TimesOfAPool()}
	out.CriticalPath = out.Times.CriticalPath(out.ControlPlanes)
	lives.OnPool(t, lives.PoolCluster{Planes: out.ControlPlanes, Workers: out.Workers}, lives.Boxes(machines), func(p *lives.Pool) {
		p.Worker.Stop()
		p.WorkerFlags = []string{"--poll", wire.DefaultTiming().Poll.String()}
		p.StartWorker()
		began := time.Now()
		p.Does(lives.ApplyFile + " --detach")
		p.Until("the run ends", p.Idle)
		p.Succeeds()
		out.Took = p.Latest().Closed.Sub(began)
		for _, b := range lives.Boxes(machines) {
			if wantDisks(p, b.Name, 1); !p.World.NodeObjects(lives.Demo)[b.Name].Ready {
				p.T.Errorf("%s is not ready", b.Name)
			}
		}
	})
	lives.WriteFigures(t, out)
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

func spent(l *lives.Life) importCost {
	var usage syscall.Rusage
	l.Must(syscall.Getrusage(syscall.RUSAGE_SELF, &usage))
	var memory runtime.MemStats
	runtime.ReadMemStats(&memory)
	return importCost{Processor: time.Duration(usage.Utime.Nano() + usage.Stime.Nano()), Allocated: int(memory.TotalAlloc)}
}

// measureImport imports a cluster in which each node has a host name and a static address.
func measureImport(t *testing.T, nodes int) importCost {
	out := importCost{Nodes: nodes}
	lives.OnPool(t, lives.PoolCluster{}, nil, func(p *lives.Pool) {
		c := world.Foreign{Contract: "v1.6.7", Kubernetes: "1.35.2", Endpoint: "https://10.0.0.2:6443", Planes: 3, Boxes: lives.Boxes(nodes)}
		c.Patch = func(b world.Box, _ bool) string {
			return fmt.Sprintf("machine: {network: {hostname: %s, interfaces: [{interface: eth0, addresses: [%s/24]}]}}", b.Name, b.Address)
		}
		f := &lives.Foreign{Pool: p, Talosconfig: p.World.AddForeign(c), Login: filepath.Join(p.T.TempDir(), "talosconfig")}
		f.LogIn("os:admin")
		f.Imports, f.Before = p.World.Reader(), len(p.World.Events())
		runtime.GC()
		began, before := time.Now(), spent(f.Life)
		f.Does(f.First(lives.Demo))
		f.Does(f.Second(), fmt.Sprintf("none of its %d nodes", nodes))
		after := spent(f.Life)
		out.Processor, out.Allocated = after.Processor-before.Processor, after.Allocated-before.Allocated
		var histories lives.Sized
		f.Weigh(&histories, began)
		for _, bytes := range histories.Bytes {
			out.History += bytes
		}
		wantUntouched(f)
	})
	return out
}

// TestImportAtSize wants that a node costs no more in a larger cluster. NODES is another size of that one. The first import also fills
// the caches of the process.
func TestImportAtSize(t *testing.T) {
	small, large := measureImport(t, 4), measureImport(t, lives.SizeFrom(t, "NODES", 6))
	lives.WriteFigures(t, large)
	if large.Allocated*small.Nodes > small.Allocated*large.Nodes || large.History*small.Nodes > small.History*large.Nodes {
		t.Errorf("the costs grow faster than the nodes, from %+v to %+v", small, large)
	}
}
