package changes

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/lives"
	"github.com/ichor-project/ichor/testsuite/lives/world"
	"github.com/ichor-project/ichor/workflows/api"
)

// TestApplyBesideUpgradeAndProvision gives edited files to each command that takes one.
func TestApplyBesideUpgradeAndProvision(t *testing.T) {
	tellApplyStory(t, lives.File{Planes: 1, Max: 3}, "provision -f -", func(s *applyStory) {
		s.refusesAnotherNetwork()
		s.asksBeforeAnOutageOnly()
		s.raisesMaxByUpgrade()
		s.addsAndRemovesGroupByUpgrade()
		s.lowersMaxBelowSize()
	})
}

func (s *applyStory) refusesAnotherNetwork() {
	network, machines, resources := s.spec.Spec.Network, s.World.Machines(), s.World.Resources()
	for _, field := range []struct {
		name  string
		value *string
	}{{"spec.network.podCIDR", &s.spec.Spec.Network.PodCIDR}, {"spec.network.cidr", &s.spec.Spec.Network.CIDR}} {
		*field.value = "10.245.0.0/16"
		s.command(lives.ExitInvalid, "apply -f - --yes", field.name, "refused", "create a second cluster", "1 refused field; nothing was changed")
		s.spec.Spec.Network = network
	}
	if !slices.Equal(s.World.Machines(), machines) || !slices.Equal(s.World.Resources(), resources) {
		s.T.Error("a refused file has changed the cloud")
	}
	s.wantNothingToDo()
}

// asksBeforeAnOutageOnly plans labels of worker nodes, and a flag for which the API server of the only control plane restarts.
func (s *applyStory) asksBeforeAnOutageOnly() {
	spec, labels := &s.spec.Spec, map[string]string{"example.com/a": "b"}
	spec.NodeGroups[0].Labels = labels
	a := s.command(0, "upgrade demo -f - --dry-run", "example.com/a=b", "Run without --dry-run to start the upgrade")
	if strings.Contains(a.Out+a.ErrOut, "single-control-plane") {
		s.T.Errorf("it asks for consent to an outage:\n%s%s", a.Out, a.ErrOut)
	}
	patches := spec.ControlPlane.Patches
	spec.ControlPlane.Patches = append(slices.Clip(patches), cluster.Source{Inline: "cluster: {apiServer: {extraArgs: {v: '2'}}}"})
	s.command(lives.ExitConflict, "upgrade demo -f - --dry-run", "allow it once with --single-control-plane")
	spec.NodeGroups[0].Labels, spec.ControlPlane.Patches = nil, patches
}

func (s *applyStory) raisesMaxByUpgrade() {
	const bounds = "spec.nodeGroups[worker].max is 5, it was 3"
	s.spec.Spec.NodeGroups[0].Max = 5
	path := filepath.Join(s.T.TempDir(), "cluster.json")
	s.Must(os.WriteFile(path, []byte(s.text()), 0o600))
	a := s.Run("provision", "-f", path)
	s.wantAnswer(a, lives.ExitConflict, "`ichor apply -f "+path+"` changes it")
	if strings.Contains(a.ErrOut, "delete") {
		s.T.Errorf("the advice for a living cluster is to delete it: %s", a.ErrOut)
	}
	s.command(0, "upgrade demo -f - --dry-run", bounds, "nothing was changed")
	s.command(0, "upgrade demo -f - --yes", bounds)
}

func (s *applyStory) addsAndRemovesGroupByUpgrade() {
	s.addGroup("db")
	s.spec.Spec.NodeGroups[1].Labels = map[string]string{"example.com/db": "yes"}
	s.wantEffects(lives.Effects{}, func() { s.command(0, "upgrade demo -f - --dry-run", "spec.nodeGroups[db] is new") })
	s.command(0, "upgrade demo -f - --yes", "spec.nodeGroups[db] is new")
	s.wantGroups(map[string]int{lives.Planes: 1, lives.Workers: 1, "db": 1})
	s.command(0, "upgrade demo -f - --yes", "nothing was changed")
	s.command(0, "provision -f -", "nothing was changed")
	s.scaleTo("db", 2)

	s.removeGroup("db")
	s.wantEffects(lives.Effects{}, func() { s.command(0, "upgrade demo -f - --dry-run", "spec.nodeGroups[db] is removed") })
	s.command(0, "upgrade demo -f - --yes", "spec.nodeGroups[db] is removed")
	s.wantGroups(map[string]int{lives.Planes: 1, lives.Workers: 1})
	s.command(0, "upgrade demo -f - --yes", "nothing was changed")
}

// lowersMaxBelowSize does so first with ichor upgrade, which keeps the machines.
func (s *applyStory) lowersMaxBelowSize() {
	const field, drains = "spec.nodeGroups[worker].max", "drains and deletes 2 machines"
	s.scaleTo(lives.Workers, 4)
	s.spec.Spec.NodeGroups[0].Max = 2
	s.command(0, "plan -f -", field+": 5 -> 2", drains)
	s.command(0, "upgrade demo -f - --yes")
	s.wantGroups(map[string]int{lives.Planes: 1, lives.Workers: 4})
	s.command(0, "apply -f - --yes", field+" is 2\n", drains, "was reduced from 4 to 2 machines")
	s.wantGroups(map[string]int{lives.Planes: 1, lives.Workers: 2})
	s.command(0, "apply -f - --yes", "nothing was changed")
	s.spec.Spec.NodeGroups[0].Max = 5
	s.command(0, "apply -f - --yes")
	s.scaleTo(lives.Workers, 1)
}

