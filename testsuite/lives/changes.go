package lives

import (
	"encoding/json"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"go.temporal.io/sdk/client"
	sdk "go.temporal.io/sdk/temporal"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/internal/model/plan/upgradeplan"
	"github.com/ichor-project/ichor/testsuite/devcloud/components"
	"github.com/ichor-project/ichor/testsuite/lives/world"
	"github.com/ichor-project/ichor/workflows/api"
)

// DisruptiveKinds are the events that take pods or disks from a cluster.
var DisruptiveKinds = []world.Kind{world.Cordoned, world.Evicted, world.Rebooted, world.MemberRemoved, world.Deleted}

// WantNoneOf lets an hour pass, and fails if an event of these kinds has happened since an earlier one.
func (l *Life) WantNoneOf(since int, kinds ...world.Kind) {
	l.T.Helper()
	time.Sleep(time.Hour)
	for _, e := range l.World.Events()[since:] {
		if slices.Contains(kinds, e.Kind) {
			l.T.Fatalf("against a limit: %s", e)
		}
	}
}

// ApplyDetached applies a spec without waiting for its end. It returns the number of events before it.
func (l *Life) ApplyDetached(spec string) int {
	l.T.Helper()
	since := len(l.World.Events())
	if a := l.RunWith(spec, "apply", "-f", "-", "--yes", "--detach"); a.Code != 0 {
		l.T.Fatalf("ichor apply exits with %d:\n%s%s", a.Code, a.Out, a.ErrOut)
	}
	return since
}

// EndsWithSizes waits for the end of the change, which leaves groups with so many machines.
func (l *Life) EndsWithSizes(want map[string]int) {
	l.T.Helper()
	l.Soon("the change ends", l.Idle)
	if why := l.Failure(l.Latest()); why != "" {
		l.T.Fatal(why)
	}
	for group, size := range want {
		if got := len(l.Machines(group)); got != size {
			l.T.Errorf("group %s has %d machines, want %d", group, got, size)
		}
	}
}

// WindowIn is a daily maintenance window of an hour, which opens after some time.
func WindowIn(d time.Duration) string {
	return `windows: [{start: "` + time.Now().Add(d).UTC().Format("15:04") + `", length: 1h}]`
}

// PauseInDrain pauses the change while a budget blocks a drain in a group. The drain ends, but the machine stays until the resume.
func (l *Life) PauseInDrain(group string) {
	l.T.Helper()
	l.Soon("a node is cordoned", func() bool {
		return slices.ContainsFunc(l.Machines(group), func(m world.Machine) bool { return m.Cordoned })
	})
	since := len(l.World.Events())
	l.Ichor("pause", Demo)
	l.World.Heal()
	l.WantNoneOf(since, world.MemberRemoved, world.Deleted)
	l.Ichor("resume", Demo)
}

// ByHand tells a fixed story about a cluster that people have created from a file.
func ByHand(t *testing.T, f File, story func(*Life)) {
	synctest.Test(t, func(t *testing.T) {
		l := NewLife(t, nil)
		defer l.LogStory()
		l.Deliver(f)
		l.Await("the cluster is ready", func() bool { return l.Steady })
		story(l)
	})
}

// Soon waits for a moment that may last only an instant.
func (l *Life) Soon(what string, now func() bool) {
	l.T.Helper()
	for end := time.Now().Add(time.Hour); !now(); time.Sleep(100 * time.Millisecond) {
		if time.Now().After(end) {
			l.T.Fatal("not after an hour: " + what)
		}
	}
}

// RemoveUntilDrain applies a file without the group batch, and returns when a budget blocks the drain.
func (l *Life) RemoveUntilDrain() {
	f := l.File
	f.Batch = false
	l.World.Set(world.BudgetBlocks, true)
	l.Deliver(f)
	l.Await("the node is cordoned", func() bool { return l.Machines(Batch)[0].Cordoned })
	l.Pass(time.Minute)
}

func (l *Life) IsPaused(group string) bool {
	return strings.Contains(l.Run("group", Demo+"/"+group, "-o", "json").Out, `"paused"`)
}

// AfterCreation is ByHand in a subtest.
func AfterCreation(t *testing.T, name string, f File, story func(*Life)) {
	t.Run(name, func(t *testing.T) { ByHand(t, f, story) })
}

// ApplyNow applies a file. That has to end with exit code 0, and with a healthy cluster that is as the file says.
func (l *Life) ApplyNow(f File) {
	l.T.Helper()
	l.Disturb()
	l.File = f
	l.Consent(f)
	l.Ichor("apply", "-f", "-", "--yes")
	if how := l.Unhealthy(); how != "" {
		l.T.Fatal("the file is said to be applied, but " + how)
	}
}

// Deliver plans a file, and commits or applies it. It returns when its run may have begun.
func (l *Life) Deliver(f File) {
	if !l.Followed && l.Busy() && !l.supersedes {
		l.Cancel()
	}
	l.File, l.Poisoned = f, l.Poisoned || f.Breaks != ""
	planned := l.scene()
	l.Forecast, l.Steady = l.Plan(), false
	if l.Followed {
		l.Commit(l.World.Repository(Fleet).Commit)
		before := l.Latest().RunID
		l.Within(ReadEvery, func() bool { return l.Latest().RunID != before })
		return
	}
	l.Consent(f)
	if l.strategy != nil {
		l.applyThroughTemporal()
		return
	}
	l.applyByHand(planned)
}

// Consent notes that people agree to the deletions of a file.
func (l *Life) Consent(f File) {
	l.approved[f] = true
	for g := range l.Floor {
		l.Floor[g] = min(l.Floor[g], f.most(g))
	}
}

