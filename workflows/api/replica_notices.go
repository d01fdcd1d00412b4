package api

import (
	"slices"
	"time"

	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/cluster"
)

const noticeReplica = "replica"

// replicaNotices tell of a replica that does not follow its database. That is no news while the control plane is down, which writes nothing.
func replicaNotices(s GroupStatus, standing []string) []cluster.Notice {
	r := s.Database.Replica
	n := cluster.Notice{
		ID: noticeReplica, Type: cluster.NoticeReplica, Passing: true,
		Impact: "Later changes may be only on the control plane's disk, and lost with it. Backups fail, and upgrades are refused.",
	}
	switch {
	case r.Fault == cluster.ReplicaUnreadable:
		n.What = "the replica has not been seen to get writes since " + r.Since.UTC().Format(Minutes) + ", because " + r.Error
		n.Do = "bring the bucket back; for a new key or bucket, give the reference in " + cluster.KineURLField + " the new URL, then run: " +
			remedy.ApplyEdited(remedy.File)
	case r.Fault == cluster.ReplicaBehind && len(s.Members) > 0 && (!s.APISilent() || slices.Contains(standing, noticeReplica)):
		m := s.Members[0]
		n.What = "replication is behind: " + r.Error
		n.Do = "check the clock of " + remedy.Remedy(m.Name) + ", its network path to the bucket, and the log of kine: " + remedy.KineLog(m.Address, m.Name)
	case r.Fault == cluster.ReplicaClosed && (!s.APISilent() || slices.Contains(standing, noticeReplica)):
		n.What, n.Do = "the control plane stops serving as soon as it reaches its replica "+s.Database.Address, finishRestore(s)
	default:
		return nil
	}
	return []cluster.Notice{n}
}

func finishRestore(s GroupStatus) remedy.Remedy {
	return "a restore has closed the replica; unless it still runs, finish it, with its --snapshot if it had one: " + remedy.Restore(s.Cluster.Name)
}

// ReplicaObjects says which objects a restore or recovery has taken from a replica.
func ReplicaObjects(r cluster.Replica) string {
	switch {
	case r.Complete:
		return "all objects of its replica; no write was lost"
	case r.LastWrite.IsZero():
		return "the objects of the backup that an earlier run has loaded, and what was uploaded since; other writes are lost"
	}
	return "the objects of its replica, whose last write is of " + r.LastWrite.UTC().Format(time.RFC3339) + "; later ones are lost"
}
