package activitytest

import (
	"time"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/activities/addons"
	"github.com/ichor-project/ichor/activities/backup"
	"github.com/ichor-project/ichor/activities/cloudact"
	"github.com/ichor-project/ichor/activities/drift"
	"github.com/ichor-project/ichor/activities/etcdact"
	"github.com/ichor-project/ichor/activities/kubeact"
	"github.com/ichor-project/ichor/activities/manifestact"
	"github.com/ichor-project/ichor/activities/preflight"
	"github.com/ichor-project/ichor/activities/rotate"
	"github.com/ichor-project/ichor/activities/talosact"
	"github.com/ichor-project/ichor/activities/versionact"
	"github.com/ichor-project/ichor/activities/watch"
	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/lives/world"
	"github.com/ichor-project/ichor/worker/adapter"
)

// wired has the activities by their names alone, and their clients.
type wired struct {
	*activities.Records
	*addons.Addons
	*backup.Backups
	*backup.Restores
	*backup.Snapshots
	*cloudact.Cloud
	*drift.Drift
	*etcdact.Etcd
	*kubeact.Kube
	*manifestact.Manifests
	*preflight.Preflight
	*rotate.Rotations
	*talosact.Talos
	*versionact.Versions
	*watch.Watch

	nodes    *nodes
	apis     *apis
	accounts *accounts
}

// wireTo follows worker/wire.go, without Temporal, pools and databases.
func wireTo(w *world.World) wired {
	machines, kubernetes, clouds := &nodes{Talos: w.Talos()}, &apis{Kube: w.Kube()}, &accounts{Clouds: w.Clouds()}
	kept, configs, values, timing := adapter.Store{Store: w.Store()}, w.Configs(), references{w.Secrets()}, wire.DefaultTiming()
	checker, factory := adapter.Checker{Store: w.Store()}, adapter.Factory{Client: w.Factory()}
	stores := adapter.NewBackupStores(w.Store(), w.StoreOptions().Key, nil)
	kube := &activities.KubeClients{Store: kept, Kube: kubernetes, Secrets: values, Machines: machines, Volumes: machines, Configs: configs}
	kube.Resets = &activities.Resets{Store: kept, Clouds: clouds}
	etcd := &etcdact.Etcd{Store: kept, Machines: machines, Kube: kube, Clouds: clouds, Timing: timing, Now: time.Now}
	completion := &activities.ConfigCompletion{Clouds: clouds, Store: kept, Configs: configs, Nodes: machines}
	return wired{
		nodes: machines, apis: kubernetes, accounts: clouds, Etcd: etcd,
		Records: &activities.Records{
			Store: kept, Checker: checker, Configs: configs, Secrets: w.Rotating(), Backups: stores, Now: time.Now, Clouds: clouds, References: values,
			Policies: addons.Policies{Clouds: clouds, Store: kept},
		},
		Addons: &addons.Addons{Store: kept, Kube: kube, Secrets: values, Clouds: clouds, Timing: timing},
		Backups: &backup.Backups{
			Store: kept, Stores: stores, Files: w.Files(), Machines: machines, Now: time.Now, Clouds: clouds,
			Settings: backup.BackupSettings{Every: time.Hour, Keep: cluster.BackupKeep{Hourly: 2}},
		},
		Restores:  &backup.Restores{Store: kept, Stores: stores, Files: w.Files(), Machines: machines, Etcd: etcd, Timing: timing, Now: time.Now},
		Snapshots: &backup.Snapshots{Store: kept, Machines: machines},
		Cloud: &cloudact.Cloud{
			Clouds: clouds, Store: kept, Configs: configs, Factory: factory, Releases: factory, Timing: timing, Secrets: values, Kube: kube, Machines: machines,
		},
		Drift:     &drift.Drift{Store: kept, Clouds: clouds, Kube: kube, Secrets: values, Machines: machines, Configs: configs},
		Kube:      &kubeact.Kube{Clients: kube, Clouds: clouds, Timing: timing},
		Manifests: &manifestact.Manifests{Store: kept, Kube: kube, Secrets: values, Clouds: clouds, Machines: machines, Configs: configs, Timing: timing},
		Preflight: &preflight.Preflight{
			Store: kept, Configs: configs, Machines: machines, Kube: kube, Factory: factory, Releases: factory, Inspect: w.Inspector(), Now: time.Now,
		},
		Rotations: &rotate.Rotations{
			Store: kept, Configs: configs, Secrets: w.Rotating(), Machines: machines, Kube: kube, Objects: w.Kube(), Timing: timing, Now: time.Now,
		},
		Talos: &talosact.Talos{Store: kept, Machines: machines, Configs: configs, Kube: kube, Clouds: clouds, Timing: timing, Completion: completion},
		Versions: &versionact.Versions{
			Store: kept, Checker: checker, Configs: configs, Factory: factory, Releases: factory, Machines: machines, Clouds: clouds, Secrets: values,
			Timing: timing,
		},
		Watch: &watch.Watch{Clouds: clouds, Kube: kube, Timing: timing, Completion: completion},
	}
}
