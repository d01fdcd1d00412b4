package worker

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	enumspb "go.temporal.io/api/enums/v1"
	"go.temporal.io/api/serviceerror"
	workflowpb "go.temporal.io/api/workflow/v1"
	"go.temporal.io/api/workflowservice/v1"
	"go.temporal.io/sdk/client"
	"go.temporal.io/sdk/converter"
	"go.temporal.io/sdk/temporal"
	"go.temporal.io/sdk/testsuite"

	"github.com/ichor-project/ichor/activities/backup"
	"github.com/ichor-project/ichor/activities/sweep"
	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/workflows/api"
)

// groupServer knows one group, whose workflow has a status; 0 when there is none.
type groupServer struct {
	client.Client
	status enumspb.WorkflowExecutionStatus
	silent error
	claims []api.GroupMember
	// idle is the error of queries while no worker runs.
	idle error
	// lost is the id of a workflow that does not exist.
	lost string
}

func (s groupServer) DescribeWorkflowExecution(_ context.Context, id, _ string) (*workflowservice.DescribeWorkflowExecutionResponse, error) {
	if s.status == 0 && s.silent == nil || id == s.lost {
		return nil, serviceerror.NewNotFound("no such workflow")
	}
	return &workflowservice.DescribeWorkflowExecutionResponse{WorkflowExecutionInfo: &workflowpb.WorkflowExecutionInfo{Status: s.status}}, s.silent
}

func (s groupServer) QueryWorkflow(context.Context, string, string, string, ...any) (converter.EncodedValue, error) {
	return groupAnswer{members: s.claims}, s.idle
}

type groupAnswer struct {
	converter.EncodedValue
	members []api.GroupMember
}

func (s groupAnswer) Get(out any) error {
	out.(*api.GroupStatus).Members = s.members
	return nil
}

// planes is a cloud with three control planes and an old worker.
type planes struct{ cloud.Provider }

func (p planes) Open(context.Context, cluster.Cloud) (cloud.Provider, string, error) {
	return p, "a", nil
}

func (planes) ListMachines(context.Context, cloud.Owner) ([]cloud.Machine, error) {
	var out []cloud.Machine
	groups := map[cluster.Role]string{cluster.RoleControlPlane: cluster.ControlPlaneGroup, cluster.RoleWorker: "batch"}
	for id, role := range map[string]cluster.Role{
		"c1": cluster.RoleControlPlane, "c2": cluster.RoleControlPlane, "c3": cluster.RoleControlPlane,
		"w1": cluster.RoleWorker,
	} {
		out = append(out, cloud.Machine{
			Ref: cloud.MachineRef{ID: id, Cloud: "uuid-" + id, Owner: cloud.Owner{Group: groups[role]}}, Name: "prod-" + id,
			Role: role, State: cloud.MachineRunning, CreatedAt: time.Now().Add(-24 * time.Hour),
		})
	}
	return out, nil
}

type noSchedules struct{ sweep.Schedules }

func (noSchedules) RenewSchedule(context.Context, cluster.Ref, wire.SweepSettings) error {
	return nil
}

// A sweep finds orphans only when every group has listed its machines, and only among workers.
func TestSweepNeedsEveryGroup(t *testing.T) {
	st := keptStore(t)
	ref := cluster.Ref{Name: "prod", UID: "u1"}
	if _, err := st.PutRecord(t.Context(), cluster.Record{Ref: ref, Phase: cluster.PhaseReady, GroupWorkflows: []string{"cluster/prod/group/cp"}},
		0); err != nil {
		t.Fatal(err)
	}
	for name, tc := range map[string]struct {
		temporal groupServer
		skipped  string // contains
		orphans  int
	}{
		"paused":     {groupServer{status: enumspb.WORKFLOW_EXECUTION_STATUS_PAUSED}, "is paused", 0},
		"terminated": {groupServer{status: enumspb.WORKFLOW_EXECUTION_STATUS_TERMINATED}, "is terminated", 0},
		"not found":  {groupServer{}, "no such workflow", 0},
		"no answer":  {groupServer{silent: errors.New("network split")}, "network split", 0},
		"no worker":  {groupServer{status: enumspb.WORKFLOW_EXECUTION_STATUS_RUNNING, idle: errors.New("no poller")}, "no poller", 0},
		"a group that the record lacks": {
			groupServer{status: enumspb.WORKFLOW_EXECUTION_STATUS_RUNNING, lost: "cluster/prod/group/batch"},
			"group/batch for its machines: there is no such workflow", 0,
		},
		"claims the id": {
			groupServer{status: enumspb.WORKFLOW_EXECUTION_STATUS_RUNNING, claims: []api.GroupMember{{MemberStatus: api.MemberStatus{ID: "w1"}}}},
			"", 0,
		},
		"claims none": {groupServer{status: enumspb.WORKFLOW_EXECUTION_STATUS_RUNNING}, "", 1},
	} {
		t.Run(name, func(t *testing.T) {
			s := &sweep.Sweeps{
				Store: st, Clouds: planes{}, Schedules: noSchedules{}, Owners: &owners{groups: groups{tc.temporal}},
				Settings: wire.SweepSettings{Mode: wire.SweepReport, Age: 30 * time.Minute},
			}
			var suite testsuite.WorkflowTestSuite
			env := suite.NewTestActivityEnvironment()
			env.RegisterActivity(s)
			all, hour := []string{"uuid-c1", "uuid-c2", "uuid-c3", "uuid-w1"}, time.Hour
			v, err := env.ExecuteActivity(s.FindOrphans, sweep.FindOrphansInput{
				Ref: ref, Suspects: all, Since: map[string]time.Duration{all[0]: hour, all[1]: hour, all[2]: hour, all[3]: hour},
			})
			if err != nil {
				t.Fatal(err)
			}
			var out sweep.FindOrphansResult
			if err := v.Get(&out); err != nil {
				t.Fatal(err)
			}
			if !strings.Contains(out.Skipped, tc.skipped) || (tc.skipped == "") != (out.Skipped == "") || len(out.Orphans) != tc.orphans {
				t.Errorf("skipped %q, orphans %v", out.Skipped, out.Orphans)
			}
		})
	}
}

