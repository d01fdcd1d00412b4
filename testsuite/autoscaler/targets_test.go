//go:build systems

package autoscaler

import (
	"testing"

	"google.golang.org/grpc/codes"

	"github.com/ichor-project/ichor/testsuite/autoscaler/proxy"
	"github.com/ichor-project/ichor/testsuite/autoscaler/wire"
)

// compareTargets returns the lists of instances that do not add up to their group's target. A list is compared if the same
// target was read before and after it, with no refresh or request between: the log lacks the test's own requests, which
// change a group at any time.
func compareTargets(calls []proxy.Call) (compared int, unequal []proxy.Call) {
	type reading struct {
		target int
		lists  []proxy.Call
	}
	last := map[string]reading{}
	for _, c := range calls {
		id := groupOf(c)
		before, known := last[id]
		switch {
		case c.Method == mRefresh:
			clear(last)
		case c.Method == mIncrease || c.Method == mDelete || c.Method == mDecrease:
			delete(last, id)
		case c.Code != codes.OK:
		case c.Method == mNodes && known:
			last[id] = reading{before.target, append(before.lists, c)}
		case c.Method == mTarget:
			target := int(c.Response.(*wire.NodeGroupTargetSizeResponse).GetTargetSize())
			last[id] = reading{target: target}
			if target != before.target {
				continue
			}
			for _, list := range before.lists {
				compared++
				if notDeleting(list) != target {
					unequal = append(unequal, list)
				}
			}
		}
	}
	return compared, unequal
}

func notDeleting(list proxy.Call) (n int) {
	for _, i := range list.Response.(*wire.NodeGroupNodesResponse).GetInstances() {
		if i.GetStatus().GetInstanceState() != wire.InstanceStatus_instanceDeleting {
			n++
		}
	}
	return n
}

func TestCompareTargets(t *testing.T) {
	target := func(n int32) proxy.Call {
		return proxy.Call{Method: mTarget, Request: &wire.NodeGroupTargetSizeRequest{Id: "g"}, Response: &wire.NodeGroupTargetSizeResponse{TargetSize: n}}
	}
	list := func(code codes.Code, states ...wire.InstanceStatus_InstanceState) proxy.Call {
		r := &wire.NodeGroupNodesResponse{}
		for _, state := range states {
			r.Instances = append(r.Instances, &wire.Instance{Status: &wire.InstanceStatus{InstanceState: state}})
		}
		return proxy.Call{Method: mNodes, Request: &wire.NodeGroupNodesRequest{Id: "g"}, Response: r, Code: code}
	}
	one := list(codes.OK, wire.InstanceStatus_instanceCreating, wire.InstanceStatus_instanceDeleting)
	increase := proxy.Call{Method: mIncrease, Request: &wire.NodeGroupIncreaseSizeRequest{Id: "g"}, Code: codes.Unavailable}
	for _, c := range []struct {
		name              string
		calls             []proxy.Call
		compared, unequal int
	}{
		{"equal", []proxy.Call{target(1), one, target(1)}, 1, 0},
		{"too few", []proxy.Call{target(2), one, target(2)}, 1, 1},
		{"too many", []proxy.Call{target(0), one, target(0)}, 1, 1},
		{"a request of the test before the list", []proxy.Call{target(0), one, target(1)}, 0, 0},
		{"a request of the test after the list", []proxy.Call{target(1), one, target(2)}, 0, 0},
		{"a refresh", []proxy.Call{target(0), one, {Method: mRefresh}, target(0)}, 0, 0},
		{"a request that failed", []proxy.Call{target(0), increase, one, target(0)}, 0, 0},
		{"a list that failed", []proxy.Call{target(1), list(codes.Unavailable), target(1)}, 0, 0},
	} {
		if compared, unequal := compareTargets(c.calls); compared != c.compared || len(unequal) != c.unequal {
			t.Errorf("%s: %d lists were compared and %d differ, want %d and %d", c.name, compared, len(unequal), c.compared, c.unequal)
		}
	}
}
