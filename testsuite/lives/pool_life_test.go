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

// poolFile is beside the spec of a random life on a pool, whose machines are in poolRange.
const (
	poolFile  = "pool.yaml"
	poolRange = "10.200.0.0/24"
)

// lifePool has enough machines for each replacement. Each flavor serves one group, so that groupOf can read that from a name.
func lifePool() cluster.Pool {
	out := cluster.Pool{APIVersion: cluster.APIVersion, Kind: cluster.PoolKind}
	for _, kind := range []struct {
		group, flavor string
		n             int
	}{{planes, planes, 7}, {workers, flavors[0], 6}, {workers, flavors[1], 6}, {batch, batch, 2}, {jobs, jobs, 2}} {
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

// providePool boots its machines, each with data on its first disk, and puts its file where commands look for it.
func (l *life) providePool() {
	if l.small != nil {
		l.provideSmallPool()
		return
	}
	pool := lifePool()
	for i := range pool.Spec.Machines {
		m := &pool.Spec.Machines[i]
		system := fmt.Sprintf("SYSTEM-%d-A", i)
		m.Disk = cluster.DiskBySerial + system
		l.world.AddBox(world.Box{
			Name: m.Name, Address: m.Address, MAC: m.MAC, Talos: talosVersions[0], Shuffles: true,
			Disks: []world.Disk{{Serial: fmt.Sprintf("DATA-%d-A", i), Data: "xfs"}, {Serial: system}},
		})
	}
	l.writePool(pool)
}

func (l *life) writePool(pool cluster.Pool) {
	text, err := yaml.Marshal(pool)
	l.must(err)
	l.must(os.WriteFile(poolFile, text, 0o600))
	l.poolText = string(text)
}

// onPool turns the text of a file into that for a pool.
func (f file) onPool(text string) string {
	return strings.NewReplacer(
		`provider: cloudscale, zone: lpg1, credentials: "env:TOKEN"`, "provider: machines, pool: {file: "+poolFile+"}",
		"loadBalancer: {}", "vip: 10.200.0.200", "  cloudControllerManager: none\n", "",
		"flavor: flex-4-2, patches", "flavor: "+planes+", patches", "flavor: flex-4-2, min: 1, max: 1", "flavor: "+f.batchName()+", min: 1, max: 1",
	).Replace(text)
}

func (l *life) claims() []cluster.Claim {
	all, err := l.world.Observed().Claims().All(l.t.Context())
	l.must(err)
	return all
}

// present returns what people type to replace a node. That is not its name if an earlier node of a pool had the same.
func (l *life) present(name string) string {
	if l.poolText == "" || !l.record().Nodes[name].Reused {
		return name
	}
	l.checkDisruptions()
	l.ledger.of(name).named = true
	n := l.record().Nodes[name]
	return cluster.MachineName(demo, n.Group, n.MachineID)
}

// mendDirty brings back the machines of a pool that were dead when they were given back.
func (l *life) mendDirty() {
	l.await("all resets end or time out", func() bool { return !slices.ContainsFunc(l.claims(), isReleasing) })
	for _, c := range l.claims() {
		if c.State == cluster.ClaimDirty && l.small.isScrapped(c.Name) {
			l.ichor("machines", "forget", c.MAC, "--yes") // after a new mainboard, the command asks for that instead of the name
		} else if c.State == cluster.ClaimDirty && !l.mended[c.Use.MachineID] {
			l.say("Machine %s is mended.", c.Name)
			l.mended[c.Use.MachineID], l.heeded = true, time.Time{}
			l.disturb()
			l.unplanned++
			l.world.MendBox(c.Name, talosVersions[0])
		}
	}
}

func isReleasing(c cluster.Claim) bool { return c.State == cluster.ClaimReleasing }

// returning returns how many mended machines are still to be reset.
func (l *life) returning() int {
	return len(slices.DeleteFunc(l.claims(), func(c cluster.Claim) bool { return !l.mended[c.Use.MachineID] || l.world.Box(c.Name).Maintenance }))
}

// unreturned returns the machines of a pool that are claimed, or not in maintenance mode.
func (l *life) unreturned() (out []string) {
	for _, c := range l.claims() {
		if !c.Free() || !l.world.Box(c.Name).Maintenance && !l.small.isScrapped(c.Name) {
			out = append(out, fmt.Sprintf("machine %s (%s)", c.Name, c.State))
		}
	}
	return out
}
