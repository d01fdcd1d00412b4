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
	"github.com/ichor-project/ichor/internal/model/plan/upgradeplan"
	"github.com/ichor-project/ichor/internal/secrets"
	"github.com/ichor-project/ichor/testsuite/advice"
	"github.com/ichor-project/ichor/testsuite/devcloud/guest"
	"github.com/ichor-project/ichor/testsuite/devcloud/talosnode/nodetest"
	"github.com/ichor-project/ichor/testsuite/fixture"
	"github.com/ichor-project/ichor/testsuite/stack"
)

// The nodes of an advised cluster run oldTalos, and its pre-flight is that of an upgrade to newTalos.
const (
	oldTalos = "v1.13.9"
	newTalos = "v1.14.1"
)

// advised is a cluster about which Ichor's activities give advice. They reach the nodes by the real client; store and factory are a fixture's.
type advised struct {
	t        *testing.T
	cloud    *nodetest.Cloud
	ctl      *talosctl
	fake     *fixture.Cluster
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
	a := &advised{t: t, cloud: l, ctl: newTalosctl(t, p, servers[0]), fake: fixture.New(), bundle: secrets.NewValue(bundle), machines: talos.Machines{}}
	a.must(err)
	a.kube, a.env = a.fake.Activities().Clients, []string{"TALOSCONFIG=" + a.ctl.talosconfig}
	a.fake.Objects["bundle"] = string(bundle)
	pinned := &a.fake.Rec.Pinned
	pinned.TalosVersion, pinned.Schematic = oldTalos, servers[0].Image.Schematic
	pinned.InstallerImage = a.installer("", oldTalos)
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
	a.nodes, a.fake.Nodes[node.Address] = append(a.nodes, target), &fixture.Node{Name: s.Name, Address: node.Address}
}

func (a *advised) address(i int) string { return a.nodes[i].Node.Address }

func (a *advised) installer(suffix, version string) string {
	return "factory.talos.dev/openstack-installer" + suffix + "/" + a.fake.Rec.Pinned.Schematic + ":" + version
}

func (a *advised) person(sees func() string) advice.Person {
	return advice.Person{
		Sees: sees, Types: advice.Programs(a.t, a.t.TempDir(), a.env...), Waits: func(what string, done func() bool) { stack.Until(a.t, what, done) },
	}
}

// preflight returns the problems and warnings of the pre-flight, one a line.
func (a *advised) preflight() (text string) {
	v, last := a.fake.Activities().Versions, a.fake.Rec.Pinned
	last.TalosVersion, last.InstallerImage = newTalos, a.installer("", newTalos)
	checks := &preflight.Preflight{
		Store: v.Store, Configs: v.Configs, Machines: a.machines, Kube: a.kube, Factory: v.Factory, Releases: v.Releases,
		Inspect: fixture.Inspector{Cluster: a.fake}, Now: a.fake.Activities().Records.Now,
	}
	a.must(fixture.Execute(a.t, nil, func(ctx context.Context) error {
		out, err := checks.CheckUpgrade(ctx, preflight.CheckUpgradeInput{
			Ref: fixture.Ref, Nodes: a.nodes, Last: wire.PinnedStage{Spec: a.fake.Rec.Spec, Pinned: last},
			Stages: []upgradeplan.Stage{{Kind: upgradeplan.StageTalos, From: activities.VersionsOf(a.fake.Rec.Pinned), To: activities.VersionsOf(last)}},
		})
		for _, r := range append(out.Problems, out.Warnings...) {
			text += fmt.Sprintln(r.Field, r.Reason)
		}
		return err
	}))
	return text
}
