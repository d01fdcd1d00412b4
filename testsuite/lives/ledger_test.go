package lives

import (
	"slices"
	"strconv"
	"strings"
	"time"

	enumspb "go.temporal.io/api/enums/v1"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/lives/temporal"
	"github.com/ichor-project/ichor/testsuite/lives/world"
)

// ledger is what people have written and typed, and what faults have done. Of Temporal it knows only when an operation ran, and for
// which file. The methods that steps call accept nil.
type ledger struct {
	// judged counts events.
	judged int
	// files are those of the runs that people have started, and changes has the operation of each run.
	files   map[string]file
	changes map[string]*change
	// recent are the operations with a file since the cluster was last at rest, oldest first.
	recent []*change
	// pauses last from the answer until people type resume. During delays a decision may not have reached the world.
	pauses, delays []span
	// machines are by name.
	machines map[string]*history
	// survivors are protected.
	survivors []string
	// surplus is how many worker nodes a scale-down may still take, and target the size for which people have last asked.
	surplus, target int
	// losesEmptyDirs says that node groups may have a file that allows it.
	losesEmptyDirs bool
}

// span has no end while it lasts.
type span struct{ from, to time.Time }

func (s span) has(t time.Time) bool { return !t.Before(s.from) && (s.to.IsZero() || t.Before(s.to)) }

// change is an operation with a file, whose limits have the strategy of its input.
type change struct {
	span
	file      file
	approvals []approval
	// sizes has the largest of each group meanwhile.
	sizes map[string]int
	// reboots are by machine, and replaced is when the last worker node that it has replaced was deleted.
	reboots  map[string]int
	replaced time.Time
}

// approval has the step that ichor approve has named.
type approval struct {
	at   time.Time
	step string
}

// history is what is known of a machine.
type history struct {
	created time.Time
	flavor  string
	// served says that it has been ready, and ailed that it has died or had a patch that breaks it since the cluster was last healthy.
	served, ailed bool
	// named says that people have asked for its replacement, and lost that they have given it up with its cluster or its etcd.
	named, lost bool
	// scaledDown says that it counts towards a scale-down.
	scaledDown, leftEtcd bool
	// used says that a machine with this name was created.
	used bool
}

// keepLedger begins one for a cluster at rest.
func (l *life) keepLedger() {
	l.ledger = &ledger{judged: len(l.ownEvents()), files: map[string]file{}, changes: map[string]*change{}, machines: map[string]*history{}}
	l.ledger.settle(l.file, 0)
	l.updateLedger()
	for _, h := range l.ledger.machines {
		h.used = true
	}
}

func (g *ledger) of(machine string) *history {
	if g.machines[machine] == nil {
		g.machines[machine] = &history{}
	}
	return g.machines[machine]
}

func (g *ledger) paused() bool {
	return g != nil && len(g.pauses) > 0 && g.pauses[len(g.pauses)-1].to.IsZero()
}

func (g *ledger) endPause() {
	if g.paused() {
		g.pauses[len(g.pauses)-1].to = time.Now()
	}
}

func (g *ledger) ails(machine string) {
	if g != nil {
		g.of(machine).ailed = true
	}
}

// retried is how long after an outage the calls take that it has held up.
const retried = 2 * time.Minute

// delay notes that the worker or a system is away from now on.
func (g *ledger) delay(d time.Duration) {
	if g != nil {
		g.delays = append(g.delays, span{time.Now(), time.Now().Add(d + retried)})
	}
}

// settle notes that the cluster is healthy, with a file and so many worker nodes. Of earlier requests, only a scale-down may be left.
func (g *ledger) settle(f file, size int) {
	if g == nil {
		return
	}
	g.recent, g.surplus, g.losesEmptyDirs = nil, min(g.surplus, max(0, size-g.target)), !f.limits.keepsEmptyDirs
	for _, h := range g.machines {
		h.ailed = false
	}
}

