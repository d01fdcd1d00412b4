package gitops

import (
	"encoding/json"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/decode"
	"github.com/ichor-project/ichor/internal/model/plan"
)

// A change, as in gitops.RolloutStatus, is a sorted list of edits with spaces between them. An edit is FIELD=VALUE, with a short digest on each side,
// and begins with GROUP: for a field of a node group. FIELD~VALUE is a document that others replace, or what overrides a changed one: it tells
// changes apart, but a fix need not bring it back. Any other word stands for edits that are not known, such as the commit that releases up to
// 0.7.0 have stored.

// ChangeOf identifies a change by the fields that it touches and their new values. So it is the same for clusters whose other fields differ,
// unless their other patches or values override it. It is empty if the specs are the same.
func ChangeOf(was, want cluster.Cluster, read func(cluster.Source) decode.DocumentSettings) string {
	if was.Digest() == want.Digest() {
		return ""
	}
	edits := editsOf("", settingsOf(was), settingsOf(want))
	if len(edits) == 0 {
		return edit("", "=", want.Digest())
	}
	return changeWith(append(edits, overrideEdits(was.Spec, want.Spec, read)...))
}

func changeWith(edits []string) string {
	return strings.Join(slices.Compact(slices.Sorted(slices.Values(edits))), " ")
}

// settingsOf returns a spec as JSON values, without the places of its documents and without what follows from other fields.
func settingsOf(c cluster.Cluster) (out any) {
	c.Spec, _ = plan.WithSameDefaults(c.Spec, c.Spec)
	for i := range c.Spec.Addons {
		a := &c.Spec.Addons[i]
		a.Chart.File, a.Rendered = "", cluster.Rendering{Archive: a.Rendered.Archive, Preset: a.Rendered.Preset}
	}
	for i := range c.Spec.NodeGroups {
		if g := &c.Spec.NodeGroups[i]; g.Zone == c.Spec.Cloud.Zone {
			g.Zone = ""
		}
	}
	text, _ := json.Marshal(c.Spec) // it is stored as JSON
	_ = json.Unmarshal(text, &out)
	return out
}

func editsOf(field string, was, want any) []string {
	before, _ := was.(map[string]any)
	after, _ := want.(map[string]any)
	had, _ := was.([]any)
	has, _ := want.([]any)
	switch {
	case reflect.DeepEqual(was, want):
		return nil
	case field == ".nodeGroups" || field == ".manifests" || field == ".addons":
		return editsByKey(field+"[%s]", itemsByName(had), itemsByName(has))
	case len(had)+len(has) > 0 && (strings.HasSuffix(field, ".patches") || strings.HasSuffix(field, ".values")):
		return documentEdits(field, had, has)
	case strings.HasSuffix(field, "]") && want == nil, len(before)+len(after) == 0: // a removed item is one edit
		return []string{edit(field, "=", want)}
	}
	return editsByKey(field+".%s", before, after)
}

func editsByKey(field string, was, want map[string]any) (out []string) {
	keys := slices.AppendSeq(slices.Collect(maps.Keys(was)), maps.Keys(want))
	slices.Sort(keys)
	for _, key := range slices.Compact(keys) {
		out = append(out, editsOf(fmt.Sprintf(field, key), was[key], want[key])...)
	}
	return out
}

func itemsByName(items []any) map[string]any {
	out := map[string]any{}
	for _, item := range items {
		fields, _ := item.(map[string]any)
		out[fmt.Sprint(fields["name"])] = item
	}
	return out
}

// documentEdits compares the lists to which bases and a cluster's file each add their own. Later documents win, so the order counts.
func documentEdits(field string, was, want []any) (out []string) {
	before, removed := splitDocuments(was, want, reflect.DeepEqual)
	after, added := splitDocuments(want, was, reflect.DeepEqual)
	if !reflect.DeepEqual(before, after) {
		out = append(out, edit(field, "=", after))
	}
	sign := "="
	for _, d := range added {
		out, sign = append(out, edit(field, "=", d)), "~"
	}
	for _, d := range removed {
		out = append(out, edit(field, sign, []any{"removed", d}))
	}
	return out
}

// splitDocuments returns those of a list that another has too, and the rest.
func splitDocuments[T any](list, other []T, same func(a, b T) bool) (common, own []T) {
	for _, d := range list {
		if slices.ContainsFunc(other, func(o T) bool { return same(d, o) }) {
			common = append(common, d)
		} else {
			own = append(own, d)
		}
	}
	return common, own
}

func edit(field, sign string, value any) string {
	text, _ := json.Marshal(value) // it was read from JSON
	out := cluster.Digest([]byte(field))[:6] + sign + cluster.Digest(text)[:12]
	if rest, ofGroups := strings.CutPrefix(field, ".nodeGroups["); ofGroups {
		if group, _, ofOne := strings.Cut(rest, "]."); ofOne {
			return group + ":" + out
		}
	}
	return out
}

// allEdits returns the edits of a change, with replaced documents as removed ones.
func allEdits(change string) []string { return strings.Fields(strings.ReplaceAll(change, "~", "=")) }

// changeSince returns what a change adds to an earlier one, or the change itself if it lacks a part of that.
func changeSince(earlier, change string) string {
	had, edits := strings.Fields(earlier), strings.Fields(change)
	added := slices.DeleteFunc(slices.Clone(edits), func(e string) bool { return slices.Contains(had, e) })
	if len(added) == 0 || len(added)+len(had) != len(edits) {
		return change
	}
	return changeWith(added)
}

// editsBeyond returns the edits of a change that another lacks.
func editsBeyond(change, other string) []string {
	has := allEdits(other)
	return slices.DeleteFunc(strings.Fields(change), func(e string) bool { return strings.Contains(e, "~") || slices.Contains(has, e) })
}

func fieldOfEdit(e string) (field string, known bool) {
	field, _, known = strings.Cut(e, "=")
	return field, known
}
