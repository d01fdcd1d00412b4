package health

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/internal/model/plan/upgradeplan"
)

// Group is what was observed of a node group.
type Group struct {
	Cluster, Name string
	// ControlPlanes says that it has those of its cluster. Pool and Foreign are those of its nodes.
	ControlPlanes, Pool, Foreign bool
	Observations
	// Nodes are those that have been ready. They get their faults, and what is not read, from the group.
	Nodes []Node
	// Zones are those over which it is spread, if the zones of its nodes are known. Changing says that machines are added or replaced.
	Zones    []string
	Changing bool
	// Members are all machines, also those without conditions.
	Members []Node
	// Silent is since when the Kubernetes API cannot be read, and Store the error of the store if that is the cause.
	Silent time.Time
	Store  string
	// Stale says why its reads have stopped; empty while they go on.
	Stale string
	// Blocked says why the cloud refuses all its calls, and CloudUnread why it has not answered.
	Blocked, CloudUnread string
	// Shortage is nil unless it lacks machines that it has failed to create.
	Shortage *Shortage
	// Strays are machines with its tags that it did not create.
	Strays []string
	// Alerted are the keys of the conditions that people know of. None of them ends only because the store or the API falls silent, too.
	Alerted []string
}

// Shortage is the failure of a group to create machines.
type Shortage struct {
	Since         time.Time
	Cause         string
	Ready, Target int
	Remedy        remedy.Remedy
}

// Keys of conditions that a group has at most once.
const (
	KeyShortage = "growth"
	KeySilent   = "silent"
)

// StoreRemedy is that for a store that the workers cannot read.
var StoreRemedy = "give the workers access to their store again, then check it: " + remedy.Doctor()

// OfGroup returns the conditions of a group, among them those of its nodes that are not True, by the names of the nodes.
func OfGroup(g Group) Conditions {
	if g.ControlPlanes && len(g.Nodes) == 0 {
		g.Stale = cmp.Or(g.Stale, "there is no control plane to ask")
	}
	out := g.machineSupply()
	nodes := slices.SortedStableFunc(slices.Values(g.Nodes), func(a, b Node) int { return cmp.Compare(a.Name, b.Name) })
	for _, n := range nodes {
		out = append(out, slices.DeleteFunc(OfNode(g.Complete(n)), func(c Condition) bool { return c.Status == True })...)
	}
	out = append(out, g.found(MachinesKnown)...).OrTrue(MachineRunning, NodeReady, MachinesAvailable, MachinesKnown).OrTrue(g.Complete(Node{}).talosTypes()...)
	if !g.ControlPlanes {
		return out
	}
	out = slices.Concat(out, g.reachability(), g.spread(), g.etcd(), g.leaders(), g.databaseHealth(), g.databaseSafety(), g.backups(), g.found(AddonHealthy))
	// While the Kubernetes API is silent, the database and the backups are still read.
	ofAPI, ofStore := []Type{EtcdHealthy, LeadersElected, AddonHealthy}, []Type{BackupsCurrent}
	if g.Database.Address != "" {
		ofAPI, ofStore = ofAPI[1:], append(ofStore, DatabaseHealthy, DatabaseSafe)
	}
	if why := g.unread(); why != "" {
		out = append(out, notRead(why, ofAPI...)...)
	}
	if g.Stale != "" || g.Store != "" {
		out = append(out, notRead(g.unread(), ofStore...)...)
	}
	return out.OrTrue(APIReachable).OrTrue(ofAPI...).OrTrue(ofStore...)
}

// Complete returns one of its nodes with what the group knows of it.
func (g Group) Complete(n Node) Node {
	n.Pool, n.Foreign, n.Unread = g.Pool, g.Foreign, g.unread()
	_, unread := slices.BinarySearch(g.Unread, n.Name)
	n.TalosUnread = unread || g.LockedOut
	n.Faults = slices.DeleteFunc(slices.Clone(g.Faults), func(f live.MachineFault) bool { return f.Node != n.Name })
	return n
}

// found returns those of Found that have a type. That of an addon gets its name.
func (g Group) found(t Type) (out Conditions) {
	for _, c := range g.Found {
		if c.Type == AddonHealthy {
			c.Message = "addon " + c.Key + ": " + c.Message
		}
		if c.Type == t {
			out = append(out, c)
		}
	}
	return out
}

// mostOtherNodes limits the result of OfOtherNodes, since the history of a group has it at each read.
const mostOtherNodes = 5

