package starter

import (
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"reflect"
	"strings"
	"testing"
	"time"

	"go.temporal.io/sdk/temporal"
	"go.temporal.io/sdk/worker"
	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan/driftplan"
	"github.com/ichor-project/ichor/internal/model/plan/upgradeplan"
	"github.com/ichor-project/ichor/internal/service/ops/report"
	"github.com/ichor-project/ichor/workflows/api"
)

// queryApplied is the query for the input of a fake ApplyCluster.
const queryApplied = "applied"

// fakeAccount finds nothing that an account lacks.
func fakeAccount(ctx workflow.Context, _ api.CheckAccountInput) (api.CheckAccountResult, error) {
	return api.CheckAccountResult{At: workflow.Now(ctx)}, nil
}

// runFakeApply creates the cluster fresh until it gets the signal go, and changes others as a fake upgrade does.
func runFakeApply(ctx workflow.Context, in api.ApplyInput) (api.ApplyResult, error) {
	if err := workflow.SetQueryHandler(ctx, queryApplied, func() (api.ApplyInput, error) { return in, nil }); err != nil {
		return api.ApplyResult{}, err
	}
	if in.Problem != "" {
		return api.ApplyResult{}, temporal.NewNonRetryableApplicationError(in.Problem, string(fault.Invalid), nil)
	}
	if in.Origin != nil {
		if err := workflow.UpsertMemo(ctx, map[string]any{api.MemoOrigin: in.Origin}); err != nil {
			return api.ApplyResult{}, err
		}
	}
	name := in.Metadata.Name
	if name == "drifted" {
		out := api.ApplyResult{Differences: []driftplan.Difference{rolledBack, byController}, Unknown: []string{"the cloud: no answer"}}
		out.Cluster.Name, out.Message = name, "a node was skipped"
		return out, nil
	}
	if name != "fresh" {
		r, err := runFakeUpgrade(ctx, api.UpgradeInput{Cluster: name, Strategy: in.Strategy})
		return api.ApplyResult{UpgradeResult: r}, err
	}
	err := workflow.SetQueryHandler(ctx, api.QueryProgress, func() (api.Progress, error) {
		return api.Progress{
			Cluster: cluster.Ref{Name: name, UID: "u1"}, Kind: api.TypeProvisionCluster, Phase: cluster.PhaseCreating,
			Steps: []api.StepStatus{{Name: "first step", State: api.StepDoing}},
			Nodes: []api.MemberStatus{{ID: "x", Name: "a machine", Phase: api.MemberBooting}},
		}, nil
	})
	if err != nil {
		return api.ApplyResult{}, err
	}
	workflow.NewSelector(ctx).
		AddReceive(workflow.GetSignalChannel(ctx, "go"), func(c workflow.ReceiveChannel, _ bool) { c.Receive(ctx, nil) }).
		AddReceive(ctx.Done(), func(workflow.ReceiveChannel, bool) {}).Select(ctx)
	if ctx.Err() != nil {
		return api.ApplyResult{}, temporal.NewCanceledError("all created resources were removed")
	}
	out := api.ApplyResult{Created: true, Machines: 3, Endpoint: "https://198.51.100.1:6443"}
	out.Message = "cluster \"fresh\" is ready: 3 nodes"
	return out, nil
}

// newWorker runs fakes of all workflows that ichor apply and plans start.
func (s *temporalServer) newWorker(t *testing.T) {
	t.Helper()
	w := worker.New(s.client, api.TaskQueue, worker.Options{WorkerStopTimeout: time.Second, DeadlockDetectionTimeout: time.Minute})
	w.RegisterWorkflowWithOptions(runFakeApply, workflow.RegisterOptions{Name: api.TypeApplyCluster})
	w.RegisterWorkflowWithOptions(func(ctx workflow.Context, in api.UpgradeInput) (api.UpgradeResult, error) {
		in.PlanOnly = true
		return runFakeUpgrade(ctx, in)
	}, workflow.RegisterOptions{Name: api.TypePlanCluster})
	w.RegisterWorkflowWithOptions(fakeDrift, workflow.RegisterOptions{Name: api.TypeCheckDrift})
	w.RegisterWorkflowWithOptions(fakeAccount, workflow.RegisterOptions{Name: api.TypeCheckAccount})
	s.runWorker(t, w)
}

// applied returns the input of the running ApplyCluster.
func (s *temporalServer) applied(t *testing.T, name string) api.ApplyInput {
	t.Helper()
	var in api.ApplyInput
	v, err := s.client.QueryWorkflow(t.Context(), cluster.LifecycleID(name), "", queryApplied)
	if err == nil {
		err = v.Get(&in)
	}
	if err != nil || in.Problem != "" {
		t.Fatalf("%+v, %v", in, err)
	}
	return in
}

