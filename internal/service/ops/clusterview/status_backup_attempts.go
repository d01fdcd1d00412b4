package clusterview

import (
	"context"
	"errors"
	"strings"
	"time"

	enumspb "go.temporal.io/api/enums/v1"
	"go.temporal.io/sdk/client"
	"go.temporal.io/sdk/converter"

	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/process/connect"
	"github.com/ichor-project/ichor/internal/service/ops/report"
	"github.com/ichor-project/ichor/internal/service/ops/runs"
	"github.com/ichor-project/ichor/workflows/api"
)

// BackupAttempt is a run of a backup that has not succeeded.
type BackupAttempt struct {
	WorkflowID string    `json:"workflowID"`
	RunID      string    `json:"runID"`
	Started    time.Time `json:"started"`
	Scheduled  bool      `json:"scheduled,omitempty"`
	// Failure is empty while it runs. Retried is then why its last try has failed, if one has.
	Failure string `json:"failure,omitempty"`
	Retried string `json:"retried,omitempty"`
	// stopped says that a person has ended it.
	stopped bool
}

func (a BackupAttempt) String() string {
	text := "the backup requested at " + a.Started.Local().Format(time.DateTime)
	if a.Scheduled {
		text = "the backup scheduled at " + a.Started.Local().Format(time.DateTime)
	}
	if a.Failure == "" {
		return text + " is running"
	}
	return text + " has failed: " + a.Failure
}

// addAttempt adds the latest run of a workflow id, unless it has succeeded, or a later backup has. It takes and returns the time of the last
// backup that is known to have succeeded, and needs no worker.
func (s *ClusterStatus) addAttempt(ctx context.Context, t client.Client, payloads converter.DataConverter, a BackupAttempt, succeeded time.Time) time.Time {
	d, err := t.DescribeWorkflowExecution(ctx, a.WorkflowID, "")
	if err != nil {
		if !runs.Ended(err) {
			s.Unknown = append(s.Unknown, "the last run of a backup: "+connect.Message(err).Error())
		}
		return succeeded
	}
	info := d.GetWorkflowExecutionInfo()
	a.RunID, a.Started = info.GetExecution().GetRunId(), info.GetStartTime().AsTime()
	switch state := info.GetStatus(); {
	case state == enumspb.WORKFLOW_EXECUTION_STATUS_COMPLETED && s.Backup == nil: // otherwise the store says whether it has stored anything
		return a.Started
	case state == enumspb.WORKFLOW_EXECUTION_STATUS_COMPLETED, a.Started.Before(s.Created): // that was of an earlier cluster
		return succeeded
	case api.Running(state):
		for _, p := range d.GetPendingActivities() {
			a.Retried = workReader{payloads: payloads}.describe(Work{}, p, nil).Retried
		}
	case succeeded.Sub(a.Started) > time.Second:
		return succeeded
	default:
		a.stopped = state == enumspb.WORKFLOW_EXECUTION_STATUS_CANCELED || state == enumspb.WORKFLOW_EXECUTION_STATUS_TERMINATED
		a.Failure = "its cause cannot be read from Temporal"
		if failure, ok := errors.AsType[*report.RunError](report.RunFailure(t.GetWorkflow(ctx, a.WorkflowID, a.RunID).Get(ctx, nil))); ok {
			a.Failure = strings.TrimPrefix(failure.Message, s.Cluster.Name+": ")
		}
	}
	s.BackupAttempts = append(s.BackupAttempts, a)
	return succeeded
}

// failedBackups tells of the scheduled one, or of the one that a person has asked for and may rely on. A schedule tries again, and
// backupProblem tells when that has not helped.
func (s ClusterStatus) failedBackups(scheduled bool) (out []report.Problem) {
	for _, a := range s.BackupAttempts {
		if a.Failure != "" && a.Scheduled == scheduled && !a.stopped {
			out = append(out, report.Problem{
				What: a.String(), Do: "fix the cause, then run: " + remedy.Backup(s.Cluster.Name), Actions: report.Actions(report.ActionBackup),
			})
		}
	}
	return out
}
