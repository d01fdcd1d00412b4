package talosnode_test

import (
	"testing"

	"github.com/ichor-project/ichor/testsuite/devcloud/talosnode"
)

// The second installation in one boot replaces the running system, so a rollback boots the new one.
func TestSecondInstallation(t *testing.T) {
	t.Parallel()

	l, _, s, c := single(t, "v1.14", "v1.14.1")
	pull(t, c, newInstaller)

	for _, want := range []string{"v1.14.1", "v1.14.2"} {
		if code, err := upgrade(t, c, newInstaller); code != 0 || err != nil {
			t.Fatal(code, err)
		}

		if next, other := l.Fleet.Node(s.UUID).Systems(); next != "v1.14.2" || other != want {
			t.Errorf("the disk has %s and %s, want v1.14.2 and %s", next, other, want)
		}
	}

	before := currentBoot(t, c)
	if err := c.Rollback(call(t)); err != nil {
		t.Fatal(err)
	}

	rebooted(t, c, before)

	if v, _ := system(t, c); v != "v1.14.2" {
		t.Errorf("runs %s", v)
	}
}

// The exit code depends on the version of the installer, not on that of the node.
func TestInstallerExitCodes(t *testing.T) {
	t.Parallel()

	l, _, s, c := single(t, "v1.13", "v1.13.5")
	l.Fleet.Node(s.UUID).Inject(talosnode.Faults{BootPartitionFull: true})

	// The first and the last do not take over from this version.
	for version, want := range map[string]int32{"v1.9.0": 1, "v1.13.9": 1, "v1.14.1": 7, "v1.18.0": 4} {
		image := "factory.talos.dev/openstack-installer/x:" + version
		pull(t, c, image)

		if code, err := upgrade(t, c, image); code != want || err != nil {
			t.Errorf("%s: exit code %d, want %d: %v", version, code, want, err)
		}
	}
}
