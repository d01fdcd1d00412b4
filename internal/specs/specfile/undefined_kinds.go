package specfile

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/specs/check"
)

// warnOfUndefinedKinds warns of each addon with objects whose kinds nothing in the spec defines. rendered has the objects by the index of
// their addon. It is for a new cluster, which has no API server to ask. A controller may define a kind when it starts, so nothing is refused.
func warnOfUndefinedKinds(l *Loaded, rendered map[int][]byte) {
	var defined []string
	for _, a := range l.Cluster.Spec.Addons {
		defined = append(defined, a.Rendered.APIs...)
	}
	for i := range l.Cluster.Spec.Manifests {
		body, read := l.Documents[fmt.Sprintf("spec.manifests[%d]", i)]
		if !read {
			return // it may define any
		}
		defined = append(defined, check.APIs(body)...)
	}
	for _, i := range slices.Sorted(maps.Keys(rendered)) {
		kinds := slices.DeleteFunc(check.CustomKinds(rendered[i]), func(kind string) bool { return slices.Contains(defined, kind) })
		if len(kinds) == 0 {
			continue
		}
		l.Warnings.Add(fmt.Sprintf("spec.addons[%d]", i), "its chart renders %s, which neither Kubernetes nor an addon or manifest defines; "+
			"unless a controller adds the definition, the addon fails in a new cluster, and if it is the network plugin, so does the creation; %s",
			strings.Join(kinds, ", "), remedy.DefineKinds())
	}
}
