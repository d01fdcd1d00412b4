package activities

import (
	"context"
	"slices"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/model/catalog"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan/poolplan"
)

// Resets asks a pool what the reset of nodes would do, before anything is done to them. The pool asks itself again when it resets one. A nil
// value, a cloud and a cluster without a record have no verdicts.
type Resets struct {
	Store  Store
	Clouds Clouds
}

// Check returns the verdicts on the nodes of a cluster that answer. It only reads.
func (r *Resets) Check(ctx context.Context, ref cluster.Ref, q cloud.ResetQuery) ([]cluster.ResetVerdict, error) {
	if r == nil || !q.Deletion && len(q.Nodes)+len(q.Groups) == 0 {
		return nil, nil
	}
	rec, _, err := r.Store.Record(ctx, ref.Name)
	if fault.Is(err, fault.NotFound) || err == nil && (rec.Ref.UID != ref.UID || !catalog.Of(rec.Spec.Cloud).Resets) {
		return nil, nil
	} else if err != nil {
		return nil, err
	}
	pool, _, err := OpenAs[cloud.Pool](ctx, r.Clouds, rec.Spec.Cloud, "has no pool")
	if err != nil {
		return nil, err
	}
	return pool.CheckResets(ctx, ref, q)
}

// Refuse fails if a node, given by its name or machine id, must not be reset. Errors: Unsafe, with the reason ResetRefused.
func (r *Resets) Refuse(ctx context.Context, ref cluster.Ref, node string) error {
	verdicts, err := r.Check(ctx, ref, cloud.ResetQuery{Nodes: []string{node}})
	if err != nil {
		return err
	}
	return RefusedResets(verdicts)
}

// RefusedResets is the error for resets that lack a consent; nil if none does.
func RefusedResets(verdicts []cluster.ResetVerdict) error {
	if why := poolplan.ResetRefusals(verdicts); why != "" {
		return &fault.Error{Kind: fault.Unsafe, Reason: fault.ResetRefused, Message: why}
	}
	return nil
}

// Refusals returns why some nodes must not be reset, by their names.
func (r *Resets) Refusals(ctx context.Context, ref cluster.Ref, nodes []string) (map[string]string, error) {
	verdicts, err := r.Check(ctx, ref, cloud.ResetQuery{Nodes: nodes})
	out := map[string]string{}
	for _, v := range slices.DeleteFunc(verdicts, func(v cluster.ResetVerdict) bool { return v.Refusal == "" }) {
		out[v.Node] = v.Refusal
	}
	return out, err
}
