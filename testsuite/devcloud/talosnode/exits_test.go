package talosnode_test

import (
	"errors"
	"testing"

	"github.com/siderolabs/talos/pkg/machinery/api/machine"

	"github.com/ichor-project/ichor/testsuite/devcloud/components"
	"github.com/ichor-project/ichor/testsuite/devcloud/guest"
	"github.com/ichor-project/ichor/testsuite/devcloud/talosnode"
	"github.com/ichor-project/ichor/testsuite/devcloud/talosnode/nodetest"
)

func TestComponentsCampaignAndExit(t *testing.T) {
	const node, manager, scheduler = "demo-cp-0", "kube-controller-manager", "kube-scheduler"

	l := nodetest.New(t)
	p := nodetest.NewPKI(t, "v1.13")
	s := l.Server(node, p.ControlPlane(), func(s *guest.Server) { s.Image.TalosVersion = "v1.14.1" })
	n := l.Boot(s)
	c := p.Dial(s.Loopback)
	await := func(what string, is func() bool) {
		t.Helper()
		nodetest.Eventually(t, what, func() error {
			if !is() {
				return errors.New("not yet")
			}

			return nil
		})
	}

	nodetest.Logged(t, n, "booting as controlplane")
	nodetest.Eventually(t, "bootstrap", func() error { return c.Bootstrap(t.Context(), &machine.BootstrapRequest{}) })
	await("both take part", func() bool {
		return l.Kube.Campaign(node, manager).Lease == manager && l.Kube.Campaign(node, scheduler).Lease == scheduler
	})

	apply(t, c, p.ControlPlane(`cluster: {controllerManager: {extraArgs: {node-cidr-mask-size: "25"}}}`))
	await("a standby with a refused flag is ready", func() bool {
		return l.Kube.Campaign(node, manager).ExitsAsLeader && l.Kube.StaticPods(node)[manager].Ready
	})

	n.Inject(talosnode.Faults{Exit: components.Exit{Component: scheduler, Talos: "v1.14.0"}})
	await("the scheduler exits", func() bool {
		pod := l.Kube.StaticPods(node)[scheduler]

		return !pod.Ready && pod.Waiting == "CrashLoopBackOff" && l.Kube.Campaign(node, scheduler).Lease == ""
	})

	n.Inject(talosnode.Faults{})
	await("it runs again", func() bool { return l.Kube.StaticPods(node)[scheduler].Ready })
}
