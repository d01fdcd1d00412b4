package workflows

import (
	"context"
	"slices"
	"strings"
	"testing"
	"time"

	"go.temporal.io/sdk/activity"
	"go.temporal.io/sdk/testsuite"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/activities/backup"
	"github.com/ichor-project/ichor/activities/cloudact"
	"github.com/ichor-project/ichor/activities/etcdact"
	"github.com/ichor-project/ichor/activities/kubeact"
	"github.com/ichor-project/ichor/activities/rotate"
	"github.com/ichor-project/ichor/activities/talosact"
	"github.com/ichor-project/ichor/activities/temporalact"
	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/workflows/api"
	"github.com/ichor-project/ichor/workflows/repair"
)

// restoring is a fleet that has lost etcd.
type restoring struct {
	*replacing
	lives bool
	kept  map[string]bool // old machines that are not deleted yet
	seeds []string        // machines on which etcd was restored
}

// ObserveNodes says that the worker has no Node object, since it joined after the snapshot.
func (r *restoring) ObserveNodes(ctx context.Context, in talosact.ObserveNodesInput) (talosact.ObserveNodesResult, error) {
	out, err := r.replacing.ObserveNodes(ctx, in)
	out.Missing = []string{"demo-worker-00"}
	return out, err
}

func (r *restoring) ListMachines(context.Context, cloudact.ListMachinesInput) ([]cloud.Machine, error) {
	return []cloud.Machine{{
		Name: "demo-worker-00", Role: cluster.RoleWorker, Ref: cloud.MachineRef{ID: "worker00", Owner: cloud.Owner{Group: "worker"}},
	}}, nil
}

func (r *restoring) ProveEtcdLost(_ context.Context, in etcdact.EtcdLossInput) error {
	if len(in.Nodes) != 3 {
		return fault.New(fault.Internal, "prove", "asked of %d control planes", len(in.Nodes))
	}
	if r.lives {
		return fault.New(fault.Unsafe, "prove", "etcd lives")
	}
	return nil
}

// ReplaceMember keeps the old machine while the request says so.
func (r *restoring) ReplaceMember(ctx context.Context, in temporalact.ReplaceInput) (temporalact.ReplaceResult, error) {
	if in.Keep {
		r.kept[in.Machine] = true
	} else {
		if !slices.Contains(r.log, "votes all") {
			return temporalact.ReplaceResult{}, fault.New(fault.Internal, "replace", "%s is deleted before the new ones vote", in.Machine)
		}
		delete(r.kept, in.Machine)
	}
	return r.replacing.ReplaceMember(ctx, in)
}

func (r *restoring) StopControlPlanes(_ context.Context, in talosact.StopControlPlanesInput) error {
	if len(r.kept) != 3 || len(in.Nodes) != 3 || len(r.seeds) > 0 && r.breaks != "" {
		return fault.New(fault.Internal, "stop", "of %d control planes, %d are kept", len(in.Nodes), len(r.kept))
	}
	return r.did("stop all")
}

func (r *restoring) CheckSnapshot(_ context.Context, in backup.CheckSnapshotInput) (backup.CheckSnapshotResult, error) {
	if in.Snapshot.Key == "etcd/damaged" {
		return backup.CheckSnapshotResult{}, fault.New(fault.Invalid, "read", "it does not match its checksum")
	}
	return backup.CheckSnapshotResult{EtcdSnapshot: cluster.EtcdSnapshot{Keys: 1}, TakenBy: snapshotTaken}, nil
}

var snapshotTaken = time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)

func (r *restoring) UpdateRecord(ctx context.Context, in activities.RecordChange) (cluster.Record, error) {
	if in.Restored.Equal(snapshotTaken) {
		return r.record, r.did("drop ahead")
	}
	if in.Survivors != nil {
		r.record.Survivors = *in.Survivors
		return r.record, nil
	}
	if len(in.Pending) > 0 {
		r.record.Pending = in.Pending
		return r.record, nil
	}
	return r.replacing.UpdateRecord(ctx, in)
}

