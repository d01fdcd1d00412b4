package specfile

import (
	"context"
	"fmt"
	"slices"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/specs/check"
)

// followAPIs gives the unchanged ones of some addons another digest if the spec gains an API for which their charts ask, so that they are
// upgraded: a CSI driver adds its snapshotter only when the kinds of snapshots exist. The record keeps that digest until the addon changes.
func (r Reader) followAPIs(ctx context.Context, l *Loaded, indexes []int, rec cluster.Record) error {
	unchanged := slices.DeleteFunc(indexes, func(i int) bool {
		a := l.Cluster.Spec.Addons[i]
		was, _ := rec.Spec.Addon(a.Name)
		return a.Rendered.From != was.Rendered.From || a.Rendered.Archive == cluster.Source{}
	})
	if len(unchanged) == 0 {
		return nil
	}
	gained, err := r.gainedAPIs(ctx, *l, rec.Spec)
	if err != nil || len(gained) == 0 {
		return err
	}
	for _, i := range unchanged {
		a := &l.Cluster.Spec.Addons[i]
		was := a.Rendered
		a.Rendered.Manifest = cluster.Source{} // that of an earlier Ichor would take the place of the chart
		made, err := r.Render(ctx, *l, i)
		asked := slices.DeleteFunc(slices.Clone(gained), func(api string) bool { return !slices.Contains(made.AskedAPIs, api) })
		if err != nil && (len(asked) > 0 || fault.Retryable(err) || isOverrun(err)) {
			return fmt.Errorf("addon %s: %w", a.Name, err)
		}
		if a.Rendered.From = cluster.Digest(fmt.Appendln(nil, was.From, asked)); len(asked) == 0 {
			a.Rendered = was
		}
	}
	return nil
}

// gainedAPIs returns the APIs that the manifests and addons of a spec define, and that those of the recorded spec do not, sorted.
func (r Reader) gainedAPIs(ctx context.Context, l Loaded, was cluster.Spec) ([]string, error) {
	var gained, had []string
	for _, a := range l.Cluster.Spec.Addons {
		gained = append(gained, a.Rendered.APIs...)
	}
	for _, a := range was.Addons {
		had = append(had, a.Rendered.APIs...)
	}
	now := l.WithDigests().Spec.Manifests
	for i, m := range now {
		if slices.ContainsFunc(was.Manifests, func(o cluster.Manifest) bool { return o.SHA256 == m.SHA256 }) {
			continue
		}
		body, ok := l.Documents[fmt.Sprintf("spec.manifests[%d]", i)]
		if !ok && m.Ref != "" {
			var err error
			if body, err = r.Stored(ctx, m.Source); err != nil {
				return nil, err
			}
		}
		gained = append(gained, check.APIs(body)...)
	}
	for i := 0; ; i++ {
		if gained = slices.DeleteFunc(gained, func(api string) bool { return slices.Contains(had, api) }); len(gained) == 0 || i == len(was.Manifests) {
			return slices.Compact(slices.Sorted(slices.Values(gained))), nil
		}
		body, err := r.Stored(ctx, was.Manifests[i].Source)
		if err != nil {
			return nil, err
		}
		had = check.APIs(body)
	}
}
