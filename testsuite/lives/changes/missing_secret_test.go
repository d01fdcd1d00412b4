package changes

import (
	"testing"
	"time"

	"github.com/ichor-project/ichor/testsuite/lives"
)

const (
	missingPassword = "env:PASSWORD is empty"
	restoreLatest   = "restore demo --snapshot latest --unreachable-is-lost --yes"
)

// What needs a new machine config is refused before it touches a machine.
func TestMissingSecretOfAPatch(t *testing.T) {
	refused := func(s *lives.Initial, code int, line string) {
		s.T.Helper()
		before := len(s.World.Events())
		if s.Exits(code, line, missingPassword); len(s.World.Events()) > before {
			s.T.Fatalf("ichor %s is refused after %v", line, s.World.Events()[before:])
		}
	}
	created := func(s *lives.Initial) {
		s.Set("talos.patches: [" + registryPatch + "]")
		s.World.SetSecret("env:PASSWORD", " ")
		refused(s, lives.ExitInvalid, "plan -f demo.yaml")
		s.World.SetSecret("env:PASSWORD", "password")
		s.Exits(0, lives.ApplyInitial)
		s.Exits(0, "backup demo")
		s.World.SetSecret("env:PASSWORD", " ")
	}
	t.Run("restore", func(t *testing.T) {
		lives.FromInit(t, lives.InitCloudscale, "--control-planes 3", func(s *lives.Initial) {
			created(s)
			refused(s, lives.ExitInvalid, "rotate demo talos-ca --yes")
			for _, m := range s.Of(lives.Planes)[:2] {
				s.World.Vanish(m.Name)
			}
			time.Sleep(time.Minute)
			refused(s, lives.ExitInvalid, restoreLatest)
			s.Set("talos.patches: null")
			s.Exits(0, restoreLatest+" -f demo.yaml --patches")
			s.Exits(0, "upgrade demo")
		})
	})
	t.Run("reinstall", func(t *testing.T) {
		lives.FromInit(t, lives.InitPool, "", func(s *lives.Initial) {
			s.Pool.Spec.Machines = s.Pool.Spec.Machines[:2]
			s.Write("pool.yaml", s.Pool)
			created(s)
			refused(s, 1, "replace demo "+s.Of(lives.General)[0].Name)
		})
	})
}
