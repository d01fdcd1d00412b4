package world

import (
	"fmt"
	"time"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
)

// daemonStart is how long a storage daemon takes to be ready again.
const daemonStart = 4 * time.Minute

// storageDaemons are Deployments under a budget that lets one be down.
type storageDaemons struct {
	// stamps say for which rotation each was restarted, last when the latest restart was, and restarts how many there were.
	stamps   []time.Time
	last     time.Time
	restarts int
}

// AddStorageDaemons gives all clusters so many.
func (w *World) AddStorageDaemons(n int) {
	w.change(func() { w.daemons.stamps = make([]time.Time, n) })
}

// DaemonRestarts counts the restarts of storage daemons.
func (w *World) DaemonRestarts() int {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.daemons.restarts
}

func (d *storageDaemons) restart(at time.Time, blocked bool, note func(name string)) (out []live.WorkloadRef, err error) {
	for i, stamp := range d.stamps {
		w := live.WorkloadRef{Kind: "Deployment", Namespace: "ceph", Name: fmt.Sprint("osd-", i)}
		if !stamp.Equal(at) {
			if blocked || time.Since(d.last) < daemonStart {
				return out, fault.New(fault.NotYet, "restart clients", "%s waits for PodDisruptionBudget ceph/osd", w)
			}
			d.stamps[i], d.last = at, time.Now()
			d.restarts++
			note(w.Name)
		}
		out = append(out, w)
	}
	return out, nil
}
