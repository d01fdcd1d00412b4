package apply

import (
	"maps"
	"strings"
	"testing"

	"github.com/ichor-project/ichor/internal/cluster"
	"github.com/ichor-project/ichor/testsuite/e2e"
	"github.com/ichor-project/ichor/testsuite/promise"
	"github.com/ichor-project/ichor/testsuite/stack"
)

// TestChangeByFile changes the groups, credentials, objects and administrators of a running cluster by its file, with
// ichor upgrade -f and ichor apply.
func TestChangeByFile(t *testing.T) {
	t.Parallel()
	settings := maps.Clone(e2e.UpgradeSettings)
	settings["EXTRA_TOKEN"] = "more"
	s := e2e.Start(t, e2e.Options{Settings: settings})
	spec := s.Upgradable(changed, 1)
	spec.Spec.Kubernetes.Version = "v1.34.1"
	spec.Spec.Network.AdminCIDRs = []string{"127.0.0.1/32"}
	s.Ichor(e2e.OK, nil, "provision", "-f", s.Write(spec))

	stack.Step(t, "consent-for-workers-only", func(t *testing.T) { consentForWorkersOnly(s.On(t), spec) })
	stack.Step(t, "node-groups-in-the-file", func(t *testing.T) { spec = groupsInTheFile(s.On(t), spec) })
	stack.Step(t, "credentials", func(t *testing.T) { otherCredentials(s.On(t), spec) })
	stack.Step(t, "size", func(t *testing.T) { maxBelowSize(s.On(t), spec) })
	stack.Step(t, "secrets-and-manifests", func(t *testing.T) { secretsAndManifests(s.On(t), spec) })
	stack.Step(t, "office-has-another-address", func(t *testing.T) { spec = officeAddedAndRemoved(s.On(t), spec) })
	s.Ichor(e2e.OK, nil, "delete", "--yes", changed)
	s.WantEmpty()
}

// consentForWorkersOnly adds a label to the workers of a cluster with one control plane. The API
// remains available, so the upgrade must not ask for consent to an outage.
func consentForWorkersOnly(s *e2e.System, spec cluster.Cluster) {
	s.T.Helper()
	other := e2e.Copied(spec)
	other.Spec.NodeGroups[0].Labels = map[string]string{"example.com/a": "b"}
	r := s.Ichor(e2e.OK, []string{"example.com/a=b", "Run without --dry-run to start the upgrade"}, "upgrade", changed, "-f", s.Write(other), "--plan")
	if strings.Contains(r.Stdout+r.Stderr, "single-control-plane") {
		s.T.Errorf("it asks for consent to an outage: %s", r)
	}
	other.Spec.ControlPlane.Labels = map[string]string{"example.com/a": "b"}
	s.Ichor(e2e.Conflict, []string{"allow this with --single-control-plane"}, "upgrade", changed, "-f", s.Write(other), "--plan")
}