// OfOtherNodes returns a condition for the first of the Nodes that no group of a cluster has made.
func OfOtherNodes(rec cluster.Record, nodes []live.KubeNode) (out Conditions) {
	for _, n := range nodes {
		group := rec.GroupOfNode(n.Name)
		if _, has := plan.GroupNamed(rec.Spec, group); has || group == cluster.ControlPlaneGroup ||
			slices.Contains(rec.GroupWorkflows, cluster.GroupID(rec.Ref.Name, group)) {
			continue
		}
		out = append(out, because(UnknownNodes, "node "+n.Name, "node "+n.Name+" belongs to no node group of the cluster").
			advise("Ichor does not upgrade or repair it, and gives it no new secrets.",
				"unless it is meant to be there, find out where it is from: "+remedy.Describe(remedy.Object{Type: "node", Name: n.Name})))
	}
	slices.SortFunc(out, func(a, b Condition) int { return cmp.Compare(a.Key, b.Key) })
	return out[:min(len(out), mostOtherNodes)]
}

// unread says why the state of the nodes is not known; empty if it is.
func (g Group) unread() string {
	switch {
	case g.Store != "":
		return "the workers cannot read the store"
	case !g.Silent.IsZero():
		return "the Kubernetes API does not answer"
	}
	return g.Stale
}

// apiSilent reports whether the Kubernetes API was asked, and has not answered.
func (g Group) apiSilent() bool { return !g.Silent.IsZero() && g.Store == "" }

func (g Group) machineSupply() (out Conditions) {
	if g.Blocked != "" {
		out = append(out, because(GroupBlocked, "blocked", fmt.Sprintf("node group %s is blocked: %s", g.Name, g.Blocked)).
			advise("It cannot create, repair or delete machines until it is resumed.", remedy.ResumeGroup(g.Cluster, g.Name)))
	}
	if g.CloudUnread != "" {
		out = append(out, notRead("the state of the machines is not known, since the cloud does not answer: "+g.CloudUnread, MachineRunning)...)
	}
	if s := g.Shortage; s != nil {
		c := because(CannotCreate, KeyShortage, strings.TrimSuffix("node group "+g.Name+" cannot create its machines: "+s.Cause, ": ")).
			advise(fmt.Sprintf("%d of %d nodes are ready. The group retries automatically.", s.Ready, s.Target), s.Remedy)
		c.Since = s.Since
		out = append(out, c)
	}
	for _, name := range g.Strays {
		c := because(UnknownMachines, name, name+" has the tags of node group "+g.Name+", which did not create it")
		if !g.Foreign {
			c.Remedy = "find out whether it is a node: " + remedy.Drift(g.Cluster)
		}
		out = append(out, c)
	}
	return out
}

func (g Group) reachability() Conditions {
	switch {
	case g.Store != "":
		return Conditions{because(StoreUnavailable, "store", "the workers cannot read the store: "+g.Store).
			advise("Pods keep running; backups, changes, node repair and node monitoring have stopped.", StoreRemedy)}
	case g.apiSilent():
		return Conditions{g.Silence()}
	case g.Stale != "":
		return notRead(g.Stale, APIReachable)
	}
	out := slices.DeleteFunc(g.found(APIReachable), func(c Condition) bool {
		return !slices.ContainsFunc(g.Nodes, func(n Node) bool { return n.Name == c.Node })
	})
	for i := range out {
		out[i].Impact = g.impactOfAPIServers(len(out))
	}
	return out
}

func (g Group) impactOfAPIServers(down int) string {
	if down >= len(g.Members) {
		return "Kubernetes cannot make changes."
	}
	return "The other control planes serve the Kubernetes API."
}

// OfAPIServer is the condition of a control plane that runs, and whose API server commits no write that its watches see.
func OfAPIServer(node string) Condition {
	c := because(APIServerDown, "API server "+node, "control plane "+node+" runs, but its API server does not work")
	c.Node, c.Remedy = node, inLogsOf("its pod")
	return c
}

// inLogsOf is the remedy for a component of the control planes.
func inLogsOf(pods remedy.Remedy) remedy.Remedy {
	return "the logs of " + pods + " in kube-system have the cause; if that is a config patch, correct it, and commit it or run: " +
		remedy.ApplyEdited(remedy.File)
}

// Silence is the condition of a Kubernetes API that does not answer.
func (g Group) Silence() Condition {
	c := because(APISilent, KeySilent, "the Kubernetes API is unreachable").
		advise("Pods keep running; scheduling and node repair have stopped.", cmp.Or(g.SilenceRemedy(), remedy.Status(g.Cluster)))
	c.Since = g.Silent
	return c
}

