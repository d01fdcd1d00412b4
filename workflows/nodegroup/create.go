package nodegroup

import (
	"cmp"
	"slices"
	"time"

	"go.temporal.io/sdk/temporal"
	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/activities/cloudact"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/workflows/api"
	"github.com/ichor-project/ichor/workflows/runbook"
)

// creator creates machines and the placement groups that they are in.
type creator struct {
	*group
	joins *joinWatch
	pool  *pool
	// createSlots bounds the create calls under way.
	createSlots workflow.Semaphore
	// shards has a lock for each placement group.
	shards map[int]workflow.Mutex
}

// createMember creates the machine of a member. If a zone has no capacity, it tries the
// group's other zones and then its alternatives. Before that it waits for the machines that the group is giving back to a pool.
func (c *creator) createMember(ctx workflow.Context, id string) error {
	if m := c.member(id); c.followsRefused(m) {
		if err := c.awaitRefusedGone(ctx, m); err != nil || m.Leaving() {
			return err
		}
	}
	for {
		returning := c.pool.givesBack()
		machine, err := c.createMachine(ctx, id)
		m := c.member(id)
		switch {
		case err == nil:
			c.handleCreated(workflow.Now(ctx), id, *machine)
			return nil
		case runbook.KindOf(err) == fault.Unauthorized:
			// Nothing was created. The wait for credentials ends when the member is removed.
			if err := c.BlockUntil(ctx, "create "+m.Name, err, func() bool { return m.Leaving() }); err != nil {
				return err
			}
			if m.Leaving() {
				return nil
			}
		case runbook.KindOf(err) == fault.Capacity && (returning || c.pool.givesBack()) && m.Phase == api.MemberCreating:
			if err := workflow.Await(ctx, func() bool { return m.Leaving() || !c.pool.givesBack() }); err != nil || m.Leaving() {
				return err
			}
		case runbook.KindOf(err) == fault.Capacity && m.Phase == api.MemberCreating && c.placeElsewhere(m):
			m.CreateFailed = true
			c.setPhase(workflow.Now(ctx), id, m.Phase, c.trying(m, runbook.MessageOf(err)))
		default:
			return err
		}
	}
}

// createMachine creates the placement group if needed, and then the machine. Where the
// cloud does not place concurrent creates safely, it creates one machine at a time in each
// placement group.
func (c *creator) createMachine(ctx workflow.Context, id string) (*cloud.Machine, error) {
	d := &runbook.Caller{CloudContext: c.CloudContext} // createMember handles refused credentials
	placement := ""
	m := c.member(id)
	c.place(m) // the group's zones may have changed since the last attempt
	// Placement groups exist in the group's own zones only, not in those of alternatives.
	_, zone := c.flavorAndZone(m)
	if limit := c.CloudContext.Capabilities.SpreadLimit; c.in.Spread && limit > 0 && (zone == c.in.Zone || slices.Contains(c.in.Zones, zone)) {
		shard := plan.PlacementGroup(m.Slot, limit)
		if c.shards[shard] == nil {
			c.shards[shard] = workflow.NewMutex(ctx)
		}
		lock := c.shards[shard]
		if err := lock.Lock(ctx); err != nil {
			return nil, err
		}
		var err error
		placement, err = c.ensurePlacementGroup(ctx, d, shard)
		if c.CloudContext.Capabilities.SpreadAtOnce {
			lock.Unlock() // machines may be created concurrently
		} else {
			defer lock.Unlock()
		}
		if err != nil {
			return nil, err
		}
	}
	if err := c.createSlots.Acquire(ctx, 1); err != nil {
		return nil, err
	}
	defer c.createSlots.Release(1)
	if c.state.Paused != nil && !m.Evidence.Unanswered {
		return nil, temporal.NewCanceledError() // not sent yet: resume starts it again
	}
	machine, err := runbook.Ensure(ctx, d, &m.Evidence, c.ensureMachine(d, id, placement))
	if runbook.KindOf(err) != fault.Capacity || !m.Evidence.Unanswered {
		return machine, err
	}
	// An earlier create had no answer and may have made a machine. The cloud does not recognise
	// a create in another zone as its repetition, so look for that machine first.
	if machine, lost := runbook.Find(ctx, d, &m.Evidence, c.ensureMachine(d, id, placement)); machine != nil || lost != nil {
		return machine, lost
	}
	m.Evidence = plan.CreateAttempt{}
	return nil, err
}