func (l *Life) Cancel() {
	l.Say("The operation is cancelled.")
	l.end(func() bool { return l.Try("cancel", Demo, "--detach") })
}

func (l *Life) Terminate() {
	l.Say("The operation is terminated in the Temporal UI.")
	l.end(func() bool {
		return l.Client.TerminateWorkflow(l.T.Context(), cluster.LifecycleID(Demo), "", "by a person") == nil
	})
}

// end ends the running operation, which takes a bounded time. Only a second control plane waits for the third.
func (l *Life) end(how func() bool) {
	l.Disturb()
	run := l.Latest()
	if !how() {
		return
	}
	if source, f := l.origin(run); source == Fleet && f == l.File {
		l.Stopped = &f
	}
	if l.faults[world.NoCapacity] && len(l.Machines(Planes)) == 2 {
		l.Heal()
		l.Try("resume", Demo)
	}
	l.Await("the operation ends", func() bool { return l.Idle() || l.Latest().RunID != run.RunID })
}

// UpgradeUntil delivers a file, and returns when a component that exits has blocked its run.
func (l *Life) UpgradeUntil(f File, exit components.Exit) {
	l.T.Helper()
	l.Say("A component exits with its new version: %+v.", exit)
	l.World.SetExits(exit)
	l.Deliver(f)
	l.Disturb()
	l.Poisoned = true
	l.AwaitWayOut()
}

func (l *Life) AwaitWayOut() {
	l.T.Helper()
	l.Await("the run names the way out", func() bool { return strings.Contains(l.Progress().Blocked, string(plan.CorrectTheSpec())) })
}

// AdvisedRollback returns the arguments of the rollback that a command names beside a corrected spec; nil if there is none.
func (l *Life) AdvisedRollback(command ...string) []string {
	l.T.Helper()
	a := l.Run(command...)
	shown := strings.Join(strings.Fields(a.Out+a.ErrOut), " ")
	if !strings.Contains(shown, string(plan.CorrectTheSpec())) {
		l.T.Fatalf("ichor %s names no way out:\n%s%s", command[0], a.Out, a.ErrOut)
	}
	if found := rollbackCommand.FindStringSubmatch(shown); found != nil {
		return strings.Fields(found[1])
	}
	return nil
}

var rollbackCommand = regexp.MustCompile(`ichor (rollback demo [a-z0-9-]+( --other-slot v[0-9.]+)?( --single-control-plane)?)`)

// WantNoExit requires that all components run, and that those with an election have a leader.
func (l *Life) WantNoExit() {
	l.T.Helper()
	for _, m := range l.OwnMachines() {
		if m.Exited != "" {
			l.T.Fatalf("on %s these have exited: %s", m.Name, m.Exited)
		}
	}
	for _, component := range []string{upgradeplan.ComponentControllerManager, upgradeplan.ComponentScheduler} {
		if !l.Within(time.Minute, func() bool { return l.World.Leader(Demo, component) != "" }) {
			l.T.Fatalf("%s has no leader", component)
		}
	}
}

// StartByHand starts an operation as a client of Temporal does.
func (l *Life) StartByHand(kind, input string, attributes ...sdk.SearchAttributeUpdate) {
	l.T.Helper()
	l.Say("%s is started with %.200s.", kind, input)
	_, err := l.Client.ExecuteWorkflow(l.T.Context(), client.StartWorkflowOptions{
		ID: cluster.LifecycleID(Demo), TaskQueue: api.TaskQueue, TypedSearchAttributes: sdk.NewSearchAttributes(attributes...),
	}, kind, json.RawMessage(input))
	l.Must(err)
}

// UpgradeStatus asks the running upgrade, of whichever type, how far it is.
func (l *Life) UpgradeStatus() (s api.UpgradeStatus) {
	if v, err := l.Client.QueryWorkflow(l.T.Context(), cluster.LifecycleID(Demo), "", api.QueryUpgrade); err == nil {
		l.Must(v.Get(&s))
	}
	return s
}

// WantUntouched wants that no node was changed since there were so many events.
func (l *Life) WantUntouched(since int) {
	l.T.Helper()
	for _, e := range l.World.Events()[since:] {
		if slices.Contains([]world.Kind{world.Cordoned, world.Rebooted, world.Applied, world.Staged, world.Installed, world.Deleted}, e.Kind) {
			l.T.Fatalf("against a limit: %s", e)
		}
	}
}

// Answers runs a command with a file, and wants an exit code and a text.
func (l *Life) Answers(f File, code int, text string, args ...string) Answer {
	l.T.Helper()
	a := l.RunWith(f.String(), append(args, "-f", "-")...)
	if a.Code != code || !strings.Contains(a.Out+a.ErrOut, text) {
		l.T.Fatalf("ichor %v exits with %d; want %d and %q:\n%s%s", args, a.Code, code, text, a.Out, a.ErrOut)
	}
	return a
}

// LeavesAlone wants that the newest operation still runs after some commands.
func (l *Life) LeavesAlone(commands func()) {
	l.T.Helper()
	run := l.Latest().RunID
	commands()
	if l.Pass(time.Minute); l.Idle() || l.Latest().RunID != run {
		l.T.Fatal("the operation has ended")
	}
}

// UpgradeTo is an upgrade after which nodes have one extension, so that each needs another image.
func UpgradeTo(extension string) api.UpgradeInput {
	in := api.UpgradeInput{Strategy: upgradeplan.UpgradeStrategy{SingleControlPlane: true}}
	in.Extensions = []string{"siderolabs/" + extension}
	return in
}
