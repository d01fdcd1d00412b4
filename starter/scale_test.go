package starter

import (
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	enumspb "go.temporal.io/api/enums/v1"
	"go.temporal.io/api/workflowservice/v1"
	"go.temporal.io/sdk/client"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/secrets/store"
	"github.com/ichor-project/ichor/internal/service/ops/groupview"
	"github.com/ichor-project/ichor/internal/service/ops/report"
	"github.com/ichor-project/ichor/testsuite/fixture/opstest"
	"github.com/ichor-project/ichor/workflows/api"
)

func TestScaling(t *testing.T) {
	s := startServer(t)
	t.Setenv("ICHOR_STORE", "file://"+filepath.Join(t.TempDir(), "store"))
	s.ichor(t, "groups").wants(t, report.ExitUnavailable, "has no search attributes of Ichor; start ichor-worker")
	s.searchAttributes(t)
	stopWorker := s.groupWorker(t)
	s.group(t, opstest.WorkerGroup("demo", "worker", 2))
	s.group(t, opstest.WorkerGroup("demo", "other", 1))
	s.group(t, opstest.WorkerGroup("prod", "worker", 1))
	until(t, "all groups are listed", func() bool {
		r, err := s.client.ListWorkflow(t.Context(), &workflowservice.ListWorkflowExecutionsRequest{})
		return err == nil && len(r.GetExecutions()) == 3
	})

	t.Run("asked, answered", func(t *testing.T) {
		c := s.ichor(t, "scale", "demo/worker", "--to", "4", "--reason", "more load")
		c.wants(t, report.ExitOK, "demo/worker: set-target: the target is 4 (request cli-")
		c = s.ichor(t, "scale", "demo/worker", "--by", "+1", "-o", "json")
		c.wants(t, report.ExitOK)
		var res api.ScaleResult
		if err := json.Unmarshal([]byte(c.out.String()), &res); err != nil || !res.Accepted || res.Target != 5 || res.Op != api.SignalIncreaseSize {
			t.Errorf("result %+v, %v", res, err)
		}
		s.ichor(t, "scale", "demo/worker", "--delete", "demo-worker-aaaa0").wants(t, report.ExitOK, "the target is 4")
	})

	t.Run("one id counts once, also in another run of the group", func(t *testing.T) {
		for range 2 {
			s.ichor(t, "scale", "demo/other", "--by", "1", "--request-id", "r-1").wants(t, report.ExitOK, "the target is 2 (request r-1)")
		}
		id := cluster.GroupID("demo", "other")
		run := s.client.GetWorkflow(t.Context(), id, "").GetRunID()
		if err := s.client.SignalWorkflow(t.Context(), id, "", "forget", nil); err != nil {
			t.Fatal(err)
		}
		until(t, "another run begins", func() bool { return s.client.GetWorkflow(t.Context(), id, "").GetRunID() != run })
		s.ichor(t, "scale", "demo/other", "--by", "1", "--request-id", "r-1").wants(t, report.ExitOK, "the target is 2 (request r-1)")
	})

	t.Run("refused, with the reason", s.refusesToScale)

	t.Run("shown until it is done", s.waitsUntilDone)

	t.Run("shown until it has failed, and how to go on", s.waitsUntilFailed)

	t.Run("another cluster of the same name", func(t *testing.T) {
		withRecord(t, cluster.Record{Ref: cluster.Ref{Name: "demo", UID: "another"}, Phase: cluster.PhaseReady})
		s.ichor(t, "scale", "demo/worker", "--to", "3").wants(t, report.ExitConflict, "another cluster of that name, uid 0123456789ab")
	})

	t.Run("resume reaches imports, and leaves pauses alone", s.resumesImports)

	t.Run("ended", func(t *testing.T) {
		s.group(t, opstest.WorkerGroup("old", "worker", 1))
		s.ichor(t, "group", "old/worker").wants(t, report.ExitOK, "1 of 1 ready")
		if err := s.client.TerminateWorkflow(t.Context(), cluster.GroupID("old", "worker"), "", "test"); err != nil {
			t.Fatal(err)
		}
		for _, args := range [][]string{{"group", "old/worker"}, {"watch", "old/worker"}, {"scale", "old/worker", "--to", "2"}, {"pause", "old/worker"}} {
			s.ichor(t, args...).wants(t, report.ExitNotFound)
		}
	})

	t.Run("no worker answers", func(t *testing.T) {
		s.become(t, "prod/worker", 2)
		s.ichor(t, "scale", "prod/worker", "--to", "1").wants(t, report.ExitOK)
		stopWorker()
		s.ichor(t, "scale", "prod/worker", "--by", "2", "--request-id", "late", "--timeout", "1s").wants(t, report.ExitUnanswered,
			"prod/worker: no answer within 1s", "request late may still be applied", "--request-id late")
		s.ichor(t, "scale", "prod/worker", "--by", "2", "--request-id", "late", "--timeout", "1s", "-o", "json").wants(t, report.ExitUnanswered,
			`"requestID":"late"`, `"exitCode":7`)
		s.ichor(t, "group", "prod/worker").wants(t, report.ExitOK, "Not current", "the group does not answer", "zzzzz", "account full (Quota)",
			"0 of 1 ready, 2 creating, 1 failed")
		s.ichor(t, "groups", "prod").wants(t, report.ExitOK, "✘ the group does not answer: ", "not current")

		s.groupWorker(t)
		s.ichor(t, "scale", "prod/worker", "--by", "2", "--request-id", "late").wants(t, report.ExitOK, "the target is 3 (request late)")
		s.ichor(t, "groups", "prod", "-o", "json").wants(t, report.ExitOK, `"target": 3`)
	})
}

