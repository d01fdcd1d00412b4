package plancmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/base/phrase"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/internal/model/preset"
	"github.com/ichor-project/ichor/internal/model/preview"
	"github.com/ichor-project/ichor/internal/service/ops/report"
	"github.com/ichor-project/ichor/internal/specs/check"
	"github.com/ichor-project/ichor/internal/specs/compare"
	"github.com/ichor-project/ichor/internal/specs/specfile"
	"github.com/ichor-project/ichor/starter/cli"
	"github.com/ichor-project/ichor/workflows/api"
)

// renderAddons adds the objects that a change of the addons of a cluster creates, changes and deletes, by rendering their charts before and
// after it. Objects that move into spec.manifests stay.
func (p *Plan) renderAddons(ctx context.Context, r specfile.Reader, rec cluster.Record, l cli.Loaded) error {
	render := func(of cli.Loaded, name string) (manifests [][]byte, err error) {
		if i := slices.IndexFunc(of.Cluster.Spec.Addons, func(a cluster.Addon) bool { return a.Name == name }); i >= 0 {
			made, err := r.Render(ctx, of, i)
			if made.Undecided != "" {
				err = errors.New("its templates need the cluster")
			}
			return [][]byte{made.Manifest}, err
		}
		return nil, nil
	}
	names := preview.RemovalsOf(rec, l.Cluster.Spec, nil).Names(preview.Addon)
	for _, a := range l.Cluster.Spec.Addons {
		if was, _ := rec.Spec.Addon(a.Name); was.Rendered.From != a.Rendered.From || rec.LacksAddon(a.Name) {
			names = append(names, a.Name)
		}
	}
	moved, err := manifestIDs(ctx, r, l, len(names) > 0)
	for _, name := range names {
		before, beforeErr := render(cli.Loaded{Cluster: cluster.Cluster{Spec: rec.Spec}}, name)
		after, afterErr := render(l, name)
		for _, f := range rec.Former.Addons {
			switch {
			case f.Name != name:
			case f.Ref != "":
				body, readErr := r.Stored(ctx, f.Source)
				before, err = append(before, body), cmp.Or(err, readErr)
			case after == nil:
				p.Addons = append(p.Addons, live.ReleaseChange(name, f.Namespace, live.ChangeDeleted))
			}
		}
		objects, compareErr := compare.Objects(before, after)
		if err != nil {
			return fmt.Errorf("compare the objects of addon %s: %w", name, err)
		}
		if err := cmp.Or(beforeErr, afterErr, compareErr); err != nil { // the change may be what corrects it
			objects = []live.ObjectChange{live.ReleaseChange(name, "", live.ChangeChanged)}
			objects[0].Fields = []string{"objects that cannot be listed: " + err.Error()}
		}
		for _, o := range objects {
			if o.Addon = name; !moved[objectID(o)] || o.Change == live.ChangeCreated || o.Change == live.ChangeChanged {
				p.Addons = append(p.Addons, o)
			}
		}
	}
	p.Rendered = names
	return nil
}

// manifestIDs returns the objects of the manifests of a spec, if they are needed.
func manifestIDs(ctx context.Context, r specfile.Reader, l cli.Loaded, needed bool) (out map[string]bool, err error) {
	out = map[string]bool{}
	for i, m := range l.Cluster.Spec.Manifests {
		body, ok := l.Documents[fmt.Sprintf("spec.manifests[%d]", i)]
		if !ok && needed {
			if body, err = r.Stored(ctx, m.Source); err != nil {
				return nil, err
			}
		}
		list, _ := check.Objects(body) // it has been checked
		for _, o := range list {
			out[objectID(o)] = true
		}
	}
	return out, nil
}

