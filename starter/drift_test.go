package starter

import (
	"encoding/json"
	"testing"

	"github.com/google/go-cmp/cmp"
	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan/driftplan"
	"github.com/ichor-project/ichor/internal/service/ops"
	"github.com/ichor-project/ichor/internal/service/ops/report"
	"github.com/ichor-project/ichor/workflows/api"
)

// fakeDrift finds differences in the clusters "refused", "silent" and "drifted" only.
func fakeDrift(_ workflow.Context, in api.CheckDriftInput) (api.DriftReport, error) {
	out := api.DriftReport{Cluster: cluster.Ref{Name: in.Cluster, UID: "u1"}, Want: oldVersions, Nodes: fakeNodes(in.Cluster)}
	if in.Cluster == "refused" {
		out.Differences = []driftplan.Difference{
			{Where: "listener refused-api", What: "does not admit 192.0.2.0/24 to the Kubernetes API", Remedy: driftplan.RemedyApply, Correctable: true},
		}
		out.Unknown = []string{"the objects in Kubernetes: no answer"}
	}
	if in.Cluster == "silent" {
		out.Nodes[1].Problem, out.Nodes[2].WantSHA256 = "it does not answer", "other"
		out.Differences, out.Unknown = driftplan.NodeDrift(in.Cluster, out.Nodes[2], oldVersions), []string{"node " + out.Nodes[1].Name + ": no answer"}
	}
	if in.Cluster == "drifted" {
		out.Differences = []driftplan.Difference{rolledBack, byController}
	}
	return out, nil
}

// showsAllDrift shows differences that are not those of nodes, and what is not known.
func (s *temporalServer) showsAllDrift(t *testing.T) {
	t.Helper()
	s.ichor(t, "status", "refused", "--drift").wants(t, report.ExitFailed,
		"listener refused-api  does not admit 192.0.2.0/24 to the Kubernetes API  ichor apply -f FILE",
		"Unknown:\n  the objects in Kubernetes: no answer", `cluster "refused" has drifted: 1 difference, 1 unknown`)
	c := s.ichor(t, "status", "refused", "--drift", "-o", "json")
	c.wants(t, report.ExitFailed)
	var d ops.Drift
	if err := json.Unmarshal([]byte(c.out.String()), &d); err != nil || d.Drifted != 0 || len(d.Nodes) != 3 || len(d.Differences) != 1 ||
		!d.Differences[0].Correctable || !cmp.Equal(d.Unknown, []string{"the objects in Kubernetes: no answer"}) {
		t.Errorf("%+v, %v", d, err)
	}
}
