package upgrades

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/advice"
	"github.com/ichor-project/ichor/testsuite/lives"
	"github.com/ichor-project/ichor/testsuite/lives/world"
	"github.com/ichor-project/ichor/workflows/api"
)

// causes returns what the running operation knows of its slow activities.
func causes(l *lives.Life) []api.Wait {
	l.T.Helper()
	v, err := l.Client.QueryWorkflow(l.T.Context(), cluster.LifecycleID(lives.Demo), "", api.QueryProgress)
	l.Must(err)
	var p api.Progress
	l.Must(v.Get(&p))
	return p.Waits
}

// watching starts ichor watch. The result waits for its end, and returns what it has printed.
func watching(l *lives.Life, args ...string) func() string {
	watched := make(chan lives.Answer, 1)
	go func() { watched <- l.RunWith("", append([]string{"watch"}, args...)...) }()
	return func() string {
		a := <-watched
		return a.Out + a.ErrOut
	}
}

const blockedByBudget = "budget web blocks 1 pod"

func TestCauseOfAnUpgradeReachesPeople(t *testing.T) {
	lives.ByHand(t, lives.File{Planes: 1, Max: 3}, func(l *lives.Life) {
		told, relax, upgrade := l.Notify(), string(remedy.RelaxBudget("default", "web")), cluster.LifecycleID(lives.Demo)
		lives.Lasting(world.BudgetBlocks)(l)
		l.Ichor("upgrade", lives.Demo, "--talos", "v1.13.9", "--single-control-plane", "--yes", "--detach")
		l.Await("the upgrade knows a cause", func() bool { return len(causes(l)) > 0 })
		cause := causes(l)[0]
		node, since := strings.TrimPrefix(cause.What, "drain "), "**Waiting since "+cause.Since.UTC().Format(time.DateTime)
		if waited := time.Since(cause.Since); waited > time.Minute {
			t.Errorf("the cause is known after %s", waited)
		}
		l.WantFirstLine(upgrade, since, "drain "+node, blockedByBudget, relax)
		l.WantFirstLine(cluster.NodeWorkID(lives.Demo, node), since, blockedByBudget, relax)
		if page := l.Page(upgrade); strings.Count(page, blockedByBudget) != 2 || strings.Contains(page, "| ready") {
			t.Errorf("the node's row does not have the cause, or nodes are shown as ready:\n%s", page)
		}
		l.WantTexts("status", l.Run("status", lives.Demo).Out, blockedByBudget, relax)

		l.Worker.Kill()
		l.StartWorker()
		l.WantFirstLine(upgrade, since, blockedByBudget)
		told(8*time.Minute, "ClusterChanges begun", "OperationBlocked begun")
		told(5*time.Minute, "OperationBlocked begun") // the wait is not resolved by the block
		l.WantFirstLine(upgrade, "**Blocked since ", blockedByBudget, relax)

		advice.Follow(l.T, inTheUI(l, cluster.NodeWorkID(lives.Demo, node)), "**Blocked since ", remedy.SendSignal(api.SignalResume))
		watched := watching(l, lives.Demo)
		time.Sleep(time.Minute)
		l.Heal()
		l.Await("the cause is gone", func() bool { return len(causes(l)) == 0 })
		l.WantFirstLine(upgrade, "**Waiting since ", "talos on "+node)
		l.Ichor("cancel", lives.Demo)
		l.WantTexts("watch", watched(), "waiting: drain "+node+": "+blockedByBudget, relax)
	})
}

