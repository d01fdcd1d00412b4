package recovery

import (
	"strings"
	"testing"
	"time"

	"github.com/ichor-project/ichor/testsuite/lives"
)

// wantPlaneAddresses requires that a talosconfig names the addresses that the control planes have.
func wantPlaneAddresses(s *lives.Initial) {
	s.T.Helper()
	config := s.Exits(0, "talosconfig demo")
	for _, m := range s.Of("cp") {
		if !strings.Contains(config, "- "+m.Public+"\n") {
			s.T.Fatalf("the talosconfig lacks %s, the address of %s", m.Public, m.Name)
		}
	}
}

// EC2 gives an instance that is stopped and started a new public address, and its former one to a stranger.
func TestNewAddressesOfNodes(t *testing.T) {
	t.Run("after a planned shutdown", func(t *testing.T) {
		lives.FromInit(t, lives.InitAWS, "--control-planes 3 --talos v1.13.5", func(s *lives.Initial) {
			s.Exits(0, lives.ApplyInitial)
			s.Exits(0, "pause demo/general")
			all := s.Of("")
			for _, m := range all {
				s.World.SwitchOff(m.Name)
			}
			time.Sleep(20 * time.Minute)
			for _, m := range all {
				s.World.SwitchOn(m.Name)
			}
			time.Sleep(5 * time.Minute)
			wantPlaneAddresses(s) // before any operation
			s.Exits(0, "resume demo/general")
			s.Exits(0, "backup demo")
			s.WantNoDrift()
			s.Exits(0, "upgrade demo --talos v1.14.1 --dry-run")
			s.Exits(0, "replace demo "+all[0].Name)
		})
	})
	t.Run("that no group has noticed", func(t *testing.T) {
		lives.FromInit(t, lives.InitAWS, "", func(s *lives.Initial) {
			s.Exits(0, lives.ApplyInitial)
			plane, node := s.Of("cp")[0].Name, s.Of("general")[0].Name
			s.World.SwapAddresses(plane, node)
			s.Exits(0, "backup demo")
			wantPlaneAddresses(s)
			s.World.SwapAddresses(plane, node)
			s.Set("network.adminCIDRs: [127.0.0.0/8, 203.0.113.0/24]")
			s.Exits(0, lives.ApplyInitial)
			s.WantNoDrift()
		})
	})
}
