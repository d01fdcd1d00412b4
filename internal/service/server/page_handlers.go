package server

import (
	"cmp"
	"context"
	"net/http"
	"slices"
	"time"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/gitops"
	"github.com/ichor-project/ichor/internal/people/access"
	"github.com/ichor-project/ichor/internal/people/audit"
	"github.com/ichor-project/ichor/internal/service/ops"
	"github.com/ichor-project/ichor/internal/service/ops/clusterview"
	"github.com/ichor-project/ichor/internal/service/ops/report"
	"github.com/ichor-project/ichor/internal/service/ops/sourceview"
	ui "github.com/ichor-project/ichor/internal/service/server/pages"
)

// pagePatience is how long a page waits for reads. It then shows what there is, with its age.
const pagePatience = 4 * time.Second

// pageRequest is a request for a page.
type pageRequest struct {
	*visitor
	r      *http.Request
	reader *pageReader
	filter filter
	frame  ui.Frame
}

// page serves what a method of visit builds. That returns no page while its data is being read for the first time.
func (p *pages) page(build func(*pageRequest, context.Context) (ui.Page, error)) handler {
	return func(w http.ResponseWriter, r *http.Request, person *visitor) (err error) {
		v := &pageRequest{visitor: person, r: r, reader: p.reader, frame: p.frame(r, person)}
		if !v.Rights.Any() {
			return render(w, r, http.StatusOK, ui.NoGrant{Frame: v.frame, Groups: v.Person.Groups, Warnings: v.Warnings})
		}
		if v.filter, err = v.guard.filter(r.Context(), directoryAge); err != nil {
			return err
		}
		v.frame.Away, v.frame.Refusal = p.reader.away(), v.refusals(r.Context())
		ctx, cancel := context.WithTimeout(r.Context(), pagePatience)
		defer cancel()
		page, err := build(v, ctx)
		if err != nil {
			return v.filter.sparing(r.URL.Path).failure(err)
		}
		if page == nil {
			v.frame.Read = time.Time{}
			page = ui.Message{Frame: v.frame, Title: "Reading…", Text: "The page appears when Temporal and the store have answered.", Live: true}
		}
		return render(w, r, http.StatusOK, page)
	}
}

// has reports whether there is a value, and adds its age and its failure to the page.
func has[T any](v *pageRequest, s sample[T]) bool {
	if v.frame.Now = time.Now(); s.at.IsZero() {
		return false
	}
	if v.frame.Read.IsZero() || s.at.Before(v.frame.Read) {
		v.frame.Read = s.at
	}
	if s.err != nil {
		v.frame.Unread = v.filter.text(s.err.Error())
	}
	return true
}

// partOf returns a part that a page can do without, or why it is not known.
func partOf[T any](v *pageRequest, s sample[T]) (value T, unread string) {
	switch {
	case s.err != nil:
		return value, v.filter.text(s.err.Error())
	case s.at.IsZero() || time.Since(s.at) > ui.OldAfter:
		return value, "it is still being read"
	}
	return show(v.filter, s.value), ""
}

func (v *pageRequest) fleet(ctx context.Context) (ui.Page, error) {
	sources := v.reader.allSources(ctx)
	list := v.reader.clusters(ctx)
	if !has(v, list) {
		return nil, list.err
	}
	if !has(v, sources) { // something may wait for a person that the page does not show
		v.frame.Unread = "its sources: " + v.filter.text(cmp.Or[error](sources.err, errStillRead).Error())
	}
	// The directory may have newer labels than the list.
	list.value.Clusters = without(list.value.Clusters, func(c clusterview.ListedCluster) bool { return v.filter.hides(c.Name) })
	q := v.r.URL.Query()
	return ui.Fleet{
		Frame: v.frame, Clusters: show(v.filter, list.value).Clusters, Sources: v.followed(sources.value),
		Name: q.Get("name"), Selector: q.Get("labels"), Show: q.Get("show"),
	}, nil
}

var errStillRead = fault.New(fault.Unavailable, "", "they are still being read")

