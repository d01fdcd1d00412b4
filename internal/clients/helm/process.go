package helm

import (
	"cmp"
	"context"
	"encoding/json"
	"io"
	"os"
	"os/exec"
	"runtime"
	"slices"
	"sync"
	"time"
)

// process is a child as its parent sees it.
type process struct {
	cmd *exec.Cmd
	// in stays open: its end tells the child that the parent is dead, or has no more work.
	in  io.WriteCloser
	out *json.Decoder
}

func startProcess(ctx context.Context, env []string) (process, error) {
	self, err := os.Executable()
	if runtime.GOOS == "linux" { // the file may have been replaced by another version
		self, err = "/proc/self/exe", nil
	}
	cmd := exec.CommandContext(context.WithoutCancel(ctx), self)        //nolint:gosec // this very program
	cmd.Args, cmd.Env = []string{childName}, append([]string{}, env...) // nil would pass on the environment
	in, inErr := cmd.StdinPipe()
	out, outErr := cmd.StdoutPipe()
	if err := cmp.Or(err, inErr, outErr); err != nil {
		return process{}, err
	}
	return process{cmd, in, json.NewDecoder(out)}, cmd.Start()
}

// ask sends a request and returns its result; hook gets the replies before that. The child is killed when ctx ends. Without an error, it
// has ended unless waits is true; with one, it has ended.
func (p process) ask(ctx context.Context, req request, hook func(string)) (r reply, waits bool, err error) {
	spare := context.AfterFunc(ctx, func() { _ = p.cmd.Process.Kill() }) // it may have ended
	err = json.NewEncoder(p.in).Encode(req)
	for err == nil {
		r = reply{}
		if err = p.out.Decode(&r); err != nil || r.Hook == "" {
			break
		}
		hook(r.Hook)
	}
	if spare() && err == nil && req.sharesChild() && r.Kind == "" {
		return r, true, nil
	}
	if ended := p.end(); err != nil {
		return r, false, cmp.Or(ended, err)
	}
	return r, false, nil
}

// end ends the child, and waits for that.
func (p process) end() error {
	_ = p.in.Close() // Wait has the result
	return p.cmd.Wait()
}

// sharesChild reports whether a request may use the child of an earlier one. A rendering has no credentials, and its templates can leave
// nothing behind.
func (r request) sharesChild() bool { return r.Action == actionRender && r.Limits == defaultLimits }

// idleTime is how long a child waits for another rendering. To start one takes longer than to render most charts.
const idleTime = time.Second

// idleChildren wait for another rendering.
type idleChildren struct {
	mu   sync.Mutex
	list []*process
}

var idle idleChildren

// put keeps a child for idleTime.
func (c *idleChildren) put(p process) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.list = append(c.list, &p)
	time.AfterFunc(idleTime, func() {
		if _, ok := c.take(func(o *process) bool { return o == &p }); ok {
			_ = p.end() // nobody waits for a result
		}
	})
}

// take removes the first child that matches.
func (c *idleChildren) take(matches func(*process) bool) (process, bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	i := slices.IndexFunc(c.list, matches)
	if i < 0 {
		return process{}, false
	}
	p := *c.list[i]
	c.list = slices.Delete(c.list, i, i+1)
	return p, true
}
