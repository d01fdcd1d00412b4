package ops

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/catalog"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/service/ops/backupfind"
	"github.com/ichor-project/ichor/internal/service/ops/report"
	"github.com/ichor-project/ichor/internal/service/ops/runs"
	"github.com/ichor-project/ichor/workflows/api"
)

// restoreText says what a restore does and loses.
func restoreText(name string, rec cluster.Record, from backupfind.Chosen) string {
	text := fmt.Sprintf("This replaces all control planes of cluster %q", name)
	switch {
	case !rec.Spec.HasDatabase():
		text += fmt.Sprintf(" and restores etcd from %s. %s", from, from.Lost(time.Now()))
	case from.Key == "" && rec.Spec.HasReplica():
		text = fmt.Sprintf("This replaces the control plane of cluster %q, and the Kubernetes API is down until the new one runs. ", name) + fromReplica
		if r := rec.Restoring; r.Key != "" {
			text += fmt.Sprintf(" An unfinished restore may have loaded %s into the replica. This one does not undo that. If the objects from before "+
				"could be read, they are in the first backup since %s (%s).", r.Key, r.Since.UTC().Format(time.RFC3339), remedy.ListBackups(name))
		}
	case from.Key == "":
		text += ". " + objectsStay
	default:
		text += fmt.Sprintf(", and the objects in its database by those of %s. %s The present objects are backed up first; "+
			"if that fails, the restore waits for your decision. The Kubernetes API is down until the new control planes run.", from, from.Lost(time.Now()))
	}
	if catalog.Of(rec.Spec.Cloud).NoPowerControl {
		text += " The old control planes are reset first, which wipes their etcd data and the volumes on their system disks."
	}
	return text
}

const (
	objectsStay = "The objects in its database stay as they are."
	fromReplica = "The objects come from its replica. Writes that the old control plane has not uploaded, and cannot any more, are lost."
)

// RestoreRequest replaces all control planes of a cluster.
type RestoreRequest struct {
	ClusterRequest
	// Snapshot is a key or "latest". Without one it is the newest, and with kine none.
	Snapshot          string `json:"snapshot,omitempty"`
	UnreachableIsLost bool   `json:"unreachableIsLost,omitempty"`
	// SkipFailedBackup goes on if what the restore replaces cannot be backed up.
	SkipFailedBackup bool `json:"skipFailedBackup,omitempty"`
	// Lose names the local volumes that may be lost with the old control planes.
	Lose []string `json:"lose,omitempty"`
	// Pool is a stored pool that replaces the recorded one.
	Pool cluster.Source `json:"pool,omitzero"`
	// Admins replace the recorded ones.
	Admins *cluster.Admins `json:"admins,omitempty"`
	// Patches are stored ones that replace the recorded ones.
	Patches *cluster.PlanePatches `json:"patches,omitempty"`
}

func (r *RestoreRequest) subject() Subject {
	s := ofCluster(&r.ClusterRequest, Part("snapshot", r.Snapshot), partIf("unreachable is lost", r.UnreachableIsLost),
		partIf("even without a last backup", r.SkipFailedBackup), Part("lose", strings.Join(r.Lose, " ")))
	s.OnlyDirect = onlyDirect(r.Pool != cluster.Source{} || r.Admins != nil || r.Patches != nil, "--file", "restore", r.Cluster)
	return s
}

func (a lifecycler) DescribeRestore(ctx context.Context, r RestoreRequest) (Preview, error) {
	find := &backupfind.Finder{Installation: a.in}
	defer find.Close()
	found, err := backupfind.FindSnapshot(ctx, find, r.Cluster, r.Snapshot)
	if err != nil {
		return Preview{}, err
	}
	_, rec, err := runs.RecordOf(ctx, a.in, r.Cluster)
	text := restoreText(r.Cluster, rec, found) + a.consentedLosses(ctx, rec, cluster.ControlPlaneGroup) +
		adminsText(rec, r.Admins) + patchesText(rec, r.Patches)
	return Preview{Text: text, Key: found.Key, Seen: report.Seen{UID: rec.Ref.UID}}, err
}

func (a lifecycler) Restore(ctx context.Context, r RestoreRequest) (Started, error) {
	if err := a.checkUID(ctx, r.Cluster, r.Seen); err != nil {
		return Started{}, err
	}
	find := &backupfind.Finder{Installation: a.in}
	defer find.Close()
	found, err := backupfind.FindSnapshot(ctx, find, r.Cluster, r.Snapshot)
	if err != nil {
		return Started{}, err
	}
	in := api.RestoreInput{
		UnreachableIsLost: r.UnreachableIsLost, SkipFailedBackup: r.SkipFailedBackup, Lose: r.Lose, Pool: r.Pool, Admins: r.Admins, Patches: r.Patches,
	}
	return a.restore(ctx, r.ClusterRequest, in, found)
}

// restore starts RestoreCluster with a snapshot, or with none.
func (a lifecycler) restore(ctx context.Context, r ClusterRequest, in api.RestoreInput, from backupfind.Chosen) (Started, error) {
	in.Cluster, in.Snapshot.Key, in.Snapshot.SHA256, in.Snapshot.Bytes = r.Cluster, from.Key, from.SHA256, from.Bytes
	return a.repair(ctx, NodeRequest{ClusterRequest: r}, api.TypeRestoreCluster, "restore from "+from.Origin(), in)
}
