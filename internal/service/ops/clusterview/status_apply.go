package clusterview

import (
	"context"
	"fmt"

	commonpb "go.temporal.io/api/common/v1"
	"go.temporal.io/sdk/client"
	"go.temporal.io/sdk/converter"

	"github.com/ichor-project/ichor/internal/base/phrase"
	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan/driftplan"
	"github.com/ichor-project/ichor/internal/process/connect"
	"github.com/ichor-project/ichor/internal/service/ops/report"
	"github.com/ichor-project/ichor/internal/service/ops/runs"
	"github.com/ichor-project/ichor/workflows/api"
)

// queryUnmet adds what the last run has left, if that is a completed apply.
func (s *ClusterStatus) queryUnmet(ctx context.Context, q *runs.TaskQueue, t client.Client) {
	l, name := s.Lifecycle, s.Cluster.Name
	if l == nil || l.Type != api.TypeApplyCluster || l.Status != runs.RunCompleted {
		return
	}
	r, err := q.Applied.Of(name, l.RunID, func() (api.ApplyResult, error) { return resultOf(ctx, t, name, l.RunID) })
	if err != nil {
		s.Unknown = append(s.Unknown, err.Error())
	}
	s.unmet, l.Created = unmetProblems(name, r), r.Created
}

// resultOf returns the result of a completed run, as far as it has the fields of an apply. It needs no worker.
func resultOf(ctx context.Context, t client.Client, name, runID string) (r api.ApplyResult, err error) {
	ctx, cancel := context.WithTimeout(ctx, runs.QueryTimeout)
	defer cancel()
	err = t.GetWorkflow(ctx, cluster.LifecycleID(name), runID).Get(ctx, &r)
	r.UpgradeResult = api.UpgradeResult{From: r.From, To: r.To} // the rest is large, and a server keeps a result for each cluster
	return r, connect.CLI.Fault("ask what the last apply has left", err)
}

// unmetProblems returns what the comparison at the end of an apply has found missing.
func unmetProblems(name string, r api.ApplyResult) (out []report.Problem) {
	for _, d := range driftplan.Unmet(r.Differences) {
		if !d.Watched {
			out = append(out, report.Problem{Node: d.Node(), What: "after the last apply: " + d.String(), Do: d.Remedy})
		}
	}
	for _, u := range r.Unknown {
		out = append(out, report.Problem{What: "not verified after the last apply: " + u, Do: "compare again: " + remedy.Drift(name)})
	}
	if more := len(out) - phrase.MostNamed; more > 0 {
		out = append(out[:phrase.MostNamed], report.Problem{What: fmt.Sprintf("after the last apply: %d more", more), Do: "list all: " + remedy.Drift(name)})
	}
	return out
}

// originOf returns where the spec of a run of ApplyCluster comes from; nil if that is not known.
func originOf(ctx context.Context, t client.Client, payloads converter.DataConverter, name, runID string) *api.SpecOrigin {
	ctx, cancel := context.WithTimeout(ctx, runs.QueryTimeout)
	defer cancel()
	d, err := t.DescribeWorkflow(ctx, cluster.LifecycleID(name), runID)
	if err != nil {
		return nil
	}
	return originIn(d.Memo, payloads)
}

func originIn(memo *commonpb.Memo, payloads converter.DataConverter) *api.SpecOrigin {
	p := memo.GetFields()[api.MemoOrigin]
	var out api.SpecOrigin
	if p == nil || payloads.FromPayload(p, &out) != nil {
		return nil
	}
	return &out
}
