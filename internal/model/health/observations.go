package health

import (
	"slices"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
)

// Observations are what the reads of a node group have found beyond the readiness of its nodes. The activity that reads them, the group's
// state and its status embed them, so a new fact is a kind of the Faults of nodes, or a condition in Found.
type Observations struct {
	// Faults are the first of those of its nodes, by name.
	Faults []live.MachineFault `json:"faults,omitempty"`
	// Unread are the nodes that are Ready and whose Talos does not answer, or whose faults had no room; sorted.
	Unread []string `json:"unread,omitempty"`
	// Opened are the volumes that nodes of a pool have had open, and the links that nodes have had up, as MACHINE-ID/ID; sorted.
	Opened []string `json:"opened,omitempty"`

	// The rest is known only to the group of the control planes.

	// Found are the conditions that are not True, of those that a read derives from the record: of addons, racks, API servers on etcd, and nodes of no group.
	Found Conditions `json:"found,omitempty"`

	Etcd []live.EtcdProblem `json:"etcd,omitempty"`
	// Leaderless are the components of Kubernetes that have no leader.
	Leaderless []string `json:"leaderless,omitempty"`
	// LockedOut says that the nodes seem to refuse the worker.
	LockedOut bool `json:"lockedOut,omitempty"`
	// Database is the state of that of a cluster with kine.
	Database live.DatabaseHealth `json:"database,omitzero"`
	// Backups says that the cluster is not backed up any more.
	Backups *cluster.StoppedBackups `json:"backups,omitempty"`
}

// APIServersDown returns the names of the control planes with that condition, on any datastore.
func (o Observations) APIServersDown() []string {
	out := slices.Clone(o.Database.NotServing)
	for _, c := range o.Found.Failing(APIReachable) {
		out = append(out, c.Node)
	}
	return out
}

// OfControlPlanes returns what may be wrong although all nodes are Ready: a datastore that rejects writes, API servers, and missing leaders.
func (o Observations) OfControlPlanes() Conditions {
	g := Group{Observations: o}
	out := slices.DeleteFunc(append(g.etcd(), g.databaseHealth()...), func(c Condition) bool { return c.Reason != EtcdAlarm && c.Key != KeyDatabase })
	for _, name := range o.APIServersDown() {
		out = append(out, OfAPIServer(name))
	}
	return append(out, g.leaders()...)
}

// SoakFaults names what is wrong with the control planes before the turn of a canary. Addons have their baselines.
func (o Observations) SoakFaults() (out []string) {
	for _, c := range o.OfControlPlanes() {
		if c.Status == False {
			out = append(out, c.thing())
		}
	}
	return out
}

// WorseAfterSoak returns the conditions of control planes and addons that are not True, and that an earlier result of SoakFaults lacks.
func (o Observations) WorseAfterSoak(before []string) Conditions {
	all := append(o.OfControlPlanes(), Group{Observations: o}.found(AddonHealthy)...)
	return slices.DeleteFunc(all, func(c Condition) bool { return slices.Contains(before, c.thing()) })
}

// Same reports whether two reads have found the same. It ignores the texts of errors, which may differ each time.
func (o Observations) Same(p Observations) bool {
	return slices.EqualFunc(o.Faults, p.Faults, live.MachineFault.Same) && slices.Equal(o.Unread, p.Unread) && slices.Equal(o.Opened, p.Opened) &&
		len(Worse(o.Found, p.Found))+len(Worse(p.Found, o.Found)) == 0 &&
		slices.Equal(o.Etcd, p.Etcd) && slices.Equal(o.Leaderless, p.Leaderless) && o.LockedOut == p.LockedOut && sameDatabase(o.Database, p.Database) &&
		(o.Backups == nil) == (p.Backups == nil) && o.Backups.Missing() == p.Backups.Missing()
}

// sameDatabase ignores the text of the error, unless it names the session to end.
func sameDatabase(a, b live.DatabaseHealth) bool {
	return a.Address == b.Address && a.Fault == b.Fault && a.Replica.Fault == b.Replica.Fault &&
		a.WentBack.Equal(b.WentBack) && a.CAExpires.Equal(b.CAExpires) && slices.Equal(a.Risks, b.Risks) &&
		slices.Equal(a.NotServing, b.NotServing) && slices.Equal(a.Behind, b.Behind) && (a.Fault != live.DatabaseBlocked || a.Error == b.Error)
}