// followed makes the waves of all clusters of a source, and hides some afterwards: digests and states depend on all.
func (v *pageRequest) followed(list ops.SourceList) (out []ui.Followed) {
	for _, s := range list.Sources {
		if !v.filter.seesSource(s.Source.Name) {
			continue
		}
		one := ui.Followed{View: show(v.filter, s)}
		if s.Source.Waves != "" {
			one.Fleet = new(show(v.filter, s.Fleet(v.frame.Now)))
		}
		out = append(out, one)
	}
	return out
}

// status is that of the page's cluster. One that was read earlier may be of another cluster of that name, so its own labels count, too.
func (v *pageRequest) status(ctx context.Context) (sample[clusterview.ClusterStatus], error) {
	name := v.r.PathValue("cluster")
	s := v.reader.statusOf(ctx, name)
	if report.KindOf(s.err) == fault.NotFound || !s.at.IsZero() && !v.Rights.Sees(access.Cluster{Name: name, Labels: s.value.Labels}) {
		return s, access.NoCluster(name)
	}
	return s, nil
}

func (v *pageRequest) cluster(ctx context.Context) (ui.Page, error) {
	s, err := v.status(ctx)
	if err != nil || !has(v, s) {
		return nil, cmp.Or(err, s.err)
	}
	ref := s.value.Cluster
	page := ui.Cluster{Frame: v.frame, Status: show(v.filter, s.value), Server: v.guard.s.site.String()}
	on := access.Cluster{Name: ref.Name, Labels: s.value.Labels}
	page.SeesAccess, page.GetsKubeconfig = !page.Local && v.Rights.May(access.ViewAccess, on), v.Rights.May(access.Kubeconfig, on)
	page.Source = v.sourceOf(ctx, s.value)
	if s.value.Phase.Managed() {
		backups, unread := partOf(v, v.reader.backupsOf(ctx, s.value))
		page.Backups, page.BackupsUnread = backups.Own, unread
		drift, unread := partOf(v, v.reader.driftOf(ctx, ref))
		page.Drift, page.DriftUnread = drift.Drift, unread
		page.SupportStatus, _ = partOf(v, v.reader.supportStatusOf(ctx, s.value)) // the page then says nothing about support
	}
	page.Versions, _ = v.versions(ctx, s.value) // the nodes then have none
	trail, unread := partOf(v, v.reader.trailOf(ctx, ref.Name))
	visible := audit.VisibleTo(v.Rights, func(_, uid string) (map[string]string, bool) { return s.value.Labels, uid == ref.UID && uid != "" })
	page.Trail, page.TrailUnread = without(trail.Entries, func(e audit.Entry) bool { return !visible(e) }), unread
	return page, nil
}

// sourceOf returns the source that follows a cluster; zero if there is none, or it was not read lately.
func (v *pageRequest) sourceOf(ctx context.Context, s clusterview.ClusterStatus) ui.Followed {
	if s.Owner == nil {
		return ui.Followed{}
	}
	if _, object := s.Owner.Object(); object { // it has no branch to read
		return ui.Followed{View: sourceview.SourceView{Current: s.Health != report.StateUnknown}}
	}
	if all := v.reader.allSources(ctx); all.err == nil && time.Since(all.at) <= ui.OldAfter {
		all.value.Sources = without(all.value.Sources, func(one sourceview.SourceView) bool { return one.Source.Name != s.Owner.GitSource.Name })
		if found := v.followed(all.value); len(found) > 0 {
			return found[0]
		}
	}
	return ui.Followed{}
}

func (v *pageRequest) change(ctx context.Context) (ui.Page, error) {
	s, err := v.status(ctx)
	if err != nil || s.at.IsZero() {
		return nil, cmp.Or(err, s.err)
	}
	name := s.value.Cluster.Name
	compares := v.Rights.May(access.PlanConfigs, access.Cluster{Name: name, Labels: s.value.Labels})
	c := v.reader.changeOf(ctx, name, compares)
	if report.KindOf(c.err) == fault.Conflict && c.at.IsZero() { // the source is reading a commit
		return nil, nil
	}
	if !has(v, c) || c.value.Cluster != s.value.Cluster {
		return nil, c.err
	}
	has(v, s)
	page := ui.Change{Frame: v.frame, Change: show(v.filter, c.value), Status: show(v.filter, s.value), ReadsDiffs: compares}
	page.Followed = v.sourceOf(ctx, s.value)
	page.Versions, page.VersionsUnread = v.versions(ctx, s.value)
	return page, nil
}

