package operations

import (
	"testing"
	"time"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/testsuite/lives/rig"
	"github.com/ichor-project/ichor/testsuite/lives/world"
	"github.com/ichor-project/ichor/workflows/api"
)

// A replacement does not succeed while the old machine exists, and a restore names it.
func TestOldControlPlaneCannotBeDeleted(t *testing.T) {
	on(t, 3, 0, func(o *operator) {
		locked := rig.Fails(fault.Invalid, "the machine is locked")
		o.On("DeleteMachine", locked)
		o.replace(o.plane)
		o.ends("NotYet: ", o.plane+" is not deleted", "is locked")
		o.On("DeleteMachine", nil)
		o.replace(o.plane)
		o.ends("done: ")
		o.wantPlanes(3)

		in := o.backUp()
		for _, name := range o.names(planes) {
			o.World.SwitchOff(name)
		}
		o.On("DeleteMachine", locked)
		o.start(api.TypeRestoreCluster, in)
		o.ends("done: ", "is restored", "is not deleted", "is locked")
		o.On("DeleteMachine", nil)
		o.Await("they are deleted", func() bool { return len(o.names(planes)) == 3 })
	})
}

// During a change of the flavor, the new control plane dies as a learner, and an old one dies, too. Either can be replaced first.
func TestDeadVoterAndDeadLearner(t *testing.T) {
	for first, name := range []string{"the voter first", "the learner first"} {
		t.Run(name, func(t *testing.T) {
			on(t, 3, 0, func(o *operator) {
				o.spec.ControlPlane.Flavor = larger
				o.World.Set(world.LearnersStick, true)
				o.apply(api.ApplyInput{})
				o.until("there is a learner", func() bool { return len(o.got(world.MemberAdded)) > 0 })
				time.Sleep(2 * time.Minute)
				dead := []string{o.plane, o.got(world.MemberAdded)[0]}
				o.heal()
				o.dies(dead...)
				o.cancel()
				o.ends("4 instead of 3")

				o.replace(dead[first])
				o.ends("done: ", []string{"any more", "come back,"}[first], "run: ichor replace demo "+dead[1-first])
				o.replace(dead[1-first])
				o.ends("done: ")
				o.wantPlanes(3)
				o.equal(len(o.got(world.Created)), 2)
			})
		})
	}
}

func TestTwoOfFiveControlPlanesAreReplaced(t *testing.T) {
	on(t, 5, 0, func(o *operator) {
		dead := o.names(planes)[:2]
		o.dies(dead...)
		o.replace(dead[0])
		o.ends("done: ", "ichor replace demo "+dead[1])
		o.replace(dead[1])
		o.ends("done: ")
		o.wantPlanes(5)
	})
}
