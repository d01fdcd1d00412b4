package worker

import (
	"context"
	"testing"
	"time"

	enumspb "go.temporal.io/api/enums/v1"
	"go.temporal.io/api/serviceerror"
	"go.temporal.io/sdk/client"
	"go.temporal.io/sdk/converter"

	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/health"
	"github.com/ichor-project/ichor/internal/model/plan/driftplan"
	"github.com/ichor-project/ichor/internal/model/plan/upgradeplan"
	"github.com/ichor-project/ichor/workflows/api"
)

func TestSizes(t *testing.T) {
	ref := cluster.Ref{Name: "demo", UID: "u1"}
	answer := api.GroupStatus{GroupFacts: api.GroupFacts{Cluster: ref}, Members: []api.GroupMember{
		{MemberStatus: api.MemberStatus{ID: "a", Phase: api.MemberReady}},
		{MemberStatus: api.MemberStatus{ID: "b", Phase: api.MemberFailed}},
		{MemberStatus: api.MemberStatus{ID: "c", Phase: api.MemberDeleting}},
		{MemberStatus: api.MemberStatus{ID: "d", Phase: api.MemberReady, Surge: true}},
	}}
	runs := enumspb.WORKFLOW_EXECUTION_STATUS_RUNNING
	for name, tc := range map[string]struct {
		server stateServer
		want   int
		kind   fault.Kind
	}{
		"runs":                {server: stateServer{status: runs, memo: true, answer: answer}, want: 2},
		"no workflow":         {server: stateServer{missing: true}},
		"before its machines": {server: stateServer{status: runs}, kind: fault.NotYet},
		"no answer":           {server: stateServer{status: runs, memo: true, silent: true}, kind: fault.Unavailable},
	} {
		t.Run(name, func(t *testing.T) {
			if n, err := (lifecycleRuns{&tc.server}).Size(t.Context(), ref, "general"); n != tc.want || fault.KindOf(err) != tc.kind {
				t.Errorf("%d machines, %v; want %d, kind %q", n, err, tc.want, tc.kind)
			}
		})
	}
}

// blockedNodeServer has an upgrade with a blocked node, of which only the query for upgrades tells.
type blockedNodeServer struct{ stateServer }

func (*blockedNodeServer) QueryWorkflow(_ context.Context, _, _, query string, _ ...any) (converter.EncodedValue, error) {
	var answer any = api.Progress{Kind: api.TypeRollingUpgrade}
	if query == api.QueryUpgrade {
		answer = api.UpgradeStatus{
			Blocked: "a: drain", Nodes: []api.NodeRoll{{RolloutNode: upgradeplan.RolloutNode{State: upgradeplan.RolloutRunning}, Blocked: true}},
		}
	}
	p, err := converter.GetDefaultDataConverter().ToPayloads(answer)
	return client.NewValue(p), err
}

func TestABlockedNodeBlocksItsRun(t *testing.T) {
	server := &blockedNodeServer{stateServer{status: enumspb.WORKFLOW_EXECUTION_STATUS_RUNNING}}
	if run, err := (lifecycleRuns{server}).Latest(t.Context(), "demo"); err != nil || run.Blocked != "a: drain" {
		t.Errorf("%+v, %v; want a blocked run", run, err)
	}
}

func TestOnlyWaits(t *testing.T) {
	node := func(state upgradeplan.RolloutState) []api.NodeRoll {
		return []api.NodeRoll{{RolloutNode: upgradeplan.RolloutNode{State: state}}}
	}
	for name, s := range map[string]api.UpgradeStatus{
		"window": {Until: time.Unix(1, 0)}, "approval": {PendingApproval: "machine configs"}, "pause": {Paused: true},
	} {
		s.Nodes = node(upgradeplan.RolloutPending)
		waits := s.OnlyWaits()
		if s.Nodes = node(upgradeplan.RolloutRunning); !waits || s.OnlyWaits() {
			t.Errorf("%s: it waits: %t, and with a node in progress: %t", name, waits, s.OnlyWaits())
		}
	}
	if (api.UpgradeStatus{Nodes: node(upgradeplan.RolloutDone)}).OnlyWaits() {
		t.Error("an upgrade between two steps waits")
	}
	// A newer spec may take over from these, but their change may be why a node is not ready.
	for name, s := range map[string]api.UpgradeStatus{
		"a failed node":    {Paused: true, Nodes: node(upgradeplan.RolloutFailed)},
		"a failed rollout": {Blocked: "bootstrap manifests", State: api.UpgradeState{RolloutDue: true}},
	} {
		if allows, _ := s.AllowsRepairs(); !s.OnlyWaits() || allows {
			t.Errorf("%s: it waits: %t, and allows repairs: %t", name, s.OnlyWaits(), allows)
		}
	}
}