// A lock whose workflow is paused is held.
func TestPausedWorkflowHoldsItsLock(t *testing.T) {
	for status, held := range map[enumspb.WorkflowExecutionStatus]bool{
		enumspb.WORKFLOW_EXECUTION_STATUS_RUNNING: true, enumspb.WORKFLOW_EXECUTION_STATUS_PAUSED: true,
		enumspb.WORKFLOW_EXECUTION_STATUS_TERMINATED: false, 0: false,
	} {
		info, err := runs{groupServer{status: status}}.info(t.Context(), "x")
		if err != nil || api.Running(info.GetStatus()) != held {
			t.Errorf("%s: %v %v", status, info, err)
		}
	}
}

// scheduled is a server with a schedule that an older release made.
type scheduled struct {
	client.Client
	now *client.Schedule
	// start is called when a workflow is started.
	start func(client.StartWorkflowOptions, any, any) error
}

func (s scheduled) ExecuteWorkflow(_ context.Context, o client.StartWorkflowOptions, kind any, args ...any) (client.WorkflowRun, error) {
	return nil, s.start(o, kind, args[0])
}

func (s scheduled) ScheduleClient() client.ScheduleClient { return scheduleClient{now: s.now} }

type scheduleClient struct {
	client.ScheduleClient
	now *client.Schedule
}

func (s scheduleClient) Create(context.Context, client.ScheduleOptions) (client.ScheduleHandle, error) {
	return nil, temporal.ErrScheduleAlreadyRunning
}

func (s scheduleClient) GetHandle(context.Context, string) client.ScheduleHandle {
	return scheduleHandle{now: s.now}
}

type scheduleHandle struct {
	client.ScheduleHandle
	now *client.Schedule
}

func (s scheduleHandle) Update(_ context.Context, o client.ScheduleUpdateOptions) error {
	if s.now == nil {
		return serviceerror.NewNotFound("no such schedule")
	}
	out, err := o.DoUpdate(client.ScheduleUpdateInput{Description: client.ScheduleDescription{Schedule: *s.now}})
	if err == nil {
		*s.now = *out.Schedule
	}
	return err
}

func (s scheduleHandle) Describe(context.Context) (*client.ScheduleDescription, error) {
	if s.now == nil {
		return nil, serviceerror.NewNotFound("no such schedule")
	}
	return &client.ScheduleDescription{Schedule: *s.now}, nil
}

// An existing schedule gets the mode, the interval and the key of the current worker. A paused one
// stays paused.
func TestScheduleIsRenewed(t *testing.T) {
	ref := cluster.Ref{Name: "prod", UID: "u1"}
	settings := wire.SweepSettings{Mode: wire.SweepReport, Every: time.Hour, Age: 2 * time.Hour}
	for name, renew := range map[string]func(schedules) error{
		"by a sweep":     func(s schedules) error { return s.RenewSchedule(t.Context(), ref, settings) },
		"by a provision": func(s schedules) error { return s.EnsureSchedule(t.Context(), ref, settings) },
	} {
		t.Run(name, func(t *testing.T) {
			now := client.Schedule{
				Spec:  &client.ScheduleSpec{Intervals: []client.ScheduleIntervalSpec{{Every: time.Minute}}},
				State: &client.ScheduleState{Paused: true, Note: "ask Ada"},
				Action: &client.ScheduleWorkflowAction{Args: []any{api.SweepInput{
					Cluster: ref, Settings: wire.SweepSettings{Mode: wire.SweepDelete},
				}}},
			}
			if err := renew(schedules{temporal: scheduled{now: &now}, queue: "ichor"}); err != nil {
				t.Fatal(err)
			}
			action := now.Action.(*client.ScheduleWorkflowAction)
			if in := action.Args[0].(api.SweepInput); in.Settings != settings || in.Cluster != ref || action.TaskQueue != "ichor" {
				t.Errorf("action %+v", action)
			}
			if now.Spec.Intervals[0].Every != time.Hour || !now.State.Paused {
				t.Errorf("times %+v, state %+v", now.Spec, now.State)
			}
		})
	}
}

