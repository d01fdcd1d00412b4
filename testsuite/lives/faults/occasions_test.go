package faults

import (
	"slices"
	"strings"
	"time"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/lives"
	"github.com/ichor-project/ichor/testsuite/lives/world"
)

// when is a set of occasions.
type when int

const (
	rest when = 1 << iota
	talos
	kubernetes
	// reboot and config are patches that need a reboot, and none.
	reboot
	config
	// replacement is another flavor. The victim is the new machine, when the old one is drained.
	replacement
	rotation
	// removal is that of a group. The victim is a node that stays.
	removal
	// canary is the soak of the first worker node in an upgrade, and wave that of the first cluster in a fleet.
	canary
	wave

	inPlace = talos | kubernetes | reboot | config
	turns   = inPlace | replacement | rotation
	soaks   = canary | wave
	// drains are the operations that have to drain a node after the fault.
	drains     = talos | reboot | replacement | removal | canary
	operations = turns | removal | soaks
)

const soakTime = 15 * time.Minute

// occasion is a moment at which a fault strikes. Replacing or rolling back one node, a restore and a deletion are none: people start them
// because of a fault, and no node's turn follows.
type occasion struct {
	is   when
	name string
	// reach begins the operation, and returns at the moment.
	reach func(*cell)
}

func occasions() []occasion {
	change := func(edit func(*cell)) func(*cell) {
		return func(c *cell) {
			edit(c)
			c.ApplyDetached(c.spec.String())
			c.awaitTurn(c.group())
		}
	}
	patch := func(text string) func(*cell) {
		return change(func(c *cell) { c.spec.patch[c.group()], c.spec.patch[lives.Workers] = text, text })
	}
	return []occasion{
		{rest, "rest", func(*cell) {}},
		{talos, "talos", change(func(c *cell) { c.spec.talos++ })},
		{kubernetes, "kubernetes", change(func(c *cell) { c.spec.kubernetes++ })},
		{reboot, "reboot", patch("machine: {env: {EDITION: second}}")},
		{config, "config", patch(`machine: {sysctls: {vm.max_map_count: "262145"}}`)},
		{replacement, "replacement", change(func(c *cell) { c.spec.flavor[c.group()]++ })},
		{rotation, "rotation", func(c *cell) {
			c.Ichor("rotate", lives.Demo, "kubernetes-ca", "--yes", "--detach")
			c.awaitTurn(c.group())
		}},
		{removal, "removal", func(c *cell) {
			c.spec.batch = 0
			c.ApplyDetached(c.spec.String())
			c.awaitTurn(lives.Batch)
		}},
		{canary, "canary", (*cell).reachCanary},
		{wave, "wave", func(c *cell) {
			c.push(1)
			fleet := lives.FleetLife{Life: c.Life}
			c.Slowly("the first cluster soaks", func() bool { return fleet.Stages() == "soaking order" })
		}},
	}
}

// turnKinds are the acts of which the turn of a node is made.
var turnKinds = append([]world.Kind{world.Installed, world.Applied, world.Staged, world.Tried, world.Restarted}, lives.DisruptiveKinds...)

// turnsSince returns those acts on the machines that existed before the operation.
func (c *cell) turnsSince(event int) []world.Event {
	return slices.DeleteFunc(c.World.Events()[event:], func(e world.Event) bool {
		return !slices.Contains(turnKinds, e.Kind) || c.before[e.Machine].Name == ""
	})
}

// awaitTurn returns before the first act on a node of a group has its answer.
func (c *cell) awaitTurn(group string) {
	c.Soon("a node has its turn", func() bool {
		for _, e := range c.turnsSince(c.begun) {
			// A replacement keeps its config until its turn, or gets one that changes nothing.
			if c.before[e.Machine].Group == group && (c.at.is != replacement || slices.Contains(lives.DisruptiveKinds, e.Kind)) {
				c.inTurn = e.Machine
				return true
			}
		}
		return false
	})
	for _, m := range c.Machines(c.group()) {
		if c.at.is == replacement && c.before[m.Name].Name == "" || c.at.is != replacement && m.Name == c.inTurn {
			c.victim = m
		}
	}
}

func (c *cell) reachCanary() {
	c.spec.talos++
	c.spec.updates = ", canary: true, soak: " + soakTime.String()
	c.ApplyDetached(c.spec.String())
	c.awaitTurn(lives.Workers)
	c.Slowly("the canary is back", func() bool {
		return slices.ContainsFunc(c.Machines(lives.Workers), func(m world.Machine) bool {
			return m.Talos == lives.TalosVersions[c.spec.talos] && m.Ready && !m.Cordoned
		})
	})
	time.Sleep(soakTime - 3*time.Minute) // too late for the group's own reads
}

// create makes the cluster, by a source if the occasion or the fault needs one.
func (c *cell) create() {
	s := &c.spec
	s.planes, s.workers = 1, 2
	if c.row.plane && s.datastore != cluster.DatastoreSQLite {
		s.planes, s.workers = 3, 1+lives.When(c.at.is == canary, 1)
	}
	s.batch = lives.When(c.at.is == removal, 2)
	if s.on == pool {
		s.addBoxes(c.World, lives.When(c.at.is == replacement, max(s.planes, s.workers)))
	}
	switch s.datastore {
	case cluster.DatastoreKine:
		c.Database = c.World.AddDatabase(lives.MovingHost, lives.DatabasePassword)
		c.World.SetSecret(lives.RestoredURL, world.DatabaseURL(lives.MovingHost, lives.DatabasePassword))
	case cluster.DatastoreSQLite:
		c.UseBucketSecret(lives.DatabasePassword)
	}
	c.World.SetPrometheus("", "", world.Samples(0))
	if !c.followed() {
		c.ProvideChart()
		c.ApplyDetached(s.String())
		if c.Slowly("the cluster is created", c.Idle); !c.IsMet(c.Latest()) {
			c.T.Fatalf("the creation has failed: %s", c.Failure(c.Latest()))
		}
		return
	}
	c.push(0)
	c.Ichor(strings.Fields("source add fleet --waves waves.yaml --allow env:TOKEN --allow env:OTHER --allow pool:10.0.0.0/24 --allow " + lives.RestoredURL +
		" --repository " + c.World.Repository(lives.Fleet).URL)...)
	fleet := lives.FleetLife{Life: c.Life}
	c.Slowly("the clusters are created", func() bool { return fleet.Stages() == "applied applied" })
}

func (c *cell) followed() bool { return c.at.is == wave || c.spec.source }

func (c *cell) push(value int) {
	c.World.Repository(lives.Fleet).Commit(c.WithDocuments(c.spec.files(value)))
}
