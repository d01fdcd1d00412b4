package harness

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"go.temporal.io/api/workflowservice/v1"
	"go.temporal.io/sdk/client"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/promise"
	"github.com/ichor-project/ichor/testsuite/stack"
	"github.com/ichor-project/ichor/workflows/api"
)

// State is the content of the account.
type State struct{ stack.Account }

// State reads the account by devcloud's own API, which has no faults.
func (h *Harness) State(ctx context.Context) (State, error) {
	a, err := h.Account(ctx)
	return State{a}, err
}

// CheckEmpty returns an error if the account holds a resource.
func (h *Harness) CheckEmpty(ctx context.Context) error {
	s, err := h.State(ctx)
	if err != nil {
		return err
	}
	if s.Count != 0 || len(s.Resources) > 0 {
		return promise.NoLeak.Broken("%d resources are left in the account:\n%s", s.Count, s)
	}
	return nil
}

// CheckComplete returns an error unless the account holds exactly the resources of
// the spec's cluster: none is missing, duplicate or of another cluster.
func (h *Harness) CheckComplete(ctx context.Context) error {
	s, err := h.State(ctx)
	if err != nil {
		return err
	}
	var wrong []string
	broken := promise.None
	expect := func(ok bool, format string, args ...any) {
		if !ok {
			wrong = append(wrong, fmt.Sprintf(format, args...))
		}
	}
	have, want := map[string]int{}, h.cloud.wanted(h)
	uids := map[string]bool{}
	for _, i := range s.Resources {
		have[i.Kind]++
		want[i.Kind] += 0 // so that kinds of which none is wanted are compared, too
		if !slices.Contains(h.cloud.untagged, i.Kind) {
			uids[i.Tags[cluster.TagCluster]] = true
		}
	}
	for _, kind := range slices.Sorted(maps.Keys(want)) {
		broken = cmp.Or(broken, promise.NoSurplus.If(have[kind] > want[kind]))
		expect(have[kind] == want[kind], "%d %s, want %d", have[kind], kind, want[kind])
	}
	machines, groups := map[string]string{}, map[string]int{}
	for _, v := range s.Machines() {
		id := v.Tags[cluster.TagMachine]
		broken = cmp.Or(promise.NoDuplicate.If(id != "" && machines[id] != ""), broken)
		expect(id != "" && machines[id] == "", "machine %s (%s) has machine id %q, as has %q", v.Name, v.ID, id, machines[id])
		expect(v.State == "running", "machine %s is %s", v.Name, v.State)
		machines[id] = v.Name
		groups[v.Tags[cluster.TagGroup]]++
	}
	for name, n := range h.groups() {
		broken = cmp.Or(broken, promise.NoSurplus.If(groups[name] > n))
		expect(groups[name] == n, "group %s has %d machines, want %d", name, groups[name], n)
	}
	expect(len(uids) == 1, "resources carry the cluster uids %v, want one", uids)
	for _, i := range s.Kind(stack.Images) {
		users := 0
		for k := range i.Tags {
			if strings.HasPrefix(k, cluster.TagImageUser) {
				users++
			}
		}
		expect(users == 1, "image %s has %d users, want 1: %v", i.Name, users, i.Tags)
	}
	for _, check := range []func(context.Context, State) error{h.members, h.nodes} {
		if err := check(ctx, s); err != nil {
			wrong, broken = append(wrong, err.Error()), cmp.Or(broken, promise.Of(err))
		}
	}
	if err := h.CheckNoDuplicates(ctx); err != nil {
		wrong, broken = append(wrong, err.Error()), cmp.Or(promise.Of(err), broken)
	}
	launches, err := h.Launches(ctx)
	if err != nil {
		return err
	}
	for _, v := range s.Machines() {
		expect(launches[v.Name] > 0, "the timeline has no launch of %s", v.Name)
	}
	if len(wrong) > 0 {
		return broken.Broken("the account is not as it should be:\n  %s\n%s", strings.Join(wrong, "\n  "), s)
	}
	return nil
}

// CheckNoWorkflows returns an error if Temporal still has a running workflow or a
// schedule. It tries again while the lists may be stale.
func (h *Harness) CheckNoWorkflows(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, visibility)
	defer cancel()
	var left error
	for {
		err := h.running(ctx)
		if err == nil {
			return nil
		}
		if ctx.Err() == nil || left == nil {
			left = err
		}
		select {
		case <-ctx.Done():
			return left
		case <-time.After(200 * time.Millisecond):
		}
	}
}

// visibility is how long Temporal's lists may lag behind what they list.
const visibility = time.Minute

func (h *Harness) running(ctx context.Context) error {
	open, err := h.Temporal.ListWorkflow(ctx, &workflowservice.ListWorkflowExecutionsRequest{
		Namespace: "default", Query: "ExecutionStatus = 'Running' AND TemporalNamespaceDivision IS NULL",
	})
	if err != nil {
		return err
	}
	var left []string
	for _, e := range open.GetExecutions() {
		left = append(left, "workflow "+e.GetExecution().GetWorkflowId())
	}
	schedules, err := h.Temporal.ScheduleClient().List(ctx, client.ScheduleListOptions{PageSize: 100})
	if err != nil {
		return err
	}
	for schedules.HasNext() {
		s, err := schedules.Next()
		if err != nil {
			return err
		}
		if s.ID != api.ExpireBackupsID { // an installation keeps it
			left = append(left, "schedule "+s.ID)
		}
	}
	if len(left) > 0 {
		return fmt.Errorf("still there: %s", strings.Join(left, ", "))
	}
	return nil
}

// groups returns the sizes of all groups by name.
func (h *Harness) groups() map[string]int {
	out := map[string]int{cluster.ControlPlaneGroup: h.Spec.Spec.ControlPlane.Replicas}
	for _, g := range h.Spec.Spec.NodeGroups {
		out[g.Name] = *g.Count
	}
	return out
}

// members returns an error unless the endpoint forwards to the control planes' private
// addresses and to no other.
func (h *Harness) members(ctx context.Context, s State) error {
	if len(s.Kind(stack.LoadBalancers)) != 1 {
		return nil // CheckComplete reports it
	}
	have, want, err := h.cloud.forwards(ctx, h, s)
	if err != nil {
		return err
	}
	slices.Sort(have)
	slices.Sort(want)
	if !slices.Equal(have, want) {
		return promise.NoSurplus.If(len(have) > len(want)).Broken("the endpoint forwards to %v, the control planes are %v", have, want)
	}
	return nil
}
