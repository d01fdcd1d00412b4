package lives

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
	"github.com/ichor-project/ichor/testsuite/lives/world"
	"github.com/ichor-project/ichor/workflows/api"
)

// limitedEphemeral is a setting that only a new machine gets.
const limitedEphemeral = ", patches: [{inline: '{apiVersion: v1alpha1, kind: VolumeConfig, name: EPHEMERAL, provisioning: {maxSize: 30GB}}'}]"

// twoWorkers tells a story about node2 and node3, on a pool without a spare.
func twoWorkers(t *testing.T, more string, story func(*pool)) {
	onPool(t, poolCluster{planes: 1, datastore: fixedWorkers(2, more)}, boxes(3), func(p *pool) {
		p.does(applyFile)
		story(p)
	})
}

func (p *pool) limitEphemeral(group string) {
	if group == planes {
		p.cluster.morePlanes = limitedEphemeral
	} else {
		p.cluster.datastore = fixedWorkers(2, limitedEphemeral)
	}
}

// watchSize lets time pass, in which a group keeps its target and lacks at most one node.
func (p *pool) watchSize(group string, size int, done func() bool) {
	p.t.Helper()
	for end := time.Now().Add(3 * time.Hour); !done(); time.Sleep(10 * time.Second) {
		var s api.GroupStatus
		v, err := p.client.QueryWorkflow(p.t.Context(), cluster.GroupID(demo, group), "", api.QueryGroup)
		p.must(err)
		p.must(v.Get(&s))
		serving := 0
		for _, m := range p.machines(group) {
			if m.Ready && !m.Cordoned {
				serving++
			}
		}
		if group == workers && s.Target != size || serving < size-1 || time.Now().After(end) {
			p.t.Fatalf("the target is %d, and %d nodes serve", s.Target, serving)
		}
	}
}

func TestSettingReinstallsAPoolInPlace(t *testing.T) {
	withoutSpare(t, func(p *pool, group string, nodes []string) {
		p.limitEphemeral(group)
		p.does("plan -f -", "reinstalled in place", "keeps its user volumes")
		p.says(false, "apply -f -", "allowed their loss. The pool has no free machine, so nodes are reinstalled in place")
		p.does(applyFile + " --detach --max-unavailable 2")
		p.watchSize(group, len(nodes), p.idle)
		p.wantTexts("the failure", "<"+p.failure(p.latest())+">", "<>")
		p.wantHealthy(group, nodes...)
		p.wantConfigs(map[string]int{workers: 1, planes: 2}[group], 2, 2, 0)
	})
}

func TestOnlyControlPlaneOfAPoolIsNotReinstalled(t *testing.T) {
	twoWorkers(t, "", func(p *pool) {
		p.says(false, "replace "+demo+" node1", "only control plane")
		p.limitEphemeral(planes)
		p.says(false, applyFile, "needs 1 free machines")

		// Nor is a node whose machine would not fit again.
		p.cluster.morePlanes = ""
		p.limitEphemeral(workers)
		p.entry("node3").Disk = "serial:OTHER"
		p.says(false, applyFile, "cannot be reinstalled in place", "serial:OTHER")
		p.wantConfigs(1, 1, 1)
	})
}

func TestReinstallationOnAPoolKeepsItsLimits(t *testing.T) {
	twoWorkers(t, "", func(p *pool) {
		p.limitEphemeral(workers)
		p.world.PinVolume("node3", claim)
		p.says(false, applyFile, claim)
		p.world.DeleteClaims("node3")

		p.world.Set(world.BudgetBlocks, true)
		p.does(applyFile + " --detach")
		time.Sleep(5 * time.Minute)
		p.does("pause " + demo)
		p.world.Set(world.BudgetBlocks, false)
		end := time.Now().Add(2 * time.Hour) // longer than a new machine may take
		p.watchSize(workers, 2, func() bool { return time.Now().After(end) })
		p.wantEvents(0, world.Deleted, 0)

		// A volume that appears after the plan keeps its node.
		p.world.PinVolume("node3", claim)
		p.does("resume " + demo)
		p.until("the volume blocks the change", func() bool { return strings.Contains(p.run("status", demo).out, claim) })
		p.wantServing(workers, "node2", "node3")
		p.wantConfigs(1, 2, 1)
		p.world.DeleteClaims("node3")
		p.does("resume " + demo)
		p.until("the change ends", p.idle)
		p.wantHealthy(workers, "node2", "node3")
		p.wantConfigs(1, 2, 2)
	})
}

