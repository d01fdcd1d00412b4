package starter

import (
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"go.temporal.io/sdk/client"
	"go.temporal.io/sdk/temporal"
	"go.temporal.io/sdk/worker"
	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/service/ops/report"
	"github.com/ichor-project/ichor/internal/service/ops/runs"
	"github.com/ichor-project/ichor/testsuite/devcloud/tcpproxy"
	"github.com/ichor-project/ichor/workflows/api"
)

// applyWorker runs a fake of ApplyCluster, and cannot compare clusters. Its ProvisionCluster waits for the signal resume.
func (s *temporalServer) applyWorker(t *testing.T) {
	t.Helper()
	w := worker.New(s.client, api.TaskQueue, worker.Options{WorkerStopTimeout: time.Second, DeadlockDetectionTimeout: time.Minute})
	w.RegisterWorkflowWithOptions(runFakeApply, workflow.RegisterOptions{Name: api.TypeApplyCluster})
	w.RegisterWorkflowWithOptions(func(ctx workflow.Context, in api.ProvisionInput) (api.ProvisionResult, error) {
		workflow.GetSignalChannel(ctx, api.SignalResume).Receive(ctx, nil)
		return api.ProvisionResult{Message: "made " + in.Metadata.Name}, nil
	}, workflow.RegisterOptions{Name: api.TypeProvisionCluster})
	cannotCompare(w)
	w.RegisterWorkflowWithOptions(fakeAccount, workflow.RegisterOptions{Name: api.TypeCheckAccount})
	s.runWorker(t, w)
}

// cannotCompare lets the plans and drift checks of a worker fail.
func cannotCompare(w worker.Worker) {
	for _, kind := range []string{api.TypeCheckDrift, api.TypePlanCluster} {
		w.RegisterWorkflowWithOptions(func(workflow.Context, any) error {
			return temporal.NewNonRetryableApplicationError("no answer", string(fault.Unavailable), nil)
		}, workflow.RegisterOptions{Name: kind})
	}
}

