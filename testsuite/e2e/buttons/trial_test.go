//go:build systems

package buttons

import (
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"testing"

	enumspb "go.temporal.io/api/enums/v1"
	"go.temporal.io/sdk/temporal"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/e2e"
	"github.com/ichor-project/ichor/testsuite/stack"
	"github.com/ichor-project/ichor/workflows/api"
)

// TestButtons runs the cases, and with ICHOR_TEST_BUTTONS=all the table. The rows of a system share a cluster, and each can run
// alone: -run TestButtons/nodes/RollingUpgrade.
func TestButtons(t *testing.T) {
	systems := map[string]func(*world){"cases": (*world).cases}
	if os.Getenv("ICHOR_TEST_BUTTONS") == "all" {
		for system, rows := range table {
			systems[system] = func(w *world) {
				for _, r := range rows {
					w.step(r.kind+r.variant, (&trial{world: w, row: r}).all)
				}
				if w.record().Phase.Managed() {
					w.gone()
				}
			}
		}
	}
	for _, system := range slices.Sorted(maps.Keys(systems)) {
		t.Run(system, func(t *testing.T) {
			t.Parallel()
			systems[system](newWorld(t))
		})
	}
}

// trial is the test of one row.
type trial struct {
	*world
	row
	// op is the operation, begun says that it is not finished yet, and before are the machines from before it.
	op     operation
	begun  bool
	before []stack.Life
	// next is the advice that continues the operation.
	next []string
	// ended is a run that has come to its end by itself.
	ended run
}

func (x *trial) all() {
	if x.prepare != nil {
		for _, b := range []button{cancel, terminate, resetFirst, resetLater, erase} {
			x.step("running/"+b.name, func() { x.running(b.running, false) })
		}
		// Temporal refuses both, so the run goes on to its end.
		x.step("running/start", func() {
			x.running(func(x *trial, r run) {
				x.step(startLike.name, func() { startLike.running(x, r) })
				x.step(startAstray.name, func() { startAstray.running(x, r) })
			}, true)
		})
	}
	if x.begun { // only some cells were selected
		x.running(nothing, true)
	}
	for _, b := range []button{cancel, terminate, resetFirst, resetLater, startLike, startAstray, erase} {
		x.step("ended/"+b.name, func() { x.afterEnd(b) })
	}
}

// hold starts or continues the operation, and returns the run of the row's type when it is in the middle.
func (x *trial) hold() run {
	x.T.Helper()
	if !x.begun {
		x.op = x.prepare(x.world)
		x.begun, x.before, x.next = true, x.lives(), nil
	}
	x.gate.shut(x.id, x.activity)
	var c *command
	if x.next != nil {
		c = x.begin(x.next...)
	} else {
		c = x.start()
	}
	x.until("a run is held at "+x.activity, func() bool {
		if c != nil && c.ended() && c.result.Code != 0 {
			x.T.Fatalf("%v: %s", c.args, c.result)
		}
		return x.gate.holds() != ""
	})
	r := x.latest(x.gate.holds())
	if x.parent {
		r = x.latest(lifecycleID)
	}
	if info := x.describe(r.id, r.runID); info.GetType().GetName() != x.kind || !api.Running(info.GetStatus()) {
		x.T.Fatalf("want a running %s, got %v", x.kind, info)
	}
	return r
}

// start starts the operation, and returns its command if it has one.
func (x *trial) start() *command {
	if x.op.command == nil {
		x.op.start()
		return nil
	}
	return x.begin(x.op.command...)
}

// running presses a button in the middle of a run. goesOn says that it does not disturb the run.
func (x *trial) running(press func(*trial, run), goesOn bool) {
	defer x.gate.open()
	r := x.hold()
	press(x, r)
	x.gate.open()
	if x.kind != api.TypeScaleNodeGroup {
		x.awaitEnd(r)
	}
	if goesOn && x.kind != api.TypeScaleNodeGroup {
		if x.ended = r; x.describe(r.id, r.runID).GetStatus() != enumspb.WORKFLOW_EXECUTION_STATUS_COMPLETED {
			x.T.Fatalf("the run has not completed: %v", x.RunError(r.id, r.runID))
		}
	}
	x.settle()
	if x.op.undoes && x.record().Phase == cluster.PhaseDeleted {
		x.wantWell()
		x.before = x.lives()
	}
	if !x.apiDown || x.op.finished() {
		x.eventually("the groups are steady", x.steady)
	}
	x.wantMachines(x.before, x.op.born, x.op.mayGo)
	finished := x.op.finished == nil || x.op.finished()
	all := x.wantTrue(finished, x.apiDown)
	if x.long && !finished {
		if x.next = x.advice(all, x.op.command); x.next == nil {
			x.T.Fatalf("the operation is not finished, and ichor status advises no command: %v", all)
		}
		return
	}
	x.correct(all, x.op.command)
	if x.op.finished != nil && !x.op.finished() {
		x.T.Fatal("ichor status shows no problem, but the operation is not finished")
	}
	x.wantWell()
	x.wantMachines(x.before, x.op.born, x.op.mayGo)
	x.begun = false
}

