package pools

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"go.temporal.io/sdk/activity"
	"go.temporal.io/sdk/interceptor"

	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/advice"
	"github.com/ichor-project/ichor/testsuite/lives"
	"github.com/ichor-project/ichor/testsuite/lives/world"
	"github.com/ichor-project/ichor/workflows/api"
)

// limitedEphemeral is a setting that only a new machine gets.
const limitedEphemeral = ", patches: [{inline: '{apiVersion: v1alpha1, kind: VolumeConfig, name: EPHEMERAL, provisioning: {maxSize: 30GB}}'}]"

// twoWorkers tells a story about node2 and node3, on a pool without a spare.
func twoWorkers(t *testing.T, more string, story func(*lives.Pool)) {
	lives.OnPool(t, lives.PoolCluster{Planes: 1, Datastore: fixedWorkers(2, more)}, lives.Boxes(3), func(p *lives.Pool) {
		p.Does(lives.ApplyFile)
		story(p)
	})
}

func limitEphemeral(p *lives.Pool, group string) {
	if group == lives.Planes {
		p.Cluster.MorePlanes = limitedEphemeral
	} else {
		p.Cluster.Datastore = fixedWorkers(2, limitedEphemeral)
	}
}

// watchSize lets time pass, in which a group keeps its target and lacks at most one node.
func watchSize(p *lives.Pool, group string, size int, done func() bool) {
	p.T.Helper()
	for end := time.Now().Add(3 * time.Hour); !done(); time.Sleep(10 * time.Second) {
		var s api.GroupStatus
		v, err := p.Client.QueryWorkflow(p.T.Context(), cluster.GroupID(lives.Demo, group), "", api.QueryGroup)
		p.Must(err)
		p.Must(v.Get(&s))
		serving := 0
		for _, m := range p.Machines(group) {
			if m.Ready && !m.Cordoned {
				serving++
			}
		}
		if group == lives.Workers && s.Target != size || serving < size-1 || time.Now().After(end) {
			p.T.Fatalf("the target is %d, and %d nodes serve", s.Target, serving)
		}
	}
}

func TestSettingReinstallsAPoolInPlace(t *testing.T) {
	withoutSpare(t, func(p *lives.Pool, group string, nodes []string) {
		limitEphemeral(p, group)
		p.Does("plan -f -", "reinstalled in place", "keeps its user volumes")
		p.Says(false, "apply -f -", "allowed their loss. The pool has no free machine, so nodes are reinstalled in place")
		p.Says(false, "upgrade demo -f -", "If the pool has no free machine, nodes are reinstalled in place")
		p.Worker.Stop()
		p.Says(false, "apply -f -", "If the pool has no free machine, nodes are reinstalled in place")
		p.StartWorker()
		p.Does(lives.ApplyFile + " --detach --max-unavailable 2")
		watchSize(p, group, len(nodes), p.Idle)
		p.WantTexts("the failure", "<"+p.Failure(p.Latest())+">", "<>")
		wantHealthy(p, group, nodes...)
		wantConfigs(p, map[string]int{lives.Workers: 1, lives.Planes: 2}[group], 2, 2, 0)
	})
}

func TestOnlyControlPlaneOfAPoolIsNotReinstalled(t *testing.T) {
	twoWorkers(t, "", func(p *lives.Pool) {
		p.Says(false, "replace "+lives.Demo+" node1", "only control plane")
		limitEphemeral(p, lives.Planes)
		p.Says(false, lives.ApplyFile, "needs 1 free machines")

		// Nor is a node whose machine would not fit again.
		p.Cluster.MorePlanes = ""
		limitEphemeral(p, lives.Workers)
		p.Entry("node3").Disk = "serial:OTHER"
		p.Says(false, lives.ApplyFile, "cannot be reinstalled in place", "serial:OTHER")
		wantConfigs(p, 1, 1, 1)
	})
}

func TestReinstallationOnAPoolKeepsItsLimits(t *testing.T) {
	twoWorkers(t, "", func(p *lives.Pool) {
		limitEphemeral(p, lives.Workers)
		p.World.PinVolume("node3", lives.Claim)
		p.Says(false, lives.ApplyFile, lives.Claim)
		p.World.DeleteClaims("node3")

		p.World.Set(world.BudgetBlocks, true)
		p.Does(lives.ApplyFile + " --detach")
		time.Sleep(5 * time.Minute)
		p.Does("pause " + lives.Demo)
		p.World.Set(world.BudgetBlocks, false)
		end := time.Now().Add(2 * time.Hour) // longer than a new machine may take
		watchSize(p, lives.Workers, 2, func() bool { return time.Now().After(end) })
		p.WantEvents(0, world.Deleted, 0)

		// A volume that appears after the plan keeps its node.
		p.World.PinVolume("node3", lives.Claim)
		p.Does("resume " + lives.Demo)
		p.Until("the volume blocks the change", func() bool { return strings.Contains(p.Run("status", lives.Demo).Out, lives.Claim) })
		p.WantServing(lives.Workers, "node2", "node3")
		wantConfigs(p, 1, 2, 1)
		p.World.DeleteClaims("node3")
		p.Does("resume " + lives.Demo)
		p.Until("the change ends", p.Idle)
		wantHealthy(p, lives.Workers, "node2", "node3")
		wantConfigs(p, 1, 2, 2)
	})
}

