package health

import (
	"slices"
	"time"

	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/internal/model/plan"
)

// Keys of the conditions of a database that cannot be used, by the cluster and by the Ichor workers, and of a replica.
const (
	KeyDatabase        = "database"
	KeyWorkersDatabase = "database for workers"
	keyReplica         = "replica"
)

func minutes(t time.Time) string { return t.UTC().Format("2006-01-02 15:04 UTC") }

// KnownSilent reports whether the Kubernetes API does not answer. Without the store it is not asked, which does not end an outage that
// people know of.
func (g Group) KnownSilent() bool {
	return g.apiSilent() || !g.Silent.IsZero() && slices.Contains(g.Alerted, KeyDatabase)
}

// databaseHealth judges a database that cannot be used, and control planes whose API server does not work.
func (g Group) databaseHealth() Conditions {
	out, db := g.replica(), g.Database
	down := db.StopsAPI(g.KnownSilent())
	if db.Fault != "" && (!down || slices.Contains(g.Alerted, KeyWorkersDatabase)) {
		impact := "The cluster works, but backups and changes fail."
		if db.Fault != live.DatabaseUnreachable {
			impact = "Backups and changes fail. The Kubernetes API may stop when the control planes connect again."
		}
		out = append(out, because(DatabaseUnavailable, KeyWorkersDatabase, "the Kubernetes API answers, but for the Ichor workers "+db.Error).
			advise(impact, g.databaseRemedy("check the network path from the Ichor workers to the database")))
	}
	if down {
		what := "the Kubernetes API is down"
		if db.Fault.Stalls() {
			what = "Kubernetes cannot make changes"
		}
		out = append(out, because(DatabaseUnavailable, KeyDatabase, what+", because "+db.Error).
			advise("Pods keep running, and no machine is rebooted or replaced. The API returns with the database.",
				g.databaseRemedy("start the database, or repair the network path to it")))
	}
	if g.apiSilent() {
		return out // SilenceRemedy names one control plane for all
	}
	for _, m := range g.notServing() {
		c := OfAPIServer(m.Name)
		if c.Impact = g.impactOfAPIServers(len(db.NotServing)); slices.Contains(db.Behind, m.Name) {
			c.Message = "control plane " + m.Name + " runs, but the watches of its API server do not see new writes"
			c.Impact = "Controllers and kubelets that use it miss changes."
		}
		c = c.advise(c.Impact+" Node repair has stopped.", g.kineRemedy(m))
		out = append(out, c)
	}
	return out
}

func (g Group) notServing() []Node {
	return slices.DeleteFunc(slices.Clone(g.Members), func(m Node) bool { return !slices.Contains(g.Database.NotServing, m.Name) })
}

// databaseRemedy is that for the fault of a database. reach is that for one that does not answer.
func (g Group) databaseRemedy(reach remedy.Remedy) remedy.Remedy {
	apply := "give the reference in " + cluster.KineURLField + " the new URL, then run: " + remedy.ApplyEdited(remedy.File)
	switch g.Database.Fault {
	case live.DatabaseRefuses:
		return "undo the change at the database; or, for a new password, " + apply
	case live.DatabaseUnusable:
		return "if the objects are in another database, " + apply + "; if they are lost, choose a backup to restore: " + remedy.ListBackups(g.Cluster)
	case live.DatabaseBlocked:
		return "end that session in the database"
	case live.DatabaseUnwritable:
		reach = "check the database's standby, disk and locks"
	case live.DatabaseUnreachable:
	}
	return reach + "; if it has moved, " + apply
}

func (g Group) kineRemedy(m Node) remedy.Remedy {
	switch r := g.Database.Replica; {
	case r.Fault == cluster.ReplicaClosed:
		return g.finishRestore()
	case r.Generation > 0:
		return "read the log of kine: " + remedy.KineLog(m.Address, m.Name) + "; if the machine is broken, replace it: " + remedy.Restore(g.Cluster)
	}
	return "check the network path from " + remedy.Remedy(m.Name) + " to the database, and the log of kine: " + remedy.KineLog(m.Address, m.Name)
}

// SilenceRemedy is that for a Kubernetes API that is silent although the database answers and control planes run; empty otherwise.
func (g Group) SilenceRemedy() remedy.Remedy {
	if planes := g.notServing(); len(planes) > 0 {
		return g.kineRemedy(planes[0])
	}
	return ""
}

// replica judges one that does not follow its database. That is no news while the control plane is down, which writes nothing.
func (g Group) replica() Conditions {
	r, news := g.Database.Replica, !g.apiSilent() || slices.Contains(g.Alerted, keyReplica)
	var what string
	var do remedy.Remedy
	switch {
	case r.Fault == cluster.ReplicaUnreadable:
		what = "the replica has not been seen to get writes since " + minutes(r.Since) + ", because " + r.Error
		do = "bring the bucket back; for a new key or bucket, give the reference in " + cluster.KineURLField + " the new URL, then run: " +
			remedy.ApplyEdited(remedy.File)
	case r.Fault == cluster.ReplicaBehind && len(g.Members) > 0 && news:
		m := g.Members[0]
		what = "replication is behind: " + r.Error
		do = "check the clock of " + remedy.Remedy(m.Name) + ", its network path to the bucket, and the log of kine: " + remedy.KineLog(m.Address, m.Name)
	case r.Fault == cluster.ReplicaClosed && news:
		what, do = "the control plane stops serving as soon as it reaches its replica "+g.Database.Address, g.finishRestore()
	default:
		return nil
	}
	return Conditions{because(ReplicaBehind, keyReplica, what).
		advise("Later changes may be only on the control plane's disk, and lost with it. Backups fail, and upgrades are refused.", do)}
}

func (g Group) finishRestore() remedy.Remedy {
	return "a restore has closed the replica; unless it still runs, finish it, with its --snapshot if it had one: " + remedy.Restore(g.Cluster)
}

// databaseSafety judges a database that works, but has lost writes, has a CA that expires, or has settings by which it can lose data or run full.
func (g Group) databaseSafety() (out Conditions) {
	db := g.Database
	if !db.WentBack.IsZero() {
		what := "the database " + db.Address + " was found in an earlier state at " + minutes(db.WentBack) + ", so its last writes were lost"
		if db.Replica.Generation > 0 {
			what = "the database on the control plane was missing, damaged or outdated at " + minutes(db.WentBack) + ", so the replica " +
				db.Address + " took its place, which may lack the last writes"
		}
		c := because(DatabaseWentBack, "went back "+db.WentBack.UTC().String(), what).
			advise("The API servers were restarted. Newer objects are gone and deleted ones are back, also Nodes and PersistentVolumes. "+
				"Worker nodes are protected from deletion as after a restore.", "find what the cluster has lost: "+remedy.Drift(g.Cluster))
		c.Since = db.WentBack
		out = append(out, c)
	}
	if !db.CAExpires.IsZero() {
		what := "the CA with which the control planes verify the database " + db.Address + " is valid only until " + minutes(db.CAExpires)
		out = append(out, because(DatabaseCAExpiring, "database CA", what).advise("From then on, the first new connection takes the Kubernetes API down.",
			"add the renewed CA to the value of "+cluster.KineCAField+", then run: "+remedy.ApplyEdited(remedy.File)))
	}
	for _, r := range db.Risks {
		what, impact, do := plan.DescribeRisk(db.Address, r)
		out = append(out, because(DatabaseAtRisk, "database risk "+string(r), what).advise(impact, do))
	}
	return out
}
