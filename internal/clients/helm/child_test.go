package helm

import (
	"context"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/charts"
)

func rendering(template string, l limits) request {
	c := charts.New("a", "1.0.0", map[string]string{"templates/a.yaml": template})
	return request{Action: actionRender, Release: cluster.Release{Name: "a", Namespace: "a", Kubernetes: "v1.36.3", Archive: c.Archive}, Limits: l}
}

const endless = "{{ range 1000000000 }}{{ range 1000000000 }}{{ end }}{{ end }}"

func TestLimits(t *testing.T) {
	for want, req := range map[string]request{
		"have not ended within 1ms": rendering(endless, limits{Render: time.Millisecond, Heap: defaultLimits.Heap}),
		"needs more than 64 MiB":    rendering(`{{ $a := repeat 100000000 "a" }}`+endless+"{{ $a }}", limits{Render: time.Hour, Heap: 64 << 20}),
	} {
		_, err := call(t.Context(), req, nil, nil)
		if !fault.Is(err, fault.Invalid) || fault.ReasonOf(err) != fault.RenderLimit || !strings.Contains(err.Error(), want) {
			t.Errorf("%v, want %s", err, want)
		}
	}
}

// awaitChild returns the folder in /proc of the child of a process.
func awaitChild(t *testing.T, pid int) string {
	t.Helper()
	for ; t.Context().Err() == nil; time.Sleep(10 * time.Millisecond) {
		lists, _ := filepath.Glob("/proc/" + strconv.Itoa(pid) + "/task/*/children")
		for _, list := range lists {
			children, _ := os.ReadFile(list)
			for child := range strings.FieldsSeq(string(children)) {
				if name, _ := os.ReadFile("/proc/" + child + "/cmdline"); string(name) == childName+"\x00" {
					return "/proc/" + child
				}
			}
		}
	}
	return ""
}

// The child has nothing of the environment, and ends with its call, also when its parent is killed.
func TestChildEnds(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	ended := make(chan error)
	go func() {
		_, err := call(ctx, rendering(endless, limits{Render: time.Hour, Heap: defaultLimits.Heap}), nil, nil)
		ended <- err
	}()
	if os.Getenv("ICHOR_TEST_PARENT") != "" {
		t.Fatal(<-ended)
	}
	child := awaitChild(t, os.Getpid())
	if environment, err := os.ReadFile(child + "/environ"); err != nil || len(environment) > 0 {
		t.Errorf("%v, its environment has %d bytes", err, len(environment))
	}
	cancel()
	err := <-ended
	if _, gone := os.Stat(child); !errors.Is(err, context.Canceled) || gone == nil {
		t.Errorf("%v; the child is gone: %v", err, gone)
	}

	parent := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^TestChildEnds$")
	parent.Env = []string{"ICHOR_TEST_PARENT=1"}
	if err := parent.Start(); err != nil {
		t.Fatal(err)
	}
	child = awaitChild(t, parent.Process.Pid)
	if err := parent.Process.Kill(); err != nil || parent.Wait() == nil {
		t.Fatalf("the parent was not killed: %v", err)
	}
	for name := []byte("?"); len(name) > 0; time.Sleep(10 * time.Millisecond) { // the timeout of the package ends a failure
		name, _ = os.ReadFile(child + "/cmdline")
	}
}
