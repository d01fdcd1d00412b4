package lives

import (
	"strings"
	"testing"
	"time"
)

// wantPlaneAddresses requires that a talosconfig names the addresses that the control planes have.
func (s *initial) wantPlaneAddresses() {
	s.t.Helper()
	config := s.exits(0, "talosconfig demo")
	for _, m := range s.of("cp") {
		if !strings.Contains(config, "- "+m.Public+"\n") {
			s.t.Fatalf("the talosconfig lacks %s, the address of %s", m.Public, m.Name)
		}
	}
}

// EC2 gives an instance that is stopped and started a new public address, and its former one to a stranger.
func TestNewAddressesOfNodes(t *testing.T) {
	t.Run("after a planned shutdown", func(t *testing.T) {
		fromInit(t, initAWS, "--control-planes 3 --talos v1.13.5", func(s *initial) {
			s.exits(0, applyInitial)
			s.exits(0, "pause demo/general")
			all := s.of("")
			for _, m := range all {
				s.world.SwitchOff(m.Name)
			}
			time.Sleep(20 * time.Minute)
			for _, m := range all {
				s.world.SwitchOn(m.Name)
			}
			time.Sleep(5 * time.Minute)
			s.wantPlaneAddresses() // before any operation
			s.exits(0, "resume demo/general")
			s.exits(0, "backup demo")
			s.wantNoDrift()
			s.exits(0, "upgrade demo --talos v1.14.1 --dry-run")
			s.exits(0, "replace demo "+all[0].Name)
		})
	})
	t.Run("that no group has noticed", func(t *testing.T) {
		fromInit(t, initAWS, "", func(s *initial) {
			s.exits(0, applyInitial)
			plane, node := s.of("cp")[0].Name, s.of("general")[0].Name
			s.world.SwapAddresses(plane, node)
			s.exits(0, "backup demo")
			s.wantPlaneAddresses()
			s.world.SwapAddresses(plane, node)
			s.set("network.adminCIDRs: [127.0.0.0/8, 203.0.113.0/24]")
			s.exits(0, applyInitial)
			s.wantNoDrift()
		})
	})
}
