package starter

import (
	"bytes"
	"context"
	"encoding/json"
	"log/slog"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	enumspb "go.temporal.io/api/enums/v1"
	"go.temporal.io/api/operatorservice/v1"
	"go.temporal.io/sdk/client"
	"go.temporal.io/sdk/log"
	"go.temporal.io/sdk/temporal"
	"go.temporal.io/sdk/worker"
	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/service/ops"
	"github.com/ichor-project/ichor/internal/service/ops/report"
	"github.com/ichor-project/ichor/internal/service/ops/runs"
	"github.com/ichor-project/ichor/testsuite/devserver"
	"github.com/ichor-project/ichor/workflows/api"
)

// temporalServer is a real Temporal server with fake workflows that have the messages of Ichor's.
type temporalServer struct {
	client client.Client
	addr   string
}

// hang limits every wait of these tests. It only ends one that is broken.
const hang = 5 * time.Minute

var quiet = log.NewStructuredLogger(slog.New(slog.DiscardHandler))

func startServer(t *testing.T) *temporalServer {
	t.Helper()
	t.Setenv("HOME", t.TempDir()) // commands read their user's folders
	t.Setenv("XDG_CONFIG_HOME", filepath.Join(os.Getenv("HOME"), "config"))
	dev := devserver.Test(t, "../bin/tools/temporal")
	return &temporalServer{client: dev.Client, addr: dev.Address}
}

func (s *temporalServer) searchAttributes(t *testing.T) {
	t.Helper()
	attributes := map[string]enumspb.IndexedValueType{}
	for _, k := range []temporal.SearchAttributeKeyKeyword{api.AttrCluster, api.AttrPhase, api.AttrCloud, api.AttrKind} {
		attributes[k.GetName()] = enumspb.INDEXED_VALUE_TYPE_KEYWORD
	}
	if _, err := s.client.OperatorService().AddSearchAttributes(t.Context(), &operatorservice.AddSearchAttributesRequest{
		Namespace: client.DefaultNamespace, SearchAttributes: attributes,
	}); err != nil {
		t.Fatal(err)
	}
}

// runWorker runs a worker for the time of the test. Commands ask Temporal for workers, so it returns when Temporal shows one.
func (s *temporalServer) runWorker(t *testing.T, w worker.Worker) {
	t.Helper()
	if err := w.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(w.Stop)
	until(t, "Temporal shows the worker", func() bool { return runs.NoWorkers(t.Context(), s.client, api.TaskQueue) == "" })
}

// work runs a worker. Its ProvisionCluster waits for the signal go, which has the outcome: "" for success, "cancel"
// for a run that ends only when it is cancelled, else the kind of a failure.
func (s *temporalServer) work(t *testing.T, more ...func(worker.Worker)) {
	t.Helper()
	w := worker.New(s.client, api.TaskQueue, worker.Options{WorkerStopTimeout: time.Second, DeadlockDetectionTimeout: time.Minute})
	w.RegisterWorkflowWithOptions(func(ctx workflow.Context, in api.ProvisionInput) (api.ProvisionResult, error) {
		p := api.Progress{
			Cluster: cluster.Ref{Name: in.Metadata.Name, UID: "u1"}, Kind: api.TypeProvisionCluster, Phase: cluster.PhaseCreating,
			Steps: []api.StepStatus{{Name: "first step", State: api.StepDoing, Started: workflow.Now(ctx)}},
		}
		if err := workflow.SetQueryHandler(ctx, api.QueryProgress, func() (api.Progress, error) { return p, nil }); err != nil {
			return api.ProvisionResult{}, err
		}
		resume := workflow.GetSignalChannel(ctx, api.SignalResume)
		var how string
		var err error
		workflow.NewSelector(ctx).
			AddReceive(workflow.GetSignalChannel(ctx, "go"), func(c workflow.ReceiveChannel, _ bool) { c.Receive(ctx, &how) }).
			AddReceive(resume, func(c workflow.ReceiveChannel, _ bool) { c.Receive(ctx, nil) }).
			AddReceive(ctx.Done(), func(workflow.ReceiveChannel, bool) {
				err = temporal.NewCanceledError("all created resources were removed")
			}).Select(ctx)
		p.Steps[0].State, p.Steps[0].Ended = api.StepDone, workflow.Now(ctx)
		if err == nil && how != "" {
			err = temporal.NewApplicationErrorWithOptions("the account is full", how, temporal.ApplicationErrorOptions{NonRetryable: true})
		}
		return api.ProvisionResult{
			Cluster: p.Cluster, Endpoint: "https://198.51.100.1:6443", Nodes: 3, Message: "cluster \"" + in.Metadata.Name + "\" is ready: 3 nodes",
		}, err
	}, workflow.RegisterOptions{Name: api.TypeProvisionCluster})
	w.RegisterWorkflowWithOptions(func(_ workflow.Context, in api.DeleteInput) (api.DeleteResult, error) {
		if in.Name == "unheard-of" {
			return api.DeleteResult{}, temporal.NewApplicationErrorWithOptions("there is no such cluster", string(fault.NotFound),
				temporal.ApplicationErrorOptions{NonRetryable: true})
		}
		return api.DeleteResult{Cluster: cluster.Ref{UID: in.UID}, Machines: 8, Resources: 1, Message: "cluster \"" + in.Name + "\" is deleted"}, nil
	}, workflow.RegisterOptions{Name: api.TypeDeleteCluster})
	w.RegisterWorkflowWithOptions(func(ctx workflow.Context) error {
		refused := func() ([]api.RefusedSignal, error) { return []api.RefusedSignal{{Signal: api.SignalPause}}, nil }
		if err := workflow.SetQueryHandler(ctx, api.QueryRefused, refused); err != nil {
			return err
		}
		return workflow.Await(ctx, func() bool { return false })
	}, workflow.RegisterOptions{Name: api.TypeRepairNodes})
	for _, register := range more {
		register(w)
	}
	s.runWorker(t, w)
}