func (s *temporalServer) refusesToScale(t *testing.T) {
	t.Helper()
	s.ichor(t, "scale", "demo/worker", "--to", "9").wants(t, report.ExitInvalid, "demo/worker: target 9 is above max 5")
	s.ichor(t, "scale", "demo/worker", "--to", "9", "-o", "json").wants(t, report.ExitInvalid, `"kind":"Invalid"`)
	s.ichor(t, "scale", "demo/worker", "--delete", "unheard-of").wants(t, report.ExitInvalid, "no member unheard-of")
	s.ichor(t, "scale", "demo/worker", "--by", "4").wants(t, report.ExitConflict, "increase-size: the target is 4 (Conflict)")
	s.ichor(t, "scale", "demo/unheard-of", "--to", "1").wants(t, report.ExitNotFound,
		"the group does not run; ichor groups lists the groups and their problems")
	s.ichor(t, "group", "demo/unheard-of").wants(t, report.ExitNotFound, "the group does not run")
	s.ichor(t, "pause", "demo/worker", "--reason", "kernel trouble").wants(t, report.ExitOK, "demo/worker: pause")
	s.ichor(t, "scale", "demo/worker", "--to", "3").wants(t, report.ExitConflict, "paused: kernel trouble (Conflict)")
	s.ichor(t, "groups", "demo").wants(t, report.ExitOK, "paused since", "(kernel trouble)")
	s.ichor(t, "resume", "demo/worker").wants(t, report.ExitOK, "demo/worker: resume")
	s.ichor(t, "scale", "demo/worker", "--to", "3").wants(t, report.ExitOK, "the target is 3")
}

