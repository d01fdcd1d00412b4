package api

import (
	"slices"

	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/internal/model/plan"
)

// IDs of the notices about a database that cannot be used: by the cluster, and by the Ichor workers.
const (
	noticeDatabase        = "database"
	noticeWorkersDatabase = "database for workers"
)

// InOutage reports whether the control planes' group knows that API servers fail for another reason than their machines.
func (s GroupStatus) InOutage() bool { return s.Database.Outage(s.APISilent()) }

// APISilent reports whether the Kubernetes API was asked, and has not answered.
func (s GroupStatus) APISilent() bool { return !s.Silent.IsZero() && s.Store == "" }

// DatabaseNotices tell of a database that cannot be used, and of control planes whose API server does not work. standing are the ids of the
// notices that people know: none of them is over while its cause lasts.
func DatabaseNotices(s GroupStatus, standing []string) []cluster.Notice {
	out, db := replicaNotices(s, standing), s.Database
	down := db.StopsAPI(knownSilent(s, standing))
	if db.Fault != "" && (!down || slices.Contains(standing, noticeWorkersDatabase)) {
		means := "The cluster works, but backups and changes fail."
		if db.Fault != live.DatabaseUnreachable {
			means = "Backups and changes fail. The Kubernetes API may stop when the control planes connect again."
		}
		out = append(out, cluster.Notice{
			ID: noticeWorkersDatabase, Type: cluster.NoticeDatabase, What: "the Kubernetes API answers, but for the Ichor workers " + db.Error,
			Impact: means, Do: databaseAdvice(s, "check the network path from the Ichor workers to the database"), Passing: true,
		})
	}
	if down {
		what := "the Kubernetes API is down"
		if db.Fault.Stalls() {
			what = "Kubernetes cannot make changes"
		}
		out = append(out, cluster.Notice{
			ID: noticeDatabase, Type: cluster.NoticeDatabase, What: what + ", because " + db.Error,
			Impact: "Pods keep running, and no machine is rebooted or replaced. The API returns with the database.",
			Do:     databaseAdvice(s, "start the database, or repair the network path to it"), Passing: true,
		})
	}
	if s.APISilent() {
		return out // SilentAdvice names one control plane for all
	}
	for _, m := range notServing(s) {
		what, means := "its API server does not work", "The other control planes serve the Kubernetes API."
		switch {
		case slices.Contains(db.Behind, m.Name):
			what, means = "the watches of its API server do not see new writes", "Controllers and kubelets that use it miss changes."
		case len(db.NotServing) >= len(s.Members):
			means = "Kubernetes cannot make changes."
		}
		out = append(out, cluster.Notice{
			ID: "API server " + m.Name, Type: cluster.NoticeAPIServer, What: "control plane " + m.Name + " runs, but " + what,
			Impact: means + " Node repair has stopped.", Do: kineAdvice(s, m), Passing: true,
		})
	}
	return out
}

// knownSilent is APISilent. Without the store the API is not asked, which does not end an outage that people know of.
func knownSilent(s GroupStatus, standing []string) bool {
	return s.APISilent() || !s.Silent.IsZero() && slices.Contains(standing, noticeDatabase)
}

// outageExplains reports whether a control plane is not ready without being known to be down.
func outageExplains(s GroupStatus, m GroupMember, standing []string) bool {
	isNew := s.Database.Outage(knownSilent(s, standing)) && !slices.Contains(standing, "node "+m.Name)
	return m.Degraded() && m.CloudState != cloud.MachineStopped && (slices.Contains(s.Database.NotServing, m.Name) || isNew)
}

func notServing(s GroupStatus) []GroupMember {
	return slices.DeleteFunc(slices.Clone(s.Members), func(m GroupMember) bool { return !slices.Contains(s.Database.NotServing, m.Name) })
}

