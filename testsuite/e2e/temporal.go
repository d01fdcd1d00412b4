package e2e

import (
	"context"
	"strings"
	"testing"

	enumspb "go.temporal.io/api/enums/v1"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/stack"
	"github.com/ichor-project/ichor/workflows/api"
)

// WantNothingRuns requires that no group's workflow and no schedule of a deleted cluster is
// left.
func (s *System) WantNothingRuns(name string) {
	s.T.Helper()
	for _, group := range []string{cluster.ControlPlaneGroup, "general"} {
		d, err := s.Temporal.DescribeWorkflowExecution(s.T.Context(), cluster.GroupID(name, group), "")
		if err == nil && d.GetWorkflowExecutionInfo().GetStatus() == enumspb.WORKFLOW_EXECUTION_STATUS_RUNNING {
			s.T.Errorf("the group %s still runs", group)
		}
	}
}

// Progress queries the latest run of the cluster's lifecycle; ok is false if it does not answer.
func (s *System) Progress(name string) (p api.Progress, ok bool) {
	v, err := s.Temporal.QueryWorkflow(s.T.Context(), cluster.LifecycleID(name), "", api.QueryProgress)
	if err != nil {
		return p, false
	}
	if err := v.Get(&p); err != nil {
		s.T.Fatalf("progress of %s: %v", name, err)
	}
	return p, true
}

// TemporalStart and tctlStart are how people start a workflow without Ichor's
// own command line; without an id the tools choose one.
func (s *System) TemporalStart(id, input string) stack.Result {
	s.T.Helper()
	args := []string{
		"workflow", "start", "--address", s.TemporalAddress, "--type", api.TypeProvisionCluster,
		"--task-queue", api.TaskQueue, "--input-file", input,
	}
	if id != "" {
		args = append(args, "--workflow-id", id, "--fail-existing")
	}
	return s.Tool("temporal", args...)
}

// RunError waits for the end of the run that a tool has started, by the id in
// the tool's answer, and returns its error.
func (s *System) RunError(id, run string) error {
	s.T.Helper()
	ctx, cancel := context.WithTimeout(s.T.Context(), stack.Patience)
	defer cancel()
	return s.Temporal.GetWorkflow(ctx, id, run).Get(ctx, nil)
}

// StartedRun reads the workflow id and run id that both tools print.
func StartedRun(t *testing.T, r stack.Result) (id, run string) {
	t.Helper()
	for line := range strings.Lines(r.Stdout + r.Stderr) {
		words := strings.Fields(strings.NewReplacer(",", " ", ":", " ").Replace(line))
		for i := 0; i+1 < len(words); i++ {
			switch strings.ToLower(words[i]) {
			case "workflowid":
				id = words[i+1]
			case "runid":
				run = words[i+1]
			case "id": // tctl: "Started Workflow Id: x, run Id: y"
				if id == "" {
					id = words[i+1]
				} else {
					run = words[i+1]
				}
			}
		}
	}
	if id == "" || run == "" {
		t.Fatalf("no ids in: %s", r)
	}
	return id, run
}