// groupsInTheFile changes the limits of a group, and adds a group to the file and removes it again.
func groupsInTheFile(s *e2e.System, spec cluster.Cluster) cluster.Cluster {
	s.T.Helper()
	general := spec.Spec.NodeGroups[0].Name
	more := e2e.Copied(spec)
	more.Spec.NodeGroups[0].Max += 2
	file := s.Write(more)
	r := s.Ichor(e2e.Conflict, []string{"`ichor apply -f " + file + "` changes it"}, "provision", "-f", file)
	if strings.Contains(r.Stderr, "delete") {
		s.T.Errorf("the advice for a living cluster is to delete it: %s", r)
	}
	bounds := "spec.nodeGroups[" + general + "].max is 5, it was 3"
	s.Ichor(e2e.OK, []string{bounds, "nothing was changed"}, "upgrade", changed, "-f", file, "--plan")
	s.Ichor(e2e.OK, []string{bounds}, "upgrade", changed, "-f", file)

	one := 1
	db := more.Spec.NodeGroups[0]
	db.Name, db.Min, db.Max, db.Count, db.Labels = "db", 1, 2, &one, map[string]string{"example.com/db": "yes"}
	both := e2e.Copied(more)
	both.Spec.NodeGroups = append(both.Spec.NodeGroups, db)
	file = s.Write(both)
	s.Ichor(e2e.OK, []string{"spec.nodeGroups[db] is new"}, "upgrade", changed, "-f", file, "--plan")
	if n := s.NodesOf(changed, "db"); len(n) != 0 {
		promise.NoSurplus.Fatalf(s.T, "a plan has made %v", n)
	}
	s.Ichor(e2e.OK, []string{"spec.nodeGroups[db] is new"}, "upgrade", changed, "-f", file)
	s.WantReady(changed, map[string]int{cluster.ControlPlaneGroup: 1, general: 1, "db": 1})
	s.WantNodes(changed, 3)
	s.Ichor(e2e.OK, []string{"nothing was changed"}, "upgrade", changed, "-f", file)
	s.Ichor(e2e.OK, []string{"nothing was changed"}, "provision", "-f", file)
	s.Ichor(e2e.OK, []string{"2 of 2 ready"}, "scale", changed+"/db", "--to", "2", "--wait")

	file = s.Write(more)
	s.Ichor(e2e.OK, []string{"spec.nodeGroups[db] is removed"}, "upgrade", changed, "-f", file, "--plan")
	s.Ichor(e2e.Usage, []string{`no longer has the node group "db"`, "confirm with --yes"}, "upgrade", changed, "-f", file)
	if n := s.NodesOf(changed, "db"); len(n) != 2 {
		s.T.Fatalf("without consent there are %v", n)
	}
	s.Ichor(e2e.OK, []string{"spec.nodeGroups[db] is removed"}, "upgrade", changed, "-f", file, "--yes")
	if n := s.NodesOf(changed, "db"); len(n) != 0 {
		promise.NoLeak.Errorf(s.T, "of the removed group there are %v", n)
	}
	s.WantReady(changed, map[string]int{cluster.ControlPlaneGroup: 1, general: 1})
	s.WantNodes(changed, 2)
	s.Ichor(e2e.OK, []string{"nothing was changed"}, "upgrade", changed, "-f", file)
	return more
}

// officeAddedAndRemoved admits another office at the nodes and at the endpoint, and removes it again.
func officeAddedAndRemoved(s *e2e.System, spec cluster.Cluster) cluster.Cluster {
	s.T.Helper()
	s.WantAccess(changed, e2e.NewOffice, false)
	other := e2e.Copied(spec)
	other.Spec.Network.AdminCIDRs = append(other.Spec.Network.AdminCIDRs, e2e.NewOffice+"/32")
	file := s.Write(other)
	s.Ichor(e2e.OK, []string{"spec.network.adminCIDRs is 127.0.0.1/32, " + e2e.NewOffice + "/32"}, "upgrade", changed, "-f", file, "--single-control-plane")
	s.WantAccess(changed, e2e.NewOffice, true)
	s.Ichor(e2e.OK, []string{"nothing was changed"}, "upgrade", changed, "-f", file)

	without := e2e.Copied(spec)
	without.Spec.Network.AdminCIDRs = []string{e2e.NewOffice + "/32"}
	file = s.Write(without)
	s.Ichor(e2e.Usage, []string{"contains 127.0.0.1, this host's address", "confirm with --yes"}, "upgrade", changed, "-f", file, "--single-control-plane")
	s.Ichor(e2e.Invalid, []string{"this worker connects to nodes from 127.0.0.1"}, "upgrade", changed, "-f", file, "--single-control-plane", "--yes")
	file = s.Write(spec)
	s.Ichor(e2e.OK, nil, "upgrade", changed, "-f", file, "--single-control-plane")
	s.WantAccess(changed, e2e.NewOffice, false)
	s.Ichor(e2e.OK, []string{"nothing was changed"}, "upgrade", changed, "-f", file)
	s.WantNodes(changed, 2)
	return spec
}