// failsToReinstall begins a change whose first machine does not return from its reset, and returns the name of that.
func (p *pool) failsToReinstall(group string) (first string) {
	p.t.Helper()
	p.limitEphemeral(group)
	p.does(applyFile + " --detach")
	p.awaitClosely("a node is reset", func() bool {
		for _, e := range p.world.Events() {
			if e.Kind == world.Deleted {
				first = e.Machine
			}
		}
		return first != ""
	})
	p.world.PowerBox(first, false)
	time.Sleep(time.Hour)
	p.wantEvents(0, world.Deleted, 1)
	p.wantTexts("the status", p.run("status", demo).out, first+": it is dirty", "ichor resume "+demo)
	return first
}

func TestFailedReinstallationOnAPoolStopsTheNext(t *testing.T) {
	withoutSpare(t, func(p *pool, group string, nodes []string) {
		first := p.failsToReinstall(group)
		if group == workers {
			p.does("cancel " + demo + " --detach")
			p.until("the change ends", p.idle)
			p.says(false, "replace "+demo+" node3", "node3 stays", string(remedy.ResumeGroup(demo, workers)))
			p.wantEvents(0, world.Deleted, 1)
		}

		p.world.PowerBox(first, true)
		p.until("it is free", func() bool { return p.claim(first).State != cluster.ClaimDirty })
		if group == workers {
			p.does("resume " + workerPath)
			p.until("it is back", func() bool { return p.world.NodeObjects(demo)[first].Ready })
			p.does(applyFile)
		} else {
			p.does("resume " + demo)
			p.until("the change ends", p.idle)
		}
		p.wantHealthy(group, nodes...)
		p.wantEvents(0, world.Deleted, len(nodes))
	})
}

func TestFailedReinstallationOnAPoolGoesOnWithAnotherMachine(t *testing.T) {
	withoutSpare(t, func(p *pool, group string, nodes []string) {
		first := p.failsToReinstall(group)
		p.addNode4()
		p.does(applyFile + " --detach")
		p.until("the change ends", p.idle)
		p.wantHealthy(group, append(slices.DeleteFunc(nodes, func(n string) bool { return n == first }), "node4")...)
	})
}

func (p *pool) awaitClosely(what string, done func() bool) {
	p.t.Helper()
	for end := time.Now().Add(time.Hour); !done(); time.Sleep(time.Second) {
		if time.Now().After(end) {
			p.t.Fatal("not after an hour: " + what)
		}
	}
}

func TestMachineOfAPoolIsReservedForItsReinstallation(t *testing.T) {
	twoWorkers(t, "", func(p *pool) {
		p.does("replace " + demo + " node2 --detach")
		p.awaitClosely("node2 is given back", func() bool { return p.claim("node2").State == cluster.ClaimReleasing })
		p.must(p.client.SignalWorkflow(p.t.Context(), cluster.GroupID(demo, workers), "", api.SignalPause, api.ScaleRequest{}))
		p.until("node2 is free", func() bool { return p.claim("node2").Free() })

		own := p.cluster
		p.cluster.name, p.cluster.datastore, p.entry("node2").Flavor = "other", "", "small"
		p.says(false, applyFile, `reserved until`, `group worker of cluster "demo"`)
		advice.Follow(p.t, p.reading("plan -f -", nil), "reserved until", remedy.ForgetMachine("node2"))
		p.cluster, p.entry("node2").Flavor = own, "large"

		p.does("resume " + workerPath)
		p.until("the replacement ends", p.idle)
		p.wantHealthy(workers, "node2", "node3")
		p.says(false, "replace "+demo+" node2", "an earlier node was named node2")
		p.does("replace "+demo+" node3", "node3 was reinstalled in place")
		p.wantConfigs(1, 2, 2)
	})
}

