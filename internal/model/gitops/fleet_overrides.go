package gitops

import (
	"maps"
	"slices"
	"strings"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/decode"
)

// patchesOfAll is the field whose documents come before those of each group.
const patchesOfAll = ".talos.patches"

// documentLists returns the patches and values of a spec by the fields of their edits.
func documentLists(s cluster.Spec) map[string][]cluster.Source {
	out := map[string][]cluster.Source{patchesOfAll: s.Talos.Patches, ".controlPlane.patches": s.ControlPlane.Patches}
	for _, g := range s.NodeGroups {
		out[".nodeGroups["+g.Name+"].patches"] = g.Patches
	}
	for _, a := range s.Addons {
		out[".addons["+a.Name+"].values"] = a.Values
	}
	return out
}

// overrideEdits has an edit for each list with a changed setting that a later document sets, too. The cluster may lack that part of the
// change, so it proves the change only for those in which the same parts are overridden.
func overrideEdits(was, want cluster.Spec, read func(cluster.Source) decode.DocumentSettings) (out []string) {
	same := func(a, b cluster.Source) bool { return a.SHA256 == b.SHA256 }
	before, after := documentLists(was), documentLists(want)
	for field, list := range after {
		_, removed := splitDocuments(before[field], list, same)
		_, added := splitDocuments(list, before[field], same)
		if len(removed)+len(added) == 0 {
			continue
		}
		first := 0 // that differs
		for first < min(len(list), len(before[field])) && same(list[first], before[field][first]) {
			first++
		}
		changed, overridden := changedPaths(mergedSettings(removed, read), mergedSettings(added, read)), []string(nil)
		for other, later := range after {
			if other == field {
				later, _ = splitDocuments(list[first:], before[field], same)
			} else if field != patchesOfAll || !strings.HasSuffix(other, ".patches") {
				continue
			}
			for path := range mergedSettings(later, read) {
				if slices.ContainsFunc(changed, func(p string) bool { return overlap(p, path) }) {
					overridden = append(overridden, other+" "+path)
				}
			}
		}
		if slices.Sort(overridden); len(overridden) > 0 {
			out = append(out, edit(field, "~", overridden))
		}
	}
	return out
}

// overlap reports whether one of two paths contains the other.
func overlap(a, b string) bool { return strings.HasPrefix(a, b) || strings.HasPrefix(b, a) }

func mergedSettings(list []cluster.Source, read func(cluster.Source) decode.DocumentSettings) decode.DocumentSettings {
	out := decode.DocumentSettings{}
	for _, d := range list {
		maps.Copy(out, read(d))
	}
	return out
}

func changedPaths(was, want decode.DocumentSettings) []string {
	paths := slices.AppendSeq(slices.Collect(maps.Keys(was)), maps.Keys(want))
	return slices.DeleteFunc(paths, func(p string) bool { return was[p] == want[p] })
}
