package lives

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"go.temporal.io/sdk/activity"
	"go.temporal.io/sdk/interceptor"
	"google.golang.org/grpc"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/lives/world"
	"github.com/ichor-project/ichor/workflows/api"
)

// importStep is the moment before or after the work of an activity of ImportCluster.
type importStep struct {
	activity string
	after    bool
}

// stepper stops a worker at steps of an import.
type stepper struct {
	interceptor.InterceptorBase
	mu sync.Mutex
	// passed are the steps at which it has stopped. It stops at the next other one, if it has a channel to report that.
	passed  []importStep
	reached chan func()
}

type steppedActivity struct {
	interceptor.ActivityInboundInterceptorBase
	by *stepper
}

func (s *stepper) InterceptActivity(_ context.Context, next interceptor.ActivityInboundInterceptor) interceptor.ActivityInboundInterceptor {
	return &steppedActivity{interceptor.ActivityInboundInterceptorBase{Next: next}, s}
}

func (a *steppedActivity) ExecuteActivity(ctx context.Context, in *interceptor.ExecuteActivityInput) (any, error) {
	if a.by.stop(ctx, false); ctx.Err() != nil {
		return nil, ctx.Err()
	}
	defer a.by.stop(ctx, true)
	return a.Next.ExecuteActivity(ctx, in)
}

func (s *stepper) stop(ctx context.Context, after bool) {
	info := activity.GetInfo(ctx)
	step, goOn := importStep{info.ActivityType.Name, after}, make(chan struct{})
	s.mu.Lock()
	if s.reached == nil || info.WorkflowType.Name != api.TypeImportCluster || slices.Contains(s.passed, step) {
		s.mu.Unlock()
		return
	}
	s.passed = append(s.passed, step)
	s.reached <- func() { close(goOn) }
	s.reached = nil
	s.mu.Unlock()
	select {
	case <-goOn:
	case <-ctx.Done():
	}
}

// next returns a channel that gets the function which lets the worker go on, once it is at a new step.
func (s *stepper) next() <-chan func() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.reached = make(chan func(), 1)
	return s.reached
}

func (s *stepper) hasPassed(name string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Contains(s.passed, importStep{name, true})
}

// stepByStep tells a story about a described cluster, whose worker can be stopped.
func stepByStep(t *testing.T, story func(*foreign, *stepper)) {
	onForeign(t, world.Foreign{Contract: "v1.11.0", Planes: 1, Patch: talhelperPatch}, 2, olderTalos, func(f *foreign) {
		s := &stepper{}
		f.options.Interceptors = append(f.options.Interceptors, s)
		f.worker.Kill()
		f.startWorker()
		f.does(f.first(demo))
		story(f, s)
	})
}

// at waits for a step. It returns nil if the run ends before.
func (f *foreign) at(reached <-chan func()) (goOn func()) {
	f.t.Helper()
	for end := time.Now().Add(patience); time.Now().Before(end); {
		select {
		case goOn = <-reached:
			return goOn
		case <-time.After(time.Second):
			if f.idle() {
				return nil
			}
		}
	}
	f.t.Fatal("the import neither goes on nor ends")
	return nil
}

// beforeTheRun types the second step, and does something when that has stored the keys. An error keeps the run from starting.
func (f *foreign) beforeTheRun(do func() error, flags ...string) {
	f.dial = []grpc.DialOption{grpc.WithChainUnaryInterceptor(
		func(ctx context.Context, method string, in, out any, c *grpc.ClientConn, next grpc.UnaryInvoker, opts ...grpc.CallOption) error {
			if r, ok := in.(interface{ GetWorkflowId() string }); ok && r.GetWorkflowId() == cluster.LifecycleID(demo) {
				if err := do(); err != nil {
					return err
				}
			}
			return next(ctx, method, in, out, c, opts...)
		})}
	f.runWith("", append(strings.Fields(f.second()), flags...)...)
	f.dial = nil
	f.wantTexts("the store", strings.Join(f.world.StoreKeys(), " "), "/bundle")
}

func TestImportSurvivesKills(t *testing.T) {
	stepByStep(t, func(f *foreign, s *stepper) {
		reached := s.next()
		f.does(f.second() + " --detach")
		for f.at(reached) != nil {
			f.worker.Kill()
			reached = s.next()
			f.startWorker()
		}
		for _, name := range []string{"OpenImport", "CheckImport", "ClaimImported", "TakeBackup", "FinishImport"} {
			if !s.hasPassed(name) {
				f.t.Fatalf("the import has ended without %s: %s", name, f.failure(f.latest()))
			}
		}
		f.wantTexts("the failure", "<"+f.failure(f.latest())+">", "<>")
		f.wantSettled()
	})
}

// A cancellation leaves nothing, until the cluster is being recorded. From then on it has no effect.
func TestImportIsCancelled(t *testing.T) {
	stepByStep(t, func(f *foreign, s *stepper) {
		f.beforeTheRun(func() error {
			f.worker.Kill()
			return nil
		}, "--detach")
		f.must(f.client.CancelWorkflow(f.t.Context(), cluster.LifecycleID(demo), ""))
		f.startWorker()
		f.until("the run ends", f.idle)
		f.wantNothingLeft()
		for {
			reached := s.next()
			f.does(f.second() + " --detach")
			goOn := f.at(reached)
			f.must(f.client.CancelWorkflow(f.t.Context(), cluster.LifecycleID(demo), ""))
			time.Sleep(time.Second)
			goOn()
			if f.until("the run ends", f.idle); s.passed[len(s.passed)-1].activity == "FinishImport" {
				break
			}
			time.Sleep(time.Minute) // an activity may outlive its run
			f.say("cancelled at %v", s.passed[len(s.passed)-1])
			f.wantNothingLeft()
		}
		f.wantSettled()
	})
}

func TestImportIsAbandoned(t *testing.T) {
	stepByStep(t, func(f *foreign, s *stepper) {
		// The command ends as if it were killed before the run.
		id := cluster.LifecycleID(demo)
		f.beforeTheRun(func() error { return errors.New("the connection is lost") })

		reached := s.next()
		f.does(f.second() + " --detach")
		for goOn := f.at(reached); !s.hasPassed("ClaimImported"); goOn = f.at(reached) {
			reached = s.next()
			goOn()
		}
		f.worker.Kill()
		f.must(f.client.TerminateWorkflow(f.t.Context(), id, "", "by hand"))
		f.startWorker()
		f.says(false, "apply --yes -f "+f.file(), "its import has not finished")
		f.does("delete demo --yes")
		f.wantNothingLeft()
		f.startAgain(id)
		f.until("the run ends", f.idle)
		f.wantNothingLeft()
	})
}
