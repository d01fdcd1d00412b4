package ops

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/gitops"
	"github.com/ichor-project/ichor/internal/secrets/store"
	"github.com/ichor-project/ichor/internal/service/ops/clusterview"
	"github.com/ichor-project/ichor/internal/service/ops/report"
	"github.com/ichor-project/ichor/internal/service/ops/runs"
	"github.com/ichor-project/ichor/internal/service/ops/sourceview"
)

// NamedSource reads a source. NotFound names the sources that exist.
func NamedSource(ctx context.Context, st *store.Store, name string) (gitops.GitSource, error) {
	if !runs.DNSLabel.MatchString(name) {
		return gitops.GitSource{}, report.BadRequest{Err: fmt.Errorf("%q is not the name of a source", name)}
	}
	src, err := st.Sources().Get(ctx, name)
	if fault.Is(err, fault.NotFound) {
		return src, fault.New(fault.NotFound, "find source "+name, "the store %s has no such source; %s shows its sources", st.Location(), remedy.ListSources())
	}
	return src, err
}

// SourcesQuery asks for all sources.
type SourcesQuery struct{}

func (*SourcesQuery) subject() Subject { return Subject{} }

// SourceQuery names a source.
type SourceQuery struct {
	Source string `json:"source"`
}

func (r *SourceQuery) subject() Subject { return Subject{Source: r.Source} }

// SourceList has sources by name.
type SourceList struct {
	Sources []sourceview.SourceView `json:"sources"`
	report.Warned
}

func (a sources) ListSources(ctx context.Context, _ SourcesQuery) (SourceList, error) {
	st, err := runs.StoreOf(ctx, a.in)
	if err != nil {
		return SourceList{}, err
	}
	names, err := st.Sources().Names(ctx)
	if err != nil {
		return SourceList{}, err
	}
	views := []sourceview.SourceView{}
	for _, name := range names {
		v, err := viewSource(ctx, st, name)
		if fault.Is(err, fault.NotFound) {
			continue // removed in between
		}
		if fault.Is(err, fault.Invalid) { // it hides no other source
			v.Source.Name, v.Status.Refused = name, err.Error()
		} else if err != nil {
			return SourceList{}, err
		}
		views = append(views, v)
	}
	a.addSchedules(ctx, views)
	for i := range views {
		views[i].Conclude(time.Now())
	}
	return SourceList{Sources: views}, nil
}

func (a sources) Source(ctx context.Context, r SourceQuery) (sourceview.SourceView, error) {
	st, err := runs.StoreOf(ctx, a.in)
	if err != nil {
		return sourceview.SourceView{}, err
	}
	if _, err := NamedSource(ctx, st, r.Source); err != nil {
		return sourceview.SourceView{}, err
	}
	v, err := viewSource(ctx, st, r.Source)
	if err != nil {
		return v, err
	}
	v.ReadHolds(ctx, st)
	a.addWaits(ctx, &v)
	views := []sourceview.SourceView{v}
	a.addSchedules(ctx, views)
	views[0].Conclude(time.Now())
	return views[0], nil
}

func viewSource(ctx context.Context, st *store.Store, name string) (v sourceview.SourceView, err error) {
	if v.Source, err = st.Sources().Get(ctx, name); err == nil {
		v.Status, err = st.Sources().Status(ctx, v.Source)
	}
	return v, err
}

// addWaits asks the running changes what they wait for, as far as Temporal and a worker answer. It leaves a soak to the holds.
func (a sources) addWaits(ctx context.Context, v *sourceview.SourceView) {
	running := slices.DeleteFunc(slices.Clone(v.Status.Clusters), func(c gitops.FollowedCluster) bool { return c.State != gitops.FollowApplying })
	if len(running) == 0 {
		return
	}
	t, err := a.in.Temporal(ctx)
	if err != nil {
		return // the schedule has the reason
	}
	v.Waits = map[string]string{}
	for _, c := range running {
		s, err := runs.UpgradeOf(ctx, t, c.Name, "")
		if fault.Is(err, fault.Unavailable) {
			return
		}
		soak := v.Holds[c.Name].Soak
		if why := clusterview.WaitReasons(s); len(why) > 0 && (soak == nil || !soak.Until().Equal(s.Until)) {
			v.Waits[c.Name] = strings.Join(why, "; ")
		}
	}
}

// addSchedules reads the schedules, as far as Temporal answers.
func (a sources) addSchedules(ctx context.Context, views []sourceview.SourceView) {
	if len(views) == 0 {
		return
	}
	t, err := a.in.Temporal(ctx)
	for i := range views {
		if err != nil {
			views[i].Schedule.Unknown = err.Error()
			continue
		}
		views[i].Schedule = sourceview.ReadSchedule(ctx, t, views[i].Source.Name)
	}
}