// buffer can be read while a command writes.
type buffer struct {
	mu sync.Mutex
	b  bytes.Buffer
}

func (b *buffer) Write(p []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.b.Write(p)
}

func (b *buffer) String() string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.b.String()
}

func (b *buffer) reset() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.b.Reset()
}

// command is a running ichor.
type command struct {
	out, err buffer
	stop     context.CancelFunc
	code     chan int
}

func (s *temporalServer) ichor(t *testing.T, args ...string) *command {
	t.Helper()
	ctx, stop := context.WithCancel(t.Context())
	c := &command{stop: stop, code: make(chan int, 1)}
	args = append(args, "--address", s.addr)
	go func() {
		for end := time.Now().Add(hang / 2); ; {
			code := run(ctx, args, strings.NewReader(""), &c.out, &c.err)
			if args[0] != "plan" || !s.wasLate(c.out.String()) || time.Now().After(end) {
				c.code <- code
				return
			}
			c.out.reset()
			c.err.reset()
		}
	}()
	t.Cleanup(stop)
	return c
}

// wasLate reports whether a plan has done without Temporal after planDialTimeout. It has asked and changed nothing then.
func (s *temporalServer) wasLate(output string) bool {
	return regexp.MustCompile("reach Temporal at " + regexp.QuoteMeta(s.addr) + ": .*(?i:deadline|timeout)").MatchString(output)
}

// wait returns the exit code.
func (c *command) wait(t *testing.T) int {
	t.Helper()
	select {
	case code := <-c.code:
		return code
	case <-time.After(hang):
		t.Fatalf("the command does not end; output:\n%s%s", c.out.String(), c.err.String())
		return 0
	}
}

// says waits until the output has a text.
func (c *command) says(t *testing.T, text string) {
	t.Helper()
	for deadline := time.Now().Add(hang); !strings.Contains(c.out.String()+c.err.String(), text); time.Sleep(10 * time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatalf("the command never says %q; output:\n%s%s", text, c.out.String(), c.err.String())
		}
	}
}

func (c *command) wants(t *testing.T, code int, texts ...string) {
	t.Helper()
	got := c.wait(t)
	all := c.out.String() + c.err.String()
	if got != code {
		t.Errorf("exit code %d, want %d; output:\n%s", got, code, all)
	}
	for _, text := range texts {
		if !strings.Contains(all, text) {
			t.Errorf("the output lacks %q:\n%s", text, all)
		}
	}
}