// failsToReinstall begins a change whose first machine does not return from its reset, and returns the name of that.
func failsToReinstall(p *lives.Pool, group string) (first string) {
	p.T.Helper()
	limitEphemeral(p, group)
	p.Does(lives.ApplyFile + " --detach")
	awaitClosely(p, "a node is reset", func() bool {
		for _, e := range p.World.Events() {
			if e.Kind == world.Deleted {
				first = e.Machine
			}
		}
		return first != ""
	})
	p.World.PowerBox(first, false)
	time.Sleep(time.Hour)
	p.WantEvents(0, world.Deleted, 1)
	p.WantTexts("the status", p.Run("status", lives.Demo).Out, first+": it is dirty", "ichor resume "+lives.Demo)
	return first
}

func TestFailedReinstallationOnAPoolStopsTheNext(t *testing.T) {
	withoutSpare(t, func(p *lives.Pool, group string, nodes []string) {
		first := failsToReinstall(p, group)
		if group == lives.Workers {
			p.Does("cancel " + lives.Demo + " --detach")
			p.Until("the change ends", p.Idle)
			p.Says(false, "replace "+lives.Demo+" node3", "node3 stays", string(remedy.ResumeGroup(lives.Demo, lives.Workers)))
			p.WantEvents(0, world.Deleted, 1)
		}

		p.World.PowerBox(first, true)
		p.Until("it is free", func() bool { return p.Claim(first).State != cluster.ClaimDirty })
		if group == lives.Workers {
			p.Does("resume " + lives.WorkerPath)
			p.Until("it is back", func() bool { return p.World.NodeObjects(lives.Demo)[first].Ready })
			p.Does(lives.ApplyFile)
		} else {
			p.Does("resume " + lives.Demo)
			p.Until("the change ends", p.Idle)
		}
		wantHealthy(p, group, nodes...)
		p.WantEvents(0, world.Deleted, len(nodes))
	})
}

func TestFailedReinstallationOnAPoolGoesOnWithAnotherMachine(t *testing.T) {
	withoutSpare(t, func(p *lives.Pool, group string, nodes []string) {
		first := failsToReinstall(p, group)
		addNode4(p)
		p.Does(lives.ApplyFile + " --detach")
		p.Until("the change ends", p.Idle)
		wantHealthy(p, group, append(slices.DeleteFunc(nodes, func(n string) bool { return n == first }), "node4")...)
	})
}

func awaitClosely(p *lives.Pool, what string, done func() bool) {
	p.T.Helper()
	for end := time.Now().Add(time.Hour); !done(); time.Sleep(time.Second) {
		if time.Now().After(end) {
			p.T.Fatal("not after an hour: " + what)
		}
	}
}

func TestMachineOfAPoolIsReservedForItsReinstallation(t *testing.T) {
	twoWorkers(t, "", func(p *lives.Pool) {
		p.Does("replace " + lives.Demo + " node2 --detach")
		awaitClosely(p, "node2 is given back", func() bool { return p.Claim("node2").State == cluster.ClaimReleasing })
		p.Must(p.Client.SignalWorkflow(p.T.Context(), cluster.GroupID(lives.Demo, lives.Workers), "", api.SignalPause, api.ScaleRequest{}))
		p.Until("node2 is free", func() bool { return p.Claim("node2").Free() })

		own := p.Cluster
		p.Cluster.Name, p.Cluster.Datastore, p.Entry("node2").Flavor = "other", "", "small"
		p.Says(false, lives.ApplyFile, `reserved until`, `group worker of cluster "demo"`)
		advice.Follow(p.T, p.Reading("plan -f -", nil), "reserved until", remedy.ForgetMachine("node2"))
		p.Cluster, p.Entry("node2").Flavor = own, "large"

		p.Does("resume " + lives.WorkerPath)
		p.Until("the replacement ends", p.Idle)
		wantHealthy(p, lives.Workers, "node2", "node3")
		p.Says(false, "replace "+lives.Demo+" node2", "an earlier node was named node2")
		p.Does("replace "+lives.Demo+" node3", "node3 was reinstalled in place")
		wantConfigs(p, 1, 2, 2)
	})
}

func TestRepairReinstallsANodeOfAPool(t *testing.T) {
	twoWorkers(t, ", repair: auto", func(p *lives.Pool) {
		p.World.BreakKubelet("node2")
		p.Until("node2 is reinstalled", func() bool {
			return p.World.Box("node2").Configs == 2 && p.World.NodeObjects(lives.Demo)["node2"].Ready
		})
		wantHealthy(p, lives.Workers, "node2", "node3")
	})
}

