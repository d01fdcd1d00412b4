package server

import (
	"fmt"
	"sync"

	"github.com/ichor-project/ichor/grpcprovider/provider"
	"github.com/ichor-project/ichor/internal/model/cluster"
)

// changedTemplates finds empty groups whose next node differs from what the autoscaler expects. The
// autoscaler expects another node like the last one that the group had, for ten years by default
// (--node-info-cache-expire-time). After a change of the template it would add machines on
// which the pods do not fit, or none although they would. It forgets the last node when the group is
// missing in one of its loops, which begin with a Refresh. A provider that has just started does not
// know what the autoscaler expects, so it leaves each empty group out of the first loop.
type changedTemplates struct {
	mu sync.Mutex
	// known describes the node that the autoscaler expects, by group.
	known map[string]string
	// missing groups are left out until the next Refresh.
	missing map[string]bool
}

// beginLoop decides which groups are missing in the loop that begins.
func (r *changedTemplates) beginLoop(groups []*provider.Group) {
	r.mu.Lock()
	defer r.mu.Unlock()
	started := r.known == nil
	known := make(map[string]string, len(groups))
	r.missing = map[string]bool{}
	for _, g := range groups {
		before, seen := r.known[g.ID]
		now := before
		t := g.Facts.Template
		if t != nil {
			now = fingerprint(g.Facts.Flavor, *t)
		}
		switch {
		case len(g.Instances) > 0 && (started || t != nil && t.Mixed):
			now = anyNode
		case len(g.Instances) > 0 && seen:
			now = before // it expects a node like those that exist
		case len(g.Instances) == 0 && (started || seen && now != before):
			r.missing[g.ID] = true
		}
		if now != "" {
			known[g.ID] = now
		}
	}
	r.known = known
}

// anyNode is expected of a group whose nodes may differ from its template: they may be older than this provider's
// knowledge, in another zone or of an alternative.
const anyNode = "any"

// fingerprint returns a text that changes with all that the scheduler reads of a template. The basis stands for the resources,
// since what real nodes have corrected in them is no news to the autoscaler.
func fingerprint(flavor string, t cluster.NodeTemplate) string {
	t.Capacity, t.Allocatable, t.Observed, t.Real = cluster.NodeResources{}, cluster.NodeResources{}, false, nil
	return fmt.Sprint(flavor, t)
}

func (r *changedTemplates) leavesOut(id string) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.missing[id]
}
