package worker

import (
	"cmp"
	"context"
	"net/url"
	"os"
	"time"

	"go.temporal.io/sdk/client"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/activities/addons"
	"github.com/ichor-project/ichor/activities/backup"
	"github.com/ichor-project/ichor/activities/cloudact"
	"github.com/ichor-project/ichor/activities/datastore"
	"github.com/ichor-project/ichor/activities/drift"
	"github.com/ichor-project/ichor/activities/etcdact"
	"github.com/ichor-project/ichor/activities/kubeact"
	"github.com/ichor-project/ichor/activities/manifestact"
	"github.com/ichor-project/ichor/activities/preflight"
	"github.com/ichor-project/ichor/activities/roles"
	"github.com/ichor-project/ichor/activities/rotate"
	"github.com/ichor-project/ichor/activities/source"
	"github.com/ichor-project/ichor/activities/sweep"
	"github.com/ichor-project/ichor/activities/talosact"
	"github.com/ichor-project/ichor/activities/temporalact"
	"github.com/ichor-project/ichor/activities/versionact"
	"github.com/ichor-project/ichor/activities/watch"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/base/settings"
	"github.com/ichor-project/ichor/internal/clients/gitsource"
	"github.com/ichor-project/ichor/internal/clients/talos"
	"github.com/ichor-project/ichor/internal/cloud/registry"
	"github.com/ichor-project/ichor/internal/secrets"
	"github.com/ichor-project/ichor/internal/secrets/resolve"
	"github.com/ichor-project/ichor/internal/secrets/store"
	"github.com/ichor-project/ichor/internal/specs/check"
	"github.com/ichor-project/ichor/worker/adapter"
	"github.com/ichor-project/ichor/worker/controller"
	"github.com/ichor-project/ichor/workflows/runbook"
)

// newResolver returns a resolver for the references in specs. The author of a spec chooses what the
// worker reads, so an installation can limit the environment variables and folders. The secrets of
// the worker's own settings are always excluded.
func newResolver(c config, st *store.Store) secrets.Resolver {
	own := append(references(c.CodecKeys), c.Notify.keys()...)
	// ichor up sets the variables to the file in which it saves the worker's credentials, and to their key.
	for _, file := range []string{c.store().KeyFile(), os.Getenv("ICHOR_LOCAL_CONFIG"), os.Getenv("ICHOR_LOCAL_KEY")} {
		if file != "" {
			own = append(own, secrets.Ref("file:"+file))
		}
	}
	o := resolve.Options{Objects: st, EnvNames: settings.Split(c.SecretEnv), FileRoots: settings.Split(c.SecretFiles), Own: own}
	// The worker of ichor up runs in no cluster, and the default kubeconfig is its owner's.
	if o.Kube = resolve.NewKube(""); os.Getenv("ICHOR_LOCAL_CONFIG") != "" && os.Getenv("KUBECONFIG") == "" {
		o.Kube = noKubeconfig{}
	}
	return resolve.New(o)
}

// noKubeconfig refuses the kube: references of specs.
type noKubeconfig struct{}

func (noKubeconfig) ReadSecret(context.Context, string, string, string) (secrets.Value, error) {
	return secrets.Value{}, fault.New(fault.Invalid, "", "the local worker has no kubeconfig; export KUBECONFIG, and run: %s",
		remedy.SaveVariables("KUBECONFIG"))
}

// settingsResolver returns a resolver for the references in the worker's settings.
func settingsResolver(st *store.Store) secrets.Resolver {
	return resolve.New(resolve.Options{Objects: st, Kube: resolve.NewKube("")})
}

// newBackupStores limits the stores that specs may name as soon as the settings limit these or the variables.
func newBackupStores(c config, st *store.Store) *adapter.BackupStores {
	var allowed []string
	if c.BackupStores != "" || c.SecretEnv != "" {
		allowed = append([]string{}, settings.Split(c.BackupStores)...)
	}
	return adapter.NewBackupStores(st, cmp.Or(c.StoreKey, (&url.URL{Scheme: "file", Path: c.store().KeyFile()}).String()), allowed)
}

