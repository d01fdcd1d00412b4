package helm

import (
	"cmp"
	"context"
	"encoding/json"
	"os"
	"runtime/debug"
	"runtime/metrics"
	"sync"
	"sync/atomic"
	"time"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
)

// childName is the name under which a program starts itself to run Helm.
const childName = "ichor-helm"

// Each program that has this package can be the child.
func init() {
	if os.Args[0] == childName {
		serve()
	}
}

const (
	actionRender    = "render"
	actionInstall   = "install"
	actionUninstall = "uninstall"
)

// request is all that a child knows.
type request struct {
	Action     string
	Release    cluster.Release
	Options    cluster.ReleaseOptions
	Kubeconfig []byte
	Node       string
	Limits     limits
}

// limits are the time in which a chart has to render, and the bytes of a child's heap.
type limits struct {
	Render time.Duration
	Heap   int64
}

var defaultLimits = limits{Render: 2 * time.Minute, Heap: 512 << 20}

// reply is a line of a child: the hook that it begins to wait for or, without one, its result.
type reply struct {
	Hook    string
	Changes []live.ObjectChange
	Chart   cluster.RenderedChart
	Kind    fault.Kind
	Reason  fault.Reason
	Remedy  remedy.Remedy
	Error   string
}

// call runs a child with an environment. When it returns, the child has ended, or waits for another rendering.
func call(ctx context.Context, req request, env []string, hook func(string)) (reply, error) {
	const op = "run Helm"
	caller := ctx
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	hooked, leave, err := children.enter(ctx, stop)
	if err != nil {
		return reply{}, err
	}
	defer leave()
	waitsFor := ""
	onHook := func(name string) {
		waitsFor = name
		if hooked(); hook != nil {
			hook(name)
		}
	}
	for {
		p, reused := idle.take(func(*process) bool { return req.sharesChild() })
		if !reused {
			if p, err = startProcess(ctx, env); err != nil {
				return reply{}, cmp.Or(ctx.Err(), fault.Wrap(fault.Internal, op, err))
			}
		}
		r, waits, err := p.ask(ctx, req, onHook)
		if waits {
			idle.put(p)
		}
		switch {
		case err == nil && r.Kind != "":
			return r, &fault.Error{Kind: r.Kind, Reason: r.Reason, Message: r.Error, Remedy: r.Remedy}
		case err == nil:
			return r, nil
		case caller.Err() != nil:
			return reply{}, caller.Err()
		case ctx.Err() != nil: // too many wait, and the next call looks for this hook
			return reply{}, &fault.Error{Kind: fault.NotYet, Message: waitsFor}
		case !reused: // one that has waited may have been killed meanwhile
			return reply{}, fault.New(fault.Internal, op, "its process has ended without a result (%v)", err)
		}
	}
}

// child is the process that runs an action.
type child struct {
	request
	mu sync.Mutex
	// answered is true between the result of a rendering and the next request.
	answered atomic.Bool
}

// serve runs the action that the standard input asks for, and exits. After a rendering it waits for another.
func serve() {
	requests := make(chan request, 1)
	go func() {
		for lines := json.NewDecoder(os.Stdin); ; {
			var r request
			if lines.Decode(&r) != nil { // the input ends when the parent does
				os.Exit(1)
			}
			requests <- r
		}
	}()
	c := &child{request: <-requests}
	go c.limitMemory()
	if c.Action != actionRender {
		changes, err := c.run(context.Background())
		c.end(reply{Changes: changes}, err)
	}
	debug.SetGCPercent(400) // the heap is small, and limited
	for release := c.Release; ; release = (<-requests).Release {
		c.answered.Store(false)
		limit := c.limitRendering()
		chart, err := render(release)
		if limit.Stop(); err != nil {
			c.end(reply{Chart: chart}, err)
		}
		c.answered.Store(true)
		c.send(reply{Chart: chart})
	}
}

// report names the hook that the child begins to wait for.
func (c *child) report(hook string) { c.send(reply{Hook: hook}) }

func (c *child) send(r reply) {
	c.mu.Lock()
	defer c.mu.Unlock()
	_ = json.NewEncoder(os.Stdout).Encode(r) // without a parent it exits
}

// end sends the result, and exits.
func (c *child) end(r reply, err error) {
	c.mu.Lock()
	if err != nil {
		r.Kind, r.Reason, r.Error, r.Remedy = fault.KindOf(err), fault.ReasonOf(err), err.Error(), fault.RemedyOf(err)
	}
	_ = json.NewEncoder(os.Stdout).Encode(r) // the parent notices a missing result
	os.Exit(0)
}

// exceeded ends a child that is beyond one of its limits.
func (c *child) exceeded(format string, args ...any) {
	if c.answered.Load() { // an error would be taken for that of the next rendering
		c.mu.Lock()
		os.Exit(1)
	}
	err := fault.New(fault.Invalid, opRender, format, args...)
	err.Reason = fault.RenderLimit
	c.end(reply{}, err)
}

// limitRendering ends the child unless the timer is stopped in time.
func (c *child) limitRendering() *time.Timer {
	return time.AfterFunc(c.Limits.Render, func() {
		c.exceeded("its templates have not ended within %s; look for a loop in them", c.Limits.Render)
	})
}

func (c *child) limitMemory() {
	debug.SetMemoryLimit(c.Limits.Heap * 2 / 3) // so that garbage does not count
	heap := []metrics.Sample{{Name: "/memory/classes/heap/objects:bytes"}}
	for range time.Tick(20 * time.Millisecond) {
		if metrics.Read(heap); float64(heap[0].Value.Uint64()) > float64(c.Limits.Heap) {
			c.exceeded("it needs more than %d MiB of memory; look for a loop in its templates", c.Limits.Heap>>20)
		}
	}
}
