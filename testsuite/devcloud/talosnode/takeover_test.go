package talosnode_test

import (
	"errors"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/siderolabs/talos/pkg/machinery/api/machine"
	"github.com/siderolabs/talos/pkg/machinery/client"

	"github.com/ichor-project/ichor/testsuite/devcloud/talosnode/nodetest"
)

// A shutdown takes the place of an upgrade that waits for its drain, and a reboot does not.
func TestShutdownTakesOver(t *testing.T) {
	t.Parallel()

	l := nodetest.New(t)
	p := nodetest.NewPKI(t, "v1.14")
	s := l.Server("cp-0", p.ControlPlane())
	n := l.Boot(s)
	c := p.Dial(s.Loopback)
	bootstrap(t, c)
	ready(t, c)

	l.Kube.Budget.Add(1)

	release := sync.OnceFunc(l.Kube.Budget.Done)
	defer release()

	image := "factory.talos.dev/openstack-installer/" + s.Image.Schematic + ":v1.14.2"
	if _, err := c.MachineClient.Upgrade(call(t), &machine.UpgradeRequest{Image: image}); err != nil {
		t.Fatal(err)
	}

	if err := c.Reboot(call(t)); err != nil {
		t.Fatal(err)
	}

	if err := c.Shutdown(call(t), client.WithShutdownForce(true)); err != nil {
		t.Fatal(err)
	}

	release()

	said := func(text string) bool {
		return slices.ContainsFunc(n.Log(), func(line string) bool { return strings.Contains(line, text) })
	}

	nodetest.Eventually(t, "the shutdown", func() error {
		if !said("shutdown sequence: done") {
			return errors.New(strings.Join(n.Log(), "\n"))
		}

		return nil
	})

	if _, other := n.Systems(); other != "" || said("reboot sequence: start") {
		t.Errorf("the other slot has %q after:\n%s", other, strings.Join(n.Log(), "\n"))
	}
}