func TestApplyCluster(t *testing.T) {
	s := startServer(t)
	s.searchAttributes(t)
	s.newWorker(t)
	file := specWithManifest(t, manifestText)
	recorded(t, file, "refused")

	t.Run("an existing cluster is controlled like an upgrade", func(t *testing.T) {
		edit(t, file, "max: 6", "max: 8")
		c := s.ichor(t, "apply", "-f", file, "--yes", "--max-unavailable", "2")
		c.says(t, "stage 1: doing")
		if in := s.applied(t, "demo"); in.Spec.NodeGroups[0].Max != 8 || in.Strategy.MaxUnavailable != "2" || in.Spec.Manifests[0].Ref == "" ||
			len(in.From) != 64 {
			t.Errorf("it gets %+v", in)
		}
		s.hidesBodies(t, "demo")
		s.ichor(t, "apply", "-f", file, "--yes").wants(t, report.ExitConflict, "ApplyCluster, running since", "holds the lock")
		w := s.ichor(t, "watch", "demo")
		w.says(t, "stage 1: doing")
		s.rolls(t, "demo", rolling("demo", upgradeplan.RolloutDone, upgradeplan.RolloutRunning, upgradeplan.RolloutPending))
		w.says(t, "node demo-a-aaaa1: running")
		s.ichor(t, "pause", "demo", "--reason", "lunch").wants(t, report.ExitOK, "demo: pause it is")
		s.ichor(t, "status", "demo").wants(t, report.ExitOK, "unknown (recorded as ready), upgrading", "ApplyCluster, running", "✘ upgrade: paused",
			"stage 1 of 2")

		// Plans and drift need no lock.
		s.ichor(t, "upgrade", "demo", "--dry-run").wants(t, report.ExitOK, "Nothing was changed.")
		s.ichor(t, "status", "demo", "--drift", "-o", "json").wants(t, report.ExitOK, `"type": "ApplyCluster"`)
		s.ichor(t, "status", "demo", "--drift").wants(t, report.ExitOK, "ApplyCluster has been running since")
		s.showsAllDrift(t)

		s.ichor(t, "resume", "demo", "--reason", "back").wants(t, report.ExitOK, "The upgrade: resume it is")
		s.signal(t, "demo", "")
		for _, c := range []*command{c, w} {
			c.wants(t, report.ExitOK, "3 nodes were upgraded", "runs:    Talos v1.14.1")
		}
		s.ichor(t, "status", "demo").wants(t, report.ExitOK, "Last upgrade", "3 nodes were upgraded")
	})

	t.Run("a failed change says how to go on", func(t *testing.T) {
		c := s.ichor(t, "apply", "-f", file, "--yes", "-o", "json")
		c.says(t, "stage 1")
		s.signal(t, "demo", string(fault.Unsafe))
		c.wants(t, report.ExitConflict, `"kind":"Unsafe"`)
		s.ichor(t, "status", "demo").wants(t, report.ExitOK, "✘ ApplyCluster has failed: it went wrong", "→ fix the cause and run again: ichor apply -f FILE")
		s.ichor(t, "upgrade", "refused", "--dry-run").wants(t, report.ExitConflict, "refused-a-aaaa1: nothing is known of it", "1 problem; nothing was changed")
	})

	t.Run("a new cluster is controlled like a creation", func(t *testing.T) {
		file := specNamed(t, "fresh")
		c := s.ichor(t, "apply", "-f", file, "--yes")
		c.says(t, "node a machine: booting")
		s.ichor(t, "pause", "fresh").wants(t, report.ExitConflict, "ApplyCluster runs (run ", "only upgrades accept this request")
		s.ichor(t, "cancel", "fresh").wants(t, report.ExitOK, "Canceling ApplyCluster", "rolls back or keeps its resources",
			"all created resources were removed")
		c.wants(t, report.ExitFailed, "all created resources were removed")
		c = s.ichor(t, "apply", "-f", file, "--yes")
		c.says(t, "first step: doing")
		s.signal(t, "fresh", "")
		c.wants(t, report.ExitOK, `Cluster "fresh" is ready: 3 nodes`, "ichor kubeconfig fresh")
	})

	t.Run("the command of the reference works as it is", func(t *testing.T) { s.startsApply(t, file) })
}

