package faults

import (
	"cmp"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/internal/model/health"
	"github.com/ichor-project/ichor/internal/model/plan/upgradeplan"
	"github.com/ichor-project/ichor/testsuite/devcloud/components"
	"github.com/ichor-project/ichor/testsuite/lives"
	"github.com/ichor-project/ichor/testsuite/lives/world"
)

// rows returns the matrix. TestEachFaultHasARow reads the files rows_*.go.
func rows() []row {
	return slices.Concat(nodeRows(), machineRows(), poolRows(), planeRows(),
		cloudRows(), supplyRows(), accessRows(), workloadRows(), databaseRows(), bucketRows())
}

// harms completes the row of a fault that makes the cluster worse.
func harms(r row) row {
	r.stops, r.either = turns|soaks, removal
	if r.shows != "" {
		r.why = "the removal of another group cannot have caused it, but may need what it breaks"
	}
	return r
}

// onBoth returns a row for a worker node, and the same for a control plane.
func onBoth(r row) []row {
	worker, plane := r, r
	worker.name, plane.name, plane.plane = "worker "+r.name, "plane "+r.name, true
	return []row{worker, plane}
}

// down is the row of a fault after which the victim is not ready.
func down(name string, on []provider, strike func(*cell)) row {
	return harms(row{name: name, on: on, strike: strike, shows: health.NotReady, named: true})
}

func set(faults ...world.Fault) func(*cell) {
	return func(c *cell) {
		for _, f := range faults {
			c.World.Set(f, true)
		}
	}
}

const soakMayEnd = "a soak may take a short outage for a failure"

func nodeRows() []row {
	return slices.Concat(
		onBoth(down("hangs", nil, func(c *cell) { c.World.Kill(c.victim.Name) })),
		onBoth(down("kubelet breaks", nil, func(c *cell) { c.World.BreakKubelet(c.victim.Name) })),
		onBoth(row{
			name: "reboots", strike: func(c *cell) { c.World.Crash(c.victim.Name) },
			either: soaks, why: "the node is back after a minute, and " + soakMayEnd,
		}),
		[]row{
			down("kubelet stalls", nil, func(c *cell) { c.World.StallKubelets(24*time.Hour, c.victim.Name) }),
			harms(row{name: "boot never ends", strike: set(world.AgentWaits), shows: health.BootIncomplete}),
			harms(row{
				name: "no route to a node", strike: func(c *cell) { c.World.Unroute(cmp.Or(c.victim.Public, c.victim.Private)) },
				shows: health.NotRead, of: health.ServicesRunning, named: true,
			}),
			harms(row{
				name: "health is not read", strike: func(c *cell) { c.World.Fail("Health", c.victim.Name, errors.New("no answer")) },
				shows: health.NotRead, of: health.ServicesRunning, named: true,
			}),
			{
				name: "another Talos by hand", strike: func(c *cell) { c.World.SetTalos("v1.13.7") }, shows: health.OtherImage, mild: true,
				never: operations, why: "the world changes the version without a reboot, and under the hands of the operation",
			},
			{
				name: "boots another Talos", strike: func(c *cell) { c.World.BootOtherTalos(c.victim.Name, "v1.13.7") }, shows: health.OtherImage, mild: true,
				named: true, either: operations, quiet: operations, why: "the node works, and an operation may put its version right or report it",
			},
			harms(row{
				name: "link goes down", needs: needs{link: true}, shows: health.LinkDown, named: true,
				strike: func(c *cell) { c.World.SetLinks(c.victim.Name, live.Link{Name: secondLink, Down: true}) },
			}),
			{
				name: "new system falls back", strike: func(c *cell) { c.World.FallBack(c.victim.Name) },
				stops: talos, why: "only an installation meets it, after which the node works as before",
			},
		})
}

// machineRows are the faults of single machines of a cloud.
func machineRows() []row {
	vanish := func(c *cell) { c.World.Vanish(c.victim.Name) }
	swap := func(c *cell) { c.World.SwapAddresses(c.victim.Name, c.Names(lives.Planes)[0]) }
	const replaced = "its group creates another at once, and " + soakMayEnd
	proof := needs{flags: "--joined-deadline 15m"} // the default: AWS takes five minutes to prove that a new machine is absent
	return append(
		onBoth(harms(row{
			name: "is stopped", on: clouds, strike: func(c *cell) { c.World.SwitchOff(c.victim.Name) }, shows: health.MachineStopped, named: true,
		})),
		row{name: "worker is deleted", on: clouds, needs: proof, strike: vanish, either: soaks, why: replaced},
		row{
			name: "worker is withdrawn", on: clouds, needs: proof, either: soaks, why: replaced,
			strike: func(c *cell) { c.World.EndAsRefused(c.victim.Name, noHost) },
		},
		harms(row{name: "plane is deleted", on: clouds, plane: true, strike: vanish, shows: health.MachineGone, named: true}),
		harms(row{
			name: "machine fails", on: clouds, strike: func(c *cell) { c.World.ShowFailed(c.victim.Name, true) },
			shows: health.MachineFailed, named: true,
		}),
		row{
			name: "machine fails and runs", on: clouds, strike: func(c *cell) { c.World.ShowFailed(c.victim.Name, false) },
			shows: health.MachineFailed, named: true, either: operations, why: "the node works, and no step on a node causes it",
		},
		row{
			name: "unknown machines", on: clouds, shows: health.UnknownMachines, mild: true,
			strike: func(c *cell) { c.World.AddOrphan(c.victim.Name) },
		},
		row{
			name: "unknown node", on: clouds, shows: health.UnknownMachines, mild: true,
			strike: func(c *cell) { c.World.AddStray(c.victim.Name) },
			either: operations, why: "no change reaches it, which an operation may report",
		},
		row{
			name: "second machine", on: clouds, why: "its group deletes it",
			strike: func(c *cell) { c.World.AddDuplicate(c.victim.Name) },
		},
		row{
			name: "addresses are swapped", on: []provider{cloudscale, aws}, strike: swap, either: operations,
			why: "Ichor follows the addresses of the cloud, and may wait for that",
		},
		harms(row{name: "translated addresses are swapped", on: []provider{openstack}, strike: swap, shows: health.NotRead, of: health.ServicesRunning}),
	)
}

