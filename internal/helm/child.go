package helm

import (
	"cmp"
	"context"
	"encoding/json"
	"io"
	"os"
	"os/exec"
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"sync"
	"time"

	"github.com/ichor-project/ichor/internal/cluster"
	"github.com/ichor-project/ichor/internal/fault"
	"github.com/ichor-project/ichor/internal/remedy"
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
	Changes []cluster.ObjectChange
	Chart   cluster.RenderedChart
	Kind    fault.Kind
	Reason  fault.Reason
	Remedy  remedy.Remedy
	Error   string
}

// call runs a child with an environment. When it returns, the child has ended.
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
	self, err := os.Executable()
	if runtime.GOOS == "linux" { // the file may have been replaced by another version
		self, err = "/proc/self/exe", nil
	}
	cmd := exec.CommandContext(ctx, self)                               //nolint:gosec // this very program
	cmd.Args, cmd.Env = []string{childName}, append([]string{}, env...) // nil would pass on the environment
	in, inErr := cmd.StdinPipe()
	out, outErr := cmd.StdoutPipe()
	if err := cmp.Or(err, inErr, outErr, cmd.Start()); err != nil {
		return reply{}, cmp.Or(ctx.Err(), fault.Wrap(fault.Internal, op, err))
	}
	err = json.NewEncoder(in).Encode(req) // the pipe stays open: its end tells the child that this process is dead
	waits := ""
	for lines := json.NewDecoder(out); err == nil; {
		var r reply
		if err = lines.Decode(&r); err == nil && r.Hook == "" {
			_ = cmd.Wait() // it exits after its result
			if r.Kind != "" {
				return r, &fault.Error{Kind: r.Kind, Reason: r.Reason, Message: r.Error, Remedy: r.Remedy}
			}
			return r, nil
		}
		if err == nil {
			waits = r.Hook
			if hooked(); hook != nil {
				hook(r.Hook)
			}
		}
	}
	_ = in.Close() // ends it
	ended := cmd.Wait()
	if ctx.Err() != nil && caller.Err() == nil { // too many wait, and the next call looks for this hook
		return reply{}, &fault.Error{Kind: fault.NotYet, Message: waits}
	}
	return reply{}, cmp.Or(ctx.Err(), error(fault.New(fault.Internal, op, "its process has ended without a result (%v)", ended)))
}

// child is the process that runs an action.
type child struct {
	request
	mu sync.Mutex
}

// serve runs the action that the standard input asks for, and exits.
func serve() {
	c := &child{}
	if json.NewDecoder(os.Stdin).Decode(&c.request) != nil {
		os.Exit(1)
	}
	go func() {
		_, _ = io.Copy(io.Discard, os.Stdin) // ends when the parent does
		os.Exit(1)
	}()
	go c.limitMemory()
	if c.Action == actionRender {
		c.limitRendering()
		chart, err := render(c.Release)
		c.end(reply{Chart: chart}, err)
	}
	changes, err := c.run(context.Background())
	c.end(reply{Changes: changes}, err)
}

// report names the hook that the child begins to wait for.
func (c *child) report(hook string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	_ = json.NewEncoder(os.Stdout).Encode(reply{Hook: hook}) // without a parent it exits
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
