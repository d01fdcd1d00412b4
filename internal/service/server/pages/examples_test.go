package pages

import (
	"fmt"
	"time"

	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/internal/model/gitops"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/internal/model/plan/outdated"
	"github.com/ichor-project/ichor/internal/model/plan/upgradeplan"
	"github.com/ichor-project/ichor/internal/model/preview"
	"github.com/ichor-project/ichor/internal/people/access"
	"github.com/ichor-project/ichor/internal/people/audit"
	"github.com/ichor-project/ichor/internal/service/ops"
	"github.com/ichor-project/ichor/internal/service/ops/clusterview"
	"github.com/ichor-project/ichor/internal/service/ops/groupview"
	"github.com/ichor-project/ichor/internal/service/ops/report"
	"github.com/ichor-project/ichor/internal/service/ops/runs"
	"github.com/ichor-project/ichor/internal/service/ops/sourceview"
	"github.com/ichor-project/ichor/workflows/api"
)

var now = time.Date(2026, 12, 14, 10, 30, 0, 0, time.UTC)

func ago(minutes int) time.Time { return now.Add(-time.Duration(minutes) * time.Minute) }

func frame() Frame {
	return Frame{
		User: "ada@example.com", URL: "/", Now: now, Read: now.Add(-2 * time.Second), RequestID: "r1",
		Workflows: "https://temporal.example.com/namespaces/default/workflows",
	}
}

var commit = gitops.GitCommit{ID: "4be81c07a9d2f6e35b10", Author: "dev@example.com", Subject: "Upgrade to Talos 1.13.2, and retire the batch group"}

func backup(minutes int) cluster.StoredBackup {
	return cluster.StoredBackup{Name: "backup", At: ago(minutes), Bytes: 41<<20 - int64(minutes)<<10, Proof: &cluster.BackupProof{}}
}

func healthyStatus(name string) clusterview.ClusterStatus {
	s := clusterview.ClusterStatus{
		Cluster: cluster.Ref{Name: name, UID: "u1"}, Phase: cluster.PhaseReady, Health: report.StateOK, State: report.Healthy,
		Cloud: cluster.Cloud{Provider: "cloudscale", Zone: "lpg1"},
		Talos: "v1.13.2", Kubernetes: "v1.34.3", Endpoint: "https://203.0.113.10:6443", Created: ago(200000),
		Labels:    map[string]string{"env": "prod", "team": "shop"},
		Owner:     &sourceview.Owner{File: "clusters/" + name + ".yaml", State: gitops.FollowApplied},
		Backup:    &clusterview.BackupState{Last: new(backup(42)), Every: "1h0m0s"},
		Lifecycle: &runs.Lifecycle{Type: api.TypeApplyCluster, RunID: "run1", Status: runs.RunCompleted, State: report.Completed, Started: ago(4000)},
		Progress:  &api.Progress{Steps: []api.StepStatus{{Name: "plan", State: api.StepDone}, {Name: "addons", State: api.StepDone}}},
		Addons: []clusterview.Addon{
			{Name: "cilium", Chart: "cilium 1.18.4", Namespace: "kube-system"}, {Name: "cert-manager", Chart: "cert-manager v1.19.1"},
		},
	}
	for _, g := range []api.GroupStatus{
		{GroupFacts: api.GroupFacts{Group: "web", Flavor: "flex-16-4", Min: 2, Max: 10}, Target: 5},
		{GroupFacts: api.GroupFacts{Group: cluster.ControlPlaneGroup, Role: cluster.RoleControlPlane, Flavor: "plus-8-4"}, Target: 3},
		{GroupFacts: api.GroupFacts{Group: "batch", Flavor: "flex-32-8", Max: 60}, Target: 24},
	} {
		g.Read = now.Add(-9 * time.Second)
		s.Groups = append(s.Groups, g)
		for i := range g.Target {
			s.Nodes = append(s.Nodes, api.MemberStatus{
				Name: fmt.Sprintf("%s-%s-%d", name, g.Group, i+1), Group: g.Group, Phase: api.MemberReady, Address: fmt.Sprintf("10.0.1.%d", 11+len(s.Nodes)),
			})
		}
	}
	return s
}

