package watch

import (
	"context"
	"slices"

	"github.com/ichor-project/ichor/internal/cloud"
)

// endingNodes returns the nodes whose spot machine the cloud is about to end, with those that are known, sorted. When the
// cloud does not answer, none are added: then the machines end without a drain, as they do on clouds without a notice.
func (w *Watch) endingNodes(ctx context.Context, in WatchNodesInput) []string {
	if len(in.Spot) != len(in.Nodes) || len(in.Spot) == 0 {
		return in.Known.Ending
	}
	p, _, err := w.Clouds.Open(ctx, in.Cloud)
	if err != nil {
		return in.Known.Ending
	}
	notices, ok := p.(cloud.Interrupter)
	if !ok {
		return in.Known.Ending
	}
	ids, err := notices.Interrupted(ctx)
	if err != nil {
		return in.Known.Ending
	}
	out := slices.Clone(in.Known.Ending)
	for i, name := range in.Nodes {
		if in.Spot[i] != "" && slices.Contains(ids, in.Spot[i]) && !slices.Contains(out, name) {
			out = append(out, name)
		}
	}
	slices.Sort(out)
	return out
}