func (s *temporalServer) resumesImports(t *testing.T) {
	t.Helper()
	withRecord(t, cluster.Record{
		Ref: cluster.Ref{Name: "demo", UID: "0123456789ab"}, Phase: cluster.PhaseCreating,
		Spec: cluster.Spec{Cloud: cluster.Cloud{Provider: "cloudscale", Zone: "lpg1"}}, Pinned: cluster.Pinned{Image: "talos-x"},
		GroupWorkflows: []string{cluster.GroupID("demo", "worker"), cluster.GroupID("demo", "other")},
	})
	held, theirs, foreign := cluster.ImageID("cloudscale", "acc", "one"), cluster.ImageID("cloudscale", "acc", "talos-x-lpg1"), cluster.ImageID("cloudscale",
		"acc", "talos-y-lpg1")
	for id, kind := range map[string]string{cluster.LifecycleID("demo"): api.TypeProvisionCluster, theirs: api.TypeHoldImage, foreign: api.TypeHoldImage} {
		if _, err := s.client.ExecuteWorkflow(t.Context(), client.StartWorkflowOptions{ID: id, TaskQueue: api.TaskQueue}, kind, held); err != nil {
			t.Fatal(err)
		}
	}
	until(t, "all imports are listed", func() bool {
		d, err := s.client.DescribeWorkflowExecution(t.Context(), cluster.LifecycleID("demo"), "")
		r, lerr := s.client.ListWorkflow(t.Context(), &workflowservice.ListWorkflowExecutionsRequest{Query: "WorkflowType = 'HoldImage'"})
		return err == nil && lerr == nil && len(d.GetPendingChildren()) == 1 && len(r.GetExecutions()) == 3
	})
	s.ichor(t, "pause", "demo/other", "--reason", "mine").wants(t, report.ExitOK)
	s.ichor(t, "resume", "demo").wants(t, report.ExitOK, "Resumed 4 runs", "demo/other stays paused; resume it with: ichor resume demo/other")
	for id, want := range map[string]bool{held: false, theirs: false, foreign: true} {
		until(t, id+" is as it should be", func() bool {
			d, err := s.client.DescribeWorkflow(t.Context(), id, "")
			return err == nil && (d.Status == enumspb.WORKFLOW_EXECUTION_STATUS_RUNNING) == want
		})
	}
	s.ichor(t, "group", "demo/worker").wants(t, report.ExitOK, "resumed by signal")
	c := s.ichor(t, "group", "demo/other")
	c.wants(t, report.ExitOK, "(mine)")
	if strings.Contains(c.out.String(), "resumed by signal") {
		t.Errorf("the paused group was resumed:\n%s", c.out.String())
	}
	s.ichor(t, "resume", "demo", "--reason", "x").wants(t, report.ExitUsage, "--reason requires CLUSTER/GROUP or a running upgrade")
}

func (s *temporalServer) waitsUntilFailed(t *testing.T) {
	t.Helper()
	c := s.ichor(t, "scale", "demo/worker", "--to", "2", "--wait")
	s.becomes(t, "demo/worker", api.GroupStatus{
		Target: 2, Backoff: &api.BackoffStatus{Until: time.Now().Add(time.Hour), Failures: 2},
		Members: []api.GroupMember{
			opstest.Member("demo-worker-aaaa1", api.MemberReady, nil),
			opstest.Member("demo-worker-ccccc", api.MemberFailed, &api.Failure{Kind: fault.Quota, Message: "the account is full"}),
		},
	})
	c.wants(t, report.ExitFailed, "1 of 2 ready, 1 failed: demo-worker-ccccc: the account is full (Quota)", "backs off until")
	s.ichor(t, "watch", "demo/worker").wants(t, report.ExitFailed, "the account is full (Quota)")
	s.ichor(t, "group", "demo/worker").wants(t, report.ExitOK,
		"demo/worker, worker", "flex-4-1 in lpg1, cloudscale", "1 of 2 ready, 1 failed; bounds 1–5", "backs off until", "after failing twice",
		"demo-worker-ccccc", "the account is full (Quota)", "refused (Conflict)")
	c = s.ichor(t, "groups", "-o", "json")
	c.wants(t, report.ExitOK)
	var views []groupview.GroupView
	if err := json.Unmarshal([]byte(c.out.String()), &views); err != nil || len(views) != 3 || views[1].Name != "demo/worker" ||
		views[1].Counts != (groupview.Counts{Ready: 1, Failed: 1}) || views[1].Max != 5 || views[1].Stale != "" {
		t.Errorf("groups: %+v, %v", views, err)
	}
	c = s.ichor(t, "groups", "prod")
	c.wants(t, report.ExitOK, "prod/worker", "ok")
	if strings.Contains(c.out.String(), "demo") {
		t.Errorf("groups of another cluster are listed:\n%s", c.out.String())
	}

	c = s.ichor(t, "watch", "prod/worker")
	c.wants(t, report.ExitOK, "prod/worker: 1 of 1 ready.")
	s.become(t, "prod/worker", 2)
	c = s.ichor(t, "watch", "prod/worker")
	c.says(t, "watch: doing: 0 of 2 ready")
	c.stop()
	c.wants(t, report.ExitInterrupted, "the group continues", "ichor watch prod/worker")
}