func upgradingStatus(name string) clusterview.ClusterStatus {
	s := healthyStatus(name)
	s.Owner.State = gitops.FollowApplying
	s.Lifecycle = &runs.Lifecycle{
		Type: api.TypeRollingUpgrade, RunID: "run2", Running: true, State: report.Running, Started: ago(24),
		Origin: &api.SpecOrigin{Commit: commit.ID, Author: commit.Author, Subject: commit.Subject},
	}
	s.Changing = &clusterview.VersionChange{Oldest: plan.Versions{Talos: "v1.13.0", Kubernetes: s.Kubernetes}}
	s.Progress.Steps = []api.StepStatus{
		{Name: "plan and checks", State: api.StepDone, Started: ago(24), Ended: ago(23)},
		{Name: "etcd snapshot", State: api.StepDone, Started: ago(23), Ended: ago(22)},
		{Name: "Talos v1.13.0 to v1.13.2", State: api.StepDoing, Started: ago(22)},
		{Name: "Kubernetes v1.34.1 to v1.34.3", State: api.StepPending},
		{Name: "addons", State: api.StepPending},
	}
	s.Upgrade = &api.UpgradeStatus{Stage: 1}
	for i, state := range []upgradeplan.RolloutState{"done", "done", "running", "pending", "pending", "done", "done", "done"} {
		s.Upgrade.Nodes = append(s.Upgrade.Nodes, api.NodeRoll{RolloutNode: upgradeplan.RolloutNode{Name: s.Nodes[i].Name, State: state}})
	}
	s.Upgrade.Nodes[2].Note = "draining"
	s.Doing = []clusterview.Work{{Node: s.Nodes[2].Name, What: "drain", Since: ago(2), Waits: "3 pods left; the budget shop/checkout allows no eviction yet"}}
	return s
}

func askingStatus(name string) clusterview.ClusterStatus {
	s := upgradingStatus(name)
	s.Upgrade.PendingApproval, s.Health, s.WaitsForPerson = "Kubernetes v1.34.3", report.StateProblem, true
	s.State, s.Lifecycle.State = report.Waiting, report.NeedsApproval
	s.Problems = []report.Problem{{
		What: "upgrade: waits for approval of Kubernetes v1.34.3", Do: "approve it with: " + remedy.Approve(name),
		Actions: []report.Action{
			{Kind: report.ActionApprove, Cluster: name, Seen: report.Seen{UID: "u1", RunID: "run2", PendingApproval: s.Upgrade.PendingApproval}},
		},
	}}
	return s
}

func brokenStatus(name string) clusterview.ClusterStatus {
	s := upgradingStatus(name)
	node, lost := s.Nodes[2].Name, &s.Nodes[12]
	s.Health, s.Upgrade.Blocked, s.Upgrade.Nodes[2].Blocked = report.StateProblem, "the drain has timed out", true
	s.State, s.Lifecycle.State = report.Troubled, report.Blocked
	lost.Phase, lost.Note = groupview.PhaseNotReady, "the machine is stopped"
	s.Nodes[20].Phase, s.Addons[1].Failure = api.MemberBooting, "timed out waiting for deployment cert-manager-webhook"
	s.BackupAttempts = []clusterview.BackupAttempt{{Started: ago(3), Failure: "no control plane answers"}, {Started: ago(1), Scheduled: true}}
	s.Problems = []report.Problem{
		{What: lost.Name + ": not ready since 2026-12-14 10:12:00; the machine is stopped", Do: "replace it: " + remedy.Replace(name, lost.Name)},
		{
			What: "Blocked: the drain of " + node + " has timed out",
			Do:   "retry: " + remedy.Resume(name) + "; skip the node: " + remedy.SkipNode(name, node) + "; stop the upgrade: " + remedy.Cancel(name),
			Actions: []report.Action{
				{Kind: report.ActionResume, Cluster: name},
				{Kind: report.ActionSkipNode, Cluster: name, Node: node},
				{Kind: report.ActionCancel, Cluster: name},
			},
		},
	}
	return s
}

func row(s clusterview.ClusterStatus, env string) clusterview.ListedCluster {
	s.Labels["env"] = env
	return clusterview.ListedCluster{SupportStatus: outdated.SupportStatus{TalosSupport: outdated.Supported, KubernetesSupport: outdated.Supported}}.With(s)
}