// When a schedule wants newer backups than before, one is made before the update. If that fails, the schedule stays as it is, so that
// the next attempt makes it.
func TestBackupsCatchUp(t *testing.T) {
	ref := cluster.Ref{Name: "prod", UID: "u1"}
	for name, tc := range map[string]struct {
		every  time.Duration
		kind   string
		paused bool
		refuse error
		starts int
	}{
		"shorter":             {every: 24 * time.Hour, kind: api.TypeBackupCluster, starts: 1},
		"shorter, and paused": {every: 24 * time.Hour, kind: api.TypeBackupCluster, paused: true},
		"the same":            {every: time.Hour, kind: api.TypeBackupCluster},
		"longer":              {every: time.Minute, kind: api.TypeBackupCluster},
		"of an older release": {every: time.Hour, kind: api.TypeSnapshotCluster, starts: 1},
		"no answer":           {every: 24 * time.Hour, kind: api.TypeBackupCluster, refuse: errors.New("network split"), starts: 1},
	} {
		t.Run(name, func(t *testing.T) {
			now := client.Schedule{
				Spec:   &client.ScheduleSpec{Intervals: []client.ScheduleIntervalSpec{{Every: tc.every}}},
				State:  &client.ScheduleState{Paused: tc.paused},
				Action: &client.ScheduleWorkflowAction{Workflow: tc.kind},
			}
			starts := 0
			b := backups{schedules{queue: "ichor", temporal: scheduled{now: &now, start: func(o client.StartWorkflowOptions, kind, in any) error {
				starts++
				if !strings.HasPrefix(o.ID, "cluster/prod/snapshot-") || o.TaskQueue != "ichor" || kind != api.TypeBackupCluster ||
					in != any(api.BackupInput{Cluster: "prod", Scheduled: true}) {
					t.Errorf("started %v with %+v, %+v", kind, in, o)
				}
				return tc.refuse
			}}}}
			err := b.EnsureBackups(t.Context(), ref, time.Hour)
			if (err != nil) != (tc.refuse != nil) || starts != tc.starts {
				t.Errorf("%d backups were started, want %d: %v", starts, tc.starts, err)
			}
			want := backup.BackupSchedule{Every: time.Hour}
			if tc.refuse != nil {
				want.Every = tc.every
			}
			if tc.paused {
				want.Paused = "paused"
			}
			if got, err := b.BackupSchedule(t.Context(), ref); err != nil || got != want {
				t.Errorf("%+v, %v, want %+v", got, err, want)
			}
		})
	}
}

// A schedule that is deleted while it is updated is missing afterwards. Only a sweep accepts that.
func TestScheduleIsDeletedMeanwhile(t *testing.T) {
	ref, settings := cluster.Ref{Name: "prod", UID: "u1"}, wire.SweepSettings{Every: time.Hour}
	s := schedules{temporal: scheduled{}, queue: "ichor"}
	if err := (backups{s}).EnsureBackups(t.Context(), ref, time.Hour); !fault.Is(err, fault.Unavailable) {
		t.Errorf("backups: %v", err)
	}
	if err := s.EnsureSchedule(t.Context(), ref, settings); !fault.Is(err, fault.Unavailable) {
		t.Errorf("sweeps: %v", err)
	}
	if err := s.RenewSchedule(t.Context(), ref, settings); err != nil {
		t.Errorf("by a sweep: %v", err)
	}
}

// The sweeps of many clusters are spread over the interval, because they share the request rate of their account.
func TestSweepsOfManyClusters(t *testing.T) {
	const clusters, minutes = 1000, 30
	perMinute := map[time.Duration]int{}
	for i := range clusters {
		ref := cluster.Ref{Name: fmt.Sprint("c", i), UID: fmt.Sprintf("%012x", i)}
		times := schedules{}.sweep(ref, wire.SweepSettings{Every: minutes * time.Minute}).Spec.Intervals[0]
		if times.Every != minutes*time.Minute || times.Offset < 0 || times.Offset >= times.Every {
			t.Fatalf("%+v", times)
		}
		perMinute[times.Offset.Truncate(time.Minute)]++
	}
	for minute, n := range perMinute {
		if n > 3*clusters/minutes {
			t.Errorf("%d of %d sweeps begin in minute %s", n, clusters, minute)
		}
	}
}
