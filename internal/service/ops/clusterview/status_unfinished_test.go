package clusterview

import (
	"strings"
	"testing"
	"time"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/internal/service/ops/runs"
	"github.com/ichor-project/ichor/testsuite/fixture/opstest"
	"github.com/ichor-project/ichor/workflows/api"
)

// settled is a cluster with three control planes and the group "worker", of which Temporal has no operation.
func settled() ClusterStatus {
	rec := cluster.Record{
		Ref: cluster.Ref{Name: "demo", UID: "0123456789ab"}, Phase: cluster.PhaseReady,
		GroupWorkflows: []string{cluster.GroupID("demo", "cp"), cluster.GroupID("demo", "worker")},
	}
	rec.Spec.ControlPlane.Replicas, rec.Spec.NodeGroups = 3, []cluster.NodeGroup{{Name: "worker"}}
	rec.Spec = rec.Spec.WithIsolation()
	planes := opstest.WorkerGroup("demo", "cp", 3)
	planes.Role = cluster.RoleControlPlane
	for _, m := range planes.Members {
		rec.ControlPlanes = append(rec.ControlPlanes, cluster.NodeAddress{MachineID: m.ID, Name: m.Name})
	}
	s := stateOf("demo", rec)
	s.Groups, s.unlocked = []api.GroupStatus{planes, opstest.WorkerGroup("demo", "worker", 2)}, true
	return s
}

// Whatever an operation can leave is one problem with its command, and none while an operation runs.
func TestLeftWorkIsNamed(t *testing.T) {
	held := func(node, holder string, l *runs.Lifecycle) func(*ClusterStatus) {
		return func(s *ClusterStatus) {
			s.Groups[1].Holds, s.Groups[1].HoldsSeen, s.Lifecycle = []live.LeftHold{{Node: node, Holder: holder, Cordoned: true}}, opstest.At(10), l
		}
	}
	applied := func(started time.Time) *runs.Lifecycle {
		return &runs.Lifecycle{Type: api.TypeApplyCluster, Status: runs.RunCompleted, Started: started}
	}
	const node, holder = "demo-worker-aaaa0", "cluster/demo/node/demo-worker-aaaa0"
	for name, tc := range map[string]struct {
		leave func(*ClusterStatus)
		do    string // empty for no problem
	}{
		"nothing":           {func(*ClusterStatus) {}, ""},
		"a creation":        {func(s *ClusterStatus) { s.Phase = cluster.PhaseCreating }, "ichor apply -f FILE"},
		"a failed creation": {func(s *ClusterStatus) { s.Phase = cluster.PhaseFailed }, "ichor apply -f FILE"},
		"a recovery":        {func(s *ClusterStatus) { s.Phase, s.record.Recovery = cluster.PhaseCreating, &cluster.Recovery{} }, "ichor recover demo"},
		"a deletion":        {func(s *ClusterStatus) { s.Phase = cluster.PhaseDeleting }, "ichor delete demo"},
		"a deleted cluster": {func(s *ClusterStatus) {
			s.Phase, s.record.Pending = cluster.PhaseDeleted, []cluster.Work{{Kind: cluster.WorkGroups}}
		}, ""},
		"a stage":         {func(s *ClusterStatus) { s.record.Pending = []cluster.Work{{Kind: cluster.WorkGroups}} }, "ichor upgrade demo"},
		"an addon":        {func(s *ClusterStatus) { s.record.Pending = []cluster.Work{{Kind: cluster.WorkAddon, Name: "cilium"}} }, "ichor upgrade demo"},
		"API servers":     {func(s *ClusterStatus) { s.record.VersionsAhead.APIServer = "v1.37.0" }, "ichor upgrade demo --kubernetes v1.37.0"},
		"administrators":  {func(s *ClusterStatus) { s.record.Former.Admins = []string{"192.0.2.0/24"} }, "ichor upgrade demo"},
		"a removed group": {func(s *ClusterStatus) { s.record.Spec.NodeGroups = nil }, "ichor upgrade demo"},
		"a rotation":      {func(s *ClusterStatus) { s.record.Rotation = &cluster.Rotation{Secret: cluster.TalosCA} }, "ichor rotate demo talos-ca"},
		"a replacement":   {func(s *ClusterStatus) { s.Groups[0].Members[1].ID = "other" }, "ichor replace demo demo-cp-aaaa1"},
		"a restoration":   {func(s *ClusterStatus) { s.Groups[0].Members[0].Kept = true }, "ichor restore demo"},
		"its last step":   {func(s *ClusterStatus) { s.record.ControlPlanes = []cluster.NodeAddress{{MachineID: "old"}} }, "ichor restore demo"},
		"a failed addon": {func(s *ClusterStatus) {
			s.record.Spec.Addons, s.record.Pending = []cluster.Addon{{Name: "cilium"}}, []cluster.Work{{Kind: cluster.WorkAddon, Name: "cilium"}}
			s.record.AddonProblems = map[string]string{"cilium": "refused"}
		}, "ichor apply -f FILE"},
		"a control plane more": {func(s *ClusterStatus) {
			s.Groups[0].Members = append(s.Groups[0].Members, opstest.Member("demo-cp-bbbbb", api.MemberReady, nil))
		}, "ichor apply -f FILE"},
		"no control plane":          {func(s *ClusterStatus) { s.Groups[0].Members, s.listed = nil, true }, "ichor restore demo"},
		"no answer of the cloud":    {func(s *ClusterStatus) { s.Groups[0].Members = nil }, ""},
		"a cordon":                  {held(node, holder, nil), "ichor apply -f FILE"},
		"a cordon after an apply":   {held(node, holder, applied(opstest.At(5))), "ichor apply -f FILE"},
		"a cordon before an apply":  {held(node, holder, applied(opstest.At(20))), ""},
		"a cordon for a deletion":   {held(node, "", applied(opstest.At(20))), "ichor replace demo " + node},
		"a cordon of a former node": {held("demo-worker-zzzzz", "", nil), ""},
	} {
		t.Run(name, func(t *testing.T) {
			s := settled()
			tc.leave(&s)
			got := concluded(s).Problems
			if tc.do == "" && len(got) > 0 || tc.do != "" && (len(got) != 1 || !strings.Contains(string(got[0].Do), tc.do)) {
				t.Errorf("problems %q, want the remedy %q", got, tc.do)
			}
			s.unlocked = false
			if got := concluded(s).Problems; len(got) > 0 {
				t.Errorf("while an operation runs, or without Temporal: %q", got)
			}
		})
	}
}

// One of them cannot be replaced without the others.
func TestAllControlPlanesHaveFailed(t *testing.T) {
	s := settled()
	for i := range s.Groups[0].Members {
		s.Groups[0].Members[i].Phase, s.Groups[0].Members[i].CloudID = api.MemberFailed, "runs"
	}
	if s.lacksControlPlanes() {
		t.Error("machines that exist count as lost")
	}
	for i := range s.Groups[0].Members {
		s.Groups[0].Members[i].Lost = true
	}
	if got := concluded(s).Problems; len(got) != 1 || got[0].What != api.NoControlPlane {
		t.Errorf("problems: %q", got)
	}
}