var noHost = cloud.Refusal{Kind: fault.Capacity, Message: "no host has room"}

func poolRows() []row {
	mainboard := func(of string, shows health.Reason) row {
		return row{
			name: of + " has a new mainboard", on: pools, plane: of == "plane", shows: shows, named: true,
			strike: func(c *cell) { c.World.NewMainboard(c.victim.Name, "02:00:00:00:01:01", "") },
			cured:  reboot, left: health.OtherHardware, // its next config selects the new link
			either: operations, why: "the node works, and no step on a node causes it",
		}
	}
	return slices.Concat(
		onBoth(harms(row{
			name: "loses its data disk", on: pools, needs: needs{dataDisk: true}, strike: func(c *cell) { c.World.HideDataDisk(c.victim.Name) },
			shows: health.VolumeFailed, named: true,
		})),
		[]row{
			mainboard("worker", health.OtherHardware),
			mainboard("plane", health.VIPLinkMissing),
			down("power is off", pools, func(c *cell) { c.World.PowerBox(c.victim.Name, false) }),
			down("new system disk", pools, func(c *cell) { c.World.NewSystemDisk(c.victim.Name, "SYSTEM-NEW", lives.OlderTalos) }),
			down("boots an ISO", pools, func(c *cell) { c.World.BootISO(c.victim.Name, lives.OlderTalos, nil) }),
			down("reset at its console", pools, func(c *cell) { c.World.ResetAtConsole(c.victim.Name) }),
			{
				name: "another address", on: pools, strike: func(c *cell) { c.World.MoveBoxes(map[string]string{c.victim.Name: "10.0.0.99"}) },
				either: operations, why: "Ichor follows the address, which a patch may set, too; an operation may wait for that",
			},
			{
				name: "another image by hand", on: pools, shows: health.OtherImage, mild: true, named: true,
				strike: func(c *cell) { c.World.RunImage(c.victim.Name, strings.Repeat("ab", 32), "metal") },
				never:  operations, why: "the world changes the image without a reboot, and under the hands of the operation",
			},
			{
				name: "resets are ignored", on: pools, strike: func(c *cell) { c.World.IgnoreResets(cmp.Or(c.inTurn, c.victim.Name)) },
				either: replacement | removal, why: "only a machine that leaves its cluster meets it, and the pool lists that one as dirty",
			},
		})
}

// planeRows are the faults of etcd and of the components of control planes.
func planeRows() []row {
	alarm := func(name string, strike func(*cell)) row {
		return harms(row{name: name, plane: true, strike: strike, shows: health.EtcdAlarm})
	}
	return []row{
		alarm("etcd is corrupt", func(c *cell) { c.World.CorruptEtcd(c.victim.Name) }),
		alarm("etcd is full", func(c *cell) { c.World.FillEtcd(c.victim.Name) }),
		{
			name: "alarm of a former member", plane: true, strike: func(c *cell) { c.World.LeaveAlarm(c.victim.Name) }, shows: health.EtcdAlarm,
			either: operations, quiet: operations, why: "an operation may disarm it, and then goes on",
		},
		harms(row{name: "leases are refused", plane: true, strike: set(world.LeasesRefused), shows: health.LeaderMissing}),
		harms(row{
			name: "scheduler exits", plane: true, shows: health.LeaderMissing,
			strike: func(c *cell) { c.World.SetExits(components.Exit{Component: upgradeplan.ComponentScheduler}) },
		}),
		harms(row{
			name: "API server commits nothing", plane: true, strike: func(c *cell) { c.World.RefuseWrites(c.victim.Name, true) },
			shows: health.APIServerDown, named: true,
		}),
		{
			name: "learners stick", plane: true, strike: set(world.LearnersStick), shows: health.MemberNotVoting,
			stops: replacement, quiet: ^replacement, why: "only a new control plane meets it",
		},
		{
			name: "snapshots fail", needs: needs{flags: "--backup-every 10m"}, strike: set(world.SnapshotsFail), shows: health.BackupsStopped,
			either: rotation, why: "a rotation ends with a snapshot",
		},
	}
}
