package check

import (
	"strings"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/decode"
	"github.com/ichor-project/ichor/internal/model/cluster/validate"
)

// Typos reviews the decode.Typos of a patch, a manifest or the values of a chart. Nobody has typed what a chart has rendered.
func Typos(s cluster.NamedSource, body []byte) (out validate.Review) {
	if s.Pool || s.Archive || len(body) > MaxBody || s.Manifest && strings.HasPrefix(s.Field, "spec.addons") {
		return out
	}
	lost, doubtful := decode.Typos(s, body)
	for _, p := range lost {
		out.ProblemsIfNew.Add(s.Field, "in the document, %s", p)
	}
	for _, p := range doubtful {
		out.Warnings.Add(s.Field, "in the document, %s", p)
	}
	return out
}