// takeDryRun replaces the rendered objects of addons by those of a worker's dry run, as far as there was one, and adds what the
// API server would refuse.
func (p *Plan) takeDryRun(r api.UpgradeResult) {
	d := r.Manifests
	if d == nil {
		return
	}
	p.Rendered = slices.DeleteFunc(p.Rendered, func(name string) bool { return slices.Contains(d.Addons, name) })
	p.Addons = slices.DeleteFunc(p.Addons, func(o live.ObjectChange) bool { return slices.Contains(d.Addons, o.Addon) })
	p.Addons = append(p.Addons, slices.DeleteFunc(slices.Clone(d.Changes), func(o live.ObjectChange) bool { return o.Addon == "" })...)
	if d.Omitted > 0 && len(d.Addons) > 0 {
		p.Unknown = append(p.Unknown, phrase.Count(d.Omitted, "more changed object")+", which the worker does not list")
	}
	for _, f := range d.Failing {
		field := "addon " + f.Addon
		if !slices.ContainsFunc(slices.Concat(d.Refused, d.Doubts), func(r plan.Refusal) bool { return r.Field == field }) { // their size is limited
			p.Warnings = append(p.Warnings, plan.Refusal{Field: field, Reason: "it would fail: " + f.Problem})
		}
	}
	p.Warnings, p.failing = slices.Concat(p.Warnings, d.Refused, d.Doubts), len(d.Refused)
	for i, o := range p.Objects { // the spec did not have it, but the cluster may
		j := slices.IndexFunc(d.Changes, func(c live.ObjectChange) bool { return c.Addon == "" && objectID(c) == objectID(o) })
		switch {
		case o.Change != live.ChangeCreated:
		case j >= 0:
			p.Objects[i].Change, p.Objects[i].Fields = d.Changes[j].Change, d.Changes[j].Fields
		case slices.Contains(d.Same, o.String()) || o.Namespace == "" && slices.Contains(d.Same, o.Kind+" default/"+o.Name):
			p.Objects[i].Change = live.ChangeUnchanged
		}
	}
}

// failDryRun lets a plan fail if the API server is certain to refuse an object. apply does not refuse such a spec: its other parts succeed.
func (p *Plan) failDryRun() {
	if p.failing > 0 {
		p.Verdict = "apply would fail, as the warnings say"
		p.refused = &report.RunError{Kind: fault.Unsafe, Message: fmt.Sprintf("the dry run for cluster %q has found %s; nothing was changed", p.Cluster,
			phrase.Count(p.failing, "problem"))}
	}
}

// addonsTitle says how the objects of addons were compared.
func (p Plan) addonsTitle() string {
	if len(p.Rendered) == 0 {
		return "Objects of addons"
	}
	return "Objects of addons (" + phrase.SomeNames(p.Rendered) + " rendered without the cluster, so generated values may differ)"
}

// printObjectChanges lists the objects that a change creates, changes and deletes.
func printObjectChanges(out io.Writer, title string, objects []live.ObjectChange) {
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
		fmt.Fprintf(out, "  %s: %s\n", phrase.Printable(o.String()), phrase.Printable(text))
	}
}

// addonChange says what happens to an object of an addon.
func addonChange(o live.ObjectChange) string {
	switch {
	case o.Change == live.ChangeHook:
		return "runs as " + o.Why + " hook"
	case o.Why != "":
		return "stays: " + o.Why
	case o.Change == live.ChangeLeft:
		return "stays, although no addon has it"
	}
	return o.Change
}

// printNeeds says what new addons need beside the spec, such as rights in the cloud.
func printNeeds(out io.Writer, p Plan) {
	title := "\nNew addons need:\n"
	for _, a := range p.Wanted.Spec.Addons {
		isNew := len(p.Create) > 0 || slices.ContainsFunc(p.Changes, func(c plan.FieldChange) bool {
			return c.Field == "spec.addons["+a.Name+"]" && c.From == ""
		})
		if needs := preset.NeedsOf(a); isNew && needs != "" {
			fmt.Fprintf(out, "%s  %s: %s\n", title, a.Name, needs)
			title = ""
		}
	}
}
