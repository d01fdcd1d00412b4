package preflight

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/internal/model/plan/upgradeplan"
	"github.com/ichor-project/ichor/testsuite/fixture"
)

// checkInput is an upgrade of everything by two stages.
func checkInput(s *fixture.Cluster) CheckUpgradeInput {
	frozen := s.Rec.Pinned
	frozen.TalosVersion, frozen.KubernetesVersion = "v1.14.1", "v1.36.2"
	frozen.InstallerImage = "factory/fake-installer/" + fixture.SchematicA + ":v1.14.1"
	v := func(talos, kubernetes string) plan.Versions {
		return plan.Versions{Talos: talos, Schematic: fixture.SchematicA, Kubernetes: kubernetes}
	}
	return CheckUpgradeInput{
		Ref: fixture.Ref, Nodes: fixture.All, Last: wire.PinnedStage{Spec: s.Rec.Spec, Pinned: frozen},
		Stages: []upgradeplan.Stage{
			{Kind: upgradeplan.StageTalos, From: v("v1.13.5", "v1.35.1"), To: v("v1.13.9", "v1.35.1")},
			{Kind: upgradeplan.StageTalos, From: v("v1.13.9", "v1.35.1"), To: v("v1.14.1", "v1.35.1")},
			{Kind: upgradeplan.StageKubernetes, From: v("v1.14.1", "v1.35.1"), To: v("v1.14.1", "v1.36.2")},
		},
	}
}

func TestCheckUpgradePasses(t *testing.T) {
	s := fixture.New()
	s.Scaler = "v1.36.0"
	out, err := fixture.Act(t, activitiesOf(s).CheckUpgrade, checkInput(s))
	fixture.WantType(t, err, "")
	if diff := cmp.Diff(CheckUpgradeResult{}, out); diff != "" {
		t.Error(diff)
	}
	for _, call := range []string{
		"installer factory/fake-installer/" + fixture.SchematicA + ":v1.13.9", "installer factory/fake-installer/" + fixture.SchematicA + ":v1.14.1",
		"removed v1.35.1 v1.36.2",
		"size factory/fake-installer/" + fixture.SchematicA + ":v1.14.1", "inspect 192.0.2.12",
	} {
		if s.Count(call) != 1 {
			t.Errorf("%q: %v", call, s.Calls)
		}
	}
}

