//go:build systems

package buttons

import (
	"context"
	"errors"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"go.temporal.io/api/serviceerror"
	workflowpb "go.temporal.io/api/workflow/v1"
	"k8s.io/client-go/kubernetes"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/chaos/temporalproxy"
	"github.com/ichor-project/ichor/testsuite/e2e"
	"github.com/ichor-project/ichor/testsuite/stack"
	"github.com/ichor-project/ichor/workflows/api"
)

// The cluster of a world has one control plane, and one worker node in its group.
const (
	name  = e2e.EditedName
	group = "general"
)

var (
	lifecycleID = cluster.LifecycleID(name)
	groupID     = cluster.GroupID(name, group)
)

// world is a system with one cluster and its file. Its worker talks to Temporal through a proxy that can hold an activity.
type world struct {
	*e2e.Edited
	// system is the test that lasts as long as the world.
	system *testing.T
	proxy  *temporalproxy.Proxy
	gate   gate
	// follows says that a Git source exists. former is the run of a group that was removed, stateful one that has continued another.
	follows          bool
	former, stateful run
	// commands are those that run in the background.
	commands []*command
	// kinds counts the resources of the cluster when it was new.
	kinds map[string]int
	// kube is the client for the cluster with the uid and the endpoint in kubeFor.
	kube    kubernetes.Interface
	kubeFor string
}

func newWorld(t *testing.T) *world {
	t.Helper()
	chat := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	t.Cleanup(chat.Close)
	w := &world{system: t}
	t.Cleanup(func() { // after the worker has stopped
		if w.proxy != nil {
			_ = w.proxy.Close() // it has nothing to save
		}
	})
	s := e2e.StartWithoutWorker(t, e2e.Options{
		Settings: map[string]string{
			"ICHOR_NODE_INTERVAL": "2s", "ICHOR_RECONCILE_INTERVAL": "30s", "ICHOR_REPAIR_AFTER": "3s",
			"ICHOR_NOTIFY": "slack url=env:CHAT_URL", "CHAT_URL": chat.URL, "GIT_TOKEN": gitToken,
		},
		// Temporal deletes a run only after it has noted that the tasks of its end are done, by default twice a minute.
		TemporalArgs: []string{
			"--dynamic-config-value", `history.transferProcessorUpdateAckInterval="1s"`,
			"--dynamic-config-value", `history.visibilityProcessorUpdateAckInterval="1s"`,
		},
	})
	var err error
	if w.proxy, err = temporalproxy.Start(s.TemporalAddress, w.gate.hook); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(w.gate.open)
	w.Edited = e2e.NewEdited(s)
	w.startWorker()
	spec := s.Upgradable(name, 1)
	spec.Spec.Talos.Extensions = s.Spec(name).Spec.Talos.Extensions // so that each cloud imports an image
	spec.Spec.Updates = &cluster.UpgradeStrategy{Stable: e2e.Briefly, SingleControlPlane: true}
	spec.Spec.NodeGroups[0].Repair = cluster.RepairNever
	w.Save(spec)
	return w
}

func (w *world) startWorker(env ...string) {
	w.StartWorker(append(env, "TEMPORAL_ADDRESS="+w.proxy.Address())...)
}

// step runs a subtest, and ends the test if it fails.
func (w *world) step(name string, do func()) {
	w.Run(w.T, name, func(*e2e.Edited) { do() })
}

// gate holds the workflows whose ids have a prefix at an activity. The activity has had its effect, and Temporal does not get its result.
type gate struct {
	mu               sync.Mutex
	prefix, activity string
	// held is the id of the first workflow that has arrived.
	held   string
	opened chan struct{}
}

func (g *gate) hook(task temporalproxy.Task, moment temporalproxy.Moment) (killed bool) {
	g.mu.Lock()
	opened := g.opened
	holds := opened != nil && moment == temporalproxy.AfterEffect && task.Activity == g.activity && strings.HasPrefix(task.Workflow, g.prefix)
	if holds && g.held == "" {
		g.held = task.Workflow
	}
	g.mu.Unlock()
	if holds {
		<-opened
	}
	return false
}

func (g *gate) shut(prefix, activity string) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.prefix, g.activity, g.held, g.opened = prefix, activity, "", make(chan struct{})
}

func (g *gate) open() {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.opened != nil {
		close(g.opened)
		g.opened = nil
	}
}

