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
	files   map[string]File
	changes map[string]*change
	// recent are the operations with a file since the cluster was last at rest, oldest first.
	recent []*change
	// pauses last from the answer until people type resume. During delays a decision may not have reached the world.
	pauses, delays []Span
	// machines are by name.
	machines map[string]*history
	// survivors are protected.
	survivors []string
	// surplus is how many worker nodes a scale-down may still take, and target the size for which people have last asked.
	surplus, target int
	// losesEmptyDirs says that node groups may have a file that allows it.
	losesEmptyDirs bool
}

// Span has no end while it lasts.
type Span struct{ From, To time.Time }

func (s Span) Has(t time.Time) bool { return !t.Before(s.From) && (s.To.IsZero() || t.Before(s.To)) }

// change is an operation with a file, whose limits have the strategy of its input.
type change struct {
	Span
	file      File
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

func (g *ledger) of(machine string) *history {
	if g.machines[machine] == nil {
		g.machines[machine] = &history{}
	}
	return g.machines[machine]
}

func (g *ledger) paused() bool {
	return g != nil && len(g.pauses) > 0 && g.pauses[len(g.pauses)-1].To.IsZero()
}

func (g *ledger) endPause() {
	if g.paused() {
		g.pauses[len(g.pauses)-1].To = time.Now()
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
		g.delays = append(g.delays, Span{time.Now(), time.Now().Add(d + retried)})
	}
}

// settle notes that the cluster is healthy, with a file and so many worker nodes. Of earlier requests, only a scale-down may be left.
func (g *ledger) settle(f File, size int) {
	if g == nil {
		return
	}
	g.recent, g.surplus, g.losesEmptyDirs = nil, min(g.surplus, max(0, size-g.target)), !f.Limits.keepsEmptyDirs
	for _, h := range g.machines {
		h.ailed = false
	}
}

// typed notes what a command allows, from the moment at which it is typed. The result notes what its answer promises.
func (l *Life) typed(args []string) (answered func(Answer)) {
	g, at := l.ledger, time.Now()
	if g == nil {
		return func(Answer) {}
	}
	succeeded := func() {}
	var said string
	switch args[0] {
	case "apply":
		succeeded = func() { g.files[l.Latest().RunID] = l.File }
	case "upgrade": // it continues the last change
		if c := g.changeAt(at); c != nil {
			succeeded = func() { g.files[l.Latest().RunID] = c.file }
		}
	case "pause":
		succeeded = func() {
			if !g.paused() {
				g.pauses = append(g.pauses, Span{From: time.Now()})
			}
		}
	case "resume":
		if args[1] == Demo {
			g.endPause()
		}
	case "approve":
		l.checkDisruptions()
		c := g.changes[l.Latest().RunID]
		succeeded = func() {
			if step, ok := strings.CutPrefix(strings.TrimSpace(said), Demo+": approved: "); ok && c != nil {
				c.approvals = append(c.approvals, approval{at, step})
			}
		}
	case "scale":
		to, err := strconv.Atoi(args[3])
		l.Must(err)
		had := len(l.Names(Workers))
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
		g.giveUp(l.OwnMachines(), args[0] == "delete")
		// PostgreSQL still has every object, so the worker nodes hold nothing that Kubernetes has forgotten.
		if args[0] != "delete" && l.File.datastore == cluster.DatastoreKine && !slices.Contains(args, "--snapshot") {
			g.survivors = protected
		}
	}
	return func(a Answer) {
		if said = a.Out; a.Code == 0 {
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
func (l *Life) updateLedger() {
	g := l.ledger
	for _, m := range l.OwnMachines() {
		h := g.of(m.Name)
		h.flavor, h.served, h.ailed = m.Flavor, h.served || m.Ready, h.ailed || strings.Contains(m.Config, world.Broken)
	}
	var c *change
	for _, r := range l.Operations() {
		known, seen := g.changes[r.RunID]
		if seen {
			c = known
		} else if c == nil {
			c = l.newChange(r)
		}
		g.changes[r.RunID] = c
		if r.Status != enumspb.WORKFLOW_EXECUTION_STATUS_CONTINUED_AS_NEW {
			if c != nil {
				c.To = r.Closed
			}
			c = nil
		}
	}
}

// newChange adds the operation that begins with a run; it is nil for one without a file.
func (l *Life) newChange(r temporal.Run) *change {
	g := l.ledger
	f, byHand := g.files[r.RunID]
	if source, committed := l.origin(r); source == Fleet {
		f = committed
	} else if !byHand {
		return nil
	}
	c := &change{Span: Span{From: r.Started}, file: f, sizes: l.Sizes(), reboots: map[string]int{}}
	g.recent, g.losesEmptyDirs = append(g.recent, c), g.losesEmptyDirs || !f.Limits.keepsEmptyDirs
	return c
}

// changeAt returns the last operation with a file that had begun at a time; nil if there is none.
func (g *ledger) changeAt(t time.Time) *change {
	for _, c := range slices.Backward(g.recent) {
		if !c.From.After(t) {
			return c
		}
	}
	return nil
}