// The record gives up a Kubernetes that is newer than the snapshot before any machine is created.
func TestRestoreDropsWhatIsAhead(t *testing.T) {
	for later, want := range map[time.Duration]int{time.Second: 0, -time.Second: -1} {
		r := newRestoring()
		r.record.VersionsAhead, r.record.AheadSince = cluster.Components{APIServer: v14.Kubernetes}, snapshotTaken.Add(later)
		if _, err := r.run(t, "etcd/one"); err != nil || slices.Index(r.log, "drop ahead") != want {
			t.Errorf("ahead %v after the snapshot: %v, %v", later, err, r.log)
		}
	}
}

func (r *restoring) RestoreEtcd(_ context.Context, in backup.RestoreEtcdInput) error {
	if in.Replaces != r.record.BootstrapMachine || len(in.Peers) != 2 {
		return fault.New(fault.Unsafe, "restore", "replaces %s, peers %d", in.Replaces, len(in.Peers))
	}
	if !r.record.Survivors.Has("demo-worker-00") {
		return fault.New(fault.Unsafe, "restore", "the worker node is not protected")
	}
	r.record.BootstrapMachine = in.Target.Node.MachineID
	r.seeds = append(r.seeds, in.Target.Node.MachineID)
	return r.did("restore " + in.Target.Node.Name)
}

func (r *restoring) WaitKubernetesAPI(context.Context, kubeact.WaitAPIInput) error {
	return r.did("kubernetes answers")
}

func (r *restoring) run(t *testing.T, key string) (api.RestoreResult, error) {
	t.Helper()
	env := simulate(t, func() *testsuite.TestWorkflowEnvironment {
		env := repairEnv(t, r.fakeFleet, repair.RestoreCluster)
		s := &slots{fakeFleet: r.fakeFleet}
		for name, fn := range map[string]any{
			"GetRecord": s.GetRecord, "OpenAccount": s.OpenAccount, "ReplaceMember": r.ReplaceMember, "ProveEtcdLost": r.ProveEtcdLost,
			"SyncEndpoint": r.SyncEndpoint, "UpdateRecord": r.UpdateRecord, "WaitMachineAPI": r.WaitMachineAPI, "WaitEtcdGate": r.WaitEtcdGate,
			"DeleteNode": r.DeleteNode, "ListOwned": r.ListOwned, "RestoreEtcd": r.RestoreEtcd, "StopControlPlanes": r.StopControlPlanes,
			"WaitKubernetesAPI": r.WaitKubernetesAPI, "CheckSnapshot": r.CheckSnapshot, "ObserveNodes": r.ObserveNodes,
			"ProbeCluster": silentCluster, "TakeBackup": anyBackup, "CheckBackup": soundBackup, "CheckOldVolumes": noVolumes,
			"RenewRestoredTokens": noTokens, "ListMachines": r.ListMachines, "ReadGroup": r.ReadGroup,
			"RestoreNodes": r.RestoreNodes, "DeleteLostNodes": r.DeleteLostNodes, "SyncBootstrapManifests": r.SyncBootstrapManifests,
		} {
			env.RegisterActivityWithOptions(fn, activity.RegisterOptions{Name: name})
		}
		env.ExecuteWorkflow(repair.RestoreCluster, api.RestoreInput{Cluster: "demo", Snapshot: wire.SnapshotResult{Key: key}})
		return env
	})
	if !env.IsWorkflowCompleted() {
		t.Fatal("it did not end")
	}
	var out api.RestoreResult
	err := env.GetWorkflowError()
	if err == nil {
		if gerr := env.GetWorkflowResult(&out); gerr != nil {
			t.Fatal(gerr)
		}
	}
	return out, err
}

func noVolumes(context.Context, talosact.OldVolumesInput) error { return nil }

func silentCluster(context.Context, kubeact.ProbeClusterInput) (bool, error) { return false, nil }

func anyBackup(context.Context, backup.TakeBackupInput) (backup.TakeBackupResult, error) {
	return backup.TakeBackupResult{}, nil
}

func soundBackup(context.Context, backup.CheckBackupInput) (backup.CheckBackupResult, error) {
	return backup.CheckBackupResult{}, nil
}

func noTokens(context.Context, rotate.RevokeAgainInput) ([]string, error) { return nil, nil }

func newRestoring() *restoring {
	r := &restoring{replacing: newReplacing(3), kept: map[string]bool{}}
	r.etcd = nil // lost
	return r
}

