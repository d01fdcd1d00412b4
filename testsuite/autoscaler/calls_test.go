//go:build systems

package autoscaler

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"google.golang.org/grpc/codes"

	"github.com/ichor-project/ichor/testsuite/autoscaler/proxy"
	"github.com/ichor-project/ichor/testsuite/autoscaler/wire"
)

// Methods of the contract that the suite checks.
const (
	mIncrease = "NodeGroupIncreaseSize"
	mDelete   = "NodeGroupDeleteNodes"
	mDecrease = "NodeGroupDecreaseTargetSize"
	mTarget   = "NodeGroupTargetSize"
	mNodes    = "NodeGroupNodes"
	mRefresh  = "Refresh"
	mTemplate = "NodeGroupTemplateNodeInfo"
)

// calls are the calls of one method for one group since a mark.
func (s *system) calls(mark int, method, group string) []proxy.Call {
	var out []proxy.Call
	for _, c := range s.proxy.Since(mark) {
		if c.Method == method && (group == "" || groupOf(c) == s.id(group)) {
			out = append(out, c)
		}
	}
	return out
}

// groupOf is the group that a request names.
func groupOf(c proxy.Call) string {
	if r, ok := c.Request.(interface{ GetId() string }); ok {
		return r.GetId()
	}
	return ""
}

// wanted is the sum of the autoscaler's accepted increases.
func wanted(calls []proxy.Call) (sum int) {
	for _, c := range calls {
		if r, ok := c.Request.(*wire.NodeGroupIncreaseSizeRequest); ok && c.Code == codes.OK {
			sum += int(r.GetDelta())
		}
	}
	return sum
}

// deleted are the ids and names of nodes in DeleteNodes calls.
func deleted(calls []proxy.Call) (ids []string) {
	for _, c := range calls {
		if r, ok := c.Request.(*wire.NodeGroupDeleteNodesRequest); ok {
			for _, n := range r.GetNodes() {
				ids = append(ids, cmp.Or(n.GetProviderID(), n.GetName()))
			}
		}
	}
	return ids
}

// first waits for a call of a method for a group that satisfies ok.
func (s *system) first(mark int, method, group string, ok func(proxy.Call) bool) proxy.Call {
	s.t.Helper()
	var found proxy.Call
	s.until(fmt.Sprintf("a %s for %s", method, group), func() bool {
		for _, c := range s.calls(mark, method, group) {
			if ok == nil || ok(c) {
				found = c
				return true
			}
		}
		return false
	})
	return found
}

// loops waits for whole loops of the autoscaler since a mark.
func (s *system) loops(mark, n int) {
	s.t.Helper()
	s.until("loops of the autoscaler", func() bool { return len(s.calls(mark, mRefresh, "")) > n })
}

func creating(i *wire.Instance) bool {
	return i.GetStatus().GetInstanceState() == wire.InstanceStatus_instanceCreating
}

func isRunning(i *wire.Instance) bool {
	return i.GetStatus().GetInstanceState() == wire.InstanceStatus_instanceRunning
}

// failing returns the first instance with an error in an answer to Nodes.
func failing(c proxy.Call) *wire.Instance {
	r, ok := c.Response.(*wire.NodeGroupNodesResponse)
	if !ok {
		return nil
	}
	for _, i := range r.GetInstances() {
		if i.GetStatus().GetErrorInfo().GetErrorCode() != "" {
			return i
		}
	}
	return nil
}

// checkLog checks the rules for the whole log of every scenario: no request of the
// autoscaler timed out; the target is the number of instances that are not being deleted; and an accepted deletion is not lost.
func (s *system) checkLog() {
	s.t.Helper()
	calls, late := s.proxy.Calls(), 0
	s.checkDeletions(calls)
	compared, unequal := compareTargets(calls)
	for _, c := range unequal {
		s.t.Errorf("the instances that are not being deleted differ from the target: %v", c)
	}
	for _, c := range calls {
		switch r := c.Response.(type) {
		case *wire.NodeGroupTargetSizeResponse:
			if r.GetTargetSize() < 0 {
				s.t.Errorf("negative target: %v", c)
			}
		case *wire.NodeGroupNodesResponse:
			if slices.ContainsFunc(r.GetInstances(), func(i *wire.Instance) bool { return i.GetId() == "" }) {
				s.t.Errorf("an instance without id: %v", c)
			}
		}
		if c.Code == codes.DeadlineExceeded || c.Code == codes.Canceled {
			late++
			if c.Method == mIncrease || c.Method == mDelete || c.Method == mDecrease {
				s.t.Errorf("the autoscaler gave up on a request: %v", c)
			}
		}
	}
	s.t.Logf("%d calls, %d comparisons of target and instances, %d calls that the autoscaler gave up\n%s", len(calls), compared, late, latencies(calls))
}

// checkDeletions finds machines that are shown as running after their deletion was accepted.
func (s *system) checkDeletions(calls []proxy.Call) {
	s.t.Helper()
	since := map[string]proxy.Call{}
	for _, c := range calls {
		if c.Method == mDelete && c.Code == codes.OK {
			for _, id := range deleted([]proxy.Call{c}) {
				if _, again := since[id]; !again {
					since[id] = c
				}
			}
		}
	}
	for _, c := range calls {
		r, ok := c.Response.(*wire.NodeGroupNodesResponse)
		if !ok {
			continue
		}
		for _, i := range r.GetInstances() {
			accepted, ok := since[i.GetId()]
			if ok && c.Start.After(accepted.Start.Add(accepted.Took)) && i.GetStatus().GetInstanceState() != wire.InstanceStatus_instanceDeleting {
				s.t.Errorf("the deletion of %s was accepted and lost: %v, %v", i.GetId(), accepted, i)
			}
		}
	}
	s.t.Logf("%d machines were given up", len(since))
}

// latencies is a table of how long answers took.
func latencies(calls []proxy.Call) string {
	by := map[string][]time.Duration{}
	for _, c := range calls {
		by[c.Method] = append(by[c.Method], c.Took)
	}
	var lines []string
	for method, all := range by {
		slices.Sort(all)
		at := func(q float64) time.Duration { return all[int(q*float64(len(all)-1))].Round(10 * time.Microsecond) }
		lines = append(lines, fmt.Sprintf("%-28s %6d calls, p50 %v, p99 %v, most %v", method, len(all), at(0.5), at(0.99), at(1)))
	}
	slices.Sort(lines)
	return strings.Join(lines, "\n")
}

// tail shows the end of the log without the calls that repeat in every loop.
func (s *system) tail(n int) string {
	var lines []string
	for _, c := range s.proxy.Calls() {
		if c.Method == mIncrease || c.Method == mDelete || c.Method == mDecrease || c.Code != codes.OK && c.Code != codes.Unimplemented {
			lines = append(lines, c.String())
		}
	}
	return strings.Join(lines[max(0, len(lines)-n):], "\n")
}
