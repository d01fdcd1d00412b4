package faults

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/internal/model/health"
	"github.com/ichor-project/ichor/testsuite/lives"
	"github.com/ichor-project/ichor/testsuite/lives/world"
)

func cloudRows() []row {
	const needless = "work in place needs nothing from the cloud, but the end of a change may"
	return []row{
		{
			name: "cloud is away", on: clouds, strike: set(world.CloudAway), shows: health.NotRead, of: health.MachineRunning,
			stops: replacement, fails: removal, either: inPlace | rotation | soaks, why: needless,
		},
		{
			name: "credentials are revoked", on: clouds, strike: func(c *cell) { c.World.Revoke("env:TOKEN") }, shows: health.GroupBlocked,
			stops: replacement, fails: removal, either: inPlace | rotation | soaks, why: needless,
		},
		harms(row{name: "endpoint is empty", on: clouds, strike: func(c *cell) { c.World.EmptyEndpoint(c.victim.Cluster) }, shows: health.APISilent}),
		{
			name: "endpoint is deleted", on: clouds, strike: func(c *cell) { c.World.DeleteEndpoint(c.victim.Cluster) }, either: operations,
			why: "the simulated Kubernetes goes on answering; on a real cloud it has the effect of an empty endpoint",
		},
		{
			name: "health checks fail", on: clouds, plane: true, strike: set(world.HealthChecksFail), either: operations,
			why: "the load balancer still forwards, but an operation may wait for its verdict",
		},
		{
			name: "faults of other moments", why: "only a creation, a deletion or a restore meets them, or a check for drift, or they pass by themselves",
			strike: func(c *cell) {
				set(world.SlowListener, world.FailedListener, world.UnfilteredBalancer, world.SharedPublicNetwork, world.NoSharedRole,
					world.MayNotDeleteMade, world.WebhookFails, world.SnapshotIsDamaged)(c)
				c.World.AddOldToken("ci/deployer")
				c.World.SetCheckTime(time.Minute)
			},
		},
		{
			name: "IAM is away", on: []provider{aws}, strike: set(world.RolesAway, world.RolesRefused, world.IssuerRefused), either: operations,
			why: "the cluster keeps its roles, but an operation may confirm them",
		},
		{
			name: "placement is ignored", on: clouds, plane: true, strike: set(world.PlacementIgnored), either: replacement,
			why: "only a new machine meets it, which works, and is drift",
		},
		{
			name: "etcd is damaged", strike: func(c *cell) { c.World.DamageEtcd(c.Machines(lives.Planes)[0].Name) },
			why: "nothing can tell until etcd raises its alarm",
		},
	}
}

// supplyRows are the faults that only new machines meet. At rest the group has to grow.
func supplyRows() []row {
	grows := func(r row) row {
		strike := r.strike
		r.strike = func(c *cell) {
			if strike(c); c.at.is == rest {
				c.Ichor("scale", lives.WorkerPath, "--to", "3")
			}
		}
		return r
	}
	lasting := func(name string, strike func(*cell)) row {
		return grows(row{
			name: name, on: clouds, strike: strike, shows: health.CannotCreate, stops: replacement, quiet: operations,
			why: "only a new machine meets it, and a group that keeps its old one lacks none",
		})
	}
	return []row{
		lasting("no capacity", set(world.NoCapacity)),
		lasting("flavor is sold out", func(c *cell) { c.World.SellOut(c.victim.Flavor) }),
		lasting("machines do not start", func(c *cell) { c.World.RefuseLate(world.Refusals{Of: c.victim.Flavor, Count: 100, Why: noHost}) }),
		lasting("machines hang at boot", func(c *cell) { c.World.HangAtBoot(lives.Workers, slices.Repeat([]int{100}, 100)...) }),
		grows(row{
			name: "creates get no answer", on: []provider{cloudscale, openstack}, strike: set(world.CreatesUnanswered),
			why: "the machines appear, and their group finds them; the world lacks the client tokens by which AWS creates only one",
		}),
		grows(row{
			name: "one machine is cut off", on: clouds, strike: func(c *cell) { c.World.CutOff(lives.Workers) }, stops: replacement,
			why: "its group creates another, or keeps the one that it was to replace",
		}),
	}
}

// accessRows are the faults between the worker and its systems.
func accessRows() []row {
	blind := func(name string, strike func(*cell)) row {
		return harms(row{name: name, strike: strike, unreadable: true, why: "conditions are of a cluster that the store has"})
	}
	const ofSource = "only a source reads Git"
	return []row{
		harms(row{name: "worker is locked out", on: clouds, strike: func(c *cell) { c.World.MoveWorker(lives.NewOffice) }, shows: health.APISilent}),
		harms(row{
			name: "no route to private nodes", on: clouds, needs: needs{private: true}, strike: set(world.NoRoute),
			shows: health.NotRead, of: health.ServicesRunning,
		}),
		{
			name: "only the endpoint answers", plane: true, strike: set(world.OnlyEndpoint), stops: rotation,
			why: "the cluster works, and the worker uses the endpoint; only a rotation has to ask each API server",
		},
		harms(row{name: "store is away for workers", shows: health.StoreUnavailable, strike: func(c *cell) {
			c.World.Intercept(func(_ context.Context, call world.Call) error {
				if call.System == world.ToStore && call.By.Activity != "" {
					return fault.New(fault.Unavailable, "call the store", "connection refused")
				}
				return nil
			})
		}}),
		blind("store is away", set(world.StoreAway)),
		blind("store is lost", func(c *cell) { c.World.LoseStore() }),
		{name: "store is damaged", why: "it has a second copy of each object", strike: func(c *cell) {
			for _, key := range c.World.StoreKeys() {
				if strings.HasPrefix(key, "clusters/"+lives.Demo) {
					c.World.Damage(key, func(b []byte) []byte { return b[:len(b)/2] })
				}
			}
		}},
		{
			name: "Git is away", needs: needs{source: true}, shows: health.RepositoryUnreachable, stops: wave, never: ^(rest | wave), why: ofSource,
			strike: set(world.GitAway),
		},
		{
			name: "history is rewritten", needs: needs{source: true}, shows: health.CommitRefused, stops: wave, never: ^(rest | wave), why: ofSource,
			strike: func(c *cell) { c.World.Repository(lives.Fleet).ForcePush(c.WithDocuments(c.spec.files(2))) },
		},
	}
}

