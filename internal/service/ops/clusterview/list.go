package clusterview

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/ichor-project/ichor/internal/base/phrase"
	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/health"
	"github.com/ichor-project/ichor/internal/model/plan/outdated"
	"github.com/ichor-project/ichor/internal/secrets/store"
	"github.com/ichor-project/ichor/internal/service/ops/groupview"
	"github.com/ichor-project/ichor/internal/service/ops/report"
	"github.com/ichor-project/ichor/internal/service/ops/runs"
	"github.com/ichor-project/ichor/internal/service/ops/sourceview"
)

// ListedCluster is a row of `ichor list`.
type ListedCluster struct {
	cluster.Ref
	Phase   cluster.Phase `json:"phase,omitempty"`
	Updated time.Time     `json:"updated,omitzero"`
	// Problem is why the record cannot be read, or the first few Problems on one line.
	Problem  string           `json:"problem,omitempty"`
	Problems []report.Problem `json:"troubles,omitempty"`
	// Notes are those of `ichor status`, and Conditions those of its conditions that are not True.
	Notes      []report.Problem  `json:"notes,omitempty"`
	Conditions health.Conditions `json:"conditions,omitempty"`
	// State, Changing, Health and Unknown are those of `ichor status`.
	State    report.State      `json:"state,omitempty"`
	Changing *VersionChange    `json:"changing,omitempty"`
	Health   string            `json:"health,omitempty"`
	Unknown  []string          `json:"unknown,omitempty"`
	Labels   map[string]string `json:"labels,omitempty"`
	// Talos and Kubernetes are the recorded versions, which nodes get during an upgrade.
	Talos      string `json:"talos,omitempty"`
	Kubernetes string `json:"kubernetes,omitempty"`
	outdated.SupportStatus

	// PhaseText is Phase for people. It and WaitsForPerson are those of `ichor status`.
	PhaseText      string `json:"phaseText,omitempty"`
	WaitsForPerson bool   `json:"waitsForPerson,omitempty"`
	// KeptVolumes are those of `ichor status`.
	KeptVolumes []cluster.ControllerResource `json:"keptVolumes,omitempty"`
	// Overview is set if the query asks for it.
	Overview *Overview `json:"overview,omitempty"`

	record cluster.Record
	// owner is nil for a cluster without a source, and if ownerErr says why that cannot be read.
	owner    *sourceview.Owner
	ownerErr error
}

// problemsListed limits the problems in a row.
const problemsListed = 3

// RowsOf returns what the store says of some clusters.
func RowsOf(ctx context.Context, st *store.Store, records []store.Summary) []ListedCluster {
	following, now := st.Sources().Following(ctx, store.Readable(records)...), time.Now()
	talos, unread := st.Versions().Talos(ctx)
	items, fleets := []ListedCluster{}, sourceview.Fleets{}
	for _, r := range records {
		i := ListedCluster{
			Ref: r.Ref, Phase: r.Phase, Updated: r.UpdatedAt, Labels: r.Record.Labels, record: r.Record,
			Talos: r.Record.Pinned.TalosVersion, Kubernetes: r.Record.Pinned.KubernetesVersion,
			SupportStatus: outdated.SupportStatusOf(r.Record, following[r.Ref.Name], talos, now),
			owner:         sourceview.OwnerIn(following[r.Ref.Name], r.Record, fleets), ownerErr: following[r.Ref.Name].Err,
			PhaseText:   ClusterStatus{Phase: r.Phase, unasked: true}.phaseText(time.Time{}),
			KeptVolumes: cluster.KeptResources(r.Ref.Name, r.Record.KeptVolumes()),
		}
		if r.Phase.Managed() {
			i.Health = report.StateUnknown // until Temporal has answered
		}
		i.State = clusterState(r.Phase, i.Health, nil)
		if r.Err != nil {
			i.Problem, i.State = r.Err.Error(), report.Troubled
		}
		if unread != nil && r.Phase == cluster.PhaseReady {
			i.BehindUnknown = append(i.BehindUnknown, "the releases of Talos: "+unread.Error())
		}
		items = append(items, i)
	}
	return items
}