func (v *pageRequest) sources(ctx context.Context) (ui.Page, error) {
	s := v.reader.allSources(ctx)
	if !has(v, s) {
		return nil, s.err
	}
	return ui.Sources{Frame: v.frame, Sources: v.followed(s.value)}, nil
}

func (v *pageRequest) source(ctx context.Context) (ui.Page, error) {
	s := v.reader.allSources(ctx)
	if !has(v, s) {
		return nil, s.err
	}
	s.value.Sources = without(s.value.Sources, func(one sourceview.SourceView) bool { return one.Source.Name != v.r.PathValue("source") })
	found := v.followed(s.value)
	if len(found) == 0 {
		return nil, fault.New(fault.NotFound, "", "there is no such source, or you have no role on its clusters")
	}
	return ui.Source{Frame: v.frame, Followed: found[0]}, nil
}

func (v *pageRequest) wave(ctx context.Context) (ui.Page, error) {
	source, wave := v.r.PathValue("source"), v.r.PathValue("wave")
	all := v.reader.allSources(ctx)
	if all.at.IsZero() {
		return nil, all.err
	}
	at := slices.IndexFunc(all.value.Sources, func(s sourceview.SourceView) bool {
		return s.Source.Name == source && slices.ContainsFunc(s.Status.Fleet.Waves.Waves, func(w gitops.Wave) bool { return w.Name == wave })
	})
	if at < 0 {
		return nil, fault.New(fault.NotFound, "", "there is no such wave")
	}
	s := v.reader.waveOf(ctx, source, wave)
	if report.KindOf(s.err) == fault.Conflict {
		return ui.Message{
			Frame: v.frame, Title: "Nothing to approve now", Text: v.filter.text(s.err.Error()),
			Link: ui.SourcePath(source), Label: "See the waves", Live: true,
		}, nil
	}
	if !has(v, s) {
		return nil, s.err
	}
	preview := s.value.preview
	preview.Clusters, preview.Changes = without(preview.Clusters, v.filter.hides), nil
	for _, equal := range s.value.preview.Changes {
		if equal.Clusters = without(equal.Clusters, v.filter.hides); len(equal.Clusters) > 0 {
			preview.Changes = append(preview.Changes, equal)
		}
	}
	return ui.Wave{
		Frame: v.frame, Source: source, Wave: wave, Repository: all.value.Sources[at].Source.Repository, Commit: show(v.filter, s.value.commit),
		Preview: show(v.filter, preview),
	}, nil
}

func (v *pageRequest) machines(ctx context.Context) (ui.Page, error) {
	s := v.reader.allMachines(ctx)
	if !has(v, s) {
		return nil, s.err
	}
	pools := ops.Pools{MachineList: show(v.filter, s.value.MachineList), Clusters: map[string][]string{}}
	for _, m := range pools.Machines {
		pools.Clusters[m.MAC] = without(s.value.Clusters[m.MAC], v.filter.hides)
	}
	return ui.Machines{Frame: v.frame, Pools: pools}, nil
}

// ownAccess is read for each request, as clusterAccess is.
func (v *pageRequest) ownAccess(context.Context) (ui.Page, error) {
	page := ui.OwnAccess{Frame: v.frame, Person: v.Person, Expires: v.Expires, Warnings: v.Warnings, Grants: v.Rights.Grants()}
	var err error
	if page.Read, page.Away, page.ManagesTokens = page.Now, "", v.Rights.CheckTokens() == nil; page.ManagesTokens {
		page.Tokens, err = v.tokens(v.r.Context())
	}
	return page, err
}

func (v *pageRequest) clusterAccess(context.Context) (ui.Page, error) {
	all, err := v.access(v.r.Context(), v.r.PathValue("cluster"))
	page := ui.ClusterAccess{Frame: v.frame, Cluster: all.Cluster, Grants: all.Grants, Tokens: all.Tokens}
	page.Read, page.Away = page.Now, ""
	return page, err
}
