package check

import (
	"strings"

	"github.com/ichor-project/ichor/internal/cluster"
)

// Slips reviews the cluster.Slips of a patch, a manifest or the values of a chart. A repeated key in a manifest is only a warning: vendors
// publish such manifests, and their users cannot correct them. Nobody has typed what a chart has rendered.
func Slips(s cluster.NamedSource, body []byte) (out cluster.Review) {
	if s.Pool || s.Archive || len(body) > MaxBody || s.Manifest && strings.HasPrefix(s.Field, "spec.addons") {
		return out
	}
	misread, repeated := cluster.Slips(body)
	if !s.Manifest {
		misread, repeated = append(misread, repeated...), nil
	}
	for _, p := range misread {
		out.ProblemsIfNew.Add(s.Field, "in the document, %s", p)
	}
	for _, p := range repeated {
		out.Warnings.Add(s.Field, "in the document, %s; only the last counts", p)
	}
	return out
}