// WithProblems adds all that `ichor status` concludes, and unrecorded names whose lock is held on another task queue. With overview it
// sets each row's Overview. What is not known is a warning.
func WithProblems(
	ctx context.Context, q *runs.TaskQueue, st *store.Store, items []ListedCluster, unrecorded func(name string) bool, overview bool, w *report.Warned,
) []ListedCluster {
	dialed, away := q.Installation.Temporal(ctx)
	t := &describedOnce{Client: dialed}
	var foreign []string
	if away == nil {
		foreign = q.ForeignRuns(ctx, t, []string{"cluster/", "image/"})
	} else if len(items) > 0 {
		w.Fail("cannot check for problems: %v", away)
	}
	for _, id := range foreign {
		if name := runs.ClusterOfID(id); id == cluster.LifecycleID(name) && runs.ValidName(name) == nil && unrecorded(name) {
			items = append(items, ListedCluster{Ref: cluster.Ref{Name: name}})
		}
	}
	free := make(chan struct{}, groupview.QueriesAtOnce)
	var wg sync.WaitGroup
	for at := range items {
		i := &items[at]
		if i.Problem != "" || away != nil && !i.Phase.Managed() || i.Phase == cluster.PhaseDeleted && !slices.Contains(foreign, cluster.LifecycleID(i.Name)) {
			continue
		}
		free <- struct{}{}
		wg.Go(func() {
			defer func() { <-free }()
			s := i.recorded()
			s.brief, s.cli = true, q.Installation.TemporalCLI()
			if away == nil {
				s.readAll(ctx, q, t, st, foreign)
			} else {
				s.readStore(ctx, q, st, away)
			}
			s.Conclude(time.Now())
			if i.take(s); overview {
				i.Overview = s.overview()
			}
		})
	}
	wg.Wait()
	for _, i := range items {
		if len(i.Unknown) > 0 && i.Problem == "" && away == nil {
			w.Fail("the status of %s is incomplete: %s", i.Name, phrase.Printable(i.Unknown[0]))
		}
	}
	return items
}

// recorded is the status as far as the store knows it.
func (i ListedCluster) recorded() ClusterStatus {
	s := stateOf(i.Name, i.record)
	if s.Owner = i.owner; i.ownerErr != nil {
		s.Unknown = append(s.Unknown, "its source: "+i.ownerErr.Error())
	}
	return s
}

// take copies all that Conclude has derived.
func (i *ListedCluster) take(s ClusterStatus) {
	i.setProblems(s.Problems)
	i.Notes, i.Conditions = s.Notes, slices.DeleteFunc(slices.Clone(s.Conditions), func(c health.Condition) bool { return c.Status == health.True })
	i.State, i.Health, i.Unknown, i.PhaseText, i.WaitsForPerson, i.Changing = s.State, s.Health, s.Unknown, s.PhaseText, s.WaitsForPerson, s.Changing
}

func (i *ListedCluster) setProblems(all []report.Problem) {
	var texts []string
	for _, p := range all[:min(len(all), problemsListed)] {
		texts = append(texts, p.String())
	}
	if more := len(all) - problemsListed; more > 0 {
		texts = append(texts, fmt.Sprintf("and %d more: %s", more, remedy.Status(i.Name)))
	}
	i.Problems, i.Problem = all, strings.Join(texts, " | ")
}

// TellBehindUnknown warns of each thing that is not known once, with the clusters that it concerns.
func TellBehindUnknown(w *report.Warned, items []ListedCluster) {
	names := map[string][]string{}
	for _, i := range items {
		for _, text := range i.BehindUnknown {
			names[text] = append(names[text], i.Name)
		}
	}
	for _, text := range slices.Sorted(maps.Keys(names)) {
		w.Fail("unknown for %s: %s", phrase.SomeNames(names[text]), phrase.Printable(text))
	}
}