// TestCheckUpgradeSaysEverything causes each problem alone, and then all together: all are
// reported.
func TestCheckUpgradeSaysEverything(t *testing.T) {
	type flaw struct {
		name    string
		set     func(*fixture.Cluster, *CheckUpgradeInput)
		field   string
		words   string
		warning bool
		alone   bool // it hides others by its nature
	}
	flaws := []flaw{
		{
			name: "unreachable", set: func(s *fixture.Cluster, _ *CheckUpgradeInput) { s.Silent(fixture.Workers[1]) }, field: "demo-worker-2",
			words: "cannot be reached: dial: refused",
		},
		{name: "disk full", set: func(s *fixture.Cluster, _ *CheckUpgradeInput) {
			s.Inspected.Nodes["192.0.2.11"] = live.Inspection{FreeBytes: 300 << 20, DiskBytes: 20 << 30}
		}, field: "demo-worker-1", words: "has 300 MiB free for images, but this upgrade needs"},
		{
			name: "what it takes", set: func(s *fixture.Cluster, _ *CheckUpgradeInput) {
				s.Inspected.Nodes["192.0.2.11"] = live.Inspection{FreeBytes: 300 << 20, DiskBytes: 20 << 30}
			}, field: "demo-worker-1",
			words: "needs 1412 (450 for the installer of v1.13.9, 450 for the installer of v1.14.1, 512 for 2 images of Kubernetes v1.36.2, by " +
				"estimate): free up space", alone: true,
		},
		{name: "disk nearly full", set: func(s *fixture.Cluster, _ *CheckUpgradeInput) { // 14% stay free
			s.Inspected.Nodes["192.0.2.1"] = live.Inspection{FreeBytes: 5 << 30, DiskBytes: 20 << 30}
		}, field: "demo-cp-1", words: "of this upgrade, less than 15% of the disk is free", warning: true},
		{name: "installer of unknown size", set: func(s *fixture.Cluster, _ *CheckUpgradeInput) {
			s.Inspected.BytesErr = fault.New(fault.Unauthorized, "read size", "no")
			s.Inspected.Nodes["192.0.2.12"] = live.Inspection{FreeBytes: 1 << 30, DiskBytes: 20 << 30}
		}, field: "demo-worker-2", words: "needs 2312 (900 for the installer of v1.13.9, by estimate,", alone: true},
		{
			name: "machine API certificate not renewed", set: func(s *fixture.Cluster, _ *CheckUpgradeInput) {
				c := fixture.Fresh("machine API certificate")
				c.RenewedBy, c.NotAfter = fixture.Now.Add(-time.Hour), fixture.Now.Add(5*time.Hour)
				s.Inspected.Nodes["192.0.2.2"] = live.Inspection{FreeBytes: -1, Certificates: []live.Certificate{c}}
			}, field: "demo-cp-2",
			words: "its machine API certificate expires at 2026-11-01 17:00 UTC and should have been renewed by 2026-11-01 11:00 UTC; check the node's clock",
		},
		{name: "kubelet certificate expired", set: func(s *fixture.Cluster, _ *CheckUpgradeInput) {
			c := fixture.Fresh("kubelet client certificate")
			c.NotAfter = fixture.Now.Add(-24 * time.Hour)
			s.Inspected.Nodes["192.0.2.3"] = live.Inspection{FreeBytes: -1, Certificates: []live.Certificate{fixture.Fresh("machine API certificate"), c}}
		}, field: "demo-cp-3", words: "its kubelet client certificate expired at 2026-10-31 12:00 UTC; check"},
		{name: "certificates unreadable", set: func(s *fixture.Cluster, _ *CheckUpgradeInput) {
			s.Inspected.NodeErr["192.0.2.12"] = fault.New(fault.Unavailable, "read", "reset")
		}, field: "demo-worker-2", words: "cannot be read: read: reset; try again", alone: true},
		{
			name: "removed flag", set: func(s *fixture.Cluster, in *CheckUpgradeInput) { patchWorkers(s, in, "kubelet:gone-in-1.36") },
			field: "spec.nodeGroups[0].patches[0]", words: "sets the flag gone-in-1.36 of kubelet, which v1.36.2 refuses, so kubelet would not start",
		},
		{name: "removed flag of a control plane", set: func(s *fixture.Cluster, in *CheckUpgradeInput) {
			in.Last.Spec.ControlPlane.Patches = []cluster.Source{fixture.Source("p", "api")}
			s.Bodies["p@api"] = "kube-apiserver:gone-in-1.36"
		}, field: "spec.controlPlane.patches[0]", words: "kube-apiserver would not start"},
		{name: "configs unreadable", set: func(s *fixture.Cluster, _ *CheckUpgradeInput) {
			s.Inspected.FlagsErr = fault.New(fault.Internal, "read config", "no")
		}, field: "configs", words: "cannot be checked: read config: no", alone: true},
		{name: "worker not ready", set: func(s *fixture.Cluster, _ *CheckUpgradeInput) {
			s.Nodes["192.0.2.11"].Facts.Ready, s.Nodes["192.0.2.11"].Facts.Unmet = false, []string{"services"}
		}, field: "demo-worker-1", words: "is not ready: stage running, missing services", warning: true},
		{
			name: "control plane not ready", set: func(s *fixture.Cluster, _ *CheckUpgradeInput) { s.Nodes["192.0.2.1"].Facts.Stage = "booting" },
			field: "demo-cp-1", words: "is not ready: stage booting",
		},
		{
			name: "unknown version", set: func(s *fixture.Cluster, _ *CheckUpgradeInput) { s.Nodes["192.0.2.2"].Facts.Version = "v1.99.0" }, field: "demo-cp-2",
			words: "runs Talos v1.99.0, which this Ichor does not support",
		},
		{
			name: "secure boot", set: func(s *fixture.Cluster, _ *CheckUpgradeInput) { s.Nodes["192.0.2.11"].Facts.SecureBoot = true }, field: "demo-worker-1",
			words: "upgrade --image factory/fake-installer-secureboot/" + fixture.SchematicA + ":v1.13.9 && talosctl -n 192.0.2.11 upgrade --image " +
				"factory/fake-installer-secureboot/" +
				fixture.SchematicA + ":v1.14.1",
		},
		{
			name: "cordoned", set: func(s *fixture.Cluster, _ *CheckUpgradeInput) { s.ObjectsOf["demo-cp-2"].Cordoned = true }, field: "demo-cp-2",
			words: "is cordoned", warning: true,
		},
		{
			name: "no Node object", set: func(s *fixture.Cluster, _ *CheckUpgradeInput) { delete(s.ObjectsOf, "demo-worker-1") }, field: "demo-worker-1",
			words: "has no Node object",
		},
		{name: "alarm", set: func(s *fixture.Cluster, _ *CheckUpgradeInput) {
			s.Alarms(live.EtcdAlarm{Type: cluster.AlarmNoSpace, Member: 1})
		}, field: "etcd", words: "NOSPACE on member 1 (demo-cp-1); the database has reached its quota"},
		{
			name: "member with errors", set: func(s *fixture.Cluster, _ *CheckUpgradeInput) { s.Nodes["192.0.2.3"].Etcd.Errors = []string{"corrupt"} },
			field: "etcd", words: "demo-cp-3: corrupt; replace that control plane",
		},
		{name: "unknown member", set: func(s *fixture.Cluster, _ *CheckUpgradeInput) {
			for _, n := range s.Nodes {
				if n.Etcd.Running {
					n.Etcd.Members = append(slices.Clone(n.Etcd.Members), live.EtcdMember{ID: 7, Name: "ghost", Learner: true})
				}
			}
		}, field: "etcd", words: "member ghost is not a control plane"},
		{name: "learner", set: func(s *fixture.Cluster, _ *CheckUpgradeInput) {
			for _, n := range s.Nodes {
				if n.Etcd.Running {
					n.Etcd.Members = append([]live.EtcdMember{{ID: 1, Name: "demo-cp-1", Learner: true}}, n.Etcd.Members[1:]...)
				}
			}
		}, field: "etcd", words: "demo-cp-1 does not vote yet", alone: true},
		{name: "no leader", set: func(s *fixture.Cluster, _ *CheckUpgradeInput) { s.Lead(0) }, field: "etcd", words: "do not agree on a leader", alone: true},
		{name: "store", set: func(s *fixture.Cluster, _ *CheckUpgradeInput) {
			s.StoreErr = fault.New(fault.Unauthorized, "put object", "denied")
		}, field: "store", words: "could not be stored: put object: denied"},
		{name: "no installer", set: func(s *fixture.Cluster, _ *CheckUpgradeInput) {
			s.Installers = []string{"factory/fake-installer/" + fixture.SchematicA + ":v1.14.1"}
		}, field: "images", words: ":v1.13.9: look for the installer"},
		{name: "authorities", set: func(s *fixture.Cluster, _ *CheckUpgradeInput) {
			s.Inspected.Authorities[1].NotAfter = time.Date(2026, 11, 9, 0, 0, 0, 0, time.UTC)
		}, field: "certificates", words: "the etcd CA expires on 2026-11-09 and cannot be rotated"},
		{name: "removed API", set: func(s *fixture.Cluster, _ *CheckUpgradeInput) {
			s.Removed = []plan.Refusal{{Field: "Ingress apps/web", Reason: "extensions/v1beta1 is not served any more"}}
		}, field: "Ingress apps/web", words: "not served any more"},
		{name: "stuck budget", set: func(s *fixture.Cluster, _ *CheckUpgradeInput) {
			s.Stuck = stuckOn("demo-worker-1")
		}, field: "apps/web", words: "allows no eviction"},
		{name: "autoscaler", set: func(s *fixture.Cluster, _ *CheckUpgradeInput) { s.Scaler = "v1.34.2" }, field: "autoscaler", words: "v1.34", warning: true},
		{name: "gate", set: func(s *fixture.Cluster, in *CheckUpgradeInput) {
			in.Strategy.Gates = []upgradeplan.Gate{{Name: "shop"}}
			s.Gates["shop"] = fault.New(fault.NotYet, "gate", "2 of 3 replicas")
		}, field: "gate shop", words: "is failing: gate: 2 of 3 replicas"},
		{name: "group", set: func(_ *fixture.Cluster, in *CheckUpgradeInput) {
			in.Groups = []plan.Refusal{{Field: "worker", Reason: "is paused"}}
		}, field: "worker", words: "is paused"},
		{name: "authorities expired", set: func(s *fixture.Cluster, _ *CheckUpgradeInput) {
			s.Inspected.Authorities[0].NotAfter = time.Date(2026, 10, 9, 0, 0, 0, 0, time.UTC)
		}, field: "certificates", words: "the Talos CA expired on 2026-10-09"},
		{name: "authorities unreadable", set: func(s *fixture.Cluster, _ *CheckUpgradeInput) {
			s.Inspected.AuthoritiesErr = fault.New(fault.Internal, "read bundle", "no")
		}, field: "certificates", words: "CAs cannot be read: read bundle: no", alone: true},
		{name: "maintenance", set: func(s *fixture.Cluster, _ *CheckUpgradeInput) {
			s.Nodes["192.0.2.11"].Facts = live.NodeFacts{Stage: "maintenance"}
		}, field: "demo-worker-1", words: "maintenance mode", alone: true},
		{name: "mute", set: func(s *fixture.Cluster, _ *CheckUpgradeInput) {
			s.Nodes["192.0.2.11"].Facts = live.NodeFacts{Stage: "running"}
		}, field: "demo-worker-1", words: "does not report its version", alone: true},
		{name: "Kubernetes away", set: func(s *fixture.Cluster, _ *CheckUpgradeInput) {
			s.KubeErr = fault.New(fault.Unavailable, "list nodes", "refused")
		}, field: "kubernetes", words: "the nodes cannot be listed: list nodes: refused", alone: true},
		{name: "split", set: func(s *fixture.Cluster, _ *CheckUpgradeInput) {
			s.Nodes["192.0.2.3"].Etcd.Members = s.Nodes["192.0.2.3"].Etcd.Members[:2]
		}, field: "etcd", words: "demo-cp-3 sees voters", alone: true},
		{name: "two members", set: func(s *fixture.Cluster, in *CheckUpgradeInput) {
			in.Nodes = fixture.Planes[:2]
			for _, n := range s.Nodes {
				if n.Etcd.Running {
					n.Etcd.Members = n.Etcd.Members[:2]
				}
			}
		}, field: "etcd", words: "two members", alone: true},
		{name: "single", set: func(s *fixture.Cluster, in *CheckUpgradeInput) {
			in.Nodes = fixture.Planes[1:2]
			s.Nodes["192.0.2.2"].Etcd.Members = s.Nodes["192.0.2.2"].Etcd.Members[1:2]
		}, field: "strategy.singleControlPlane", words: "allow this with --single-control-plane", alone: true},
		{name: "etcd down everywhere", set: func(s *fixture.Cluster, _ *CheckUpgradeInput) {
			for _, n := range s.Nodes {
				n.Etcd = live.EtcdHealth{}
			}
		}, field: "etcd", words: "demo-cp-1: etcd does not run there", alone: true},
	}
	find := func(t *testing.T, out CheckUpgradeResult, f flaw) {
		t.Helper()
		list := out.Problems
		if f.warning {
			list = out.Warnings
		}
		if !slices.ContainsFunc(list, func(r plan.Refusal) bool { return r.Field == f.field && strings.Contains(r.Reason, f.words) }) {
			t.Errorf("%s: %+v does not say %q of %s", f.name, list, f.words, f.field)
		}
	}
	together := fixture.New()
	in := checkInput(together)
	for _, f := range flaws {
		t.Run(f.name, func(t *testing.T) {
			t.Parallel()
			s := fixture.New()
			s.Scaler = "v1.36.0"
			in := checkInput(s)
			f.set(s, &in)
			out, err := fixture.Act(t, activitiesOf(s).CheckUpgrade, in)
			fixture.WantType(t, err, "")
			find(t, out, f)
			if f.warning != (len(out.Problems) == 0) {
				t.Errorf("problems %+v", out.Problems)
			}
		})
		if !f.alone {
			f.set(together, &in)
		}
	}
	out, err := fixture.Act(t, activitiesOf(together).CheckUpgrade, in)
	fixture.WantType(t, err, "")
	for _, f := range flaws {
		if !f.alone {
			find(t, out, f)
		}
	}
}

