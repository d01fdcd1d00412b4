package lifecycle

import (
	"slices"

	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/activities/cloudact"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/workflows/runbook"
)

// infrastructure is the step of a creation that makes the network and the endpoint.
type infrastructure struct{ *provision }

// create creates the cloud's resources, each as soon as those are ready that it needs. After an error it
// begins no other one, and returns when all creates have ended. It records the endpoint as soon as only resources are
// missing that machines do not need.
func (p infrastructure) create(ctx workflow.Context) error {
	steps, begun, failed := p.resourceSteps, 0, false
	made := make([][]cloud.Resource, len(steps)) // one of each step that is ready
	err := runbook.ForEach(ctx, "create resource", len(steps), indexes(steps), func(ctx workflow.Context, i int) error {
		if err := workflow.Await(ctx, func() bool { return failed || canBegin(steps, i, made) }); err != nil || failed {
			return err
		}
		begun++
		p.SetDetail(ctx, stepInfra, "%d of %d: %s", begun, len(steps), steps[i].Title)
		r, err := p.createResource(ctx, steps[i])
		if err != nil {
			failed = true
			return err
		}
		made[i] = []cloud.Resource{r}
		p.resources = slices.Concat(made...) // in the order of the plan
		if steps[i].Later || !onlyLaterAreMissing(steps, made) {
			return nil
		}
		err = p.recordEndpoint(ctx)
		failed, p.machinesCanBegin = failed || err != nil, err == nil
		return err
	})
	if err != nil || p.machinesCanBegin {
		return err
	}
	return p.recordEndpoint(ctx)
}

// onlyLaterAreMissing reports whether some resources do not exist yet, and machines need none of them.
func onlyLaterAreMissing(steps []cloud.Step, made [][]cloud.Resource) (some bool) {
	for i, s := range steps {
		if made[i] == nil && !s.Later {
			return false
		}
		some = some || made[i] == nil
	}
	return some
}

func (p infrastructure) recordEndpoint(ctx workflow.Context) (err error) {
	host := p.Spec.Endpoint.Address
	if host == "" {
		host, err = runbook.Call(ctx, &p.Caller, p.Short("find the endpoint's address"), runbook.A.Cloud.GetEndpointHost,
			cloudact.EndpointInput{Ref: p.Ref(), Cloud: p.Spec.Cloud, Have: p.resources})
		if err != nil {
			return err
		}
	}
	p.result.Endpoint = "https://" + host + ":6443"
	p.Progress.Endpoint = p.result.Endpoint
	return p.save(ctx, activities.RecordChange{Endpoint: p.result.Endpoint})
}

// canBegin reports whether the resources exist that a step needs. Where no step of a plan says what it needs,
// each needs all before it.
func canBegin(steps []cloud.Step, i int, made [][]cloud.Resource) bool {
	inOrder := !slices.ContainsFunc(steps, func(s cloud.Step) bool { return len(s.Needs) > 0 })
	for n := range i {
		if made[n] == nil && (inOrder || slices.Contains(steps[i].Needs, steps[n].Key)) {
			return false
		}
	}
	return true
}

func indexes[T any](of []T) []int {
	out := make([]int, len(of))
	for i := range of {
		out[i] = i
	}
	return out
}

// createResource creates the resource of a step and waits until it is ready.
func (p infrastructure) createResource(ctx workflow.Context, step cloud.Step) (cloud.Resource, error) {
	req := cloud.EnsureResourceRequest{Owner: p.Owner(), Step: step, Have: p.resources}
	ev := &plan.CreateAttempt{Unanswered: p.resumed, SentAt: workflow.Now(ctx)} // of creates of an earlier run
	p.creates = append(p.creates, ev)
	return runbook.EnsureResource(ctx, &p.Caller, p.Spec.Cloud, req, ev)
}
