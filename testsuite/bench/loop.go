package main

import (
	"time"

	pb "github.com/ichor-project/ichor/internal/externalgrpc"
)

// Calls in one loop of the autoscaler 1.36.1 while all nodes are candidates for removal, as a recording server counted them.
const (
	callsPerUnmanaged = 7 // NodeGroupForNode
	callsPerGroup     = 3 // NodeGroupTargetSize
	callsPerNode      = 4 // NodeGroupGetOptions
	// unmanaged is how many nodes have no group: three control planes.
	unmanaged = 3
)

// loopPart is some calls of one kind.
type loopPart struct {
	calls int
	call  func(c *caller, i int) error
}

// loopParts are the calls of one loop of the autoscaler.
func loopParts(z size) []loopPart {
	return []loopPart{
		{1, (*caller).refresh},
		{1, func(c *caller, _ int) error {
			_, err := c.provider.NodeGroups(c.ctx, &pb.NodeGroupsRequest{})
			return err
		}},
		{z.nodes(), func(c *caller, i int) error { return c.belongs(c.node(i), c.id(i)) }},
		{callsPerUnmanaged * unmanaged, func(c *caller, i int) error { return c.belongs(unmanagedNode(i%unmanaged), "") }},
		{callsPerGroup * z.groups, (*caller).targetSize},
		{callsPerNode * z.nodes(), (*caller).options},
	}
}

// loop makes the calls of one loop, one after another.
func (c *caller) loop() (time.Duration, error) {
	began := time.Now()
	for _, part := range loopParts(c.size) {
		for i := range part.calls {
			if err := part.call(c, i); err != nil {
				return 0, err
			}
		}
	}
	return time.Since(began), nil
}