// workloadRows are the faults of what runs in the cluster.
func workloadRows() []row {
	protects := func(name string, f world.Fault) row {
		return row{name: name, strike: set(f), fails: drains, why: "the workload is healthy, and protects itself against a drain"}
	}
	gated := func(name, gate string, strike func(*cell)) row {
		return row{
			name: name, needs: needs{gate: gate}, strike: strike, stops: inPlace | replacement | soaks,
			why: "gates are people's own checks between the turns of a change and in its soaks",
		}
	}
	const metric = "{name: errors, prometheus: {service: 'monitoring/prometheus:9090', query: errors, max: 0.01}}"
	return []row{
		protects("budget blocks", world.BudgetBlocks),
		protects("budget is stuck", world.BudgetIsStuck),
		{name: "pods have emptyDirs", strike: set(world.PodsHaveEmptyDirs), why: "by default a drain deletes them"},
		gated("gate fails", "{name: shop, resource: apps/v1/deployments, namespace: shop, expression: 'has(object.status)'}", set(world.GatesFail)),
		gated("Prometheus is away", metric, func(c *cell) { c.World.SetPrometheus(lives.Demo, "", world.PrometheusStopped()) }),
		{
			name: "addon crashes", needs: needs{addon: true}, strike: func(c *cell) { c.World.CrashAddon(lives.Demo, "shop") }, shows: health.ObjectUnhealthy,
			stops: soaks, fails: inPlace | replacement | removal, either: rotation, why: "a leaked secret has to go also beside a broken addon",
		},
		{name: "manifest is overwritten", strike: set(world.ClientOverwrites), why: "it is drift"},
	}
}

func databaseRows() []row {
	kine := func(name string, shows health.Reason, strike func(*cell)) row {
		return row{name: name, needs: needs{datastore: cluster.DatastoreKine}, plane: true, strike: strike, shows: shows}
	}
	open := func(r row, why string) row {
		r.either, r.why = operations, why
		return r
	}
	quiet := func(r row, why string) row {
		r.why = why
		return r
	}
	return []row{
		harms(kine("database is away", health.DatabaseUnavailable, func(c *cell) { c.Database.SetAway(true) })),
		harms(kine("database has another password", health.DatabaseUnavailable, func(c *cell) { c.Database.SetPassword("other") })),
		harms(kine("database stalls", health.DatabaseUnavailable, func(c *cell) {
			c.Database.Stall(fault.NoWrites)
			for _, name := range c.Names(lives.Planes) {
				c.World.RefuseWrites(name, true)
			}
		})),
		harms(kine("database is erased", health.DatabaseUnavailable, func(c *cell) { c.Database.Erase() })),
		harms(kine("plane has no database", health.APIServerDown, func(c *cell) { c.World.CutOffDatabase(true, c.victim.Name) })),
		harms(kine("watches are behind", health.APIServerDown, func(c *cell) { c.World.HoldWatches(true, c.victim.Name) })),
		open(kine("worker has no database", health.DatabaseUnavailable, set(world.DatabaseUnrouted)), "the cluster works, but backups do not"),
		open(kine("database goes back", health.DatabaseWentBack, func(c *cell) { c.Database.GoBackTo(c.Database.CopyTo("copy.example.com")) }),
			"the cluster works, but people have to find what it has lost"),
		kine("database is at risk", health.DatabaseAtRisk, func(c *cell) { c.Database.SetRisks(live.RiskAsyncStandby) }),
		quiet(kine("database has few connections", "", func(c *cell) { c.Database.LimitConnections(5); c.World.Set(world.LeaseWebhookDown, true) }),
			"the simulated database keeps its sessions, and the webhook refuses only a probe"),
		{
			name: "database is damaged", needs: needs{datastore: cluster.DatastoreKine, flags: "--backup-every 10m"}, shows: health.BackupsStopped,
			strike: func(c *cell) { c.Database.Damage() }, either: rotation, why: "a rotation ends with a snapshot",
		},
	}
}

// bucketRows are the faults of the replica of SQLite.
func bucketRows() []row {
	sqlite := needs{datastore: cluster.DatastoreSQLite}
	behind := func(name string, strike func(*cell)) row {
		return row{
			name: name, needs: sqlite, strike: strike, shows: health.ReplicaBehind,
			either: operations, why: "the cluster works, and the turn of a worker node needs no replica",
		}
	}
	return []row{
		behind("bucket is away", func(c *cell) { c.World.Bucket().SetAway(true) }),
		behind("bucket has another secret", func(c *cell) { c.World.Bucket().SetSecret("other") }),
		harms(row{name: "replica is deleted", needs: sqlite, strike: func(c *cell) { c.World.Bucket().Delete(1) }, shows: health.APISilent}),
		{name: "replica is erased", needs: sqlite, strike: func(c *cell) { c.World.Bucket().Erase() }, why: "the control plane uploads it again at once"},
		{name: "bucket is at risk", needs: sqlite, strike: func(c *cell) { c.World.Bucket().SetRisks(live.RiskExpiry) }, shows: health.DatabaseAtRisk},
	}
}
