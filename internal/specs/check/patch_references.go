package check

import (
	"slices"

	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/input"
	"github.com/ichor-project/ichor/internal/model/cluster/patchref"
)

// referencesOfPatch finds references in a patch that would be taken for the secret itself.
func referencesOfPatch(field string, body []byte, t cluster.Talos) (ifNew input.Problems) {
	for _, use := range patchref.Find(body) {
		switch problem := ReferenceProblem(use.Ref); {
		case use.Ref == "":
			ifNew.Add(field, "line %d: %s has a reference, but Ichor resolves those only for registries, extensions, WireGuard, SideroLink, "+
				"variables, files and HTTP headers; write the value itself", use.Line, use.Path)
		case problem != "":
			ifNew.Add(field, "line %d: the reference in %s %s", use.Line, use.Path, problem)
		case !slices.Contains(t.References, use.Ref):
			ifNew.Add(field, "line %d: %s has a reference that spec.talos.references lacks, so it would be taken for the value; give the patch as a file "+
				"to %s or %s", use.Line, use.Path, remedy.ApplyEdited(remedy.File), remedy.PublishSpec(remedy.File))
		}
	}
	return ifNew
}
