package pools

import (
	"fmt"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/lives"
	"github.com/ichor-project/ichor/workflows/api"
)

// autoscaler sends a request of the Cluster Autoscaler to the worker nodes of a cluster.
func autoscaler(p *lives.Pool, name, signal string, request api.ScaleRequest) {
	request.RequestID, request.Origin = fmt.Sprint("request-", p.Say("  the autoscaler sends %s to %s", signal, name)), api.OriginAutoscaler
	p.Must(p.Client.SignalWorkflow(p.T.Context(), cluster.GroupID(name, lives.Workers), "", signal, request))
}

// wantFree wants machines in maintenance mode, without a cluster.
func wantFree(p *lives.Pool, names ...string) {
	p.T.Helper()
	for _, name := range names {
		if c, b := p.Claim(name), p.World.Box(name); !c.Free() || !b.Maintenance {
			p.T.Fatalf("%s is %s; in maintenance mode: %t", name, c.State, b.Maintenance)
		}
	}
}

// wantConfigs wants so many configs accepted in maintenance mode, by each machine in the order of the pool.
func wantConfigs(p *lives.Pool, want ...int) {
	p.T.Helper()
	for i, n := range want {
		if b := p.World.Box(fmt.Sprint("node", i+1)); b.Configs != n {
			p.T.Fatalf("%s has got %d configs, want %d", b.Name, b.Configs, n)
		}
	}
}

// wantDisks wants the disks of a machine to have been overwritten so often.
func wantDisks(p *lives.Pool, name string, installs ...int) {
	p.T.Helper()
	for i, d := range p.World.Box(name).Disks {
		if d.Installs != installs[i] {
			p.T.Fatalf("the disk %s of %s was overwritten %d times, want %d", d.Serial, name, d.Installs, installs[i])
		}
	}
}
