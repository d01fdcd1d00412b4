package backup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/activities/etcdact"
	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/secrets"
)

// snapshotSources are the control planes that may provide a snapshot, the best first. They are asked for the state
// of etcd when the first one is needed.
type snapshotSources struct {
	// rec and databases are for a cluster with kine, whose database is the only source.
	rec       cluster.Record
	databases *activities.DatabaseClients
	// mayLag accepts a replica as it is.
	mayLag   bool
	machines activities.Machines
	bundle   secrets.Value
	planes   []wire.UpgradeTarget
	report   func(string)
	asked    bool
	// led are those whose member has a leader, alone those whose member has none. Each is removed when it is
	// tried. why has the error of each that failed.
	led, alone []wire.UpgradeTarget
	why        []string
}

// errNoneLeft means that all control planes were tried.
var errNoneLeft = errors.New("no control plane is left")

// ensureSnapshot stores what write writes under a name, unless there is a snapshot with this name.
type ensureSnapshot func(name string, write func(io.Writer) error) error

// take stores a snapshot of the first control plane that provides one, and returns the name of its node; none if the snapshot was
// stored already. If only a member without a leader provides one, the snapshot's name gets a suffix. Errors: Unavailable when none does.
func (g *snapshotSources) take(ctx context.Context, op, name string, ensure ensureSnapshot) (node string, noLeader bool, err error) {
	if g.rec.Spec.HasDatabase() { // Talos' snapshot has no objects
		return "", false, ensure(name, func(w io.Writer) error {
			if err := g.prepare(ctx); err != nil {
				return err
			}
			return g.databases.WriteObjects(ctx, g.rec, &countingWriter{w: w, report: g.report})
		})
	}
	node, err = g.store(ctx, name, &g.led, ensure)
	if noLeader = errors.Is(err, errNoneLeft); noLeader {
		node, err = g.store(ctx, name+wire.Leaderless, &g.alone, ensure)
	}
	if errors.Is(err, errNoneLeft) {
		err = fault.New(fault.Unavailable, op, "no control plane could provide a snapshot: %s", strings.Join(g.why, "; "))
	}
	return node, noLeader, err
}

// prepare does once what may take time before a snapshot begins: it asks the control planes, or waits for the replica.
func (g *snapshotSources) prepare(ctx context.Context) (err error) {
	switch {
	case !g.rec.Spec.HasDatabase():
		g.ask(ctx)
	case !g.mayLag && !g.asked:
		err = g.databases.AwaitReplica(ctx, g.rec)
		g.asked = err == nil
	}
	return err
}

// store is take for one list of control planes. Errors: errNoneLeft.
func (g *snapshotSources) store(ctx context.Context, name string, of *[]wire.UpgradeTarget, ensure ensureSnapshot) (string, error) {
	for {
		node := ""
		err := ensure(name, func(w io.Writer) error {
			g.ask(ctx)
			if len(*of) == 0 {
				return errNoneLeft
			}
			t := (*of)[0]
			*of, node = (*of)[1:], t.Node.Name
			return g.machines.Snapshot(ctx, g.bundle, t.Node.Address, &countingWriter{w: w, report: g.report})
		})
		if err == nil || node == "" || ctx.Err() != nil || !fault.Retryable(err) {
			return node, err
		}
		g.why = append(g.why, node+": "+err.Error())
	}
}

// ask sorts the control planes by the state of their member of etcd: followers without errors, the leader,
// those with errors and learners, corrupt ones. Of those without a leader, the one with the newest data is first.
func (g *snapshotSources) ask(ctx context.Context) {
	if g.asked {
		return
	}
	g.asked = true
	healths, errs := etcdact.AskEtcd(ctx, g.machines, g.bundle, g.planes)
	rank, applied := map[string]int{}, map[string]uint64{}
	for i, t := range g.planes {
		h := healths[i]
		switch {
		case errs[i] != nil:
			g.why = append(g.why, t.Node.Name+": "+errs[i].Error())
			continue
		case !h.Running:
			g.why = append(g.why, t.Node.Name+": "+etcdact.EtcdDown)
			continue
		case h.Leader == 0:
			g.alone, applied[t.Node.Name] = append(g.alone, t), h.Applied
			continue
		case h.IsCorrupt(h.MemberID):
			rank[t.Node.Name] = 3
		case h.Learner || len(h.Errors) > 0:
			rank[t.Node.Name] = 2
		case h.Leader == h.MemberID:
			rank[t.Node.Name] = 1
		}
		g.led = append(g.led, t)
	}
	slices.SortStableFunc(g.led, func(a, b wire.UpgradeTarget) int { return cmp.Compare(rank[a.Node.Name], rank[b.Node.Name]) })
	slices.SortStableFunc(g.alone, func(a, b wire.UpgradeTarget) int { return cmp.Compare(applied[b.Node.Name], applied[a.Node.Name]) })
}

// countingWriter reports how much was written.
type countingWriter struct {
	w      io.Writer
	n      int64
	report func(string)
	last   int64
}

func (c *countingWriter) Write(p []byte) (int, error) {
	const mib = 1 << 20
	n, err := c.w.Write(p)
	if c.n += int64(n); c.n/mib != c.last {
		c.last = c.n / mib
		c.report(fmt.Sprintf("%d MiB", c.last))
	}
	return n, err
}
