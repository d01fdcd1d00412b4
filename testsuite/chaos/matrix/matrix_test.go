//go:build systems

// Package matrix kills the worker before and after every activity, and loses the answer to every create. The result
// must be the same as without faults.
package matrix

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/chaos/harness"
	"github.com/ichor-project/ichor/testsuite/chaos/temporalproxy"
)

// plan kills the worker at one moment of the first attempt of every row.
type plan struct {
	moment temporalproxy.Moment
	// wanted are the rows that must fire, and row names that of a task. Both are nil for the life of a cluster on a cloud.
	wanted []string
	row    func(temporalproxy.Task) string

	mu    sync.Mutex
	fired []string
	only  []string        // all if nil
	seen  map[string]bool // activities handed out
}

func (p *plan) hook(h *harness.Harness, task temporalproxy.Task, m temporalproxy.Moment) bool {
	if task.Workflow == "" || strings.HasPrefix(task.Workflow, cluster.SweepID(harness.Cluster)) {
		return false // a schedule starts sweeps at any time
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.seen == nil {
		p.seen = map[string]bool{}
	}
	p.seen[task.Activity] = true
	row := harness.Row(task)
	if p.row != nil {
		row = p.row(task)
	}
	if m != p.moment || slices.Contains(p.fired, row) || p.only != nil && !slices.Contains(p.only, row) {
		return false
	}
	p.fired = append(p.fired, row)
	h.Kill(task)
	return true
}

// idleRounds is after how many clusters without a kill the remaining rows count as unreachable.
const idleRounds = 3

// missed are the rows that have not fired.
func (p *plan) missed() []string {
	p.mu.Lock()
	defer p.mu.Unlock()
	all := slices.Clone(p.wanted)
	if all == nil {
		all = rows()
	}
	return slices.DeleteFunc(all, func(want string) bool { return slices.Contains(p.fired, want) })
}

// hasFired reports whether the worker was killed at a row.
func (p *plan) hasFired(row string) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return slices.Contains(p.fired, row)
}

// restrict limits further kills to some rows.
func (p *plan) restrict(only []string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.only = only
}

// begin starts again at another moment.
func (p *plan) begin(m temporalproxy.Moment, only []string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.moment, p.only, p.fired = m, only, nil
}

// check fails for rows that did not fire and for activities without a row.
func (p *plan) check(t *testing.T) {
	t.Helper()
	for _, name := range p.missed() {
		t.Errorf("the row %q did not fire %s", name, p.moment)
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, name := range slices.Sorted(maps.Keys(p.seen)) {
		if why, ok := notHere[name]; ok && p.wanted == nil {
			t.Errorf("%s ran, which was said to be only %s: it needs a row", name, why)
		}
	}
}

// firstAddons are those of a new cluster: one whose hook waits for a node, and one that is refused, so that it is tried again at the end.
func firstAddons(t *testing.T, h *harness.Harness) []cluster.Addon {
	t.Helper()
	return []cluster.Addon{h.Addon(t, hooked, hookedAddon("first")), h.Addon(t, "refused", "{apiVersion: v1, kind: ConfigMap, metadata: {name: No Name}}")}
}

// TestKillMatrix kills the worker at every activity of ProvisionCluster and DeleteCluster, at
// each of three moments.
func TestKillMatrix(t *testing.T) {
	t.Parallel()
	t.Logf("%d rows x %d moments, cloud %d times real time, waits %v", len(rows()), len(moments()), harness.Speed, settings(harness.Scaled()))
	for _, moment := range moments() {
		t.Run(string(moment), func(t *testing.T) {
			t.Parallel()
			p := &plan{moment: moment}
			h := harness.Start(t, harness.Options{Hook: p.hook, SharedAPIServers: true, Settings: map[string]string{"ICHOR_NODE_INTERVAL": "1h"}})
			p.rounds(t, h, func() {
				h.Republish(t)
				h.Spec.Spec.Addons = firstAddons(t, h)
				h.MustProvision(t)
				h.MustDelete(t)
			})
		})
	}
}

// rounds repeats a story until all rows have fired, and checks the result.
func (p *plan) rounds(t *testing.T, h *harness.Harness, story func()) {
	t.Helper()
	for idle := 0; ; {
		before := len(p.missed())
		story()
		missed := p.missed()
		if len(missed) == before {
			idle++
		}
		if len(missed) == 0 || idle == idleRounds {
			break
		}
		// A kill also ends the activities that run beside its row, and can make their rows unnecessary: a create
		// is then found by a search, and a resource that became ready meanwhile needs no wait. Such rows get
		// another cluster. In the worst case each cluster serves one row.
		t.Logf("%s: another round for %v", p.moment, missed)
		p.restrict(missed)
	}
	p.check(t)
	if h.Kills() < len(p.fired)/2 { // one kill may serve rows that run together
		t.Errorf("%d rows fired and %d workers were killed", len(p.fired), h.Kills())
	}
	t.Logf("%s: %d rows fired, %d workers killed: %s", p.moment, len(p.fired), h.Kills(), strings.Join(p.fired, ", "))
}

// settings prints waits in a fixed order.
func settings(m map[string]string) string {
	var out []string
	for _, k := range slices.Sorted(maps.Keys(m)) {
		out = append(out, fmt.Sprintf("%s=%s", k, m[k]))
	}
	return strings.Join(out, " ")
}