// afterEnd presses a button on a run that has ended. No machine may come or go.
func (x *trial) afterEnd(b button) {
	switch {
	case x.end != nil:
		x.ended = x.end(x.world)
	case x.ended == run{}:
		x.running(nothing, true)
	}
	before, boots, rec := x.lives(), x.AllBoots(name), x.record()
	b.ended(x, x.ended)
	x.settle()
	x.eventually("the groups are steady", x.steady)
	var mayGo []string
	switch now := x.record(); {
	case b.name == startLike.name && !x.refusedAgain: // it is a new request
	case b.name == startAstray.name && x.kind == api.TypeHoldImage:
		if mayGo = slices.Collect(maps.Keys(boots)); now.Phase != cluster.PhaseDeleted {
			x.T.Errorf("the deletion has not continued: the cluster is %s", now.Phase)
		}
	case now.Ref != rec.Ref || now.Phase != rec.Phase || now.SpecDigest != rec.SpecDigest || now.Pinned.Bundle != rec.Pinned.Bundle:
		x.T.Errorf("the record has changed from %+v to %+v", rec, now)
	default:
		x.WantBoots(name, boots, 0)
	}
	if all := x.wantTrue(true, false); x.needless && b.name == startLike.name {
		x.wantRefusal(all)
	} else {
		x.correct(all, x.op.command)
	}
	x.wantWell()
	x.wantMachines(before, 0, mayGo)
}

// wantRefusal requires that the only problem is that of a request which was refused, and that the advised command is refused, too.
func (x *trial) wantRefusal(all []trouble) {
	x.T.Helper()
	if len(all) != 1 || !strings.Contains(all[0].What, x.kind) {
		x.T.Fatalf("want the failure of %s, got %v", x.kind, all)
	}
	args := x.advice(all, x.op.command)
	if slices.Contains(args, remedy.Node) { // it is for broken nodes, and there is none
		args = x.op.command
	}
	c := x.begin(args...)
	x.settle()
	x.CheckResult(*c.result, e2e.Conflict, nil, "the advice")
}

// settle waits until no operation works on the cluster any more, or it waits for a person. Commands that followed it must end.
func (w *world) settle() {
	w.T.Helper()
	w.eventually("the operation has ended or is blocked", func() error {
		ids := []string{lifecycleID}
		for node := range w.MachinesOf(name) {
			ids = append(ids, cluster.NodeWorkID(name, node))
		}
		for _, id := range ids {
			info := w.describe(id, "")
			if !api.Running(info.GetStatus()) || info.GetTaskQueue() == wrongQueue {
				continue
			}
			if kind := info.GetType().GetName(); kind == api.TypeRollingUpgrade && w.UpgradeStatus(name).Blocked != "" {
				return nil
			}
			return errors.New(id + " runs")
		}
		if w.commands = slices.DeleteFunc(w.commands, (*command).ended); len(w.commands) > 0 {
			return fmt.Errorf("%v still waits", w.commands[0].args)
		}
		return nil
	})
}

func (w *world) awaitEnd(r run) {
	w.T.Helper()
	w.until(r.id+" has ended", func() bool { return !w.runs(r.id, r.runID) })
}

// wantFailure requires that a run fails, and returns the kind.
func (w *world) wantFailure(r run) fault.Kind {
	w.T.Helper()
	w.awaitEnd(r)
	err := w.RunError(r.id, r.runID)
	failure, ok := errors.AsType[*temporal.ApplicationError](err)
	if !ok {
		w.T.Errorf("want a failure of %s, got %v", r.id, err)
		return ""
	}
	w.T.Log(failure.Message())
	return fault.Kind(failure.Type())
}