// handleCreated records a machine that was created and restarts the watch of joining
// members.
func (c *creator) handleCreated(now time.Time, id string, machine cloud.Machine) {
	m := c.member(id)
	m.CloudID, m.CloudState, m.Zone = machine.Ref.Cloud, machine.State, cmp.Or(m.Zone, machine.Zone) // the cloud may name it otherwise
	c.pool.takeName(m, machine)
	m.Address, m.Private, m.ProviderID = machine.Address(), machine.Private, machine.ProviderID
	m.Begun = now // the machine's time does not include waiting for its create
	m.LastChecked, m.Watched = time.Time{}, 0
	c.dirty = true
	if m.Leaving() {
		return // removed in the meantime: startWork deletes it after this coroutine
	}
	c.setPhase(now, id, api.MemberBooting, "")
	// A new watch includes the machine. While creates are in flight, the last of them restarts it.
	if c.joins.watchingJoins && !c.hasCreatesInFlight() {
		c.joins.stopJoinWatch()
	}
}

// ensureMachine returns a function that looks for the machine of a member, or creates it.
func (c *creator) ensureMachine(d *runbook.Caller, id, placement string) runbook.FindOrCreate[cloud.Machine] {
	return func(ctx workflow.Context, create bool) (*cloud.Machine, error) {
		m := c.member(id)
		if create && m.Leaving() {
			return nil, runbook.Fail(fault.Invalid, "%s was removed from the group", m.Name) // Invalid is not retried
		}
		flavor, zone := c.flavorAndZone(m)
		in := cloudact.EnsureMachineInput{Cloud: c.in.Cloud, Create: create, Machine: cloud.MachineSpec{
			ID: id, Name: m.Name, Owner: c.owner(), Role: c.in.Role, Zone: zone, Flavor: flavor,
			ImageID: c.in.ImageID, DiskGiB: c.in.DiskGiB, DataGiB: cluster.SizesOf(c.in.DataDisks), Subnets: c.subnetsOf(zone), Networks: c.in.Networks,
			PlacementGroup: placement, Spot: c.in.Spot, Tags: c.in.Tags, Params: c.in.Params, Attempt: m.Attempt,
		}}
		if c.in.Standalone != nil {
			in.UserData = c.in.Standalone.UserData
		}
		opts := c.Short("find " + m.Name)
		if create {
			opts = c.Once("create " + m.Name)
		}
		began, settings := workflow.Now(ctx), runbook.MachineSettings(c.in)
		out, err := runbook.Call(ctx, d, opts, runbook.A.Cloud.EnsureMachine, in)
		if create && err == nil {
			c.setCreatedWith(m, settings)
		}
		if err == nil && out.Machine == nil {
			m.LastChecked, c.dirty = began, true // wake the loop: the deadline may have passed
		}
		if create && runbook.KindOf(err) == fault.NotFound {
			// The machine that this request created was deleted. Attempt makes the next request a new one.
			m.Attempt++
			err = runbook.Fail(fault.Unavailable, "%s", runbook.Cause(err))
		}
		if err != nil {
			m.CreateFailed = true
			c.setPhase(workflow.Now(ctx), id, m.Phase, runbook.MessageOf(err))
		}
		if out.ConfigSHA256 != "" {
			c.member(id).ConfigSHA256 = out.ConfigSHA256
		}
		return out.Machine, err
	}
}