// specNamed writes a valid spec.
func specNamed(t *testing.T, name string) string {
	t.Helper()
	file := filepath.Join(t.TempDir(), name+".yaml")
	doc := `apiVersion: ichor.dev/v1alpha1
kind: Cluster
metadata: {name: ` + name + `}
spec:
  cloud: {provider: cloudscale, zone: lpg1, credentials: "env:TOKEN"}
  talos: {version: v1.13.5}
  kubernetes: {version: v1.36.3}
  network: {cidr: 10.200.0.0/24, adminCIDRs: [192.0.2.0/24]}
  controlPlane: {replicas: 3, flavor: flex-4-2}
  nodeGroups: [{name: a, flavor: flex-4-1, min: 1, max: 2}]
  manifests: [{name: ccm, inline: "{apiVersion: v1, kind: Namespace, metadata: {name: canary-body}}"}]
`
	if err := os.WriteFile(file, []byte(doc), 0o600); err != nil {
		t.Fatal(err)
	}
	return file
}

func (s *temporalServer) signal(t *testing.T, name, how string) {
	t.Helper()
	if err := s.client.SignalWorkflow(t.Context(), cluster.LifecycleID(name), "", "go", how); err != nil {
		t.Fatal(err)
	}
}

// hidesBodies checks that the history of a cluster's latest run has no manifest of specNamed.
func (s *temporalServer) hidesBodies(t *testing.T, name string) {
	t.Helper()
	history := s.client.GetWorkflowHistory(t.Context(), cluster.LifecycleID(name), "", false, enumspb.HISTORY_EVENT_FILTER_TYPE_ALL_EVENT)
	for history.HasNext() {
		e, err := history.Next()
		if err != nil {
			t.Fatal(err)
		}
		if strings.Contains(e.String(), "canary-body") {
			t.Errorf("a body reached Temporal: %s", e.GetEventType())
		}
	}
}