func TestRepairKeepsASilentMachineOfAPool(t *testing.T) {
	withoutSpare(t, func(p *lives.Pool, group string, nodes []string) {
		if group == lives.Planes {
			p.Cluster.MorePlanes = ", repair: auto"
		} else {
			p.Cluster.Datastore = fixedWorkers(2, ", repair: auto")
		}
		p.Does(lives.ApplyFile)
		p.World.PowerBox("node2", false)
		time.Sleep(2 * time.Hour)
		if state := p.Claim("node2").State; state != cluster.ClaimMember {
			p.T.Fatalf("node2 is %s", state)
		}
		p.WantEvents(0, world.MemberRemoved, 0)
		p.World.PowerBox("node2", true)
		p.Until("node2 is ready", func() bool { return p.World.NodeObjects(lives.Demo)["node2"].Ready })
		p.WantServing(group, nodes...)
		wantConfigs(p, 1, 1, 1, 0)
	})
}

// eachActivity stops a worker once before and once after each of some activities of each kind of workflow.
type eachActivity struct {
	interceptor.InterceptorBase
	names   string
	passed  sync.Map
	reached chan struct{}
}

type stoppedActivity struct {
	interceptor.ActivityInboundInterceptorBase
	by *eachActivity
}

func (e *eachActivity) InterceptActivity(_ context.Context, next interceptor.ActivityInboundInterceptor) interceptor.ActivityInboundInterceptor {
	return &stoppedActivity{interceptor.ActivityInboundInterceptorBase{Next: next}, e}
}

func (a *stoppedActivity) ExecuteActivity(ctx context.Context, in *interceptor.ExecuteActivityInput) (any, error) {
	if a.by.stop(ctx, "before"); ctx.Err() != nil {
		return nil, ctx.Err()
	}
	defer a.by.stop(ctx, "after")
	return a.Next.ExecuteActivity(ctx, in)
}

func (e *eachActivity) stop(ctx context.Context, when string) {
	info := activity.GetInfo(ctx)
	if ctx.Err() != nil || !strings.Contains(e.names, info.ActivityType.Name) {
		return
	}
	if _, passed := e.passed.LoadOrStore(fmt.Sprint(when, " ", info.ActivityType.Name, " of ", info.WorkflowType.Name), true); !passed {
		e.reached <- struct{}{}
		<-ctx.Done()
	}
}

// stopAt returns a channel that tells when the worker has stopped at one of some activities, and waits to be killed.
func stopAt(p *lives.Pool, names string) <-chan struct{} {
	e := &eachActivity{names: names, reached: make(chan struct{}, 100)}
	p.Options.Interceptors = append(p.Options.Interceptors, e)
	p.Worker.Kill()
	p.StartWorker()
	return e.reached
}

// reinstalling are the activities of a reinstallation.
const reinstalling = `PrepareReplacement FindMachineFaults ReplaceMember WaitReplaced CordonNode DrainNode RemoveEtcdMember LeaveControlPlane
	DeleteMachine DeleteNode JoinControlPlane EnsureMachine InstallMachine`

func TestReinstallationSurvivesKills(t *testing.T) {
	withoutSpare(t, func(p *lives.Pool, group string, nodes []string) {
		reached, kills := stopAt(p, reinstalling), 0
		killed := func(command string) {
			p.Does(command + " --detach")
			for end := time.Now().Add(3 * time.Hour); p.Busy() && time.Now().Before(end); {
				select {
				case <-reached:
					kills++
					p.Worker.Kill()
					p.StartWorker()
				case <-time.After(10 * time.Second):
				}
			}
			p.WantTexts("the failure", "<"+p.Failure(p.Latest())+">", "<>")
		}
		node2 := cluster.MachineName(lives.Demo, group, p.Claim("node2").Use.MachineID)
		killed("replace " + lives.Demo + " " + node2)
		p.Does("replace " + lives.Demo + " " + node2)
		wantConfigs(p, 1, 2, 1, 0)
		limitEphemeral(p, group)
		killed(lives.ApplyFile)
		wantHealthy(p, group, nodes...)
		p.WantEvents(0, world.Deleted, 1+len(nodes))
		if kills < 20 {
			p.T.Fatalf("the worker was killed %d times", kills)
		}
	})
}

// An operation is terminated at each state of the machine, and the same command finishes it.
func TestTerminatedReinstallationOnAPoolGoesOn(t *testing.T) {
	withoutSpare(t, func(p *lives.Pool, group string, nodes []string) {
		limitEphemeral(p, group)
		p.Does(lives.ApplyFile + " --detach")
		for _, state := range []cluster.ClaimState{cluster.ClaimReleasing, cluster.ClaimTaken} {
			awaitClosely(p, "a machine is "+string(state), func() bool {
				return p.Claim("node1").State == state || p.Claim("node2").State == state || p.Claim("node3").State == state
			})
			p.Must(p.Client.TerminateWorkflow(p.T.Context(), cluster.LifecycleID(lives.Demo), "", "test"))
			p.Does(lives.ApplyFile + " --detach")
		}
		watchSize(p, group, len(nodes), p.Idle)
		p.WantTexts("the failure", "<"+p.Failure(p.Latest())+">", "<>")
		wantHealthy(p, group, nodes...)
		p.WantEvents(0, world.Deleted, len(nodes))
	})
}
