package stack

import (
	"bytes"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"go.temporal.io/sdk/activity"
	"go.temporal.io/sdk/client"
	"go.temporal.io/sdk/log"
	"go.temporal.io/sdk/testsuite"
	"go.temporal.io/sdk/worker"
	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/testsuite/proc"
	"github.com/ichor-project/ichor/testsuite/promise"
)

// wantCrash requires that the log has a text, and that firstCrash returns that with a trace, or nothing.
func wantCrash(t *testing.T, log, text string, counts bool) {
	t.Helper()
	got := firstCrash("level=INFO msg=before\n" + log)
	if !strings.Contains(log, text) || counts != (got != "") || counts && (!strings.Contains(got, text) || !strings.Contains(got, "\n\t")) {
		t.Errorf("%q is to count: %t; found %q in %q", text, counts, got, log)
	}
}

func TestCrashesThatTheRuntimeReports(t *testing.T) {
	t.Parallel()
	const variable = "ICHOR_TEST_CRASH"
	cases := map[string]struct {
		end    func()
		counts bool
	}{
		"panic: a bug": {func() { panic("a bug") }, true},
		"fatal error: sync: unlock of unlocked mutex": {new(sync.Mutex).Unlock, true},
		"SIGQUIT: quit": {func() { _ = syscall.Kill(os.Getpid(), syscall.SIGQUIT) }, false}, // the parent sees a failure
	}
	if text := os.Getenv(variable); text != "" {
		go cases[text].end()
		time.Sleep(Patience)
		return
	}
	for text, c := range cases {
		var out bytes.Buffer
		cmd := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^"+t.Name()+"$")
		cmd.Env, cmd.Stderr = append(os.Environ(), variable+"="+text, "GOTRACEBACK=single"), &out
		if err := proc.Run(cmd); err == nil {
			t.Errorf("%q did not end the process", text)
		}
		wantCrash(t, out.String(), text, c.counts)
	}
}

func TestCrashesThatAreRecovered(t *testing.T) {
	t.Parallel()
	stalled := make(chan struct{})
	t.Cleanup(func() { close(stalled) })
	for name, c := range map[string]struct {
		run    func(*testing.T, slog.Handler)
		text   string
		counts bool
	}{
		"activity": {panicInActivity, "a bug", true},
		"handler":  {panicInHandler, "a bug", true},
		"workflow": {replaying(func() { panic("a bug") }, false), "a bug", true},
		"stall":    {replaying(func() { <-stalled }, true), "Potential deadlock detected", false},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			var text, json bytes.Buffer
			c.run(t, slog.NewMultiHandler(slog.NewTextHandler(&text, nil), slog.NewJSONHandler(&json, nil)))
			wantCrash(t, text.String(), c.text, c.counts)
			wantCrash(t, json.String(), c.text, c.counts)
		})
	}
}

func panicInActivity(t *testing.T, h slog.Handler) {
	t.Helper()
	var suite testsuite.WorkflowTestSuite
	suite.SetLogger(log.NewStructuredLogger(slog.New(h)))
	env := suite.NewTestActivityEnvironment()
	env.RegisterActivityWithOptions(func() error { panic("a bug") }, activity.RegisterOptions{Name: "A"})
	if _, err := env.ExecuteActivity("A"); err == nil {
		t.Error("the activity succeeded")
	}
}

func panicInHandler(t *testing.T, h slog.Handler) {
	t.Helper()
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { panic("a bug") }))
	server.Config.ErrorLog = slog.NewLogLogger(h, slog.LevelWarn)
	server.Start()
	defer server.Close()
	if err := httpOK(server.URL)(t.Context()); err == nil {
		t.Error("the request succeeded")
	}
}

// replaying runs the first task of a workflow in a replayer, which logs as a worker does.
func replaying(body func(), detectDeadlock bool) func(*testing.T, slog.Handler) {
	return func(t *testing.T, h slog.Handler) {
		t.Helper()
		r, err := worker.NewWorkflowReplayerWithOptions(worker.WorkflowReplayerOptions{DisableDeadlockDetection: !detectDeadlock})
		if err != nil {
			t.Fatal(err)
		}
		r.RegisterWorkflowWithOptions(func(workflow.Context) error { body(); return nil }, workflow.RegisterOptions{Name: "W"})
		history, err := client.HistoryFromJSON(strings.NewReader(`{"events": [
			{"eventId": 1, "eventType": "WorkflowExecutionStarted",
				"workflowExecutionStartedEventAttributes": {"workflowType": {"name": "W"}, "taskQueue": {"name": "q"}}},
			{"eventId": 2, "eventType": "WorkflowTaskScheduled"},
			{"eventId": 3, "eventType": "WorkflowTaskStarted"},
			{"eventId": 4, "eventType": "WorkflowTaskCompleted", "workflowTaskCompletedEventAttributes": {}}
		]}`), client.HistoryJSONOptions{})
		if err != nil {
			t.Fatal(err)
		}
		if r.ReplayWorkflowHistory(log.NewStructuredLogger(slog.New(h)), history) == nil {
			t.Error("the workflow succeeded")
		}
	}
}

// failures is a test that only records how it fails.
type failures struct {
	testing.TB
	seen []string
}

func (f *failures) Attr(key, value string) { f.seen = append(f.seen, key+"="+value) }

func (f *failures) Errorf(format string, args ...any) {
	first, _, _ := strings.Cut(fmt.Sprintf(format, args...), "\n")
	f.seen = append(f.seen, first)
}

func TestCrashesOfOurProgramsBreakAPromise(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	s := &Stack{opts: Options{Dir: dir, Bin: dir}}
	for path, text := range map[string]string{
		s.tool("temporal"):  "",
		s.log("temporal"):   "panic: of others\n",
		s.log("autoscaler"): "panic: of others\n",
		s.log("devcloud"):   `level=WARN msg="kine has ended" log="panic: of others"` + "\n",
		s.log("provider"):   `level=ERROR msg="a handler panicked" panic="a bug"` + "\n",
		s.log("worker"):     "==================\nWARNING: DATA RACE\nWrite at 0x00c000012345 by goroutine 7:\n",
	} {
		if err := os.MkdirAll(filepath.Dir(path), 0o750); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	if err := s.appendLog("ichor", nil, Result{Code: 2, Stdout: "half a line", Stderr: "panic: a bug\n"}); err != nil {
		t.Fatal(err)
	}
	var want []string
	for _, name := range []string{"ichor", "provider", "worker"} {
		want = append(want, promise.Attribute+"="+string(promise.NoPanic), name+".log has a panic or a data race:")
	}
	got := &failures{TB: t}
	s.wantNoCrash(got)
	if diff := cmp.Diff(want, got.seen); diff != "" {
		t.Errorf("failures (-want +got):\n%s", diff)
	}
}

// TestQueryDuringReplayIsNoCrash has the line of a worker that met the SDK's fault, and one of real nondeterminism.
func TestQueryDuringReplayIsNoCrash(t *testing.T) {
	t.Parallel()
	const line = `level=ERROR msg="Workflow panic" Attempt=1 Error="[TMPRL1100] invalid state transition: attempt to handleInitiatedEvent, ` +
		`CommandType: ChildWorkflow, ID: cluster/phoenix/group/cp, `
	if got := firstCrash(line + `state=Created, isDone()=false, history=[Created]"`); got != "" {
		t.Errorf("a crash: %s", got)
	}
	if firstCrash(line+`state=Initiated, isDone()=false, history=[Created handleCommandSent CommandSent handleInitiatedEvent Initiated]"`) == "" {
		t.Error("another invalid transition is no crash")
	}
}
