package lives

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"sigs.k8s.io/yaml"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/lives/world"
)

// PoolFile is beside the spec of a random life on a pool, whose machines are in poolRange.
const (
	PoolFile  = "pool.yaml"
	poolRange = "10.200.0.0/24"
)

// lifePool has enough machines for each replacement. Each flavor serves one group, so that groupOf can read that from a name.
func lifePool() cluster.Pool {
	out := cluster.Pool{APIVersion: cluster.APIVersion, Kind: cluster.PoolKind}
	for _, kind := range []struct {
		group, flavor string
		n             int
	}{{Planes, Planes, 7}, {Workers, Flavors[0], 6}, {Workers, Flavors[1], 6}, {Batch, Batch, 2}, {jobs, jobs, 2}} {
		for range kind.n {
			i := len(out.Spec.Machines) + 1
			out.Spec.Machines = append(out.Spec.Machines, cluster.PoolMachine{
				Name: fmt.Sprintf("box-%s-%d", kind.group, i), Address: fmt.Sprint("10.200.0.", 10+i), MAC: fmt.Sprintf("02:00:00:00:00:%02x", i),
				Flavor: kind.flavor,
			})
		}
	}
	return out
}

// ProvidePool boots its machines, each with data on its first disk, and puts its file where commands look for it.
func (l *Life) ProvidePool() {
	if l.small != nil {
		l.provideSmallPool()
		return
	}
	pool := lifePool()
	if l.File.Zones = l.hasZones; l.hasZones {
		intoRacks(pool.Spec.Machines)
		l.zones = newZones(pool.Spec.Machines)
	}
	for i := range pool.Spec.Machines {
		m := &pool.Spec.Machines[i]
		system := fmt.Sprintf("SYSTEM-%d-A", i)
		m.Disk = cluster.DiskBySerial + system
		l.World.AddBox(world.Box{
			Name: m.Name, Address: m.Address, MAC: m.MAC, Talos: TalosVersions[0], Shuffles: true,
			Disks: []world.Disk{{Serial: fmt.Sprintf("DATA-%d-A", i), Data: "xfs"}, {Serial: system}},
		})
	}
	l.writePool(pool)
}

func (l *Life) writePool(pool cluster.Pool) {
	text, err := yaml.Marshal(pool)
	l.Must(err)
	l.Must(os.WriteFile(PoolFile, text, 0o600))
	l.PoolText = string(text)
}

// onPool turns the text of a file into that for a pool.
func (f File) onPool(text string) string {
	return strings.NewReplacer(
		`provider: cloudscale, zone: lpg1, credentials: "env:TOKEN"`, "provider: machines, pool: {file: "+PoolFile+"}",
		"loadBalancer: {}", "vip: 10.200.0.200", "  cloudControllerManager: none\n", "",
		"flavor: flex-4-2, patches", "flavor: "+Planes+", patches", "flavor: flex-4-2, min: 1, max: 1", "flavor: "+f.batchName()+", min: 1, max: 1",
	).Replace(text)
}

func (l *Life) Claims() []cluster.Claim {
	all, err := l.World.Observed().Claims().All(l.T.Context())
	l.Must(err)
	return all
}

// present returns what people type to replace a node. That is not its name if an earlier node of a pool had the same.
func (l *Life) present(name string) string {
	if l.PoolText == "" || !l.Record().Nodes[name].Reused {
		return name
	}
	l.checkDisruptions()
	l.ledger.of(name).named = true
	n := l.Record().Nodes[name]
	return cluster.MachineName(Demo, n.Group, n.MachineID)
}

// mendDirty brings back the machines of a pool that were dead when they were given back.
func (l *Life) mendDirty() {
	l.Await("all resets end or time out", func() bool { return !slices.ContainsFunc(l.Claims(), isReleasing) })
	for _, c := range l.Claims() {
		if c.State == cluster.ClaimDirty && l.small.isScrapped(c.Name) {
			l.Ichor("machines", "forget", c.MAC, "--yes") // after a new mainboard, the command asks for that instead of the name
		} else if c.State == cluster.ClaimDirty && !l.mended[c.Use.MachineID] {
			l.Say("Machine %s is mended.", c.Name)
			l.mended[c.Use.MachineID], l.heeded = true, time.Time{}
			l.Disturb()
			l.unplanned++
			l.World.MendBox(c.Name, TalosVersions[0])
		}
	}
}

func isReleasing(c cluster.Claim) bool { return c.State == cluster.ClaimReleasing }

// returning returns how many mended machines are still to be reset.
func (l *Life) returning() int {
	return len(slices.DeleteFunc(l.Claims(), func(c cluster.Claim) bool { return !l.mended[c.Use.MachineID] || l.World.Box(c.Name).Maintenance }))
}

// unreturned returns the machines of a pool that are claimed, or not in maintenance mode.
func (l *Life) unreturned() (out []string) {
	for _, c := range l.Claims() {
		if !c.Free() || !l.World.Box(c.Name).Maintenance && !l.small.isScrapped(c.Name) {
			out = append(out, fmt.Sprintf("machine %s (%s)", c.Name, c.State))
		}
	}
	return out
}