// newActivities creates the activities with clients of all outside systems.
func newActivities(c config, st *store.Store, sys Systems, from controller.Sources, temporal client.Client, owned *ownership) runbook.Activities {
	kept, stores, configs := newFencedStore(adapter.Store{Store: st}, owned), newBackupStores(c, st), sys.Configs
	resolver, files, factory, machines := sys.Secrets, sys.Files, adapter.Factory{Client: sys.Factory}, sys.Machines
	checker := adapter.Checker{Store: st}
	accounts := registry.WithPools(sys.Clouds, &poolStore{bodies: st, claims: st.Claims(), clusters: kept}, machines)
	kube := &activities.KubeClients{Store: kept, Kube: sys.Kube, Secrets: resolver, Machines: machines, Runs: runs{temporal}, Groups: groups{temporal}}
	etcd := &etcdact.Etcd{Store: kept, Machines: machines, Kube: kube, Clouds: accounts, Timing: c.Timing, Now: time.Now}
	databases := &activities.DatabaseClients{
		Databases: sys.Databases, Replicas: sys.Replicas, Store: kept, StoreURL: c.Store, Secrets: resolver, Configs: sys.Kine,
	}
	kube.Databases, kube.Resets = databases, &activities.Resets{Store: kept, Clouds: accounts}
	kube.Volumes, kube.Configs = machines, configs
	notices := newNotices(c, st, sys, temporal)
	completion := &activities.ConfigCompletion{Clouds: accounts, Store: kept, Configs: configs, Nodes: machines}
	backedUp := &backup.Backups{
		Store: kept, Stores: stores, Files: files, Machines: machines, Settings: c.Backups, Schedules: backups{schedules{temporal, c.TaskQueue}}, Now: time.Now,
		Clouds: accounts, Databases: databases,
	}
	sharedRoles := addons.Policies{Clouds: accounts, Store: kept}
	ownRoles := roles.Account{Store: kept, Clouds: accounts, KeySet: talos.TokenKeySet, Timing: c.Timing}
	records := &activities.Records{
		Store: kept, Checker: checker, Configs: configs, Secrets: sys.Rotating, Backups: stores, Now: time.Now, Clouds: accounts, References: resolver,
		Policies: sharedRoles, Roles: ownRoles, Namespace: kept.namespace, Claims: st.Claims(), Databases: databases,
	}
	return runbook.Activities{
		Records: records,
		Imports: &talosact.Imports{Records: records, Checker: check.Checker{}, Machines: machines, Kube: kube},
		Cloud: &cloudact.Cloud{
			Clouds: accounts, Store: kept, Configs: configs, Factory: factory, Releases: factory, Timing: c.Timing, Secrets: resolver, Kube: kube,
			Machines: machines, Databases: databases,
		},
		Watch: &watch.Watch{
			Clouds: accounts, Kube: kube, Timing: c.Timing, Completion: completion, Notices: notices, Databases: databases,
			States: groups{temporal}, Replacements: groups{temporal}, Runs: runs{temporal}, OnlyWaits: runs{temporal}.onlyWaits, Backups: backedUp,
			Monitored: newMonitored(temporal, sys, c.TaskQueue), MonitorSlots: c.Activities, Observe: sys.Boundary.Observe,
		},
		Talos: &talosact.Talos{
			Store: kept, Machines: machines, Configs: configs, Kube: kube, Clouds: accounts, Timing: c.Timing, Completion: completion,
		},
		Etcd:      etcd,
		Kube:      &kubeact.Kube{Clients: kube, Clouds: accounts, Timing: c.Timing},
		Manifests: &manifestact.Manifests{Store: kept, Kube: kube, Secrets: resolver, Clouds: accounts, Machines: machines, Configs: configs, Timing: c.Timing},
		Addons:    &addons.Addons{Store: kept, Kube: kube, Secrets: resolver, Clouds: accounts, Timing: c.Timing},
		Roles:     &roles.Roles{Account: ownRoles, Kube: kube, Configs: configs, Shared: sharedRoles},
		Drift:     &drift.Drift{Store: kept, Clouds: accounts, Kube: kube, Secrets: resolver, Machines: machines, Configs: configs},
		Snapshots: &backup.Snapshots{Store: kept, Machines: machines, Databases: databases, Settings: c.snapshots()},
		Restores: &backup.Restores{
			Store: kept, Stores: stores, Files: files, Machines: machines, Databases: databases, Etcd: etcd, Timing: c.Timing, Now: time.Now,
		},
		Datastore: &datastore.Datastore{Store: kept, Databases: databases, Machines: machines, Kube: kube, Timing: c.Timing, Now: time.Now},
		Versions: &versionact.Versions{
			Store: kept, Checker: checker, Configs: configs, Factory: factory, Releases: factory, Machines: machines, Clouds: accounts,
			Secrets: resolver, Claims: adapter.PoolClaims{Store: st.Claims()}, Timing: c.Timing,
		},
		Preflight: &preflight.Preflight{
			Store: kept, Configs: configs, Machines: machines, Kube: kube, Factory: factory, Releases: factory, Inspect: sys.Inspect, Now: time.Now,
		},
		Groups: &temporalact.Groups{
			Leases: groups{temporal}, Replacements: groups{temporal}, States: groups{temporal}, Paused: runs{temporal}.changeIsPaused, Timing: c.Timing,
			Resets: kube.Resets, Kube: kube,
		},
		Locks: &temporalact.Locks{Runs: runs{temporal}, Store: kept, Paused: runs{temporal}.changeIsPaused, Stopper: runs{temporal}},
		Rotations: &rotate.Rotations{
			Store: kept, Configs: configs, Secrets: sys.Rotating, Machines: machines, Kube: kube, Objects: sys.Kube, Timing: c.Timing, Now: time.Now,
			Verifiers: ownRoles,
		},
		Sweeps: &sweep.Sweeps{
			Kept:  adapter.Store{Store: st},
			Store: kept, Clouds: accounts, Schedules: schedules{temporal, c.TaskQueue}, Owners: &owners{groups: groups{temporal}}, Kube: kube,
			Settings: c.Sweep, Backups: backedUp.Schedules, BackupEvery: c.Backups.Every,
		},
		Backups: backedUp,
		Sources: &source.Sources{
			Store: from, Git: from, Trail: from, Runs: lifecycleRuns{temporal}, Secrets: resolver, Post: adapter.PostJSON, SetStatus: gitsource.SetStatus,
			Paused: lifecycleRuns{temporal}.paused, Now: time.Now, Addons: addons.Observer{Store: kept, Kube: kube}.Conditions,
			Gates: kube.AskGates, SetPaused: lifecycleRuns{temporal}.setPaused, Publish: notices.PublishNotices,
		},
		Notices: notices,
	}
}
