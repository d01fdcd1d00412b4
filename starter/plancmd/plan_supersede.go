package plancmd

import (
	"cmp"
	"context"

	enumspb "go.temporal.io/api/enums/v1"
	"go.temporal.io/sdk/client"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/internal/service/ops/runs"
	"github.com/ichor-project/ichor/starter/cli"
	"github.com/ichor-project/ichor/workflows/api"
)

// IdleChange returns the change of a run that another file may supersede: a change that people have started, and that is blocked
// or, if it has a file, only waits. It is nil for any other run, and without an answer.
func IdleChange(ctx context.Context, conn *cli.Connection, t client.Client, name string, run *runs.Lifecycle) *api.UpgradeInput {
	if run.RunsAs() != api.TypeRollingUpgrade {
		return nil
	}
	asked := askedByHand(ctx, conn, t, name, run)
	if asked == nil {
		return nil
	}
	p, err := runs.ProgressOf(ctx, t, name, run.RunID)
	if err != nil || p.Kind == api.TypeProvisionCluster || p.Replacing != "" { // the cancellation of a creation may delete the cluster
		return nil
	}
	if p.Blocked != "" {
		return asked
	}
	if s, err := runs.UpgradeOf(ctx, t, name, run.RunID); err == nil && (s.Blocked != "" || s.OnlyWaits() && asked.Spec != nil) {
		return asked
	}
	return nil
}

// askedByHand returns the change in the input of a run; nil if it has neither a spec nor versions, belongs to a source, or cannot be read.
func askedByHand(ctx context.Context, conn *cli.Connection, t client.Client, name string, run *runs.Lifecycle) *api.UpgradeInput {
	ctx, cancel := context.WithTimeout(ctx, runs.QueryTimeout)
	defer cancel()
	events := t.GetWorkflowHistory(ctx, cluster.LifecycleID(name), run.RunID, false, enumspb.HISTORY_EVENT_FILTER_TYPE_ALL_EVENT)
	if !events.HasNext() {
		return nil
	}
	first, err := events.Next()
	if err != nil {
		return nil
	}
	input := first.GetWorkflowExecutionStartedEventAttributes().GetInput()
	if run.Type == api.TypeRollingUpgrade {
		var in api.UpgradeInput
		if conn.Payloads.FromPayloads(input, &in) != nil || in.Problem != "" || in.Spec == nil && in.TalosVersion+in.KubernetesVersion == "" {
			return nil
		}
		return &in
	}
	var in api.ApplyInput
	if conn.Payloads.FromPayloads(input, &in) != nil || in.Problem != "" || in.Origin != nil && in.Origin.Source != "" {
		return nil
	}
	var asked api.UpgradeInput
	asked.Spec = &in.Spec
	return &asked
}

// isSupersededBy reports whether a run is idle, and has another spec than the wanted one.
func isSupersededBy(ctx context.Context, conn *cli.Connection, t client.Client, run *runs.Lifecycle, wanted cluster.Cluster) bool {
	asked := IdleChange(ctx, conn, t, wanted.Metadata.Name, run)
	if asked != nil && asked.Spec == nil { // a file without its versions is out of date, and no correction
		return !plan.Newer(asked.TalosVersion, wanted.Spec.Talos.Version) && !plan.Newer(asked.KubernetesVersion, wanted.Spec.Kubernetes.Version)
	}
	return asked != nil && !hasSpec(wanted, *asked.Spec) && !hasSpec(wanted, withVersions(*asked.Spec, *asked))
}

// withVersions returns a spec with the versions of a change, which override its own.
func withVersions(spec cluster.Spec, c api.UpgradeInput) cluster.Spec {
	spec.Talos.Version, spec.Kubernetes.Version = cmp.Or(c.TalosVersion, spec.Talos.Version), cmp.Or(c.KubernetesVersion, spec.Kubernetes.Version)
	return spec
}

// hasSpec reports whether the spec in the input of a run is the wanted one.
func hasSpec(wanted cluster.Cluster, spec cluster.Spec) bool {
	its := wanted
	its.Spec = spec
	its = its.Normalise()
	return its.Digest() == wanted.Digest() && plan.SameSpec(its.Spec, wanted.Spec)
}