func entries() []audit.Entry {
	ada := audit.Actor{User: "ada@example.com", Verified: true, Via: audit.ViaServer}
	done := audit.Result{Outcome: audit.Done, Run: audit.Run{WorkflowID: "cluster/shop-eu/lifecycle", RunID: "run2"}}
	return []audit.Entry{
		{Time: ago(5), Actor: ada, Action: "scale", Cluster: "shop-eu", Detail: "group web, to 5", Reason: "Winter sale", Result: done},
		{
			Time: ago(19), Actor: audit.Actor{User: "eve@example.com", Verified: true}, Action: "pause", Cluster: "shop-eu",
			Result: audit.Result{Outcome: audit.Refused, Error: "eve@example.com lacks the role for pause"},
		},
		{Time: ago(24), Actor: audit.FromSource("main"), Action: "apply", Cluster: "shop-eu", Origin: audit.Origin{Commit: commit.ID}, Result: done},
		{Time: ago(900), Actor: audit.Direct("root"), Action: "backup", Cluster: "shop-eu", Result: audit.Result{Outcome: audit.Unknown}},
	}
}

func clusterPage(s clusterview.ClusterStatus) Cluster {
	return Cluster{
		Frame: frame(), Status: s, Backups: []cluster.StoredBackup{backup(162), backup(102), backup(42)}, Drift: &gitops.FollowedDrift{Read: ago(7)},
		Trail: entries(), Server: "https://ichor.example.com", Source: followed(false), SeesAccess: true, GetsKubeconfig: true,
	}
}

func followed(troubled bool) Followed {
	v := sourceview.SourceView{
		Source:   gitops.GitSource{Name: "main", Repository: "https://git.example.com/platform/clusters.git", Branch: "main", Folder: "clusters"},
		Status:   gitops.SourceStatus{Commit: commit, Fleet: gitops.Fleet{Since: ago(95)}},
		Schedule: sourceview.Schedule{Checked: now.Add(-20 * time.Second), Every: cluster.Duration(time.Minute)},
	}
	f := &sourceview.FleetView{Source: "main", Since: ago(95), Canary: "dev", Waves: []gitops.WaveSummary{
		{Name: "canary", State: gitops.WaveDone, MaxParallel: 1},
		{Name: "staging", State: gitops.WaveChanging, MaxParallel: 2},
		{Name: "production", State: gitops.WaveWaiting, MaxParallel: 2},
	}, Clusters: []sourceview.FleetCluster{
		{Name: "dev", Wave: "canary", Stage: gitops.FleetDone, State: gitops.FollowApplied},
		{Name: "search-stage", Wave: "staging", Stage: gitops.FleetSoaking, State: gitops.FollowApplied, SoakLeft: cluster.Duration(12 * time.Minute)},
		{Name: "shop-stage", Wave: "staging", Stage: gitops.FleetChanging, State: gitops.FollowApplying},
		{Name: "shop-eu", Wave: "production", Stage: gitops.FleetHeld, State: gitops.FollowHeld},
		{Name: "shop-us", Wave: "production", Stage: gitops.FleetHeld, State: gitops.FollowHeld},
	}}
	if troubled {
		f.Waves[2].State, f.Clusters[4].State = gitops.WaveApproval, gitops.FollowApproval
		f.Clusters[1].Check, f.Clusters[1].Detail = gitops.CheckSilent, "the gate error-rate does not answer"
		f.Problems = []report.Problem{{
			What: "wave production waits for an approval", Do: "approve these specs with: " + remedy.FleetApproveDigest("main", "production", "9f2c41d07b3e"),
			Actions: []report.Action{{Kind: report.ActionFleetApprove, Source: "main", Wave: "production"}},
		}}
	}
	for _, c := range f.Clusters {
		v.Status.Clusters = append(v.Status.Clusters, gitops.FollowedCluster{
			Name: c.Name, UID: "u1", File: "clusters/" + c.Name + ".yaml", State: c.State, Commit: commit.ID, Removes: []string{"node group batch"},
		})
	}
	v.Conclude(now)
	return Followed{v, f}
}

// withFile is a source without waves that follows the cluster of healthyStatus.
func withFile(state gitops.FollowState, message string) Followed {
	f := followed(false)
	f.Fleet, f.View.Status.Fleet = nil, gitops.Fleet{}
	f.View.Status.Clusters = []gitops.FollowedCluster{{Name: "shop-eu", UID: "u1", File: "clusters/shop-eu.yaml", State: state, Message: message}}
	f.View.Conclude(now)
	return f
}