func TestCauseOfAGroupReachesPeople(t *testing.T) {
	lives.ByHand(t, lives.File{Planes: 1, Max: 3}, func(l *lives.Life) {
		told, relax, group := l.Notify(), string(remedy.RelaxBudget("default", "web")), cluster.GroupID(lives.Demo, lives.Workers)
		l.Ichor("scale", lives.Demo+"/"+lives.Workers, "--to", "3", "--wait")
		l.WantFirstLine(group, "**Idle since ")
		lives.Lasting(world.BudgetBlocks)(l)
		l.Ichor("scale", lives.Demo+"/"+lives.Workers, "--to", "2")
		l.Pass(time.Minute)
		l.WantFirstLine(group, "**Waiting since ", blockedByBudget, relax)
		l.WantTexts("ichor group", l.Run("group", lives.Demo+"/"+lives.Workers).Out, blockedByBudget, relax)
		told(45*time.Minute, "NodeGroupBlocked begun") // once, although the drain begins again and again
		watched := watching(l, lives.Demo+"/"+lives.Workers)
		time.Sleep(time.Minute)
		l.Heal()
		l.WantTexts("watch", watched(), blockedByBudget, relax)
		told(5*time.Minute, "NodeGroupBlocked over")
		l.WantFirstLine(group, "**Idle since ")
	})
}

func TestCauseOfAGroupReachesTheChange(t *testing.T) {
	lives.ByHand(t, lives.File{Planes: 1, Max: 3}, func(l *lives.Life) {
		l.Ichor("scale", lives.Demo+"/"+lives.Workers, "--to", "3", "--wait")
		lives.Lasting(world.BudgetBlocks)(l)
		l.Hasty = true
		l.Deliver(lives.File{Planes: 1, Max: 2})
		l.Pass(time.Minute)
		l.WantFirstLine(cluster.LifecycleID(lives.Demo), "**Waiting since ", blockedByBudget)
		l.Heal()
		l.Succeeds()
	})
}

func TestFailedAttemptsReachPlan(t *testing.T) {
	lives.ByHand(t, lives.File{Planes: 1, Max: 3}, func(l *lives.Life) {
		l.World.Set(world.CloudAway, true)
		planned := make(chan lives.Answer, 1)
		go func() { planned <- l.Run("plan", "-f", "-") }()
		time.Sleep(time.Minute)
		l.World.Heal()
		a := <-planned
		l.WantTexts("plan", a.Out+a.ErrOut, "waiting: ")
	})
}

// The autoscaler asks for two machines, of which the group may have one.
func TestRequestBeyondMaxIsShown(t *testing.T) {
	lives.ByHand(t, lives.File{Planes: 1, Max: 3}, func(l *lives.Life) {
		l.Must(l.Client.SignalWorkflow(l.T.Context(), cluster.GroupID(lives.Demo, lives.Workers), "", api.SignalIncreaseSize,
			api.ScaleRequest{RequestID: "two", Origin: api.OriginAutoscaler, Delta: 2}))
		time.Sleep(10 * time.Second)
		coming := slices.IndexFunc(l.StatusOfGroup(lives.Workers).Members, func(m api.GroupMember) bool { return !m.Ready() && m.Failure == nil })
		due := l.StatusOfGroup(lives.Workers).Members[coming].Deadline
		if !due.After(time.Now()) {
			l.T.Fatalf("the new machine has the deadline %s", due)
		}
		l.WantTexts("status", l.Run("status", lives.Demo).Out, "[deadline "+due.Local().Format(time.TimeOnly)+"]")

		p := l.Person("status", lives.Demo)
		types := p.Types
		p.Waits = func(what string, done func() bool) {
			if time.Sleep(5 * time.Minute); !done() { // the invariants do not know the request
				l.T.Fatalf("not so: %s\n%s", what, p.Sees())
			}
		}
		p.Types = func([]string) string {
			l.File.Max++
			return types(append(advice.Words(remedy.ApplyEdited(remedy.File)), "--yes"))
		}
		advice.Follow(l.T, p, "raise its max", remedy.RaiseMax("the cluster's file, then: "+remedy.ApplyEdited(remedy.File)))
		if got := l.Names(lives.Workers); len(got) != 4 {
			l.T.Fatalf("the group has the machines %v", got)
		}
	})
}