// typed notes what a command allows, from the moment at which it is typed. The result notes what its answer promises.
func (l *life) typed(args []string) (answered func(answer)) {
	g, at := l.ledger, time.Now()
	if g == nil {
		return func(answer) {}
	}
	succeeded := func() {}
	var said string
	switch args[0] {
	case "apply":
		succeeded = func() { g.files[l.latest().RunID] = l.file }
	case "pause":
		succeeded = func() {
			if !g.paused() {
				g.pauses = append(g.pauses, span{from: time.Now()})
			}
		}
	case "resume":
		if args[1] == demo {
			g.endPause()
		}
	case "approve":
		l.checkDisruptions()
		c := g.changes[l.latest().RunID]
		succeeded = func() {
			if step, ok := strings.CutPrefix(strings.TrimSpace(said), demo+": approved: "); ok && c != nil {
				c.approvals = append(c.approvals, approval{at, step})
			}
		}
	case "scale":
		to, err := strconv.Atoi(args[3])
		l.must(err)
		had := len(l.names(workers))
		succeeded = func() { g.surplus, g.target = max(g.surplus, had-to), to }
	case "replace":
		l.checkDisruptions()
		g.of(args[2]).named = true
	case "unprotect":
		l.checkDisruptions()
		g.survivors = nil
	case "restore", "recover", "delete":
		l.checkDisruptions()
		protected := g.survivors
		g.giveUp(l.ownMachines(), args[0] == "delete")
		// PostgreSQL still has every object, so the worker nodes hold nothing that Kubernetes has forgotten.
		if args[0] != "delete" && l.file.datastore == cluster.DatastoreKine && !slices.Contains(args, "--snapshot") {
			g.survivors = protected
		}
	}
	return func(a answer) {
		if said = a.out; a.code == 0 {
			succeeded()
		}
	}
}

// giveUp notes a deletion of the cluster, or else a restore of its etcd, which the worker nodes survive.
func (g *ledger) giveUp(machines []world.Machine, all bool) {
	if g.survivors = nil; all {
		g.endPause()
		for _, h := range g.machines { // with the dirty machines of a pool
			h.lost = true
		}
	}
	for _, m := range machines {
		if h := g.of(m.Name); all || m.ControlPlane {
			h.lost = true
		} else if h.served {
			g.survivors = append(g.survivors, m.Name)
		}
	}
}

// updateLedger adds the machines and the operations of the moment.
func (l *life) updateLedger() {
	g := l.ledger
	for _, m := range l.ownMachines() {
		h := g.of(m.Name)
		h.flavor, h.served, h.ailed = m.Flavor, h.served || m.Ready, h.ailed || strings.Contains(m.Config, world.Broken)
	}
	var c *change
	for _, r := range l.operations() {
		known, seen := g.changes[r.RunID]
		if seen {
			c = known
		} else if c == nil {
			c = l.newChange(r)
		}
		g.changes[r.RunID] = c
		if r.Status != enumspb.WORKFLOW_EXECUTION_STATUS_CONTINUED_AS_NEW {
			if c != nil {
				c.to = r.Closed
			}
			c = nil
		}
	}
}

// newChange adds the operation that begins with a run; it is nil for one without a file.
func (l *life) newChange(r temporal.Run) *change {
	g := l.ledger
	f, byHand := g.files[r.RunID]
	if source, committed := l.origin(r); source == fleet {
		f = committed
	} else if !byHand {
		return nil
	}
	c := &change{span: span{from: r.Started}, file: f, sizes: l.sizes(), reboots: map[string]int{}}
	g.recent, g.losesEmptyDirs = append(g.recent, c), g.losesEmptyDirs || !f.limits.keepsEmptyDirs
	return c
}

// changeAt returns the last operation with a file that had begun at a time; nil if there is none.
func (g *ledger) changeAt(t time.Time) *change {
	for _, c := range slices.Backward(g.recent) {
		if !c.from.After(t) {
			return c
		}
	}
	return nil
}