func unreachable() Followed {
	f := withFile(gitops.FollowApplied, "")
	f.View.Status.Unreachable, f.View.Status.Since = "the token has expired", ago(95)
	f.View.Conclude(now)
	return f
}

func deletion() ops.Change {
	return ops.Change{
		Cluster: cluster.Ref{Name: "shop-us"}, Source: "main", File: "clusters/shop-us.yaml", Commit: commit, State: gitops.FollowApproval,
		Repository: "git@git.example.com:platform/clusters.git",
		Diffs: ops.Diffs{
			Configs: []live.GroupConfig{{Group: "web", Changes: []live.ConfigChange{
				{Path: `machine.sysctls["vm.max_map_count"]`, From: "262144", To: "524288", Effect: live.ConfigAtOnce},
				{Path: "machine.env.PROXY", To: "(not shown)", Effect: live.ConfigReboot},
			}}},
			Contents: preview.Contents{
				Values: map[string][]plan.SettingChange{"cilium": {{Field: "operator.replicas", From: "1", To: "2"}}},
				Objects: []live.ObjectChange{
					{Kind: "Deployment", Namespace: "shop", Name: "web", Fields: []string{"spec.replicas: 2 -> 3", "spec.template.spec.containers[web].args"}},
					{Kind: "ConfigMap", Namespace: "shop", Name: "old", Change: live.ChangeDeleted},
				},
			},
		},
		Digest: "9f2c41d07b3e55aa", Removes: []string{"node group batch"},
		Actions: []report.Action{{Kind: report.ActionApproveDeletions, Source: "main", Cluster: "shop-us", Seen: report.Seen{Digest: "9f2c41d07b3e55aa"}}},
		Effects: ops.Effects{Configs: []string{"Machine config of node group web: replaces machines"}, Changes: []plan.FieldChange{
			{SettingChange: plan.SettingChange{Field: "spec.talos.version", From: "v1.13.0", To: "v1.13.2"}, Effect: plan.EffectReboot, Machines: new(8)},
			{SettingChange: plan.SettingChange{Field: "spec.talos.patches[0]", From: "41d07b3e9f2c", To: "07a9d2f64be8"}, Effect: plan.EffectConfig},
			{SettingChange: plan.SettingChange{Field: "spec.nodeGroups[web].max", From: "10", To: "20"}, Effect: plan.EffectNow},
			{SettingChange: plan.SettingChange{Field: "spec.nodeGroups[batch]", From: "flex-32-8"}, Effect: plan.EffectDelete, Machines: new(24)},
		}},
	}
}

func begunChange() Change {
	p := Change{Frame: frame(), Change: deletion(), Status: askingStatus("shop-us")}
	p.Change.Effects, p.Change.Diffs, p.Change.Actions, p.Change.State = ops.Effects{}, ops.Diffs{}, nil, gitops.FollowApplying
	p.Status.Upgrade.Plan.Stages = []upgradeplan.StagePlan{
		{Stage: upgradeplan.Stage{Kind: upgradeplan.StageTalos, From: plan.Versions{Talos: "v1.13.0"}, To: plan.Versions{Talos: "v1.13.2"}}},
	}
	p.Versions = []live.NodeReport{
		{Name: "shop-us-web-1", Talos: "v1.13.2", Kubelet: "v1.34.3"},
		{Name: "shop-us-web-4", Talos: "v1.13.0", Kubelet: "v1.34.3"},
	}
	return p
}

