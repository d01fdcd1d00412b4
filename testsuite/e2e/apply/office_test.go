//go:build systems

package apply

import (
	"strings"

	"github.com/ichor-project/ichor/testsuite/e2e"
)

// officeAddedAndRemoved admits another office at the nodes and at the endpoint, and removes it again, with ichor upgrade.
func officeAddedAndRemoved(e *e2e.Edited) {
	s, spec := e.System, e.Cluster
	s.WantAccess(changed, e2e.NewOffice, false)
	other := e2e.Copied(spec)
	other.Spec.Network.AdminCIDRs = append(other.Spec.Network.AdminCIDRs, e2e.NewOffice+"/32")
	file, ranges := s.Write(other), strings.Join(other.Spec.Network.AdminCIDRs, ", ")
	s.Ichor(e2e.OK, []string{"spec.network.adminCIDRs is " + ranges}, "upgrade", changed, "-f", file, "--single-control-plane")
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
}
