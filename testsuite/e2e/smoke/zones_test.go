//go:build systems

package smoke

import (
	"net/http"
	"strconv"
	"strings"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/e2e"
)

// wantZones requires that the machines of each group are spread over the zones of the spec,
// except for the group whose flavor one zone lacks.
func wantZones(s *e2e.System, spec cluster.Cluster) {
	s.T.Helper()
	wanted := map[string][]string{cluster.ControlPlaneGroup: spec.Spec.ControlPlane.Zones}
	for _, g := range spec.Spec.NodeGroups {
		wanted[g.Name] = g.Zones
	}
	for group, zones := range wanted {
		if len(zones) == 0 {
			zones = []string{spec.Spec.Cloud.Zone}
		}
		got, all := s.ZonesOf(spec.Metadata.Name, group), 0
		for _, n := range got {
			all += n
		}
		if group == s.Provider.ScarceGroup {
			continue
		}
		for _, zone := range zones {
			all -= got[zone]
			for _, other := range zones {
				if got[zone] > got[other]+1 {
					s.T.Errorf("group %s is not balanced: %v", group, got)
				}
			}
		}
		if all != 0 {
			s.T.Errorf("group %s is to be in %v, and is in %v", group, zones, got)
		}
	}
}

// withoutCapacity scales the group whose flavor one zone lacks.
func withoutCapacity(s *e2e.System, name string, nodes int, groups map[string]int) {
	group, ready := s.Provider.ScarceGroup, name+"/"+s.Provider.ScarceGroup
	_, zone, _ := strings.Cut(s.Provider.Scarce, "@")
	was := groups[group]
	wantSize := func(size int) {
		s.T.Helper()
		s.WantNodes(name, nodes-was+size)
		if in := s.ZonesOf(name, group); in[zone] != 0 {
			s.T.Errorf("machines in %v, and %s has no capacity", in, zone)
		}
	}
	wantSize(was)
	if refused(s) == 0 {
		s.T.Error("no machine was refused for lack of capacity")
	}
	for _, size := range []int{was + 2, was - 1, was} {
		n := strconv.Itoa(size)
		s.Ichor(e2e.OK, []string{ready + ": " + n + " of " + n + " ready"}, "scale", ready, "--to", n, "--wait")
		wantSize(size)
	}
}

// refused counts the requests for machines that the cloud refused.
func refused(s *e2e.System) int {
	s.T.Helper()
	var requests []struct {
		Method, Path string
		Status       int
	}
	if err := s.Cloud(s.T.Context(), http.MethodGet, "_devcloud/requests", nil, &requests); err != nil {
		s.T.Fatal(err)
	}
	n := 0
	for _, r := range requests {
		if r.Method+" "+r.Path == s.Provider.Routes.Machine && r.Status == http.StatusBadRequest {
			n++
		}
	}
	return n
}
