package changecmd

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/people/audit"
	"github.com/ichor-project/ichor/internal/secrets/store"
	"github.com/ichor-project/ichor/starter/cli"
	"github.com/ichor-project/ichor/starter/plancmd"
	"github.com/ichor-project/ichor/workflows/api"
)

// Commands write the labels of a recorded cluster themselves, and give none to its run. So a label waits for no worker and no node, and a
// run that began before an edit cannot undo it.

// applyLabels is all of ichor apply for an edit of labels alone, and reports whether the spec is one.
func (c applying) applyLabels(ctx context.Context) (bool, error) {
	a, rec := c.app, c.record
	if !plancmd.Relabels(rec, c.file.Cluster) {
		return false, nil
	}
	p, err := plancmd.PlanSpec(ctx, a, c.file, plancmd.Via{Connected: c.temporal})
	if err != nil || !p.OnlyLabels || c.input.Prune && len(p.Removed) > 0 {
		return false, err
	}
	if err = p.Check(c.reviewed); err == nil {
		err = c.review(p)
	}
	if err == nil {
		_, err = recordLabels(ctx, a, c.store, rec, c.file.Cluster.Metadata.Labels)
	}
	if err != nil {
		return true, err
	}
	out := api.ApplyResult{Endpoint: rec.Endpoint}
	out.Cluster, out.Message = rec.Ref, "the labels are recorded; no operation was started, so drift was not checked"
	return true, a.PrintOutcome(out, out.Message)
}

// passLabels records the labels of a spec that a run is about to get, and takes them out of it. Only a new cluster gets them from its run.
func passLabels(ctx context.Context, a *cli.App, st *store.Store, m *cluster.Metadata) error {
	rec, _, err := st.Record(ctx, m.Name)
	if err != nil && !fault.Is(err, fault.NotFound) {
		return err
	}
	if !plancmd.TakesLabels(rec) {
		return nil
	}
	changed, err := recordLabels(ctx, a, st, rec, m.Labels)
	if m.Labels = nil; changed {
		fmt.Fprintln(a.Err, "The labels are recorded.")
	}
	return err
}

// recordLabels writes the labels of a cluster, and reports whether it had others.
func recordLabels(ctx context.Context, a *cli.App, st *store.Store, rec cluster.Record, labels map[string]string) (changed bool, err error) {
	if maps.Equal(rec.Labels, labels) {
		return false, nil
	}
	var pairs []string
	for _, key := range slices.Sorted(maps.Keys(labels)) {
		pairs = append(pairs, key+"="+labels[key])
	}
	entry := audit.Entry{Action: audit.Label, Cluster: rec.Ref.Name, NewLabels: labels, Detail: cmp.Or(strings.Join(pairs, ","), "no labels")}
	err = a.Store.Trail.Do(ctx, entry, func() error {
		now, _, err := st.ChangeRecord(ctx, rec.Ref, func(r *cluster.Record) { changed = plancmd.TakesLabels(*r) && r.Relabel(labels) })
		if err == nil && !plancmd.TakesLabels(now) {
			return fault.New(fault.Conflict, "record the labels of cluster "+rec.Ref.Name, "it was deleted or unmanaged meanwhile")
		}
		return err
	})
	return changed && err == nil, err
}
