//go:build systems

package apply

import (
	"maps"
	"slices"
	"testing"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/e2e"
)

// changed is the cluster of the tests.
const changed = e2e.EditedName

// shortDrain is the setting of a worker whose runs are blocked soon by a disruption budget.
const shortDrain = "ICHOR_DRAIN_DEADLINE=15s"

// create starts a system, and creates a cluster by its file. The test deletes it with remove.
func create(t *testing.T, o e2e.Options, talos, kubernetes string) *e2e.Edited {
	t.Helper()
	o.Settings = maps.Clone(e2e.UpgradeSettings)
	o.Settings["EXTRA_TOKEN"] = "more"
	e := e2e.NewEdited(e2e.Start(t, o))
	c := e.Upgradable(changed, 1)
	c.Spec.Talos.Version, c.Spec.Kubernetes.Version = talos, kubernetes
	c.Spec.Network.AdminCIDRs = []string{"127.0.0.1/32", e2e.OldOffice + "/32"}
	c.Spec.NodeGroups[0].Max = 6
	e.Save(c)
	newAndAgain(e)
	return e
}

// remove deletes the cluster, of which nothing may be left.
func remove(e *e2e.Edited) {
	e.T.Helper()
	e.Ichor(e2e.OK, nil, "delete", "--yes", changed)
	e.WantEmpty()
}

// TestApplyNetwork edits the credentials, objects, administrators and zones in the file of a cluster, and at last removes what has a default.
func TestApplyNetwork(t *testing.T) {
	t.Parallel()
	e := create(t, e2e.Options{}, e2e.OldTalos, e2e.OldKubernetes)
	e.Run(t, "locked-out", lockedOut)
	e.Run(t, "credentials", otherCredentials)
	e.Run(t, "secrets-and-manifests", secretsAndManifests)
	e.Run(t, "office-by-upgrade", officeAddedAndRemoved)
	e.Run(t, "another-office", (*e2e.Edited).AnotherOffice)
	if len(e.Provider.Zones) > 1 {
		e.Run(t, "another-zone", anotherZone)
	}
	e.Run(t, "short-spec", shortSpec)
	remove(e)
}

// TestApplyGroups adds, changes and removes node groups.
func TestApplyGroups(t *testing.T) {
	t.Parallel()
	e := create(t, e2e.Options{}, e2e.NewTalos, e2e.OldKubernetes)
	e.Run(t, "group-added", groupAdded)
	e.Run(t, "group-removed", groupRemoved)
	e.Run(t, "label-and-taint", labelAndTaint)
	e.Run(t, "no-execute", noExecute)
	e.Run(t, "sold-out", soldOut)
	e.Run(t, "max-below-size", maxBelowSize)
	remove(e)
}

// TestApplyControlPlanes changes the number, the flavor and the zone of the control planes.
func TestApplyControlPlanes(t *testing.T) {
	t.Parallel()
	e := create(t, e2e.Options{OwnAPIServers: true}, e2e.NewTalos, e2e.NewKubernetes)
	e.Run(t, "one-to-three", (*e2e.Edited).OneToThree)
	e.Run(t, "three-to-one", threeToOne)
	e.Run(t, "one-of-another-flavor", planeOfAnotherFlavor)
	if len(e.Provider.Zones) > 1 {
		e.Run(t, "one-in-another-zone", planeInAnotherZone)
	}
	remove(e)
}

// newAndAgain creates the cluster. The same file once more changes nothing.
func newAndAgain(e *e2e.Edited) {
	e.Ichor(e2e.Usage, []string{"control plane", `This creates cluster "` + changed + `".`, "confirm with --yes"}, "apply", "-f", e.Path)
	e.WantEmpty()
	e.Apply([]string{`Cluster "` + changed + `" is ready: 2 nodes`})
	e.WantNodes(changed, 2)
	before, boots := e.MachinesOf(changed), e.AllBoots(changed)
	e.WantNothingToDo()
	e.WantKept(before, boots)
	e.WantNodes(changed, 2)
}

// lockedOut leaves out the address of the worker. Nothing changes, and all keep their access.
func lockedOut(e *e2e.Edited) {
	was := e.Cluster
	e.Edit(func(s *cluster.Spec) { s.Network.AdminCIDRs = []string{e2e.NewOffice + "/32"} })
	e.Ichor(e2e.Invalid, []string{"this worker connects to nodes from 127.0.0.1"}, e.Command("--single-control-plane")...)
	e.Save(was)
	e.WantAccess(changed, "127.0.0.1", true)
	e.WantAccess(changed, e2e.NewOffice, false)
	e.WantNothingToDo()
}

// anotherZone adds a zone to a group in which the cluster has no subnet, and creates a machine there. Without the zone,
// that machine is replaced and the others stay.
func anotherZone(e *e2e.Edited) {
	was, zone := e.Cluster, e.Provider.Region+"c"
	e.Edit(func(s *cluster.Spec) { s.NodeGroups[0].Zones = append(slices.Clone(s.NodeGroups[0].Zones), zone) })
	e.Apply([]string{"new machines only"})
	scale(e, 3)
	if in := e.ZonesOf(changed, "general"); in[zone] != 1 {
		e.T.Errorf("machines by zone: %v, want one in %s", in, zone)
	}
	e.WantNodes(changed, 4)
	before := e.MachinesOf(changed)
	e.Save(was)
	e.Apply([]string{"those in " + zone, "1 node was replaced"})
	after := e.MachinesOf(changed)
	for name, m := range before {
		if stays := after[name].ID == m.ID; stays == (m.Zone == zone) {
			e.T.Errorf("%s in %s stays: %t", name, m.Zone, stays)
		}
	}
	if in := e.ZonesOf(changed, "general"); in[zone] != 0 {
		e.T.Errorf("machines by zone: %v, want none in %s", in, zone)
	}
	e.WantNodes(changed, 4)
	e.WantNothingToDo()
	scale(e, 1)
}