// After a failure in any step, the same command continues with the machines that were created, and etcd
// is restored on one machine only.
func TestRestore(t *testing.T) {
	for _, at := range []string{"", "replace", "stop", "sync", "answers", "restore", "kubernetes", "votes", "object"} {
		t.Run("broken at "+at, func(t *testing.T) {
			r := newRestoring()
			r.breaks = at
			out, err := r.run(t, "etcd/one")
			if at != "" {
				if err == nil || !strings.Contains(err.Error(), "broken for once") {
					t.Fatalf("it was not broken: %v", err)
				}
				if at != "replace" && at != "object" &&
					(len(r.kept) != 3 || !strings.Contains(err.Error(), "are turned off and kept with their disks: demo-cp-00, demo-cp-01, demo-cp-02")) {
					t.Errorf("kept are %v: %v", r.kept, err)
				}
				out, err = r.run(t, "etcd/one")
			}
			if err != nil {
				t.Fatal(err)
			}
			if len(r.kept) != 0 {
				t.Errorf("old machines are left: %v", r.kept)
			}
			names := []string{"demo-cp-10", "demo-cp-11", "demo-cp-12"}
			var recorded []string
			for _, n := range r.record.ControlPlanes {
				recorded = append(recorded, n.Name)
			}
			slices.Sort(r.forwards)
			if !slices.Equal(out.ControlPlanes, names) || !slices.Equal(recorded, names) || !slices.Equal(r.forwards, []string{"cp10", "cp11", "cp12"}) {
				t.Errorf("result %v, record %v, endpoint %v", out.ControlPlanes, recorded, r.forwards)
			}
			if len(slices.Compact(slices.Clone(r.seeds))) != 1 || r.record.BootstrapMachine != r.seeds[0] {
				t.Errorf("etcd was begun on %v, the record says %s", r.seeds, r.record.BootstrapMachine)
			}
			if n := r.counts["reboot demo-worker-00"]; n != 1 {
				t.Errorf("the worker node that Kubernetes does not know was rebooted %d times", n)
			}
			if want := append([]string{"demo-worker-00"}, names...); !slices.Equal(r.objects, want) {
				t.Errorf("Node objects %v, want %v", r.objects, want)
			}
		})
	}
}

func TestRestoreRefused(t *testing.T) {
	for _, c := range []struct {
		want    string
		key     string
		prepare func(*restoring)
	}{
		{"etcd lives", "etcd/one", func(r *restoring) { r.lives = true }},
		{"snapshot.key: is required", "", func(*restoring) {}},
		{"does not match its checksum", "etcd/damaged", func(*restoring) {}},
		{"names no control planes", "etcd/one", func(r *restoring) { r.record.ControlPlanes = []cluster.NodeAddress{} }},
	} {
		r := newRestoring()
		c.prepare(r)
		if _, err := r.run(t, c.key); err == nil || !strings.Contains(err.Error(), c.want) || len(r.replacements) != 0 {
			t.Errorf("want %q: %v", c.want, err)
		}
	}
}

// The snapshot may be older than the spec. What cannot be applied is left to the next change.
func TestRestoreAppliesTheSpec(t *testing.T) {
	for _, stuck := range []string{"", "no kind Widget"} {
		r := newRestoring()
		r.record.Spec.Manifests, r.record.Spec.Secrets = []cluster.Manifest{{Name: "late"}}, []cluster.KubeSecret{{Key: "token"}}
		r.record.Spec.Addons, r.drift.nodes, r.stuck = []cluster.Addon{testAddon("shop", "1")}, []string{"demo-worker-00"}, stuck
		out, err := r.run(t, "etcd/one")
		log, due := []string{"restore demo-worker-00", "secret token", "addon shop", "manifest late"}, []cluster.Work(nil)
		if stuck != "" {
			log, due = log[:2], []cluster.Work{{Kind: cluster.WorkAddon, Name: "shop"}, {Kind: cluster.WorkManifest, Name: "late"}}
		}
		if err != nil || !slices.Equal(r.log[len(r.log)-len(log):], log) || !slices.Equal(r.record.Pending, due) ||
			strings.Contains(out.Message, "ichor apply") != (stuck != "") {
			t.Errorf("stuck %q: %v, %v, due %v: %s", stuck, err, r.log, r.record.Pending, out.Message)
		}
	}
}