func (s *temporalServer) waitsUntilDone(t *testing.T) {
	t.Helper()
	s.become(t, "demo/worker", 1, opstest.Member("demo-worker-aaaa1", api.MemberReady, nil))
	c := s.ichor(t, "scale", "demo/worker", "--to", "2", "--wait")
	c.says(t, "set-target: doing: 1 of 2 ready")
	s.become(t, "demo/worker", 2, opstest.Member("demo-worker-aaaa1", api.MemberReady, nil), opstest.Member("demo-worker-bbbbb", api.MemberBooting, nil))
	c.says(t, "node demo-worker-bbbbb: booting")
	s.become(t, "demo/worker", 2, opstest.Member("demo-worker-aaaa1", api.MemberReady, nil), opstest.Member("demo-worker-bbbbb", api.MemberReady, nil))
	c.wants(t, report.ExitOK, "node demo-worker-bbbbb: ready", "demo/worker: 2 of 2 ready.")
	if strings.Contains(c.out.String(), "aaaa1: ready") {
		t.Errorf("what was ready before is told as news:\n%s", c.out.String())
	}

	// Before the command, which would end at once if it saw only ready members.
	s.become(t, "demo/worker", 1, opstest.Member("demo-worker-aaaa1", api.MemberReady, nil), opstest.Member("demo-worker-bbbbb", api.MemberDraining, nil))
	c = s.ichor(t, "scale", "demo/worker", "--to", "1", "--wait", "-o", "json")
	c.says(t, `"state":"draining"`)
	s.become(t, "demo/worker", 1, opstest.Member("demo-worker-aaaa1", api.MemberReady, nil))
	c.wants(t, report.ExitOK, `"name":"demo-worker-bbbbb","state":"gone"`)
	lines := strings.Split(strings.TrimSpace(c.out.String()), "\n")
	var last struct {
		Event  string `json:"event"`
		Result scaled `json:"result"`
	}
	if err := json.Unmarshal([]byte(lines[len(lines)-1]), &last); err != nil || last.Event != "result" || !last.Result.Request.Accepted ||
		last.Result.Group.Target != 1 {
		t.Errorf("the last line is %s (%v)", lines[len(lines)-1], err)
	}
}

// withRecord gives the test a store of its own with one record.
func withRecord(t *testing.T, rec cluster.Record) {
	t.Helper()
	t.Setenv("ICHOR_STORE", "file://"+filepath.Join(t.TempDir(), "store"))
	st, err := store.Create(t.Context(), store.Options{URL: os.Getenv("ICHOR_STORE")})
	if err != nil {
		t.Fatal(err)
	}
	_, err = st.PutRecord(t.Context(), rec, 0)
	if err := errors.Join(err, st.Close()); err != nil {
		t.Fatal(err)
	}
}

func until(t *testing.T, what string, ok func() bool) {
	t.Helper()
	for end := time.Now().Add(hang); !ok(); time.Sleep(20 * time.Millisecond) {
		if time.Now().After(end) {
			t.Fatalf("it never happened: %s", what)
		}
	}
}