func nodeExample() Node {
	s := healthyStatus("shop-eu")
	s.Nodes[1].Phase = groupview.PhaseNotReady
	s.Problems = []report.Problem{{
		Node: s.Nodes[1].Name, What: s.Nodes[1].Name + ": not ready since 2026-12-14 10:12:00", Do: "replace it: " + remedy.Replace("shop-eu", s.Nodes[1].Name),
	}}
	return Node{
		Frame: frame(), Status: s, Node: s.Nodes[1].Name, ReadsLogs: true, Service: "kubelet",
		Log: ops.Log{Lines: []string{`{"ts":1797243120,"msg":"Eviction manager: must evict pods","resourceName":"ephemeral-storage"}`, "\x1b[2Jexit"}},
		View: ops.NodeView{
			Machine: &live.MachineReport{
				Version: "v1.13.0", Stage: "running", Unmet: []string{"services: service kubelet is not healthy"},
				Services: []live.TalosService{
					{ID: "apid", State: "Running", Checked: true, Healthy: true, Event: "Health check successful", Since: ago(900)},
					{ID: "cri", State: "Running", Since: ago(900)},
					{ID: "kubelet", State: "Running", Checked: true, Event: "Health check failed: connection refused", Since: ago(18)},
				},
				Disks:  []live.NodeDisk{{Path: "/dev/vda", Model: "QEMU HARDDISK", Bytes: 50 << 30}},
				Mounts: []live.NodeMount{{Device: "/dev/vda5", Path: "/var", Bytes: 48 << 30, FreeBytes: 1 << 29}},
			},
			Object: &live.NodeReport{
				Kubelet: "v1.34.3",
				Conditions: []live.NodeCondition{
					{Type: "MemoryPressure", Status: "False", Reason: "KubeletHasSufficientMemory", Since: ago(900)},
					{Type: "DiskPressure", Status: "True", Reason: "KubeletHasDiskPressure", Message: "kubelet has disk pressure", Since: ago(25)},
					{Type: "Ready", Status: "Unknown", Reason: "NodeStatusUnknown", Message: "Kubelet stopped posting node status.", Since: ago(18)},
				},
				Events: []live.NodeEvent{{At: ago(20), Warning: true, Reason: "FreeDiskSpaceFailed", Message: "Cannot delete enough images.", Count: 4}},
			},
		},
	}
}

func operationsExample() Operations {
	upgrade, start := upgradingStatus("shop-eu"), entries()[0]
	upgrade.Lifecycle.Origin.Source, upgrade.Lifecycle.Origin.Repository, start.Run.RunID = "main", "https://git.example.com/platform/clusters.git", "run1"
	failed := runs.Lifecycle{Type: api.TypeReplaceNode, Status: "failed", State: report.Failed, Started: ago(900), Ended: ago(890), Failure: "no capacity"}
	return Operations{
		Frame: frame(), Cluster: "shop-eu", Starts: []audit.Entry{start}, Open: "run2",
		OperationSteps: clusterview.OperationSteps{Steps: upgrade.Progress.Steps},
		Operations:     []clusterview.Operation{{Lifecycle: *upgrade.Lifecycle, FirstRunID: "run2"}, {Lifecycle: failed, FirstRunID: "run1"}},
	}
}

