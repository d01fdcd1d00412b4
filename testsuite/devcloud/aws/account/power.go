package account

import (
	"sync"
	"time"

	"github.com/ichor-project/ichor/testsuite/devcloud/aws/query"
	"github.com/ichor-project/ichor/testsuite/devcloud/guest"
)

// Change is a change of an instance's state by an action.
type Change struct{ ID, Previous, Current string }

var byUser = Reason{"Client.UserInitiatedShutdown", "Client.UserInitiatedShutdown: User initiated shutdown"}

// each finds all instances, checks all of them and only then acts.
func (v View) each(ids []string, check func(*Instance) error, act func(*Instance)) ([]Change, error) {
	v.a.mu.Lock()
	defer v.a.mu.Unlock()
	if len(ids) == 0 {
		return nil, query.Refuse("MissingParameter", "The request must contain the parameter InstanceId")
	}
	var found []*Instance
	for _, id := range ids {
		i, err := find(v, &v.a.instances, "InvalidInstanceID.NotFound", "instance ID", id)
		if err != nil {
			return nil, err
		}
		if err := check(i); err != nil {
			return nil, err
		}
		found = append(found, i)
	}
	var out []Change
	for _, i := range found {
		before := i.State
		act(i)
		out = append(out, Change{i.ID, before, i.State})
	}
	return out, nil
}

// Terminate ends instances; those that are ending or have ended stay so.
func (v View) Terminate(ids []string) ([]Change, error) {
	return v.each(ids, func(*Instance) error { return nil }, func(i *Instance) {
		if i.State == ShuttingDown || i.State == Terminated {
			return
		}
		v.a.note(v.Action, i.ID)
		v.a.Instances.shutDown(i, byUser)
	})
}

// shutDown terminates an instance. The caller holds the lock.
func (is *Instances) shutDown(i *Instance, why Reason) {
	i.State, i.Reason = ShuttingDown, why
	i.turn++
	is.a.note("instance_is_ending", i.ID)
	is.a.background(func() {
		var off sync.WaitGroup // simulating it may take longer than the latency
		off.Go(i.machine.Destroy)
		err := is.a.clock.Sleep(i.ctx, is.a.lat.Terminate)
		off.Wait()
		if err != nil {
			return
		}
		is.a.mu.Lock()
		defer is.a.mu.Unlock()
		if _, ok := is.a.instances.rows[i.ID]; ok && i.State == ShuttingDown {
			is.finishTermination(i)
		}
	})
}

// Stop powers instances off; stopped ones stay so.
func (v View) Stop(ids []string) ([]Change, error) {
	return v.each(ids, func(i *Instance) error {
		switch {
		case i.Spot:
			return query.Refuse("UnsupportedOperation",
				"You can't stop the Spot Instance '%s' because it is associated with a one-time Spot Instance request.", i.ID)
		case i.State == Running || i.State == Stopping || i.State == Stopped:
			return nil
		}
		return query.Refuse("IncorrectInstanceState", "This instance '%s' is not in a state from which it can be stopped.", i.ID)
	}, func(i *Instance) {
		if i.State == Running {
			v.a.note(v.Action, i.ID)
			v.a.Instances.powerOff(i)
		}
	})
}

// Reboot resets running instances, which keep their state, and ignores others. EC2 first gives a guest some minutes to shut down.
func (v View) Reboot(ids []string) error {
	_, err := v.each(ids, func(*Instance) error { return nil }, func(i *Instance) {
		if i.State == Running {
			v.a.note(v.Action, i.ID)
			v.a.background(i.machine.Reboot)
		}
	})
	return err
}

func (is *Instances) powerOff(i *Instance) {
	i.State, i.Reason = Stopping, byUser
	i.turn++
	turn := i.turn
	is.a.background(func() {
		i.machine.PowerOff()
		if is.a.clock.Sleep(i.ctx, is.a.lat.Stop) != nil {
			return
		}
		is.a.mu.Lock()
		defer is.a.mu.Unlock()
		if i.turn == turn {
			i.State = Stopped
			is.a.note("instance_is_stopped", i.ID)
		}
	})
}

// Start powers instances on again, on the same disk and with the same
// addresses; running ones stay so.
func (v View) Start(ids []string) ([]Change, error) {
	return v.each(ids, func(i *Instance) error {
		switch i.State {
		case Pending, Running:
			return nil
		case Stopped:
			return v.fits(i.Type, i.Zone, i.Placement, i.Spot)
		}
		return query.Refuse("IncorrectInstanceState", "The instance '%s' is not in a state from which it can be started.", i.ID)
	}, func(i *Instance) {
		if i.State != Stopped {
			return
		}
		v.a.Instances.takeCapacity(i.Type.Name, i.Zone)
		i.State, i.Reason, i.Launched = Pending, Reason{}, time.Now().UTC()
		v.a.note(v.Action, i.ID)
		v.a.Network.renewPublic(i.ID)
		v.boot(i)
	})
}

// Vanish removes an instance at once and without a trace, as if it had been
// terminated long ago.
func (is *Instances) Vanish(id string) error {
	return is.byHand(id, func(i *Instance) {
		if i.State != Terminated {
			is.finishTermination(i)
		}
		i.cancel()
		remove(is.a, &is.a.instances, id)
	}, (*guest.Machine).Destroy)
}

// SpotTermination is the reason of a Spot instance that EC2 has ended.
const SpotTermination = "Server.SpotInstanceTermination"

// Announce gives the notice that EC2 gives two minutes before it ends a Spot instance. Interrupt
// ends it; it does so without a notice, too, as EC2 may.
func (is *Instances) Announce(id string) error {
	return is.byHand(id, func(i *Instance) { i.Announced = i.Spot }, nil)
}

// Interrupt ends a Spot instance as EC2 does when it needs the capacity.
func (is *Instances) Interrupt(id string) error {
	return is.byHand(id, func(i *Instance) {
		if i.counts() && i.State != ShuttingDown {
			is.shutDown(i, Reason{SpotTermination, SpotTermination + ": Spot instance termination"})
		}
	}, nil)
}

// Stop powers an instance off as an operator does in the AWS console, without a request.
func (is *Instances) Stop(id string) error {
	return is.byHand(id, func(i *Instance) {
		if i.State == Running {
			is.powerOff(i)
		}
	}, nil)
}

// Start powers an instance on again in the same way.
func (is *Instances) Start(id string) error {
	_, err := is.a.Consistent().Start([]string{id})
	return err
}

// Terminate terminates an instance in the same way.
func (is *Instances) Terminate(id string) error {
	_, err := is.a.Consistent().Terminate([]string{id})
	return err
}

func (is *Instances) byHand(id string, act func(*Instance), after func(*guest.Machine)) error {
	is.a.mu.Lock()
	i, err := find(is.a.Consistent(), &is.a.instances, "InvalidInstanceID.NotFound", "instance ID", id)
	if err != nil {
		is.a.mu.Unlock()
		return err
	}
	act(i)
	is.a.mu.Unlock()
	if after != nil {
		after(i.machine)
	}
	return nil
}
