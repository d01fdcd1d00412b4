package lives

import (
	"slices"
	"strings"
	"testing"
	"time"

	sdkpb "go.temporal.io/api/sdk/v1"

	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/advice"
	"github.com/ichor-project/ichor/testsuite/lives/world"
	"github.com/ichor-project/ichor/workflows/api"
)

// page returns the details of a run, as the Temporal UI asks for them.
func (l *life) page(id string) string {
	l.t.Helper()
	v, err := l.client.QueryWorkflow(l.t.Context(), id, "", "__temporal_workflow_metadata")
	l.must(err)
	var metadata sdkpb.WorkflowMetadata
	l.must(v.Get(&metadata))
	return metadata.GetCurrentDetails()
}

// causes returns what the running operation knows of its slow activities.
func (l *life) causes() []api.Wait {
	l.t.Helper()
	v, err := l.client.QueryWorkflow(l.t.Context(), cluster.LifecycleID(demo), "", api.QueryProgress)
	l.must(err)
	var p api.Progress
	l.must(v.Get(&p))
	return p.Waits
}

// wantTexts requires that a text has all of some parts.
func (l *life) wantTexts(what, text string, parts ...string) {
	l.t.Helper()
	for _, part := range parts {
		if !strings.Contains(text, part) {
			l.t.Fatalf("%s lacks %q:\n%s", what, part, text)
		}
	}
}

func (l *life) wantFirstLine(id string, parts ...string) {
	l.t.Helper()
	first, _, _ := strings.Cut(l.page(id), "\n")
	l.wantTexts("the first line of "+id, first, parts...)
}

// watching starts ichor watch. The result waits for its end, and returns what it has printed.
func (l *life) watching(args ...string) func() string {
	watched := make(chan answer, 1)
	go func() { watched <- l.runWith("", append([]string{"watch"}, args...)...) }()
	return func() string {
		a := <-watched
		return a.out + a.errOut
	}
}

const blockedByBudget = "budget web blocks 1 pod"

func TestCauseOfAnUpgradeReachesPeople(t *testing.T) {
	byHand(t, file{planes: 1, max: 3}, func(l *life) {
		told, relax, upgrade := l.notify(), string(remedy.RelaxBudget("default", "web")), cluster.LifecycleID(demo)
		lasting(world.BudgetBlocks)(l)
		l.ichor("upgrade", demo, "--talos", "v1.13.9", "--single-control-plane", "--yes", "--detach")
		l.await("the upgrade knows a cause", func() bool { return len(l.causes()) > 0 })
		cause := l.causes()[0]
		node, since := strings.TrimPrefix(cause.What, "drain "), "**Waiting since "+cause.Since.UTC().Format(time.DateTime)
		if waited := time.Since(cause.Since); waited > time.Minute {
			t.Errorf("the cause is known after %s", waited)
		}
		l.wantFirstLine(upgrade, since, "drain "+node, blockedByBudget, relax)
		l.wantFirstLine(cluster.NodeWorkID(demo, node), since, blockedByBudget, relax)
		if page := l.page(upgrade); strings.Count(page, blockedByBudget) != 2 || strings.Contains(page, "| ready") {
			t.Errorf("the node's row does not have the cause, or nodes are shown as ready:\n%s", page)
		}
		l.wantTexts("status", l.run("status", demo).out, blockedByBudget, relax)

		l.worker.Kill()
		l.startWorker()
		l.wantFirstLine(upgrade, since, blockedByBudget)
		told(8*time.Minute, "ClusterChanges begun", "OperationBlocked begun")
		told(5*time.Minute, "OperationBlocked begun") // the wait is not resolved by the block
		l.wantFirstLine(upgrade, "**Blocked since ", blockedByBudget, relax)

		advice.Follow(l.t, l.inTheUI(cluster.NodeWorkID(demo, node)), "**Blocked since ", remedy.SendSignal(api.SignalResume))
		watched := l.watching(demo)
		time.Sleep(time.Minute)
		l.heal()
		l.await("the cause is gone", func() bool { return len(l.causes()) == 0 })
		l.wantFirstLine(upgrade, "**Waiting since ", "talos on "+node)
		l.ichor("cancel", demo)
		l.wantTexts("watch", watched(), "waiting: drain "+node+": "+blockedByBudget, relax)
	})
}