// spread judges the zones of control planes. Those of worker nodes are the autoscaler's choice.
func (g Group) spread() (out Conditions) {
	switch {
	case len(g.Zones) < 2:
		return nil
	case g.Changing:
		return notRead("control planes are being added or replaced", ZonesBalanced)
	case g.Pool: // a member has only the zone for which its machine was taken
		out = slices.DeleteFunc(g.found(ZonesBalanced), func(c Condition) bool {
			return !slices.ContainsFunc(g.Nodes, func(n Node) bool { return c.Key == keyZones+n.Name })
		})
	default:
		out = uneven(ZonesUneven, "when the other zones have capacity", g.Cluster, g.Zones, g.Nodes)
	}
	return out.OrTrue(ZonesBalanced)
}

// keyZones begins the key of uneven zones, which ends with the node to replace.
const keyZones = "zone of "

// OfRacks judges the control planes of a pool by the zones of their entries. An entry without one is in no zone's way.
func OfRacks(rec cluster.Record, pool cluster.Pool, names []string) Conditions {
	var nodes []Node
	for _, name := range names {
		entry, _ := pool.Named(name)
		nodes = append(nodes, Node{Name: name, Zone: entry.Zone})
	}
	return uneven(RacksUneven, "when the pool has a free machine in another zone", rec.Ref.Name, rec.Spec.ControlPlane.Zones, nodes)
}

func uneven(r Reason, when remedy.Remedy, clusterName string, over []string, nodes []Node) Conditions {
	var zones []string
	for _, n := range nodes {
		zones = append(zones, cmp.Or(n.Zone, "no known zone"))
	}
	excess := plan.ExcessInZones(cluster.ControlPlane{Replicas: len(zones), Zones: over}, zones)
	if len(excess) == 0 {
		return nil
	}
	slices.Sort(zones)
	name := nodes[excess[0]].Name
	return Conditions{because(r, keyZones+name, "the control planes are not spread evenly: they are in "+strings.Join(zones, ", ")).
		advise("The loss of one zone may take the Kubernetes API down.", when+", replace one: "+remedy.Replace(clusterName, name))}
}

func (g Group) etcd() (out Conditions) {
	const fewer = "etcd has one member less, so it tolerates fewer failures."
	for _, p := range g.Etcd {
		c := because(MemberMissing, "member "+p.Node, "control plane "+p.Node+" is not a member of etcd").
			advise(fewer, remedy.ReplaceMember(g.Cluster, p.Node))
		switch c.Node = p.Node; {
		case p.Node == "":
			c = because(EtcdAlarm, "alarm "+p.Alarm, "etcd has raised an alarm: "+p.Alarm).
				advise("While an alarm is raised, etcd rejects writes.", remedy.Remedy(p.Advice))
		case p.Learner:
			c.Reason = MemberNotVoting
			c.Message = "control plane " + p.Node + " does not vote in etcd; a learner that takes more than ten minutes will not catch up"
		}
		out = append(out, c)
	}
	return out
}

func (g Group) leaders() (out Conditions) {
	for _, component := range g.Leaderless {
		impact := "Pods keep running, but failed ones are not replaced, and nodes that fail still count as Ready."
		if component == upgradeplan.ComponentScheduler {
			impact = "Pods keep running, but new ones are not scheduled."
		}
		out = append(out, because(LeaderMissing, "leader "+component, component+" has no leader").advise(impact, inLogsOf("its pods")))
	}
	return out
}

func (g Group) backups() Conditions {
	switch b := g.Backups; {
	case b == nil:
		return nil
	case !b.Missing():
		return notRead("the workers cannot read the backups or their schedule: "+b.Unread, BackupsCurrent)
	}
	return Conditions{because(BackupsStopped, "backups", "scheduled backups have stopped").advise("", remedy.Status(g.Cluster))}
}

// OfCluster returns the conditions of a cluster by type, from those that its groups have by type. Unless all groups have answered,
// nothing is True.
func OfCluster(groups []Conditions, allAnswered bool) Conditions {
	all := slices.Concat(groups...)
	if !allAnswered {
		all = all.OrTrue(NodeReady)
		for _, c := range all.ByType() {
			if c.Status == True {
				all = append(all, notRead("not all node groups have answered", c.Type)...)
			}
		}
	}
	return all.ByType()
}