func (g *gate) holds() string {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.held
}

// command is a command line that runs in the background.
type command struct {
	args   []string
	ends   <-chan stack.Result
	result *stack.Result
}

func (c *command) ended() bool {
	select {
	case r := <-c.ends:
		c.result = &r
	default:
	}
	return c.result != nil
}

// begin types a command, with the program as its first word, and answers its question with yes.
func (w *world) begin(args ...string) *command {
	w.T.Logf("$ %s", strings.Join(args, " "))
	c := &command{args: args}
	if args[0] == "ichor" {
		if slices.Contains([]string{"apply", "delete", "recover", "restore", "rotate"}, args[1]) {
			args = append(slices.Clone(args), "--yes")
		}
		c.ends = w.Background(args[1:]...)
	} else {
		r := w.Tool(args[0], args[1:]...)
		c.result = &r
	}
	w.commands = append(w.commands, c)
	return c
}

// ichor types a command, which must succeed.
func (w *world) ichor(args ...string) {
	w.T.Helper()
	w.wantSuccess(w.begin(append([]string{"ichor"}, args...)...))
}

func (w *world) wantSuccess(c *command) {
	w.T.Helper()
	w.until(strings.Join(c.args, " ")+" ends", c.ended)
	w.CheckResult(*c.result, e2e.OK, nil, strings.Join(c.args, " "))
}

// until waits for something that costs little to ask.
func (w *world) until(what string, ok func() bool) {
	w.T.Helper()
	w.eventually(what, func() error {
		if !ok() {
			return errors.New("still not so")
		}
		return nil
	})
}

// eventually is stack.Eventually with shorter first pauses: most of the thousands of waits take milliseconds.
func (w *world) eventually(what string, try func() error) {
	w.T.Helper()
	for pause := 20 * time.Millisecond; pause < 400*time.Millisecond; pause += pause / 5 {
		if try() == nil {
			return
		}
		time.Sleep(pause)
	}
	w.slowly(what, try)
}

// slowly waits for something that takes commands to ask.
func (w *world) slowly(what string, try func() error) {
	w.T.Helper()
	stack.Eventually(w.T, what, func(context.Context) error { return try() })
}

// describe returns a run, or the latest one of a workflow id; nil if Temporal has none.
func (w *world) describe(id, run string) *workflowpb.WorkflowExecutionInfo {
	w.T.Helper()
	d, err := w.Temporal.DescribeWorkflowExecution(w.T.Context(), id, run)
	if err != nil && !notFound(err) {
		w.T.Fatal(err)
	}
	return d.GetWorkflowExecutionInfo()
}

func (w *world) runs(id, run string) bool { return api.Running(w.describe(id, run).GetStatus()) }

func notFound(err error) bool {
	_, ok := errors.AsType[*serviceerror.NotFound](err)
	return ok
}

// record is the cluster's record. That of a name which was never used is like that of a deleted cluster.
func (w *world) record() cluster.Record {
	w.T.Helper()
	rec, _, err := w.Store().Record(w.T.Context(), name)
	if fault.Is(err, fault.NotFound) {
		return cluster.Record{Phase: cluster.PhaseDeleted}
	}
	if err != nil {
		w.T.Fatal(err)
	}
	return rec
}

// ready creates the cluster unless it exists.
func (w *world) ready() {
	w.T.Helper()
	if w.record().Phase != cluster.PhaseReady {
		w.ichor("provision", "-f", w.Path)
		w.UntilBackedUp(name) // a gate would hold the first backup instead of that of a row
	}
}

// gone deletes the cluster if it exists.
func (w *world) gone() {
	w.T.Helper()
	if w.record().Phase != cluster.PhaseDeleted {
		w.ichor("delete", name)
	}
	w.WantEmpty()
}

// scale changes the size of the group.
func (w *world) scale(size string) {
	w.T.Helper()
	w.ichor("scale", name+"/"+group, "--to", size, "--wait")
	w.eventually("the group has its size", w.steady)
}

// worker is the name of the worker node.
func (w *world) worker() string { return w.NodesOf(name, group)[0] }

// boots is how often a node has booted.
func (w *world) boots(node string) int { return len(w.AllBoots(name)[node]) }

func (w *world) must(err error) {
	w.T.Helper()
	if err != nil {
		w.T.Fatal(err)
	}
}