func TestRepairReinstallsANodeOfAPool(t *testing.T) {
	twoWorkers(t, ", repair: auto", func(p *pool) {
		p.world.BreakKubelet("node2")
		p.until("node2 is reinstalled", func() bool { return p.world.Box("node2").Configs == 2 && p.world.NodeObjects(demo)["node2"].Ready })
		p.wantHealthy(workers, "node2", "node3")
	})
}

func TestRepairKeepsASilentMachineOfAPool(t *testing.T) {
	withoutSpare(t, func(p *pool, group string, nodes []string) {
		if group == planes {
			p.cluster.morePlanes = ", repair: auto"
		} else {
			p.cluster.datastore = fixedWorkers(2, ", repair: auto")
		}
		p.does(applyFile)
		p.world.PowerBox("node2", false)
		time.Sleep(2 * time.Hour)
		if state := p.claim("node2").State; state != cluster.ClaimMember {
			p.t.Fatalf("node2 is %s", state)
		}
		p.wantEvents(0, world.MemberRemoved, 0)
		p.world.PowerBox("node2", true)
		p.until("node2 is ready", func() bool { return p.world.NodeObjects(demo)["node2"].Ready })
		p.wantServing(group, nodes...)
		p.wantConfigs(1, 1, 1, 0)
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
func (p *pool) stopAt(names string) <-chan struct{} {
	e := &eachActivity{names: names, reached: make(chan struct{}, 100)}
	p.options.Interceptors = append(p.options.Interceptors, e)
	p.worker.Kill()
	p.startWorker()
	return e.reached
}

// reinstalling are the activities of a reinstallation.
const reinstalling = `PrepareReplacement FindMachineFaults ReplaceMember WaitReplaced CordonNode DrainNode RemoveEtcdMember LeaveControlPlane DeleteMachine DeleteNode
	JoinControlPlane EnsureMachine InstallMachine`

func TestReinstallationSurvivesKills(t *testing.T) {
	withoutSpare(t, func(p *pool, group string, nodes []string) {
		reached, kills := p.stopAt(reinstalling), 0
		killed := func(command string) {
			p.does(command + " --detach")
			for end := time.Now().Add(3 * time.Hour); p.busy() && time.Now().Before(end); {
				select {
				case <-reached:
					kills++
					p.worker.Kill()
					p.startWorker()
				case <-time.After(10 * time.Second):
				}
			}
			p.wantTexts("the failure", "<"+p.failure(p.latest())+">", "<>")
		}
		node2 := cluster.MachineName(demo, group, p.claim("node2").Use.MachineID)
		killed("replace " + demo + " " + node2)
		p.does("replace " + demo + " " + node2)
		p.wantConfigs(1, 2, 1, 0)
		p.limitEphemeral(group)
		killed(applyFile)
		p.wantHealthy(group, nodes...)
		p.wantEvents(0, world.Deleted, 1+len(nodes))
		if kills < 20 {
			p.t.Fatalf("the worker was killed %d times", kills)
		}
	})
}

// An operation is terminated at each state of the machine, and the same command finishes it.
func TestTerminatedReinstallationOnAPoolGoesOn(t *testing.T) {
	withoutSpare(t, func(p *pool, group string, nodes []string) {
		p.limitEphemeral(group)
		p.does(applyFile + " --detach")
		for _, state := range []cluster.ClaimState{cluster.ClaimReleasing, cluster.ClaimTaken} {
			p.awaitClosely("a machine is "+string(state), func() bool {
				return p.claim("node1").State == state || p.claim("node2").State == state || p.claim("node3").State == state
			})
			p.must(p.client.TerminateWorkflow(p.t.Context(), cluster.LifecycleID(demo), "", "test"))
			p.does(applyFile + " --detach")
		}
		p.watchSize(group, len(nodes), p.idle)
		p.wantTexts("the failure", "<"+p.failure(p.latest())+">", "<>")
		p.wantHealthy(group, nodes...)
		p.wantEvents(0, world.Deleted, len(nodes))
	})
}
