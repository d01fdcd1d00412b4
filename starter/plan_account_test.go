package starter

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"go.temporal.io/sdk/temporal"
	"go.temporal.io/sdk/worker"
	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/internal/process/installation"
	"github.com/ichor-project/ichor/internal/secrets/store"
	"github.com/ichor-project/ichor/internal/service/ops/report"
	"github.com/ichor-project/ichor/testsuite/advice"
	"github.com/ichor-project/ichor/workflows/api"
)

// answers runs a worker that answers with found for every account.
func (s *temporalServer) answers(t *testing.T, location string, found func() (api.CheckAccountResult, error)) {
	t.Helper()
	w := worker.New(s.client, api.TaskQueue, worker.Options{
		WorkerStopTimeout: time.Second, DeadlockDetectionTimeout: time.Minute, Identity: installation.Identity("ichor-worker", location),
	})
	w.RegisterWorkflowWithOptions(func(ctx workflow.Context, in api.CheckAccountInput) (api.CheckAccountResult, error) {
		if in.Spec.Cloud.Provider == "" {
			return api.CheckAccountResult{At: workflow.Now(ctx)}, nil
		}
		if strings.Contains(fmt.Sprintf("%+v", in.Spec), "canary-body") {
			return api.CheckAccountResult{}, errors.New("a body reached Temporal")
		}
		return found()
	}, workflow.RegisterOptions{Name: api.TypeCheckAccount})
	s.runWorker(t, w)
}

func TestDoctorAndPlanAskTheAccount(t *testing.T) {
	s := startServer(t)
	url := "file://" + t.TempDir() + "/store"
	t.Setenv("ICHOR_STORE", url)
	st, err := store.Create(t.Context(), store.Options{URL: url})
	if err != nil {
		t.Fatal(err)
	}
	location := st.Location()
	if err := st.Close(); err != nil {
		t.Fatal(err)
	}
	spec := specNamed(t, "asked")

	s.ichor(t, "plan", "-f", spec).wants(t, report.ExitOK, "The account was not checked: ", "no worker runs on task queue ichor")
	s.ichor(t, "doctor").wants(t, report.ExitFailed, "✘ search attributes", "start a worker, which adds them", "✘ worker",
		"no worker runs on task queue ichor")

	s.searchAttributes(t)
	var answer api.CheckAccountResult
	var refusal error
	s.answers(t, location, func() (api.CheckAccountResult, error) { return answer, refusal })
	s.ichor(t, "plan", "-f", spec).wants(t, report.ExitOK, "Apply creates the cluster")
	s.ichor(t, "doctor", "-f", spec).wants(t, report.ExitOK, "✔ worker", "✔ clocks", "✔ credentials of cloudscale in lpg1")

	answer.Lacks = []cloud.AccountProblem{
		{Field: "spec.nodeGroups[0]", Problem: "2 servers are left, 9 may be needed", Later: true},
		{Field: "spec.controlPlane", Problem: "2 servers are left, 3 are needed", Remedy: "ask for more"},
	}
	s.ichor(t, "plan", "-f", spec).wants(t, report.ExitInvalid, "Missing, and needed now", "2 servers are left, 3 are needed", "→ ask for more", "to their max",
		"the cluster cannot be created: 1 requirement is missing")
	s.ichor(t, "doctor", "-f", spec).wants(t, report.ExitFailed, "✘ spec.controlPlane", "→ ask for more", "1 problem")
	answer.Lacks = answer.Lacks[:1]
	answer.Warnings = []plan.Refusal{{Field: "spec.controlPlane.flavor", Reason: "a dry run is refused"}}
	s.ichor(t, "plan", "-f", spec).wants(t, report.ExitOK, "to their max", "a dry run is refused")
	s.ichor(t, "doctor", "-f", spec).wants(t, report.ExitOK, "! spec.nodeGroups[0]", "9 may be needed", "! spec.controlPlane.flavor", "a dry run is refused")

	refusal = temporal.NewApplicationErrorWithOptions("the token is not accepted", string(fault.Unauthorized),
		temporal.ApplicationErrorOptions{NonRetryable: true})
	s.ichor(t, "plan", "-f", spec).wants(t, report.ExitInvalid, "spec.cloud", "the token is not accepted", "ichor up --env TOKEN")
	s.ichor(t, "doctor", "-f", spec).wants(t, report.ExitFailed, "✘ credentials of cloudscale in lpg1", "the token is not accepted",
		"is set where ichor-worker runs")
	refusal = temporal.NewApplicationErrorWithOptions("the cloud is down", string(fault.Unavailable), temporal.ApplicationErrorOptions{NonRetryable: true})
	s.ichor(t, "plan", "-f", spec).wants(t, report.ExitOK, "The account was not checked: the cloud is down")
	s.ichor(t, "doctor", "-f", spec).wants(t, report.ExitFailed, "the cloud is down", "check the log of ichor-worker")

	t.Setenv("ICHOR_STORE", url+"-unused")
	s.ichor(t, "doctor").wants(t, report.ExitFailed, "✘ store", "? cloud credentials", "its clusters are unknown")
	owner := s.person(t, "doctor")
	owner.Types = func([]string) string {
		t.Setenv("ICHOR_STORE", location)
		return ""
	}
	advice.Follow(t, owner, "✘ store", remedy.UseWorkersStore())
}
