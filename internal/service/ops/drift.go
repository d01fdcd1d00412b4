package ops

import (
	"cmp"
	"context"
	"time"

	"github.com/google/uuid"
	"go.temporal.io/sdk/client"
	"go.temporal.io/sdk/temporal"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/gitops"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/internal/model/plan/driftplan"
	"github.com/ichor-project/ichor/internal/model/plan/upgradeplan"
	"github.com/ichor-project/ichor/internal/process/connect"
	"github.com/ichor-project/ichor/internal/service/ops/report"
	"github.com/ichor-project/ichor/internal/service/ops/runs"
	"github.com/ichor-project/ichor/workflows/api"
)

// NodeDrift is a node and in what it differs from the cluster's record.
type NodeDrift struct {
	upgradeplan.UpgradeNode
	Differs []string `json:"differs,omitempty"`
}

// Drift is what `ichor status --drift` prints.
type Drift struct {
	Cluster string        `json:"cluster"`
	Want    plan.Versions `json:"want"`
	Nodes   []NodeDrift   `json:"nodes"`
	// Drifted is how many nodes differ or did not answer.
	Drifted int `json:"drifted"`
	// Differences are all that were found. Unknown says what could not be compared, and why.
	Differences []driftplan.Difference `json:"differences"`
	Unknown     []string               `json:"unknown,omitempty"`
	// Running is the operation that changes the cluster now. Nodes that it has not reached yet differ.
	Running *runs.Lifecycle `json:"running,omitempty"`
	report.Warned
}

// LastDrift is the last comparison of a cluster by its source.
type LastDrift struct {
	// Drift is nil if no source follows the cluster, or if it has no comparison that counts.
	Drift *gitops.FollowedDrift `json:"drift,omitempty"`
	report.Warned
}

func (a reader) LastDrift(ctx context.Context, r ClusterQuery) (out LastDrift, err error) {
	st, rec, err := runs.RecordOf(ctx, a.in, r.Cluster)
	if err != nil {
		return out, err
	}
	f := st.Sources().Following(ctx, rec)[r.Cluster]
	if f.Cluster.ShowsDrift() && !f.Cluster.Drift.Read.IsZero() {
		out.Drift = &f.Cluster.Drift
	}
	return out, f.Err
}

func (a reader) CheckDrift(ctx context.Context, q ClusterQuery) (d Drift, err error) {
	name := q.Cluster
	t, _, err := a.withRecord(ctx, name, report.Seen{})
	if err != nil {
		return d, err
	}
	if err := a.queue.RefuseWrongQueue(ctx, t, name); err != nil {
		return d, err
	}
	if err := a.queue.NeedWorker(ctx, t, "compare "+name+" with its record"); err != nil {
		return d, err
	}
	r, err := RunDriftCheck(ctx, a.queue, t, name, 0)
	if err != nil {
		return d, err
	}
	d = driftOf(name, r.Want, r.Nodes)
	d.Differences, d.Unknown = append(d.Differences, r.Differences...), r.Unknown
	if l, err := runs.DescribeRun(ctx, t, name); err == nil && l != nil && l.Running {
		d.Running = l
	}
	return d, nil
}

// RunDriftCheck runs CheckDrift. within limits the time for each part of the cluster; 0 is the workflow's default.
func RunDriftCheck(ctx context.Context, q *runs.TaskQueue, t client.Client, name string, within time.Duration) (api.DriftReport, error) {
	var r api.DriftReport
	limit := cmp.Or(2*within, PlanTimeout)
	run, err := t.ExecuteWorkflow(ctx, client.StartWorkflowOptions{
		ID: cluster.DriftID(name) + "-" + uuid.NewString(), TaskQueue: q.Name(), WorkflowExecutionTimeout: limit,
		TypedSearchAttributes: temporal.NewSearchAttributes(api.AttrCluster.ValueSet(name), api.AttrKind.ValueSet("drift")),
		StaticSummary:         name + ": compare the cluster with its record",
	}, api.TypeCheckDrift, api.CheckDriftInput{Cluster: name, Within: cluster.Duration(within)})
	if err != nil {
		return r, connect.CLI.Fault("start "+api.TypeCheckDrift, err)
	}
	err = runs.AwaitOutcomeWithin(ctx, limit, run, &r)
	if err != nil && ctx.Err() != nil {
		ending, cancel := context.WithTimeout(context.WithoutCancel(ctx), runs.QueryTimeout)
		defer cancel()
		_ = t.CancelWorkflow(ending, run.GetID(), run.GetRunID()) // otherwise it ends by itself
		return r, report.InterruptedError{Note: "Stopped; nothing was changed."}
	}
	return r, report.RunFailure(err)
}

// driftOf compares nodes with the versions that they should have.
func driftOf(name string, want plan.Versions, nodes []upgradeplan.UpgradeNode) Drift {
	d := Drift{Cluster: name, Want: want, Nodes: []NodeDrift{}, Differences: []driftplan.Difference{}}
	for _, n := range nodes {
		row := NodeDrift{UpgradeNode: n, Differs: differsIn(n, want)}
		if len(row.Differs) > 0 {
			d.Drifted++
		}
		d.Nodes = append(d.Nodes, row)
	}
	return d
}

// differsIn names the parts of a node that differ from the record.
func differsIn(n upgradeplan.UpgradeNode, want plan.Versions) []string {
	if n.Problem != "" {
		return []string{"no answer: " + n.Problem}
	}
	parts := []struct{ what, have, want string }{
		{"Talos", n.Talos, want.Talos}, {"schematic", n.Schematic, want.Schematic}, {upgradeplan.ComponentKubelet, n.Kubelet, want.Kubernetes},
	}
	if n.Role == cluster.RoleControlPlane {
		parts = append(parts, []struct{ what, have, want string }{
			{upgradeplan.ComponentAPIServer, n.APIServer, want.Kubernetes},
			{upgradeplan.ComponentControllerManager, n.ControllerManager, want.Kubernetes},
			{upgradeplan.ComponentScheduler, n.Scheduler, want.Kubernetes},
		}...)
	}
	var out []string
	for _, p := range parts {
		if p.want != "" && p.have != p.want {
			out = append(out, p.what)
		}
	}
	if n.LacksVariant {
		out = append(out, "schematic")
	}
	if n.ConfigSHA256 != n.WantSHA256 {
		out = append(out, "config")
	}
	return out
}

// PlanTimeout limits a plan, which waits for nodes that do not answer. Its run ends soon afterwards, also when this
// command was killed.
const PlanTimeout = 30 * time.Minute