// startsApply runs the documented command for temporal, with the JSON that ichor writes.
func (s *temporalServer) startsApply(t *testing.T, file string) {
	t.Helper()
	section := applyReference(t)
	_, line, _ := strings.Cut(section, "\ntemporal workflow start")
	line, _, _ = strings.Cut(line, "\n```")
	dir := t.TempDir()
	c := s.ichor(t, "spec", "publish", "-f", file)
	c.wants(t, report.ExitOK)
	var in map[string]any
	if err := json.Unmarshal([]byte(c.out.String()), &in); err != nil {
		t.Fatal(err)
	}
	in["origin"] = api.SpecOrigin{Repository: "https://git.example/clusters", Path: "demo.yaml", Commit: "0123456789abcdef", Author: "Ada <ada@example.com>"}
	body, err := json.Marshal(in)
	if err == nil {
		err = os.WriteFile(filepath.Join(dir, "demo.json"), body, 0o600)
	}
	if err != nil {
		t.Fatal(err)
	}
	tools, err := filepath.Abs("../bin/tools")
	if err != nil {
		t.Fatal(err)
	}
	cmd := exec.CommandContext(t.Context(), "sh", "-c", "temporal workflow start"+line)
	cmd.Dir, cmd.Env = dir, append(os.Environ(), "PATH="+tools+":"+os.Getenv("PATH"), "TEMPORAL_ADDRESS="+s.addr)
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	if got := s.applied(t, "demo"); got.Metadata.Name != "demo" || got.Origin == nil || len(got.Spec.NodeGroups) == 0 {
		t.Errorf("it arrived as %+v", got)
	}
	s.ichor(t, "status", "demo").wants(t, report.ExitOK, "demo.yaml of https://git.example/clusters at 0123456789ab by Ada <ada@example.com>")
	if err := s.client.TerminateWorkflow(t.Context(), cluster.LifecycleID("demo"), "", "tested"); err != nil {
		t.Error(err)
	}
}

func applyReference(t *testing.T) string {
	t.Helper()
	doc, err := os.ReadFile("../docs/reference/workflows.md")
	if err != nil {
		t.Fatal(err)
	}
	_, section, _ := strings.Cut(string(doc), "\n## ApplyCluster\n")
	section, _, _ = strings.Cut(section, "\n## ")
	return section
}

func TestReferenceExplainsApplyInput(t *testing.T) {
	section := applyReference(t)
	for _, typ := range []reflect.Type{reflect.TypeFor[api.ApplyInput](), reflect.TypeFor[api.SpecOrigin]()} {
		for i := range typ.NumField() {
			name, _, _ := strings.Cut(typ.Field(i).Tag.Get("json"), ",")
			if name != "" && name != "-" && name != "state" && !strings.Contains(section, "`"+name+"`") {
				t.Errorf("the reference does not explain %s of %s", name, typ.Name())
			}
		}
	}
}

// An interrupted plan ends its run, since its result is not read.
func TestInterruptedPlansEnd(t *testing.T) {
	s := startServer(t)
	s.searchAttributes(t)
	recorded(t, specNamed(t, "demo"))
	w := worker.New(s.client, api.TaskQueue, worker.Options{WorkerStopTimeout: time.Second, DeadlockDetectionTimeout: time.Minute})
	w.RegisterWorkflowWithOptions(fakeAccount, workflow.RegisterOptions{Name: api.TypeCheckAccount})
	began, ended := make(chan string, 1), make(chan struct{}, 1)
	w.RegisterWorkflowWithOptions(func(ctx workflow.Context, _ api.UpgradeInput) (api.UpgradeResult, error) {
		// The run may begin before the command hears of it. It has when it asks for the progress.
		id := workflow.GetInfo(ctx).WorkflowExecution.ID
		if err := workflow.SetQueryHandler(ctx, api.QueryProgress, func() (api.Progress, error) {
			select {
			case began <- id:
			default:
			}
			return api.Progress{}, nil
		}); err != nil {
			return api.UpgradeResult{}, err
		}
		ctx.Done().Receive(ctx, nil)
		select { // the code may run again for a query
		case ended <- struct{}{}:
		default:
		}
		return api.UpgradeResult{}, ctx.Err()
	}, workflow.RegisterOptions{Name: api.TypePlanCluster})
	s.runWorker(t, w)
	c := s.ichor(t, "upgrade", "demo", "--dry-run")
	select {
	case id := <-began:
		if !strings.HasPrefix(id, "cluster/demo/plan-") {
			t.Errorf("the id is %s", id)
		}
	case <-time.After(hang):
		t.Fatal("no plan begins")
	}
	c.stop()
	c.wants(t, report.ExitInterrupted, "Stopped; nothing was changed.")
	select {
	case <-ended:
	case <-time.After(hang):
		t.Error("the run goes on")
	}
}
