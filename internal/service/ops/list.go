package ops

import (
	"context"
	"fmt"
	"slices"

	"k8s.io/apimachinery/pkg/labels"

	"github.com/ichor-project/ichor/internal/base/phrase"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan/outdated"
	"github.com/ichor-project/ichor/internal/secrets/store"
	"github.com/ichor-project/ichor/internal/service/ops/clusterview"
	"github.com/ichor-project/ichor/internal/service/ops/report"
	"github.com/ichor-project/ichor/internal/service/ops/runs"
)

// ListQuery selects clusters.
type ListQuery struct {
	// Selector is one of labels, as in kubectl.
	Selector string `json:"selector,omitempty"`
	// All includes deleted clusters. Behind lists only those that are behind, or unreadable.
	All    bool `json:"all,omitempty"`
	Behind bool `json:"behind,omitempty"`
	// Within leaves out all other clusters, also from warnings; nil leaves out none.
	Within *Scope `json:"within,omitempty"`
	// Overview adds one to each row.
	Overview bool `json:"overview,omitempty"`
}

func (*ListQuery) subject() Subject { return Subject{} }

// Scope has the clusters with one of its names, and those with all labels of one of its sets.
type Scope struct {
	Names  []string            `json:"names,omitempty"`
	Labels []map[string]string `json:"labels,omitempty"`
}

// Has reports whether a cluster is in the scope. A nil one has all.
func (s *Scope) Has(name string, own map[string]string) bool {
	return s == nil || slices.Contains(s.Names, name) ||
		slices.ContainsFunc(s.Labels, func(set map[string]string) bool { return labels.SelectorFromValidatedSet(set).Matches(labels.Set(own)) })
}

// ClusterList has the clusters of a store.
type ClusterList struct {
	Store    string                      `json:"store"`
	Clusters []clusterview.ListedCluster `json:"clusters"`
	report.Warned
}

func (a reader) Status(ctx context.Context, r ClusterQuery) (clusterview.ClusterStatus, error) {
	return clusterview.ReadStatus(ctx, a.queue, r.Cluster)
}

// List filters by what the store has, and asks Temporal only about the clusters that are left.
func (a reader) List(ctx context.Context, f ListQuery) (out ClusterList, err error) {
	selector, err := ParseSelector(f.Selector)
	if err != nil {
		return out, err
	}
	st, err := runs.StoreOf(ctx, a.in)
	if err != nil {
		return out, err
	}
	records, err := st.Records(ctx)
	if err != nil {
		return out, err
	}
	recorded := map[string]bool{}
	for _, r := range records {
		recorded[r.Ref.Name] = true
	}
	items := clusterview.RowsOf(ctx, st, slices.DeleteFunc(records, func(r store.Summary) bool {
		return !f.Within.Has(r.Ref.Name, r.Record.Labels) || r.Err == nil && !selector.Matches(labels.Set(r.Record.Labels))
	}))
	if f.Behind {
		clusterview.TellBehindUnknown(&out.Warned, items)
		items = slices.DeleteFunc(items, func(i clusterview.ListedCluster) bool { return len(i.Behind) == 0 && i.Problem == "" })
	}
	unrecorded := func(name string) bool {
		return !recorded[name] && !f.Behind && selector.Empty() && f.Within.Has(name, nil)
	}
	items = clusterview.WithProblems(ctx, a.queue, st, items, unrecorded, f.Overview, &out.Warned)
	for _, i := range items {
		tellKeptVolumes(&out.Warned, i.Name, i.KeptVolumes)
	}
	items = slices.DeleteFunc(items, func(i clusterview.ListedCluster) bool {
		return i.Problem == "" && (i.Phase == cluster.PhaseDeleted && !f.All || i.Phase == "")
	})
	out.Store, out.Clusters = st.Location(), items
	return out, nil
}

// ParseSelector reads a selector of labels.
func ParseSelector(text string) (labels.Selector, error) {
	selector, err := labels.Parse(text)
	if err != nil {
		return nil, report.BadRequest{Err: fmt.Errorf("--selector: %s; write it like env=prod,team!=shop", phrase.Printable(err.Error()))}
	}
	return selector, nil
}

// SupportStatus returns the support of a cluster's versions, as a list has it. It needs no Temporal.
func (s *Service) SupportStatus(ctx context.Context, name string) (outdated.SupportStatus, error) {
	st, rec, err := runs.RecordOf(ctx, s.queue.Installation, name)
	if err != nil {
		return outdated.SupportStatus{}, err
	}
	return clusterview.RowsOf(ctx, st, []store.Summary{{Ref: rec.Ref, Phase: rec.Phase, Record: rec}})[0].SupportStatus, nil
}
