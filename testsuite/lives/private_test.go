package lives

import (
	"regexp"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/ichor-project/ichor/testsuite/lives/world"
)

func TestPrivateCluster(t *testing.T) {
	byHand(t, file{planes: 3, max: 3, private: true}, func(l *life) {
		wantPrivate := func(after string, count int) {
			all := l.world.Machines()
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

		public := strings.NewReplacer("privateNodes: true, ", "", "private: true", "").Replace(l.file.String())
		a := l.runWith(public, "apply", "-f", "-", "--yes")
		for _, text := range []string{"spec.network.privateNodes", "spec.endpoint", "create a second cluster"} {
			if a.code == 0 || !strings.Contains(a.out+a.errOut, text) {
				t.Errorf("a file with public nodes is not refused with %q: exit code %d\n%s%s", text, a.code, a.out, a.errOut)
			}
		}

		f := l.file
		f.talos, f.flavor, f.batch = 1, 1, true
		l.applyNow(f)
		wantPrivate("an upgrade with new machines", 6)
		l.ichor("status", demo, "--drift")

		l.ichor("backup", demo)
		l.delete()
		l.ichor("recover", demo, "--yes")
		wantPrivate("the recovery", 6)
		l.delete()
	})
}

func TestPrivateClusterWithoutRoute(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLife(t, nil)
		l.file = file{planes: 1, max: 3, private: true}
		l.world.Set(world.NoRoute, true)
		a := l.run("provision", "-f", "-")
		if a.code == 0 || !regexp.MustCompile(`10\.0\.0\.\d+:50000`).MatchString(a.errOut) {
			t.Errorf("the creation does not fail with an address and a port: exit code %d\n%s%s", a.code, a.out, a.errOut)
		}
		if left := l.world.Machines(); len(left) > 0 {
			t.Errorf("%d machines are left", len(left))
		}
	})
}
