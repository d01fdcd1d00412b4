package pools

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
	"github.com/ichor-project/ichor/testsuite/lives"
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
func stepByStep(t *testing.T, story func(*lives.Foreign, *stepper)) {
	lives.OnForeign(t, world.Foreign{Contract: "v1.11.0", Planes: 1, Patch: talhelperPatch}, 2, lives.OlderTalos, func(f *lives.Foreign) {
		s := &stepper{}
		f.Options.Interceptors = append(f.Options.Interceptors, s)
		f.Worker.Kill()
		f.StartWorker()
		f.Does(f.First(lives.Demo))
		story(f, s)
	})
}

// at waits for a step. It returns nil if the run ends before.
func at(f *lives.Foreign, reached <-chan func()) (goOn func()) {
	f.T.Helper()
	for end := time.Now().Add(lives.Patience); time.Now().Before(end); {
		select {
		case goOn = <-reached:
			return goOn
		case <-time.After(time.Second):
			if f.Idle() {
				return nil
			}
		}
	}
	f.T.Fatal("the import neither goes on nor ends")
	return nil
}

// beforeTheRun types the second step, and does something when that has stored the keys. An error keeps the run from starting.
func beforeTheRun(f *lives.Foreign, do func() error, flags ...string) {
	f.Dial = []grpc.DialOption{grpc.WithChainUnaryInterceptor(
		func(ctx context.Context, method string, in, out any, c *grpc.ClientConn, next grpc.UnaryInvoker, opts ...grpc.CallOption) error {
			if r, ok := in.(interface{ GetWorkflowId() string }); ok && r.GetWorkflowId() == cluster.LifecycleID(lives.Demo) {
				if err := do(); err != nil {
					return err
				}
			}
			return next(ctx, method, in, out, c, opts...)
		})}
	f.RunWith("", append(strings.Fields(f.Second()), flags...)...)
	f.Dial = nil
	f.WantTexts("the store", strings.Join(f.World.StoreKeys(), " "), "/bundle")
}

func TestImportSurvivesKills(t *testing.T) {
	stepByStep(t, func(f *lives.Foreign, s *stepper) {
		reached := s.next()
		f.Does(f.Second() + " --detach")
		for at(f, reached) != nil {
			f.Worker.Kill()
			reached = s.next()
			f.StartWorker()
		}
		for _, name := range []string{"OpenImport", "CheckImport", "ClaimImported", "TakeBackup", "FinishImport"} {
			if !s.hasPassed(name) {
				f.T.Fatalf("the import has ended without %s: %s", name, f.Failure(f.Latest()))
			}
		}
		f.WantTexts("the failure", "<"+f.Failure(f.Latest())+">", "<>")
		wantSettled(f)
	})
}

// A cancellation leaves nothing, until the cluster is being recorded. From then on it has no effect.
func TestImportIsCancelled(t *testing.T) {
	stepByStep(t, func(f *lives.Foreign, s *stepper) {
		beforeTheRun(f, func() error {
			f.Worker.Kill()
			return nil
		}, "--detach")
		f.Must(f.Client.CancelWorkflow(f.T.Context(), cluster.LifecycleID(lives.Demo), ""))
		f.StartWorker()
		f.Until("the run ends", f.Idle)
		wantNothingLeft(f)
		for {
			reached := s.next()
			f.Does(f.Second() + " --detach")
			goOn := at(f, reached)
			f.Must(f.Client.CancelWorkflow(f.T.Context(), cluster.LifecycleID(lives.Demo), ""))
			time.Sleep(time.Second)
			goOn()
			if f.Until("the run ends", f.Idle); s.passed[len(s.passed)-1].activity == "FinishImport" {
				break
			}
			time.Sleep(time.Minute) // an activity may outlive its run
			f.Say("cancelled at %v", s.passed[len(s.passed)-1])
			wantNothingLeft(f)
		}
		wantSettled(f)
	})
}

func TestImportIsAbandoned(t *testing.T) {
	stepByStep(t, func(f *lives.Foreign, s *stepper) {
		// The command ends as if it were killed before the run.
		id := cluster.LifecycleID(lives.Demo)
		beforeTheRun(f, func() error { return errors.New("the connection is lost") })

		reached := s.next()
		f.Does(f.Second() + " --detach")
		for goOn := at(f, reached); !s.hasPassed("ClaimImported"); goOn = at(f, reached) {
			reached = s.next()
			goOn()
		}
		f.Worker.Kill()
		f.Must(f.Client.TerminateWorkflow(f.T.Context(), id, "", "by hand"))
		f.StartWorker()
		f.Says(false, "apply --yes -f "+f.File(), "its import has not finished")
		f.Does("delete demo --yes")
		wantNothingLeft(f)
		startAgain(f.Life, id)
		f.Until("the run ends", f.Idle)
		wantNothingLeft(f)
	})
}
