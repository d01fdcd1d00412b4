//go:build systems

package matrix

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/chaos/harness"
	"github.com/ichor-project/ichor/testsuite/chaos/temporalproxy"
	"github.com/ichor-project/ichor/workflows/api"
)

// poolRows must fire in TestKillMatrixPool, by the stage of the cluster's life. Any other activity that runs gets its kill, too.
var poolRows = map[string][]string{
	"creation": {
		"ApplyAddons", "BootstrapEtcd", "EnsureBaseConfigs", "EnsureMachine", "EnsureMachine of control planes", "EnsureSecrets", "EnsureSweep",
		"FreezeVersions", "GetNodeTemplate", "GetRecord", "InstallMachine", "InstallMachine of control planes", "ListMachines",
		"ListMachines of control planes", "OpenRecord", "PublishNotices", "ResolveCloud", "UpdateRecord", "UpdateRecord bootstrap machine",
		"UpdateRecord control planes", "UpdateRecord endpoint", "UpdateRecord group workflows", "WaitEtcd", "WaitKubernetesAPI", "WaitMachineAPI",
		"WaitGates", "WatchGroup", "WatchGroup of control planes",
	},
	"giving back": {"CordonNode", "DeleteMachine", "DeleteNode", "DrainNode"},
	"taking":      {"EnsureMachine", "InstallMachine", "WatchGroup"},
	"deletion": {
		"DeleteMachines", "DeleteMachines of control planes", "DeleteMade", "DeleteResources", "DeleteSweep", "ForgetCluster", "GetRecord",
		"GetRecord of control planes", "ListMachines", "ListMade", "OpenAccount", "PublishNotices", "UpdateRecord", "WaitDeleted",
	},
}

// stagedPlan has rows of their own for each stage of a story, and for the group of the control planes.
type stagedPlan struct {
	plan
	stage string // guarded by mu
}

func newStagedPlan(m temporalproxy.Moment, stages map[string][]string) *stagedPlan {
	p := &stagedPlan{plan: plan{moment: m}}
	for stage, rows := range stages {
		for _, row := range rows {
			p.wanted = append(p.wanted, stage+": "+row)
		}
	}
	slices.Sort(p.wanted)
	p.row = func(task temporalproxy.Task) string {
		if task.Workflow == cluster.GroupID(harness.Cluster, cluster.ControlPlaneGroup) {
			return p.stage + ": " + harness.Row(task) + " of control planes"
		}
		return p.stage + ": " + harness.Row(task)
	}
	return p
}

func (p *stagedPlan) enter(stage string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.stage = stage
}

// TestKillMatrixPool kills the worker at every activity with which a cluster on a pool is created, gives a machine back, takes it again and
// is deleted, at each of three moments.
func TestKillMatrixPool(t *testing.T) {
	t.Parallel()
	for _, moment := range moments() {
		t.Run(string(moment), func(t *testing.T) {
			t.Parallel()
			p := newStagedPlan(moment, poolRows)
			h := harness.Start(t, harness.Options{Hook: p.hook, SharedAPIServers: true, Settings: map[string]string{"ICHOR_NODE_INTERVAL": "1h"}})
			p.rounds(t, h, func() {
				h.UsePool(t)
				p.enter("creation")
				h.Finish(t, cluster.LifecycleID(harness.Cluster), api.TypeProvisionCluster, api.ProvisionInput{Cluster: h.Spec}, nil)
				h.MustHaveMembers(t, 5)
				p.enter("giving back")
				scalePool(t, h, 1)
				p.enter("taking")
				scalePool(t, h, 2)
				p.enter("deletion")
				h.Finish(t, cluster.LifecycleID(harness.Cluster), api.TypeDeleteCluster, api.DeleteInput{Name: harness.Cluster}, nil)
				h.MustHaveMembers(t, 0)
			})
		})
	}
}

// scalePool gives the group a number of ready members, and checks the pool.
func scalePool(t *testing.T, h *harness.Harness, workers int) {
	t.Helper()
	group := h.Spec.Spec.NodeGroups[0].Name
	ichor(t, h, "scale", harness.Cluster+"/"+group, "--to", strconv.Itoa(workers))
	ctx, cancel := context.WithTimeout(t.Context(), harness.WorkflowTimeout)
	defer cancel()
	h.Eventually(ctx, t, "the group has its size", func() error {
		g, err := h.GroupStatus(ctx, group)
		if err == nil && (len(g.Members) != workers || slices.ContainsFunc(g.Members, func(m api.GroupMember) bool { return m.Phase != api.MemberReady })) {
			err = fmt.Errorf("its members are %+v", g.Members)
		}
		return err
	})
	h.MustHaveMembers(t, h.Spec.Spec.ControlPlane.Replicas+workers)
}

// ichor runs a command that has to succeed.
func ichor(t *testing.T, h *harness.Harness, args ...string) {
	t.Helper()
	if r, err := h.Ichor(t.Context(), args...); err != nil || r.Code != 0 {
		t.Fatalf("ichor %s: %v %s\n%s", strings.Join(args, " "), err, r, h.Explain(t.Context()))
	}
}