// databaseAdvice is the remedy for the fault of a database. reach is that for one that does not answer.
func databaseAdvice(s GroupStatus, reach remedy.Remedy) remedy.Remedy {
	apply := "give the reference in " + cluster.KineURLField + " the new URL, then run: " + remedy.ApplyEdited(remedy.File)
	switch s.Database.Fault {
	case live.DatabaseRefuses:
		return "undo the change at the database; or, for a new password, " + apply
	case live.DatabaseUnusable:
		return "if the objects are in another database, " + apply + "; if they are lost, choose a backup to restore: " + remedy.ListBackups(s.Cluster.Name)
	case live.DatabaseBlocked:
		return "end that session in the database"
	case live.DatabaseUnwritable:
		reach = "check the database's standby, disk and locks"
	case live.DatabaseUnreachable:
	}
	return reach + "; if it has moved, " + apply
}

func kineAdvice(s GroupStatus, m GroupMember) remedy.Remedy {
	switch r := s.Database.Replica; {
	case r.Fault == cluster.ReplicaClosed:
		return finishRestore(s)
	case r.Generation > 0:
		return "read the log of kine: " + remedy.KineLog(m.Address, m.Name) + "; if the machine is broken, replace it: " + remedy.Restore(s.Cluster.Name)
	}
	return "check the network path from " + remedy.Remedy(m.Name) + " to the database, and the log of kine: " + remedy.KineLog(m.Address, m.Name)
}

// SilentAdvice is the remedy for a Kubernetes API that is silent although the database answers and control planes run; empty otherwise.
func SilentAdvice(s GroupStatus) remedy.Remedy {
	if planes := notServing(s); len(planes) > 0 {
		return kineAdvice(s, planes[0])
	}
	return ""
}

// DatabaseWarnings tell of a database that works, but has lost writes, or whose CA expires.
func DatabaseWarnings(s GroupStatus) []cluster.Notice {
	out := wentBackNotices(s)
	if at := s.Database.CAExpires; !at.IsZero() {
		out = append(out, cluster.Notice{
			ID: "database CA", Type: cluster.NoticeDatabaseCA,
			What:   "the CA with which the control planes verify the database " + s.Database.Address + " is valid only until " + at.UTC().Format(Minutes),
			Impact: "From then on, the first new connection takes the Kubernetes API down.",
			Do:     "add the renewed CA to the value of " + cluster.KineCAField + ", then run: " + remedy.ApplyEdited(remedy.File),
		})
	}
	return out
}

// DatabaseRisks tell of settings by which a database or bucket that works can lose data or run full.
func DatabaseRisks(s GroupStatus) (out []cluster.Notice) {
	for _, r := range s.Database.Risks {
		n := cluster.Notice{ID: "database risk " + string(r), Type: cluster.NoticeDatabaseRisk, Passing: true}
		n.What, n.Impact, n.Do = plan.DescribeRisk(s.Database.Address, r)
		out = append(out, n)
	}
	return out
}

func wentBackNotices(s GroupStatus) []cluster.Notice {
	db := s.Database
	if db.WentBack.IsZero() {
		return nil
	}
	what := "the database " + db.Address + " was found in an earlier state at " + db.WentBack.UTC().Format(Minutes) + ", so its last writes were lost"
	if db.Replica.Generation > 0 {
		what = "the database on the control plane was missing, damaged or outdated at " + db.WentBack.UTC().Format(Minutes) + ", so the replica " +
			db.Address + " took its place, which may lack the last writes"
	}
	return []cluster.Notice{{
		ID: "went back " + db.WentBack.UTC().String(), Type: cluster.NoticeWentBack, Since: db.WentBack, What: what,
		Impact: "The API servers were restarted. Newer objects are gone and deleted ones are back, also Nodes and PersistentVolumes. " +
			"Worker nodes are protected from deletion as after a restore.",
		Do: "find what the cluster has lost: " + remedy.Drift(s.Cluster.Name),
	}}
}
