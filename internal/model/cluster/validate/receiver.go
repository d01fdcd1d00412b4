package validate

import (
	"slices"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/input"
)

// maxReceivers keeps messages few, and the state of the workflow that sends them small.
const maxReceivers = 10

func checkNotify(s cluster.Spec, p *input.Problems) {
	if len(s.Notify) > maxReceivers {
		p.Add("spec.notify", "has %d receivers; the limit is %d", len(s.Notify), maxReceivers)
	}
	for i, r := range s.Notify {
		field := input.Indexed("spec.notify", i)
		r.Validate(field, p)
		if first := slices.Index(s.Notify, r); first < i {
			p.Add(field, "repeats spec.notify[%d]", first)
		}
	}
}