func TestCauseOfAGroupReachesPeople(t *testing.T) {
	byHand(t, file{planes: 1, max: 3}, func(l *life) {
		told, relax, group := l.notify(), string(remedy.RelaxBudget("default", "web")), cluster.GroupID(demo, workers)
		l.ichor("scale", demo+"/"+workers, "--to", "3", "--wait")
		l.wantFirstLine(group, "**Idle since ")
		lasting(world.BudgetBlocks)(l)
		l.ichor("scale", demo+"/"+workers, "--to", "2")
		l.pass(time.Minute)
		l.wantFirstLine(group, "**Waiting since ", blockedByBudget, relax)
		l.wantTexts("ichor group", l.run("group", demo+"/"+workers).out, blockedByBudget, relax)
		told(45*time.Minute, "NodeGroupBlocked begun") // once, although the drain begins again and again
		watched := l.watching(demo + "/" + workers)
		time.Sleep(time.Minute)
		l.heal()
		l.wantTexts("watch", watched(), blockedByBudget, relax)
		told(5*time.Minute, "NodeGroupBlocked over")
		l.wantFirstLine(group, "**Idle since ")
	})
}

func TestCauseOfAGroupReachesTheChange(t *testing.T) {
	byHand(t, file{planes: 1, max: 3}, func(l *life) {
		l.ichor("scale", demo+"/"+workers, "--to", "3", "--wait")
		lasting(world.BudgetBlocks)(l)
		l.hasty = true
		l.deliver(file{planes: 1, max: 2})
		l.pass(time.Minute)
		l.wantFirstLine(cluster.LifecycleID(demo), "**Waiting since ", blockedByBudget)
		l.heal()
		l.succeeds()
	})
}

func TestFailedAttemptsReachPlan(t *testing.T) {
	byHand(t, file{planes: 1, max: 3}, func(l *life) {
		l.world.Set(world.CloudAway, true)
		planned := make(chan answer, 1)
		go func() { planned <- l.run("plan", "-f", "-") }()
		time.Sleep(time.Minute)
		l.world.Heal()
		a := <-planned
		l.wantTexts("plan", a.out+a.errOut, "waiting: ")
	})
}

// The autoscaler asks for two machines, of which the group may have one.
func TestRequestBeyondMaxIsShown(t *testing.T) {
	byHand(t, file{planes: 1, max: 3}, func(l *life) {
		l.must(l.client.SignalWorkflow(l.t.Context(), cluster.GroupID(demo, workers), "", api.SignalIncreaseSize,
			api.ScaleRequest{RequestID: "two", Origin: api.OriginAutoscaler, Delta: 2}))
		time.Sleep(10 * time.Second)
		coming := slices.IndexFunc(l.statusOfGroup(workers).Members, func(m api.GroupMember) bool { return !m.Ready() && m.Failure == nil })
		due := l.statusOfGroup(workers).Members[coming].Deadline
		if !due.After(time.Now()) {
			l.t.Fatalf("the new machine has the deadline %s", due)
		}
		l.wantTexts("status", l.run("status", demo).out, "[deadline "+due.Local().Format(time.TimeOnly)+"]")

		p := l.person("status", demo)
		types := p.Types
		p.Waits = func(what string, done func() bool) {
			if time.Sleep(5 * time.Minute); !done() { // the invariants do not know the request
				l.t.Fatalf("not so: %s\n%s", what, p.Sees())
			}
		}
		p.Types = func([]string) string {
			l.file.max++
			return types(append(advice.Words(remedy.ApplyEdited(remedy.File)), "--yes"))
		}
		advice.Follow(l.t, p, "raise its max", remedy.RaiseMax("the cluster's file, then: "+remedy.ApplyEdited(remedy.File)))
		if got := l.names(workers); len(got) != 4 {
			l.t.Fatalf("the group has the machines %v", got)
		}
	})
}