// TestApplyGroupsAndVersions changes groups during an upgrade, after it, and in one edit with the versions.
func TestApplyGroupsAndVersions(t *testing.T) {
	tellApplyStory(t, lives.File{Planes: 1, Max: 3, Talos: 1}, "apply -f - --yes", func(s *applyStory) {
		s.isRefusedDuringAnUpgrade()
		s.addsGroupsByReviewedPlan()
		s.changesAllInOneEdit()
	})
}

// isRefusedDuringAnUpgrade applies a file with two more groups while a person upgrades Talos by flags. A plan of the file works.
func (s *applyStory) isRefusedDuringAnUpgrade() {
	talos := lives.TalosVersions[2]
	run := s.background("upgrade demo --single-control-plane --approve stage --talos " + talos)
	s.Await("it asks", func() bool {
		var status api.UpgradeStatus
		v, err := s.Client.QueryWorkflow(s.T.Context(), cluster.LifecycleID(lives.Demo), "", api.QueryUpgrade)
		return err == nil && v.Get(&status) == nil && strings.Contains(status.PendingApproval, talos)
	})
	s.spec.Spec.Talos.Version = talos
	s.addGroup("db")
	s.addGroup("web")
	s.command(lives.ExitConflict, "apply -f - --yes", "RollingUpgrade, running since", "holds the lock")
	s.command(0, "plan -f -", "spec.nodeGroups[db] is new", "creates 1 machine", "RollingUpgrade has been running since")
	s.command(0, "approve demo")
	s.wantAnswer(<-run, 0, "2 nodes were upgraded")
	s.wantVersions()
	s.wantGroups(map[string]int{lives.Planes: 1, lives.Workers: 1})
}

// addsGroupsByReviewedPlan makes only the machines of the new groups, with the versions that the cluster runs by now.
func (s *applyStory) addsGroupsByReviewedPlan() {
	reviewed := filepath.Join(s.T.TempDir(), "plan.json")
	s.Must(os.WriteFile(reviewed, []byte(s.command(0, "plan -f - -o json").Out), 0o600))
	s.wantEffects(lives.Effects{Created: 2}, func() {
		s.wantAnswer(s.RunWith(s.text(), "apply", "-f", "-", "--plan", reviewed), 0, "spec.nodeGroups[db] is new", "spec.nodeGroups[web] is new")
	})
	s.wantGroups(map[string]int{lives.Planes: 1, lives.Workers: 1, "db": 1, "web": 1})
	s.wantVersions()
	s.wantNothingToDo()
}

// changesAllInOneEdit raises Kubernetes, adds an extension, and adds, changes and removes groups. No node is disturbed twice.
func (s *applyStory) changesAllInOneEdit() {
	s.scaleTo(lives.Workers, 3)
	spec, old, before := &s.spec.Spec, s.Machines(lives.Workers), len(s.World.Events())
	spec.Kubernetes.Version, spec.Talos.Extensions = lives.KubernetesVersions[1], []string{"siderolabs/qemu-guest-agent"}
	spec.NodeGroups[0].Flavor = lives.Flavors[1]
	s.removeGroup("web")
	s.addGroup("cache")
	s.command(0, "apply -f - --yes --single-control-plane --max-unavailable 3")
	s.wantSteps("Kubernetes "+lives.KubernetesVersions[0]+" to "+lives.KubernetesVersions[1], "create new groups", "machines with other settings",
		"apply the settings")
	s.wantGroups(map[string]int{lives.Planes: 1, lives.Workers: 3, "db": 1, "cache": 1})
	s.wantReplaced(old, lives.Flavors[1])
	s.wantVersions()
	cordons := map[string]int{}
	for _, e := range s.World.Events()[before:] {
		if cordons[e.Machine] += lives.When(e.Kind == world.Cordoned, 1); cordons[e.Machine] > 1 {
			s.T.Fatalf("a node is cordoned twice: %s", e)
		}
	}
	s.wantNothingToDo()
}

// wantSteps wants that the last run had steps with these texts in this order.
func (s *applyStory) wantSteps(texts ...string) {
	s.T.Helper()
	var p api.Progress
	v, err := s.Client.QueryWorkflow(s.T.Context(), cluster.LifecycleID(lives.Demo), "", api.QueryProgress)
	s.Must(err)
	s.Must(v.Get(&p))
	for _, step := range p.Steps {
		if len(texts) > 0 && strings.Contains(step.Name, texts[0]) {
			texts = texts[1:]
		}
	}
	if len(texts) > 0 {
		s.T.Errorf("the steps %+v lack %q in this order", p.Steps, texts)
	}
}
