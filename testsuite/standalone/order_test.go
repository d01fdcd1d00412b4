//go:build systems

package standalone

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	pb "github.com/ichor-project/ichor/internal/externalgrpc"
	"github.com/ichor-project/ichor/testsuite/proc"
	"github.com/ichor-project/ichor/testsuite/promise"
	"github.com/ichor-project/ichor/testsuite/stack"
	"github.com/ichor-project/ichor/workflows/api"
)

// twoGroups have limits that the existing numbers of machines do not meet.
const twoGroups = `cluster: shop
credentials: env:CLOUDSCALE_API_TOKEN
kubeconfig: none
zone: rma1
nodeGroups:
  - {name: few, flavor: flex-8-2, min: 3, max: 5, image: flatcar, userData: "some text", tag: role=few}
  - {name: many, flavor: flex-8-2, min: 0, max: 1, image: flatcar, userData: "some text", tag: role=many}
`

// TestProvidersBeforeTheWorker starts two providers in a namespace without Ichor's search attributes. They
// wait for the first worker, and then there is one workflow for each group. It creates the machines
// that are missing to the minimum once, and deletes none beyond the maximum. In the end one group is
// removed.
func TestProvidersBeforeTheWorker(t *testing.T) {
	s := start(t)
	config := s.write("groups.yaml", twoGroups)
	var few, many []string
	for i := range 2 {
		few = append(few, s.server(fmt.Sprintf("few-%d", i), map[string]string{"role": "few"}))
		many = append(many, s.server(fmt.Sprintf("many-%d", i), map[string]string{"role": "many"}))
	}
	_, seq := s.writes(0)

	one, two := s.launch(config), s.launch(config)
	stack.Eventually(s.t, "both wait for the namespace", func(context.Context) error {
		if !one.Process.Running() || !two.Process.Running() {
			return fmt.Errorf("a provider has ended:\n%s", proc.Tail(s.Log("provider"), 5))
		}
		if log := s.log("provider"); strings.Count(log, "search attributes yet") < 2 {
			return fmt.Errorf("the log says:\n%s", log)
		}
		return nil
	})
	s.worker()
	for _, p := range []*provider{s.answers(one), s.answers(two)} {
		s.sees(p, "shop/many", "two members beyond max", group{Target: 2, Instances: running(many...)})
		stack.Eventually(s.t, "three members", func(ctx context.Context) error {
			all := s.members("few")
			g, err := p.group(ctx, "shop/few")
			if diff := cmp.Diff(group{Target: 3, Instances: running(all...)}, g); err != nil || len(all) != 3 || diff != "" {
				return promise.NoDuplicate.If(len(all) > 3).Broken("%d servers: %w\n%s", len(all), err, diff)
			}
			return nil
		})
	}
	tags := s.tags()
	for _, uuid := range append(few, many...) {
		if tags[uuid] == nil {
			t.Errorf("server %s is gone", uuid)
		}
	}
	done, seq := s.writes(seq)
	if diff := cmp.Diff([]string{"POST server-groups", "POST servers"}, done); diff != "" {
		promise.NoDuplicate.If(creates(done) > 1).Errorf(t, "requests:\n%s", diff)
	}
	s.removeMany(two, seq, many)
}

// removeMany removes the group "many" by the command of the guide, and requires that its servers are deleted and that
// the provider shows only the other group.
func (s *system) removeMany(p *provider, seq int, servers []string) {
	r, err := s.Tool(s.t.Context(), nil, "temporal", "workflow", "signal", "--address", s.TemporalAddress,
		"--workflow-id", "cluster/shop/group/many", "--name", api.SignalEnd, "--input", "{}")
	if err != nil || r.Code != 0 {
		s.t.Fatalf("%v %s", err, r)
	}
	if err := s.temporal.GetWorkflow(s.t.Context(), "cluster/shop/group/many", "").Get(s.t.Context(), nil); err != nil {
		s.t.Fatal(err)
	}
	want := []string{"DELETE servers/" + servers[0], "DELETE servers/" + servers[1]}
	slices.Sort(want)
	done, _ := s.writes(seq)
	if diff := cmp.Diff(want, slices.Compact(done)); diff != "" {
		s.t.Errorf("requests of the end:\n%s", diff)
	}
	stack.Eventually(s.t, "one group", func(ctx context.Context) error {
		if _, err := p.Refresh(ctx, &pb.RefreshRequest{}); err != nil {
			return err
		}
		groups, err := p.NodeGroups(ctx, &pb.NodeGroupsRequest{})
		if n := groups.GetNodeGroups(); err != nil || len(n) != 1 || n[0].GetId() != "shop/few" {
			return fmt.Errorf("%v %w", n, err)
		}
		return nil
	})
}