func TestApplyAsksForConsent(t *testing.T) {
	s := startServer(t)
	s.searchAttributes(t)
	s.applyWorker(t)
	file := specWithManifest(t, manifestText)
	recorded(t, file)

	t.Run("an existing cluster changes", func(t *testing.T) {
		edit(t, file, "max: 6", "max: 8")
		s.ichor(t, "apply", "-f", file).wants(t, report.ExitUsage, "max: 6 -> 8", `This changes cluster "demo".`, "confirm with --yes")
		if l, err := runs.DescribeRun(t.Context(), s.client, "demo"); err != nil || l != nil {
			t.Fatalf("without consent there is a run: %+v, %v", l, err)
		}
		c := s.ichor(t, "apply", "-f", file, "--yes", "--max-unavailable", "2")
		c.says(t, "stage 1: doing")
		if in := s.applied(t, "demo"); in.Spec.NodeGroups[0].Max != 8 || in.Strategy.MaxUnavailable != "2" || in.Shrink {
			t.Errorf("the upgrade gets %+v", in)
		}
		s.ichor(t, "apply", "-f", file, "--yes").wants(t, report.ExitConflict, "ApplyCluster, running since", "holds the lock")
		s.signal(t, "demo", "")
		c.wants(t, report.ExitOK, "3 nodes were upgraded")
	})

	t.Run("refused fields change nothing", func(t *testing.T) {
		edit(t, file, "cidr: 10.200.0.0/24", "cidr: 10.201.0.0/24")
		s.ichor(t, "apply", "-f", file, "--yes").wants(t, report.ExitInvalid, "refused: ", "1 refused field; nothing was changed")
		edit(t, file, "cidr: 10.201.0.0/24", "cidr: 10.200.0.0/24", "max: 8", "max: 6")
	})

	t.Run("the same file finishes what is left, without a question", func(t *testing.T) {
		c := s.ichor(t, "apply", "-f", file)
		c.says(t, "stage 1: doing")
		s.signal(t, "demo", string(fault.Unsafe))
		c.wants(t, report.ExitConflict, "it went wrong")
	})

	t.Run("fields that only a creation uses need no consent", func(t *testing.T) {
		edit(t, file, "max: 6", "max: 6\n      count: 2", "\nspec:\n", "\nspec:\n  onFailure: keep\n")
		c := s.ichor(t, "apply", "-f", file)
		c.says(t, "stage 1: doing")
		s.signal(t, "demo", "")
		c.wants(t, report.ExitOK, "none: it is the size at creation")
		if out := c.out.String(); strings.Contains(out, "spec.onFailure") {
			t.Errorf("the plan shows what has no effect: %s", out)
		}
		edit(t, file, "\n      count: 2", "", "  onFailure: keep\n", "")
	})

	t.Run("only a reviewed plan", func(t *testing.T) {
		edit(t, file, "max: 6", "max: 7")
		reviewed := filepath.Join(t.TempDir(), "plan.json")
		c := s.ichor(t, "plan", "-f", file, "-o", "json")
		c.wants(t, report.ExitOK)
		if err := os.WriteFile(reviewed, []byte(c.out.String()), 0o600); err != nil {
			t.Fatal(err)
		}
		edit(t, file, "max: 7", "max: 8")
		s.ichor(t, "apply", "-f", file, "--plan", reviewed).wants(t, report.ExitConflict, "the reviewed plan is stale",
			"only reviewed: spec.nodeGroups[general].max: 6 -> 7", "not reviewed: spec.nodeGroups[general].max: 6 -> 8")
		edit(t, file, "max: 8", "max: 7")
		c = s.ichor(t, "apply", "-f", file, "--plan", reviewed)
		c.says(t, "stage 1: doing")
		if in := s.applied(t, "demo"); in.From == "" {
			t.Errorf("the upgrade gets %+v", in)
		}
		s.signal(t, "demo", "")
		c.wants(t, report.ExitOK)
		s.ichor(t, "apply", "-f", file, "--plan", file).wants(t, report.ExitUsage, "is not the output of ichor plan -o json")
		edit(t, file, "max: 7", "max: 6")
	})

	t.Run("a group loses its machines beyond max", func(t *testing.T) {
		id := cluster.GroupID("demo", "general")
		changeRecord(t, func(rec *cluster.Record) { rec.GroupWorkflows = append(rec.GroupWorkflows, id) })
		if _, err := s.client.ExecuteWorkflow(t.Context(), client.StartWorkflowOptions{
			ID: id, TaskQueue: api.TaskQueue, Memo: map[string]any{api.MemoFacts: api.GroupFacts{}, api.MemoState: api.GroupMemo{Target: 8}},
		}, api.TypeProvisionCluster, api.ProvisionInput{}); err != nil {
			t.Fatal(err)
		}
		s.ichor(t, "apply", "-f", file).wants(t, report.ExitUsage, "spec.nodeGroups[general].max is 6\n", "drains and deletes 2 machines: the group has 8",
			`This changes cluster "demo".`, "confirm with --yes")
		c := s.ichor(t, "apply", "-f", file, "--yes")
		c.says(t, "stage 1: doing")
		if in := s.applied(t, "demo"); !in.Shrink {
			t.Errorf("the upgrade gets %+v", in)
		}
		s.signal(t, "demo", "")
		c.wants(t, report.ExitOK)
	})

	t.Run("objects of former manifests are deleted on request", func(t *testing.T) {
		ccm := filepath.Join(filepath.Dir(file), "ccm.yaml")
		edit(t, ccm, "name: ccm", "name: other")
		s.ichor(t, "apply", "-f", file, "--prune").wants(t, report.ExitUsage, "which ichor apply --prune deletes", "  ConfigMap ccm\n", "confirm with --yes")
		for flag, want := range map[string]bool{"--prune": true, "--prune=false": false} {
			c := s.ichor(t, "apply", "-f", file, "--yes", flag)
			c.says(t, "stage 1: doing")
			if in := s.applied(t, "demo"); in.Prune != want {
				t.Errorf("with %s the upgrade gets %+v", flag, in)
			}
			s.signal(t, "demo", "")
			c.wants(t, report.ExitOK)
		}
		edit(t, ccm, "name: other", "name: ccm")
	})

	t.Run("a new cluster is created", func(t *testing.T) {
		file := specNamed(t, "fresh")
		s.ichor(t, "apply", "-f", file).wants(t, report.ExitUsage, "control plane", `This creates cluster "fresh".`, "confirm with --yes")
		c := s.ichor(t, "apply", "-f", file, "--yes", "--detach", "-o", "json")
		c.wants(t, report.ExitOK, `{"event":"plan","plan":{"cluster":"fresh"`, `"workflowID": "cluster/fresh/lifecycle"`)
		if err := s.client.SignalWorkflow(t.Context(), cluster.LifecycleID("fresh"), "", "go", nil); err != nil {
			t.Fatal(err)
		}
		var r api.ApplyResult
		err := s.client.GetWorkflow(t.Context(), cluster.LifecycleID("fresh"), "").Get(t.Context(), &r)
		if err != nil || !strings.Contains(r.Message, "fresh") {
			t.Errorf("%+v, %v", r, err)
		}
	})

	t.Run("a cluster that is half deleted is refused", func(t *testing.T) {
		changeRecord(t, func(rec *cluster.Record) { rec.Phase = cluster.PhaseDeleting })
		edit(t, file, "max: 6", "max: 7")
		s.ichor(t, "apply", "-f", file, "--yes").wants(t, report.ExitConflict, "its deletion has not finished")
	})
}