func TestRepairsBesideABlockedDrain(t *testing.T) {
	running := upgradeplan.RolloutNode{State: upgradeplan.RolloutRunning}
	drain := api.NodeRoll{RolloutNode: running, Blocked: true, InDrain: true}
	for name, c := range map[string]struct {
		other api.NodeRoll
		want  bool
	}{
		"another blocked drain": {drain, true},
		"a node in progress":    {api.NodeRoll{RolloutNode: running}, false},
		"a blocked health gate": {api.NodeRoll{RolloutNode: running, Blocked: true}, false},
		"a failed node":         {api.NodeRoll{RolloutNode: upgradeplan.RolloutNode{State: upgradeplan.RolloutFailed}}, false},
	} {
		s := api.UpgradeStatus{Blocked: "a: drain", Nodes: []api.NodeRoll{drain, c.other}}
		if allows, _ := s.AllowsRepairs(); allows != c.want {
			t.Errorf("with %s it allows repairs: %t", name, allows)
		}
	}
}

// pauseServer has the schedule of a source.
type pauseServer struct {
	client.Client
	handle pauseHandle
}

type pauseSchedules struct {
	client.ScheduleClient
	handle pauseHandle
}

type pauseHandle struct {
	client.ScheduleHandle
	paused bool
	err    error
}

func (s pauseServer) ScheduleClient() client.ScheduleClient { return pauseSchedules{handle: s.handle} }

func (s pauseSchedules) GetHandle(context.Context, string) client.ScheduleHandle { return s.handle }

func (h pauseHandle) Describe(context.Context) (*client.ScheduleDescription, error) {
	return &client.ScheduleDescription{Schedule: client.Schedule{State: &client.ScheduleState{Paused: h.paused}}}, h.err
}

func TestPausedSources(t *testing.T) {
	for name, tc := range map[string]struct {
		handle pauseHandle
		want   bool
		kind   fault.Kind
	}{
		"runs":        {},
		"paused":      {handle: pauseHandle{paused: true}, want: true},
		"no schedule": {handle: pauseHandle{err: serviceerror.NewNotFound("none")}},
		"no answer":   {handle: pauseHandle{err: serviceerror.NewUnavailable("away")}, kind: fault.Unavailable},
	} {
		if got, err := (lifecycleRuns{pauseServer{handle: tc.handle}}).paused(t.Context(), "fleet"); got != tc.want || fault.KindOf(err) != tc.kind {
			t.Errorf("%s: %t, %v; want %t, kind %q", name, got, err, tc.want, tc.kind)
		}
	}
}

// A run after which the cluster is not as its spec says has not applied it. It is repeated unless people may want the difference.
func TestOutcomeOfAComparison(t *testing.T) {
	for name, tc := range map[string]struct {
		result runResult
		want   fault.Kind
	}{
		"met":            {runResult{Differences: []driftplan.Difference{{Tolerated: true}}}, ""},
		"silence":        {runResult{Unknown: []string{"the cloud: no answer"}}, fault.Unavailable},
		"no capacity":    {runResult{Differences: []driftplan.Difference{{Where: "group a"}}}, fault.Unavailable},
		"object deleted": {runResult{Differences: []driftplan.Difference{{Where: "ConfigMap a", Remedy: driftplan.RemedyReapply}}}, fault.Unsafe},
		"a skipped node": {runResult{Differences: []driftplan.Difference{{Where: "node a", Blocks: true}}}, fault.Unsafe},
		"a broken addon": {runResult{WorseAddons: health.Conditions{health.OfAddon("a", []cluster.ObjectProblem{{}}, nil)}}, fault.Unsafe},
		"a failed addon": {runResult{FailedAddons: []string{"a"}}, fault.Unavailable},
		"a finalizer":    {runResult{Pruned: wire.PruneManifestsResult{Terminating: []string{"Service a"}}}, fault.Unavailable},
	} {
		if got := tc.result.outcome().Kind; got != tc.want {
			t.Errorf("%s: %q, want %q", name, got, tc.want)
		}
	}
}