func TestConversationsWithTemporal(t *testing.T) {
	s := startServer(t)
	t.Setenv("ICHOR_STORE", "file://"+filepath.Join(t.TempDir(), "store"))

	t.Run("no worker ever ran", func(t *testing.T) {
		s.ichor(t, "provision", "-f", specNamed(t, "early")).wants(t, report.ExitUnavailable, "has no search attributes of Ichor; start ichor-worker")
	})
	s.searchAttributes(t)
	s.work(t)

	t.Run("success, and the lock while it runs", s.provisions)

	t.Run("the run in the Temporal UI", func(t *testing.T) {
		d, err := s.client.DescribeWorkflow(t.Context(), cluster.LifecycleID("demo"), "")
		if err != nil {
			t.Fatal(err)
		}
		summary, err := d.GetStaticSummary()
		if err != nil || summary != "demo: 3 control planes and 1 worker on cloudscale lpg1" {
			t.Errorf("summary = %q, %v", summary, err)
		}
		if cloud, ok := d.TypedSearchAttributes.GetKeyword(api.AttrCloud); !ok || cloud != "cloudscale" {
			t.Errorf("search attribute of the cloud = %q, %v", cloud, ok)
		}
		s.hidesBodies(t, "demo")
	})

	t.Run("failure has the kind and its exit code", func(t *testing.T) {
		c := s.ichor(t, "provision", "-f", specNamed(t, "full"))
		c.says(t, "first step: doing")
		s.signal(t, "full", string(fault.Quota))
		c.wants(t, report.ExitFailed, "the account is full (Quota)")
		c = s.ichor(t, "provision", "-f", specNamed(t, "other"), "-o", "json")
		c.says(t, `"state":"doing"`)
		s.signal(t, "other", string(fault.Conflict))
		c.wants(t, report.ExitConflict, `"kind":"Conflict"`)
	})

	t.Run("interrupted watching leaves the run alone; delete ends it", func(t *testing.T) {
		c := s.ichor(t, "provision", "-f", specNamed(t, "long"))
		c.says(t, "first step: doing")
		c.stop()
		c.wants(t, report.ExitInterrupted, "the run continues", "ichor watch long", "ichor cancel long")
		l, err := runs.DescribeRun(t.Context(), s.client, "long")
		if err != nil || l == nil || !l.Running {
			t.Fatalf("the run has ended: %+v, %v", l, err)
		}
		s.ichor(t, "delete", "--yes", "long").wants(t, report.ExitOK,
			"Canceling ProvisionCluster", "all created resources were removed", `Cluster "long" is deleted (8 machines, 1 resource)`)
		if l, err = runs.DescribeRun(t.Context(), s.client, "long"); err != nil || l.Type != api.TypeDeleteCluster {
			t.Errorf("the last run is %+v, %v; want a deletion", l, err)
		}
	})

	t.Run("resume reaches the run", func(t *testing.T) {
		c := s.ichor(t, "provision", "-f", specNamed(t, "held"), "--detach")
		c.wants(t, report.ExitOK, "ichor watch held")
		s.ichor(t, "resume", "held").wants(t, report.ExitOK, "Resumed 1 run")
		w := s.ichor(t, "watch", "held")
		if code := w.wait(t); code != report.ExitOK && code != report.ExitNotFound { // it may have ended already, and this worker writes no record
			t.Errorf("exit code %d: %s", code, w.err.String())
		}
	})

	t.Run("a deletion names the recorded uid", func(t *testing.T) {
		recorded(t, specNamed(t, "known"))
		s.ichor(t, "delete", "--yes", "known", "-o", "json").wants(t, report.ExitOK, `"0123456789ab"`)
	})

	t.Run("a deletion does not cancel the operation of a later cluster", func(t *testing.T) {
		recorded(t, specNamed(t, "later"))
		options := client.StartWorkflowOptions{ID: cluster.LifecycleID("later"), TaskQueue: api.TaskQueue}
		run, err := s.client.ExecuteWorkflow(t.Context(), options, api.TypeProvisionCluster)
		if err != nil {
			t.Fatal(err)
		}
		a := appWithStore()
		a.Config.TaskQueue = api.TaskQueue
		defer a.Runs.Installed.Close()
		var earlier ops.DeleteRequest
		earlier.Cluster, earlier.Seen.UID = "later", "earlier"
		if _, err := ops.Delete.Call(t.Context(), a.Runs.Over(s.client), earlier); !fault.Is(err, fault.Conflict) {
			t.Fatalf("the deletion: %v", err)
		}
		s.signal(t, "later", "")
		if err := run.Get(t.Context(), nil); err != nil {
			t.Errorf("the creation: %v", err)
		}
	})

	t.Run("status lists what other workflows have refused", func(t *testing.T) {
		recorded(t, specNamed(t, "known"))
		options := client.StartWorkflowOptions{ID: cluster.RepairID("known"), TaskQueue: api.TaskQueue}
		if _, err := s.client.ExecuteWorkflow(t.Context(), options, api.TypeRepairNodes); err != nil {
			t.Fatal(err)
		}
		until(t, "the status has the refusal", func() bool {
			c := s.ichor(t, "status", "known")
			c.wait(t)
			return strings.Contains(c.out.String(), "Note: cluster/known/repair: ")
		})
	})

	t.Run("deleting what never was", func(t *testing.T) {
		s.ichor(t, "delete", "--yes", "unheard-of").wants(t, report.ExitNotFound, "there is no such cluster (NotFound)")
	})

	t.Run("terminated from outside", func(t *testing.T) {
		c := s.ichor(t, "provision", "-f", specNamed(t, "killed"))
		c.says(t, "first step: doing")
		if err := s.client.TerminateWorkflow(t.Context(), cluster.LifecycleID("killed"), "", "test"); err != nil {
			t.Fatal(err)
		}
		c.wants(t, report.ExitFailed, "was terminated, so nothing was rolled back")
	})
}

func (s *temporalServer) provisions(t *testing.T) {
	t.Helper()
	file := specNamed(t, "demo")
	first := s.ichor(t, "provision", "-f", file)
	first.says(t, "first step: doing")
	s.ichor(t, "provision", "-f", file).wants(t, report.ExitConflict, "ProvisionCluster, running since", "holds the lock", "run ", "ichor watch demo")
	watcher := s.ichor(t, "watch", "demo", "-o", "json")
	watcher.says(t, `"state":"doing"`)
	s.ichor(t, "status", "demo").wants(t, report.ExitOK, "ProvisionCluster, running")
	s.signal(t, "demo", "")
	first.wants(t, report.ExitOK, "first step: done", `Cluster "demo" is ready: 3 nodes`, "https://198.51.100.1:6443", "ichor kubeconfig demo")
	watcher.wants(t, report.ExitOK, `"event":"result"`)
	for _, line := range strings.Split(strings.TrimSpace(watcher.out.String()), "\n") {
		if !json.Valid([]byte(line)) {
			t.Errorf("not a line of JSON: %q", line)
		}
	}
	s.ichor(t, "resume", "demo").wants(t, report.ExitNotFound, "no operation is running")
}
