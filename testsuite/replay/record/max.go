package main

import (
	"context"
	"fmt"
	"slices"

	enumspb "go.temporal.io/api/enums/v1"
	"go.temporal.io/sdk/converter"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/workflows/api"
)

const (
	// whatMax is the scenario in which a group has members beyond its max.
	whatMax = "max"
	crowded = "full"
	// codeInvalid is the exit code for a request that cannot be met.
	codeInvalid = 3
)

// beyondMax records each decision of a group about members beyond its max. Released programs decide otherwise, and record
// it too, so the scenario requires no outcome; TestMaxIsRecorded does.
func (r *recorder) beyondMax(ctx context.Context) error {
	c, err := r.spec(crowded)
	if err != nil {
		return err
	}
	ng := &c.Spec.NodeGroups[0]
	ng.Min, ng.Max = 0, 1
	g := fullGroup{r.runner, cluster.GroupID(crowded, ng.Name)}
	return all(ctx,
		func(ctx context.Context) error { return r.provision(ctx, codeOK, c) },
		g.increase(1, api.OriginAutoscaler),
		g.replaceFailed, // there is no room
		g.increase(1, api.OriginPerson),
		g.increase(2, api.OriginAutoscaler),
		g.configure(1, 1), // still none
		g.deleteReady,     // the member that a person requested gets a machine
		g.configure(0, 2), // room for one of the autoscaler's
		g.deleteReady,
		g.replaceFailed, // there is room
		r.deleting(crowded),
		r.saving("group-beyond-max", g.id),
	)
}

// fullGroup sends requests to a group, each after the former has had all its effects.
type fullGroup struct {
	*runner
	id string
}

func (g fullGroup) increase(delta int, origin api.Origin) func(context.Context) error {
	return func(ctx context.Context) error {
		return g.signal(ctx, api.SignalIncreaseSize, api.ScaleRequest{Delta: delta, Origin: origin})
	}
}

// configure changes min and max, and keeps the rest of the input with which the group began.
func (g fullGroup) configure(least, most int) func(context.Context) error {
	return func(ctx context.Context) error {
		started, err := g.temporal.GetWorkflowHistory(ctx, g.id, "", false, enumspb.HISTORY_EVENT_FILTER_TYPE_ALL_EVENT).Next()
		if err != nil {
			return err
		}
		var in api.GroupInput
		if err := converter.GetDefaultDataConverter().FromPayloads(started.GetWorkflowExecutionStartedEventAttributes().GetInput(), &in); err != nil {
			return err
		}
		in.Min, in.Max = least, most
		return g.signal(ctx, api.SignalConfigure, api.ConfigureRequest{Input: in})
	}
}

func (g fullGroup) deleteReady(ctx context.Context) error {
	name, err := g.member(ctx, api.MemberReady)
	if err != nil {
		return err
	}
	return g.signal(ctx, api.SignalDeleteNodes, api.ScaleRequest{Nodes: []string{name}, Origin: api.OriginAutoscaler})
}

func (g fullGroup) replaceFailed(ctx context.Context) error {
	name, err := g.member(ctx, api.MemberFailed)
	if err != nil {
		return err
	}
	res, err := g.Ichor(ctx, "replace", crowded, name)
	if err == nil && res.Code != codeOK && res.Code != codeInvalid {
		return fmt.Errorf("ichor replace: %s", res)
	}
	return err
}

// member returns the name of a member in a phase.
func (g fullGroup) member(ctx context.Context, phase api.MemberPhase) (string, error) {
	members, err := g.settled(ctx)
	if err != nil {
		return "", err
	}
	i := slices.IndexFunc(members, func(m api.GroupMember) bool { return m.Phase == phase })
	if i < 0 {
		return "", fmt.Errorf("no member of %s is %s", g.id, phase)
	}
	return members[i].Name, nil
}

func (g fullGroup) signal(ctx context.Context, op string, request any) error {
	if err := g.temporal.SignalWorkflow(ctx, g.id, "", op, request); err != nil {
		return err
	}
	_, err := g.settled(ctx)
	return err
}

// settled returns the members when no machine is being created or deleted.
func (g fullGroup) settled(ctx context.Context) (members []api.GroupMember, err error) {
	err = g.groupIs(ctx, g.id, func(s api.GroupStatus) bool {
		members = s.Members
		n := phases(s)
		return n[api.MemberReady]+n[api.MemberFailed]+n[api.MemberGone] == len(members)
	})
	return members, err
}