func TestOlderWorkersGetNoChanges(t *testing.T) {
	s := startServer(t)
	s.searchAttributes(t)
	file := specWithManifest(t, manifestText)
	recorded(t, file)
	edit(t, file, "max: 6", "max: 8")
	w := worker.New(s.client, api.TaskQueue, worker.Options{
		WorkerStopTimeout: time.Second, DeadlockDetectionTimeout: time.Minute, Identity: "ichor-worker@host/1 0.8.0",
	})
	w.RegisterWorkflowWithOptions(fakeAccount, workflow.RegisterOptions{Name: api.TypeCheckAccount})
	w.RegisterWorkflowWithOptions(fakeDrift, workflow.RegisterOptions{Name: api.TypeCheckDrift})
	s.runWorker(t, w)
	const update = "update ichor-worker first"
	for _, args := range [][]string{
		{"apply", "-f", file, "--yes"},
		{"upgrade", "demo"},
		{"upgrade", "demo", "--dry-run"},
		{"delete", "demo", "--yes"},
		{"rotate", "demo", "--yes"},
		{"export", "demo", "--unmanage", "--yes"},
		{"source", "add", "fleet", "--repository", "https://git.example/fleet.git", "--yes"},
	} {
		s.ichor(t, args...).wants(t, report.ExitUnavailable, "they have version 0.8.0", update)
	}
	if l, err := runs.DescribeRun(t.Context(), s.client, "demo"); err != nil || l != nil {
		t.Errorf("there is a run: %+v, %v", l, err)
	}
	s.ichor(t, "source", "list").wants(t, report.ExitOK, "No sources.")
	s.ichor(t, "plan", "-f", file).wants(t, report.ExitOK, "max: 6 -> 8", update)
	s.ichor(t, "status", "demo").wants(t, report.ExitOK)
	s.ichor(t, "status", "demo", "--drift").wants(t, report.ExitOK)
	s.ichor(t, "doctor").wants(t, report.ExitFailed, "has version 0.8.0")
}

// The machines of an interrupted creation count against the quota, which may have no room for the cluster twice.
func TestApplyContinuesACreationAtTheQuota(t *testing.T) {
	s := startServer(t)
	s.searchAttributes(t)
	file := specWithManifest(t, manifestText)
	recorded(t, file)
	s.answers(t, os.Getenv("ICHOR_STORE"), func() (api.CheckAccountResult, error) {
		return api.CheckAccountResult{Lacks: []cloud.AccountProblem{{Field: "spec.controlPlane.flavor", Problem: "the quota is used up"}}}, nil
	})
	changeRecord(t, func(rec *cluster.Record) { rec.Phase = cluster.PhaseDeleted })
	s.oneConnection(t).ichor(t, "apply", "-f", file, "--yes", "--detach").wants(t, report.ExitInvalid, "the quota is used up")
	changeRecord(t, func(rec *cluster.Record) { rec.Phase = cluster.PhaseCreating })
	s.ichor(t, "apply", "-f", file, "--yes", "--detach").wants(t, report.ExitOK, "the quota is used up", "Started cluster/demo/lifecycle")
}

// TestApplyNeedsTheSizesOfGroups has a group whose size cannot be read, so that a lower max may or may not delete machines.
func TestApplyNeedsTheSizesOfGroups(t *testing.T) {
	s := startServer(t)
	s.searchAttributes(t)
	s.applyWorker(t)
	file := specWithManifest(t, manifestText)
	recorded(t, file)
	id := cluster.GroupID("demo", "general")
	changeRecord(t, func(rec *cluster.Record) { rec.GroupWorkflows = append(rec.GroupWorkflows, id) })
	if _, err := s.client.ExecuteWorkflow(t.Context(), client.StartWorkflowOptions{
		ID: id, TaskQueue: api.TaskQueue, Memo: map[string]any{api.MemoFacts: api.GroupFacts{}, api.MemoState: "unreadable"},
	}, api.TypeProvisionCluster, api.ProvisionInput{}); err != nil {
		t.Fatal(err)
	}
	s.ichor(t, "plan", "-f", file).wants(t, report.ExitOK, "The numbers of machines are not known: read the size of group demo/general")
	edit(t, file, "max: 6", "max: 5")
	s.ichor(t, "apply", "-f", file, "--yes", "--detach").wants(t, report.ExitUnavailable, "read the size of group demo/general", "nothing was changed")
	s.ichor(t, "upgrade", "demo", "-f", file, "--yes", "--detach").wants(t, report.ExitUnavailable, "read the size of group demo/general")
	if l, err := runs.DescribeRun(t.Context(), s.client, "demo"); err != nil || l != nil {
		t.Errorf("there is a run: %+v, %v", l, err)
	}
}

// oneConnection returns the server behind an address at which only the first connection is ever answered.
func (s *temporalServer) oneConnection(t *testing.T) *temporalServer {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	out, err := net.Dial("tcp", s.addr)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _, _ = l.Close(), out.Close() }) // the command has ended
	go func() {
		if in, err := l.Accept(); err == nil {
			tcpproxy.Join(in, out)
			_ = in.Close() // it has ended
		}
	}()
	return &temporalServer{client: s.client, addr: l.Addr().String()}
}
