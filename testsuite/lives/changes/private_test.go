package changes

import (
	"regexp"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/ichor-project/ichor/testsuite/lives"
	"github.com/ichor-project/ichor/testsuite/lives/world"
)

func TestPrivateCluster(t *testing.T) {
	lives.ByHand(t, lives.File{Planes: 3, Max: 3, Private: true}, func(l *lives.Life) {
		wantPrivate := func(after string, count int) {
			all := l.World.Machines()
			if len(all) != count {
				t.Errorf("after %s there are %d machines, want %d", after, len(all), count)
			}
			for _, m := range all {
				if m.Public != "" || !m.Ready {
					t.Errorf("after %s, %s has the public address %q; ready: %t", after, m.Name, m.Public, m.Ready)
				}
			}
		}
		wantPrivate("the creation", 5)

		public := strings.NewReplacer("privateNodes: true, ", "", "private: true", "").Replace(l.File.String())
		a := l.RunWith(public, "apply", "-f", "-", "--yes")
		for _, text := range []string{"spec.network.privateNodes", "spec.endpoint", "create a second cluster"} {
			if a.Code == 0 || !strings.Contains(a.Out+a.ErrOut, text) {
				t.Errorf("a file with public nodes is not refused with %q: exit code %d\n%s%s", text, a.Code, a.Out, a.ErrOut)
			}
		}

		f := l.File
		f.Talos, f.Flavor, f.Batch = 1, 1, true
		l.ApplyNow(f)
		wantPrivate("an upgrade with new machines", 6)
		l.Ichor("status", lives.Demo, "--drift")

		l.Ichor("backup", lives.Demo)
		l.Delete()
		l.Ichor("recover", lives.Demo, "--yes")
		wantPrivate("the recovery", 6)
		l.Delete()
	})
}

func TestPrivateClusterWithoutRoute(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := lives.NewLife(t, nil)
		l.File = lives.File{Planes: 1, Max: 3, Private: true}
		l.World.Set(world.NoRoute, true)
		a := l.Run("provision", "-f", "-")
		if a.Code == 0 || !regexp.MustCompile(`10\.0\.0\.\d+:50000`).MatchString(a.ErrOut) {
			t.Errorf("the creation does not fail with an address and a port: exit code %d\n%s%s", a.Code, a.Out, a.ErrOut)
		}
		if left := l.World.Machines(); len(left) > 0 {
			t.Errorf("%d machines are left", len(left))
		}
	})
}
