//go:build systems

package openstack

import (
	"net/http"
	"path"
	"slices"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/ichor-project/ichor/testsuite/devcloud/faults"
	"github.com/ichor-project/ichor/testsuite/e2e"
	"github.com/ichor-project/ichor/testsuite/promise"
	"github.com/ichor-project/ichor/testsuite/stack"
)

// TestKillAtEachCreate kills the worker whenever OpenStack has carried out a create, before the answer arrives. Both machines
// boot from volumes and have floating IPs.
func TestKillAtEachCreate(t *testing.T) {
	const name = "killed"
	s := start(t, e2e.Options{Settings: map[string]string{"ICHOR_HEARTBEAT": "12s"}}) // each kill costs one
	spec := s.Spec(name)
	spec.Spec.ControlPlane.Flavor, spec.Spec.NodeGroups[0].Flavor = "diskless", "diskless"
	secrets := plant(s, &spec)
	for _, route := range []string{
		"POST /compute/**", "POST /network/**", "POST /load-balancer/**", "POST /image/**",
		"PUT /network/*/routers/*/add_router_interface", "PUT /network/*/floatingips/*",
	} {
		s.Fault(map[string]any{"route": route, "effect": faults.HoldAfter, "count": -1})
	}
	kills, result := killAtHolds(s, s.Background("apply", "--yes", "-f", s.Write(spec)))
	s.CheckResult(result, e2e.OK, []string{"is ready: 2 nodes"}, "ichor apply")
	s.ClearFaults()

	accepted := map[string]int{}
	for _, r := range requests(s) {
		if isWrite(r) && r.Method == http.MethodPost && r.Status/100 == 2 {
			accepted[path.Base(r.Path)]++
			if r.Fault != faults.HoldAfter {
				t.Errorf("the worker was not killed at %s %s", r.Method, r.Path)
			}
		}
	}
	t.Logf("%d kills; accepted creates: %v", kills, accepted)
	for kind, want := range map[string]int{
		"servers": 2, "floatingips": 3, "images": 1, "networks": 1, "subnets": 1, "routers": 1,
		"loadbalancers": 1, "listeners": 1, "pools": 1, "healthmonitors": 1,
	} {
		if accepted[kind] != want {
			promise.NoDuplicate.If(accepted[kind] > want).Errorf(t, "OpenStack has created %d %s, want %d", accepted[kind], kind, want)
		}
	}
	want := map[string]int{
		stack.Machines: 2, "volumes": 2, stack.Images: 1, "server groups": 2, stack.Networks: 1, stack.Subnets: 1, "routers": 1, "security groups": 1,
		stack.LoadBalancers: 1,
		"floating ips":      3, // of the machines and the load balancer
		"ports":             4, // of those and the router
	}
	if diff := cmp.Diff(want, count(s.Account())); diff != "" {
		promise.NoDuplicate.Errorf(t, "resources by kind (-want +got):\n%s", diff)
	}
	s.WantNodes(name, 2)
	secrets.addKeys(s, name)
	s.Ichor(e2e.OK, nil, "delete", "--yes", name)
	s.WantEmpty()
	secrets.wantNowhere(s, "in the end")
}

// killAtHolds replaces the worker whenever devcloud holds a request, until a command has ended. The next worker starts when OpenStack has
// carried out all requests of the last, so that a slow host does not make one of them outlast ICHOR_SETTLE.
func killAtHolds(s *e2e.System, command <-chan stack.Result) (kills int, _ stack.Result) {
	s.T.Helper()
	held := func() (ids []string) {
		if err := s.Cloud(s.T.Context(), http.MethodGet, "_devcloud/holds", nil, &ids); err != nil {
			s.T.Fatal(err)
		}
		return ids
	}
	for {
		select {
		case result := <-command:
			return kills, result
		case <-time.After(200 * time.Millisecond):
		}
		if len(held()) == 0 {
			continue
		}
		s.KillWorker()
		kills++
		s.Until("OpenStack has answered the killed worker", func() bool {
			for _, id := range held() {
				if err := s.Cloud(s.T.Context(), http.MethodPost, "_devcloud/holds/"+id+"/release", nil, nil); err != nil {
					s.T.Fatal(err)
				}
			}
			return !slices.ContainsFunc(requests(s), func(r faults.Request) bool { return isWrite(r) && !r.Done })
		})
		s.StartWorker()
	}
}