func stuckOn(nodes ...string) []plan.StuckBudget {
	return []plan.StuckBudget{{Refusal: plan.Refusal{Field: "apps/web", Reason: "allows no eviction"}, Nodes: nodes}}
}

// A budget refuses an upgrade only if it certainly holds a node that the upgrade drains.
func TestCheckUpgradeWarnsOfOtherBudgets(t *testing.T) {
	for _, tc := range []struct {
		name    string
		holds   []string
		stage   upgradeplan.StageKind
		node    string // of the stage; none for a workflow of an older release
		refused bool
	}{
		{name: "its node is drained", holds: []string{"a", "b"}, stage: upgradeplan.StageTalos, node: "b", refused: true},
		{name: "its node is replaced", holds: []string{"a"}, stage: upgradeplan.StageMachines, node: "a", refused: true},
		{name: "another node is drained", holds: []string{"a"}, stage: upgradeplan.StageTalos, node: "b"},
		{name: "an operator may release it", stage: upgradeplan.StageTalos, node: "a"},
		{name: "nothing is drained", holds: []string{"a"}, stage: upgradeplan.StageKubernetes, node: "a"},
		{name: "older release", holds: []string{"a"}, stage: upgradeplan.StageTalos, refused: true},
		{name: "older release, nothing is drained", holds: []string{"a"}, stage: upgradeplan.StageKubernetes},
	} {
		s := fixture.New()
		s.Stuck = stuckOn(tc.holds...)
		in := checkInput(s)
		in.Stages = in.Stages[2:]
		in.Stages[0].Kind = tc.stage
		if tc.node != "" {
			in.Drained = upgradeplan.UpgradePlan{
				Stages: []upgradeplan.StagePlan{{Stage: in.Stages[0], Nodes: []upgradeplan.RolloutNode{{Name: tc.node}}}},
			}.DrainedNodes()
		}
		out, err := fixture.Act(t, activitiesOf(s).CheckUpgrade, in)
		fixture.WantType(t, err, "")
		if r := s.Stuck[0].Refusal; slices.Contains(out.Problems, r) != tc.refused || slices.Contains(out.Warnings, r) == tc.refused {
			t.Errorf("%s: %+v", tc.name, out)
		}
	}
}