// examples are all pages, healthy and broken.
func examples() map[string]Page {
	away, viewer, refused := frame(), frame(), frame()
	away.Away = "reach Temporal: connection refused"
	viewer.Refusal = func(report.Action, bool) string { return "Needs the role operator." }
	refused.Result = &Result{Failed: true, Text: "the commit waiting for approval is 4be81c0, which deletes node group batch; nothing was approved"}
	calm := []clusterview.ListedCluster{
		row(healthyStatus("dev"), "dev"), row(healthyStatus("search-stage"), "staging"), row(healthyStatus("shop-eu"), "prod"),
		row(upgradingStatus("shop-stage"), "staging"), row(healthyStatus("shop-us"), "prod"),
	}
	calm[4].KubernetesSupport, calm[4].KubernetesSupportEnds = outdated.SupportEnding, "2027-02-28"
	silent := clusterview.ListedCluster{
		Ref: cluster.Ref{Name: "edge"}, Phase: cluster.PhaseReady, Health: report.StateUnknown, Talos: "v1.10.4", Kubernetes: "v1.31.9",
		Unknown: []string{"group web: no worker has answered"}, SupportStatus: outdated.SupportStatus{TalosSupport: outdated.SupportEnded},
	}
	recorded := clusterPage(healthyStatus("shop-eu"))
	recorded.Frame, recorded.Status.Health, recorded.Status.State = away, report.StateUnknown, report.Unknown
	recorded.Status.Groups, recorded.Status.Nodes, recorded.Status.Lifecycle = nil, nil, nil
	watched, broken := clusterPage(askingStatus("shop-eu")), clusterPage(brokenStatus("shop-eu"))
	watched.Frame, broken.Drift.Found = viewer, []string{"node shop-eu-web-1: the machine config differs in machine.sysctls"}
	unread, warnings := frame(), []string{"your issuer has not verified the address eve@example.com, so grants for it do not apply"}
	unread.AccessProblem = "the access file is broken, so the former grants hold; see why with: ichor server --check --access access.yaml"
	grants := []access.Grant{
		{Groups: []string{"platform"}, Role: access.Admin},
		{Pipelines: []string{"deploy"}, Role: access.Operator, Labels: map[string]string{"team": "shop"}, KubernetesGroups: []string{"shop"}},
		{Users: []string{"sam@example.com"}, Role: access.Viewer, Clusters: []string{"shop-eu"}},
	}
	tokens := []access.Token{
		{Name: "nightly", Grant: access.Grant{Role: access.Operator, Clusters: []string{"shop-eu"}}, Expires: ago(-40000), By: "ada@example.com"},
		{Name: "reports", Grant: access.Grant{Role: access.Auditor}, Expires: ago(900), By: "ada@example.com"},
	}
	return map[string]Page{
		"fleet": Fleet{Frame: frame(), Clusters: calm, Sources: []Followed{followed(false)}},
		"fleet-broken": Fleet{Frame: frame(), Sources: []Followed{followed(true)}, Clusters: append([]clusterview.ListedCluster{
			row(askingStatus("billing"), "prod"), row(brokenStatus("search"), "prod"), silent,
		}, calm...)},
		"fleet-away": Fleet{Frame: away, Clusters: []clusterview.ListedCluster{silent, calm[0]}}, "fleet-empty": Fleet{Frame: frame()},
		"cluster": clusterPage(healthyStatus("shop-eu")), "cluster-upgrading": clusterPage(upgradingStatus("shop-eu")),
		"cluster-broken": broken, "cluster-away": recorded, "cluster-viewer": watched,
		"change": Change{Frame: frame(), Change: deletion(), ReadsDiffs: true}, "change-refused": Change{Frame: refused, Change: deletion()},
		"change-begun": begunChange(), "node": nodeExample(), "operations": operationsExample(),
		"wave": Wave{Frame: frame(), Source: "main", Wave: "production", Commit: commit, Preview: ops.FleetPreview{
			Clusters: []string{"shop-eu", "shop-us"}, Seen: report.Seen{Digest: "9f2c41d07b3e55aa"},
			Changes: []ops.EqualChanges{{Clusters: []string{"shop-eu", "shop-us"}, Effects: ops.Effects{Changes: deletion().Changes[:3]}}},
		}},
		"sources": Sources{frame(), []Followed{followed(true)}}, "source": Source{frame(), followed(false)}, "source-broken": Source{frame(), followed(true)},
		"machines": Machines{frame(), ops.Pools{MachineList: ops.MachineList{Machines: []ops.ListedMachine{
			{Name: "rack1-01", MAC: "52:54:00:12:34:01", Address: "192.0.2.11", State: cluster.ClaimMember, Cluster: "edge", Group: "web", Since: ago(9000)},
			{Name: "rack1-02", MAC: "52:54:00:12:34:02", State: cluster.ClaimFree, Since: ago(400)},
			{Name: "rack1-03", MAC: "52:54:00:12:34:03", State: cluster.ClaimDirty, Since: ago(30), Note: "it did not answer its reset"},
		}}, Clusters: map[string][]string{"52:54:00:12:34:01": {"edge", "lab"}, "52:54:00:12:34:02": {"edge", "lab"}}}},
		"trail":   Trail{Frame: frame(), Page: audit.Page{Entries: entries(), Next: "2026-12-13/"}},
		"nogrant": NoGrant{Frame{User: "sub:Zm9vYmFy", Claimed: "eve@example.com"}, []string{"marketing", "everyone"}, warnings},
		"access": OwnAccess{
			Frame: unread, Person: access.Person{Name: "Ada", Groups: []string{"platform", "shop"}}, Expires: ago(-400), Warnings: warnings, Grants: grants[:2],
			ManagesTokens: true, Tokens: tokens,
		},
		"holders":      ClusterAccess{frame(), "shop-eu", grants, tokens[:1]},
		"fleet-no-git": Fleet{Frame: frame(), Clusters: calm[2:3], Sources: []Followed{unreachable()}},
		"login":        Login{Frame: Frame{User: "ada@example.com"}},
		"login-code":   Login{Frame: Frame{User: "ada@example.com"}, Code: "1797244260.N4XK2QH7ZP3RT6WB5YDM2CJF7A"},
		"message":      Message{Frame: Frame{User: "ada@example.com"}, Title: "Not found", Text: "there is no such page", Link: "/", Label: "Go to the fleet"},
	}
}
