package localcmd

import (
	"context"
	"slices"

	"go.temporal.io/sdk/client"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/secrets/store"
	"github.com/ichor-project/ichor/internal/service/ops/report"
	"github.com/ichor-project/ichor/starter/cli"
)

// databases has a worker check the databases of all clusters with kine. The spec of -f counts in place of its cluster's.
func (e *doctor) databases(ctx context.Context, t client.Client, st *store.Store, l *cli.Loaded) {
	all, _ := records(ctx, st) // accounts reports what cannot be read
	if l != nil {
		name := l.Cluster.Metadata.Name
		all = slices.DeleteFunc(all, func(rec cluster.Record) bool { return rec.Ref.Name == name })
		all = slices.Insert(all, 0, cluster.Record{Ref: cluster.Ref{Name: name}, Spec: l.Cluster.Spec})
	}
	for _, rec := range all {
		if !rec.Spec.HasDatabase() {
			continue
		}
		name := "database of cluster " + rec.Ref.Name
		if rec.Spec.HasReplica() {
			name = "bucket of cluster " + rec.Ref.Name
		}
		asked := cluster.Spec{Datastore: rec.Spec.Datastore, Kine: rec.Spec.Kine}
		asked.ControlPlane.Replicas = rec.Spec.ControlPlane.Replicas
		answer, err := e.app.Queue.AskAccount(ctx, t, rec.Ref.Name, asked)
		switch {
		case err != nil:
			e.unknown(name, err.Error())
		case len(answer.Lacks) > 0:
			e.problem(name, answer.Lacks[0].Field+": "+answer.Lacks[0].Problem, answer.Lacks[0].Remedy)
		case len(answer.Warnings) > 0:
			for _, w := range answer.Warnings {
				e.findings = append(e.findings, finding{Name: name, State: report.StateWarning, Detail: w.Field + ": " + w.Reason})
			}
		default:
			e.ok(name, "can be used by the worker (%s)", rec.Spec.Kine.URL)
		}
	}
}
