package starter

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/ichor-project/ichor/internal/check"
	"github.com/ichor-project/ichor/internal/cluster"
	"github.com/ichor-project/ichor/internal/compare"
	"github.com/ichor-project/ichor/internal/plan"
	"github.com/ichor-project/ichor/internal/preset"
	"github.com/ichor-project/ichor/internal/secrets/store"
)

// addonObjects returns the objects that a change of the addons of a cluster creates, changes and deletes, by what was
// rendered for it. Objects that move into spec.manifests stay.
func addonObjects(ctx context.Context, rec cluster.Record, l loaded, st *store.Store) ([]cluster.ObjectChange, error) {
	had := slices.Concat(rec.FormerAddons, rec.Spec.AddonManifests())
	var before, after [][]byte
	for _, m := range had {
		v, err := st.GetBody(ctx, m.Ref, m.SHA256)
		if err != nil {
			return nil, fmt.Errorf("read what the cluster has of %s: %w", m.Name, err)
		}
		before = append(before, v.Reveal())
	}
	for i, a := range l.Cluster.Spec.Addons {
		body, ok := l.Documents[fmt.Sprintf("spec.addons[%d].rendered.manifest", i)]
		if !ok { // the cluster has it
			v, err := st.GetBody(ctx, a.Rendered.Manifest.Ref, a.Rendered.Manifest.SHA256)
			if err != nil {
				return nil, fmt.Errorf("read what the cluster has of addon %s: %w", a.Name, err)
			}
			body = v.Reveal()
		}
		after = append(after, body)
	}
	objects, err := compare.Objects(before, after)
	if err != nil {
		return nil, err
	}
	lost := func(o cluster.ObjectChange) bool {
		return o.Change == cluster.ChangeDeleted || o.Change == cluster.ChangeLeft
	}
	if !slices.ContainsFunc(objects, lost) {
		return objects, nil
	}
	stay := map[string]bool{}
	for i, m := range l.Cluster.Spec.Manifests {
		body, ok := l.Documents[fmt.Sprintf("spec.manifests[%d]", i)]
		if !ok {
			v, err := st.GetBody(ctx, m.Ref, m.SHA256)
			if err != nil {
				return nil, fmt.Errorf("read manifest %s: %w", m.Name, err)
			}
			body = v.Reveal()
		}
		list, _ := check.Objects(body) // it has been checked
		for _, o := range list {
			stay[objectID(o)] = true
		}
	}
	return slices.DeleteFunc(objects, func(o cluster.ObjectChange) bool { return lost(o) && stay[objectID(o)] }), nil
}

// printObjectChanges lists the objects that a change creates, changes and deletes.
func printObjectChanges(out io.Writer, title string, objects []cluster.ObjectChange) {
	if len(objects) == 0 {
		return
	}
	const most = 3 // fields of an object
	fmt.Fprintf(out, "\n%s:\n", title)
	for _, o := range objects {
		text := addonChange(o)
		if n := len(o.Fields); n > most {
			text += " in " + strings.Join(o.Fields[:most], ", ") + fmt.Sprintf(" and %d more", n-most)
		} else if n > 0 {
			text += " in " + strings.Join(o.Fields, ", ")
		}
		fmt.Fprintf(out, "  %s: %s\n", printable(o.String()), printable(text))
	}
}

// addonChange says what happens to an object of an addon.
func addonChange(o cluster.ObjectChange) string {
	if o.Change == cluster.ChangeLeft {
		return "stays, although no addon has it"
	}
	return o.Change
}

// printNeeds says what new addons need beside the spec, such as rights in the cloud.
func printNeeds(out io.Writer, p planAnswer) {
	title := "\nNew addons need:\n"
	for _, a := range p.wanted.Spec.Addons {
		isNew := len(p.Create) > 0 || slices.ContainsFunc(p.Changes, func(c plan.FieldChange) bool {
			return c.Field == "spec.addons["+a.Name+"]" && c.From == ""
		})
		if needs := preset.NeedsOf(a); isNew && needs != "" {
			fmt.Fprintf(out, "%s  %s: %s\n", title, a.Name, needs)
			title = ""
		}
	}
}
