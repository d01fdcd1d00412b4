package pages

import (
	"slices"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/people/audit"
	"github.com/ichor-project/ichor/internal/service/ops/clusterview"
	"github.com/ichor-project/ichor/internal/service/ops/runs"
	"github.com/ichor-project/ichor/workflows/api"
)

// Operations is the page of a cluster's operations, the newest first.
type Operations struct {
	Frame
	Cluster    string
	Operations []clusterview.Operation
	// Latest is the run of the cluster's status, which knows what that waits for.
	Latest *runs.Lifecycle
	// Starts are the entries of the trail that have started runs, unless StartsUnread says why they are not known.
	Starts       []audit.Entry
	StartsUnread string
	// Open is the first run of the operation whose OperationSteps are shown, if any.
	Open           string
	OperationSteps clusterview.OperationSteps
}

type operationsView struct {
	Operations
	Rows []operationRow
}

type operationRow struct {
	*operationView
	ID, Took, Link string
	// Versions are those that it has changed.
	Versions []string
	Start    *audit.Entry
	Open     bool
}

func (p Operations) view() *view {
	v := &view{Frame: p.Frame, template: "operations", Title: "Operations of " + p.Cluster, Section: "fleet", Live: true}
	b := operationsView{Operations: p}
	for _, o := range p.Operations {
		row := operationRow{ID: o.FirstRunID, Open: o.FirstRunID == p.Open, Link: link(ClusterPath(p.Cluster)+"/operations", "run", o.FirstRunID)}
		if l := p.Latest; l != nil && l.RunID == o.RunID && l.Running && o.Running {
			o.State = l.State
		}
		for _, c := range [][3]string{{"Talos", o.From.Talos, o.To.Talos}, {"Kubernetes", o.From.Kubernetes, o.To.Kubernetes}} {
			if c[1] != c[2] && c[1] != "" {
				row.Versions = append(row.Versions, c[0]+" "+c[1]+" to "+c[2])
			}
		}
		s := clusterview.ClusterStatus{Cluster: cluster.Ref{Name: p.Cluster}, Lifecycle: &o.Lifecycle}
		if row.Open {
			s.Progress = &api.Progress{Steps: p.OperationSteps.Steps}
		}
		if row.operationView = v.operation(s); !o.Running {
			row.Took = span(o.Ended.Sub(o.Started))
		}
		if i := slices.IndexFunc(p.Starts, func(e audit.Entry) bool { return e.Run.RunID == o.FirstRunID }); i >= 0 {
			row.Start = &p.Starts[i]
		}
		b.Rows = append(b.Rows, row)
	}
	v.Body = b
	return v
}
