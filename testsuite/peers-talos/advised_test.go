//go:build systems

package peerstalos

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"go.yaml.in/yaml/v4"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/activities/preflight"
	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/clients/talos"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/internal/model/plan/upgradeplan"
	"github.com/ichor-project/ichor/internal/secrets"
	"github.com/ichor-project/ichor/testsuite/advice"
	"github.com/ichor-project/ichor/testsuite/devcloud/guest"
	"github.com/ichor-project/ichor/testsuite/devcloud/talosnode/nodetest"
	"github.com/ichor-project/ichor/testsuite/fixture"
	"github.com/ichor-project/ichor/testsuite/lives/activitytest"
	"github.com/ichor-project/ichor/testsuite/stack"
)

// The nodes of an advised cluster run oldTalos, and its pre-flight is that of an upgrade to newTalos.
const (
	oldTalos = "v1.13.9"
	newTalos = "v1.14.1"
)

// advised is a cluster about which Ichor's activities give advice. They reach the nodes by the real client; the rest is simulated.
type advised struct {
	t        *testing.T
	cloud    *nodetest.Cloud
	ctl      *talosctl
	recorded *activitytest.Cluster
	bundle   secrets.Value
	machines activities.Machines
	kube     *activities.KubeClients
	nodes    []wire.UpgradeTarget
	// env is that of the person's programs.
	env []string
}

// newAdvised boots servers, and bootstraps the first. Those with "-cp-" in their names are control planes.
func newAdvised(t *testing.T, l *nodetest.Cloud, p *nodetest.PKI, servers ...guest.Server) *advised {
	t.Helper()
	bundle, err := yaml.Marshal(p.Bundle)
	a := &advised{
		t: t, cloud: l, ctl: newTalosctl(t, p, servers[0]), recorded: activitytest.Setup{}.New(t),
		bundle: secrets.NewValue(bundle), machines: talos.Machines{},
	}
	a.must(err)
	a.kube, a.env = a.recorded.Clients, []string{"TALOSCONFIG=" + a.ctl.talosconfig}
	a.recorded.UseBundle(a.bundle)
	a.recorded.Edit(func(r *cluster.Record) {
		r.Pinned.TalosVersion, r.Pinned.Schematic = oldTalos, servers[0].Image.Schematic
	})
	a.recorded.Edit(func(r *cluster.Record) { r.Pinned.InstallerImage = a.installer("", oldTalos) })
	for _, s := range servers {
		a.boot(s)
	}
	a.ctl.says([]string{"-n", a.address(0), "bootstrap"})
	return a
}

func withOldTalos(s *guest.Server) { s.Image.TalosVersion = oldTalos }

func (a *advised) must(err error) {
	a.t.Helper()
	if err != nil {
		a.t.Fatal(err)
	}
}

func (a *advised) boot(s guest.Server) {
	a.cloud.Boot(s)
	node := cluster.NodeAddress{MachineID: s.UUID, Name: s.Name, Address: s.Loopback.String(), Private: s.Private[0].String()}
	target := wire.UpgradeTarget{Node: node, Group: "worker", Role: cluster.RoleWorker}
	if strings.Contains(s.Name, "-cp-") {
		target.Group, target.Role = cluster.ControlPlaneGroup, cluster.RoleControlPlane
	}
	a.nodes = append(a.nodes, target)
}

func (a *advised) address(i int) string { return a.nodes[i].Node.Address }

func (a *advised) installer(suffix, version string) string {
	return "factory.talos.dev/openstack-installer" + suffix + "/" + a.recorded.Record().Pinned.Schematic + ":" + version
}

func (a *advised) person(sees func() string) advice.Person {
	return advice.Person{
		Sees: sees, Types: advice.Programs(a.t, a.t.TempDir(), a.env...), Waits: func(what string, done func() bool) { stack.Until(a.t, what, done) },
	}
}

// preflight returns the problems and warnings of the pre-flight, one a line.
func (a *advised) preflight() (text string) {
	rec, checks := a.recorded.Record(), *a.recorded.Preflight
	last := rec.Pinned
	last.TalosVersion, last.InstallerImage = newTalos, a.installer("", newTalos)
	checks.Machines, checks.Factory, checks.Inspect = a.machines, anyInstaller{checks.Factory}, roomy{checks.Inspect}
	a.must(fixture.Execute(a.t, nil, func(ctx context.Context) error {
		out, err := checks.CheckUpgrade(ctx, preflight.CheckUpgradeInput{
			Ref: fixture.Ref, Nodes: a.nodes, Last: wire.PinnedStage{Spec: rec.Spec, Pinned: last},
			Stages: []upgradeplan.Stage{{Kind: upgradeplan.StageTalos, From: activities.VersionsOf(rec.Pinned), To: activities.VersionsOf(last)}},
		})
		for _, r := range append(out.Problems, out.Warnings...) {
			text += fmt.Sprintln(r.Field, r.Reason)
		}
		return err
	}))
	return text
}

// anyInstaller is a factory that has the installers of the simulated nodes.
type anyInstaller struct{ activities.Factory }

func (anyInstaller) CheckInstaller(context.Context, string) error { return nil }

// roomy finds free disks on nodes outside the world.
type roomy struct{ activities.Inspector }

func (roomy) Node(context.Context, secrets.Value, string) (live.Inspection, error) {
	return live.Inspection{FreeBytes: 20 << 30, DiskBytes: 40 << 30}, nil
}

func (roomy) InstallerBytes(context.Context, string) (int64, error) { return 100 << 20, nil }
