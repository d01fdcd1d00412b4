//go:build systems

package matrix

import (
	"maps"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/chaos/harness"
	"github.com/ichor-project/ichor/testsuite/chaos/temporalproxy"
	"github.com/ichor-project/ichor/workflows/runbook"
)

// notHere are activities that neither ProvisionCluster nor DeleteCluster needs, with their
// purpose. TestKillMatrix fails if one of them runs.
var notHere = map[string]string{
	"CheckAccess":           "for other administrators, see TestLockOut of testsuite/lives",
	"AdmitAdministrators":   "for other administrators, see TestLockOut of testsuite/lives",
	"RecordPatches":         "for a harmful patch, see TestPatchThatStopsTheAPI of testsuite/lives",
	"RecordAdministrators":  "for other administrators, see TestLockOut of testsuite/lives",
	"ReplaceAdministrators": "for other administrators, see TestLockOut of testsuite/lives",

	// Kills around these are in TestNeverLost, and in TestKillMatrixApply where it calls them.
	"CordonNode":    "for node groups that shrink",
	"DrainNode":     "for node groups that shrink",
	"DeleteNode":    "for node groups that shrink",
	"DeleteMachine": "for node groups that shrink",

	"DeleteResource": "for groups that leave a cluster",
	"ListOwned":      "for clusters that are not complete",

	"InspectGroup":  "for node groups that have existed for a while",
	"WatchNodes":    "for node groups that have existed for a while",
	"AwaitChange":   "for node groups that have existed for a while",
	"MonitorGroups": "for node groups that have existed for a while, see TestMonitorOfNodes of testsuite/e2e/repair",
	"AdoptMachines": "for stand-alone groups, see testsuite/standalone",
	"FindOrphans":   "for sweeps, which a schedule starts",
	"CheckAccount":  "for specs of which nothing is created yet",
	"FindHolder":    "for existing clusters, and for workflows that were started under a wrong id",
	"ReadSource":    "for clusters that follow Git, see TestGit of testsuite/e2e",
	"FollowCluster": "for clusters that follow Git",
	"ReportSource":  "for clusters that follow Git",

	// TestRolesFollowWhatTheAccountAllows of testsuite/lives loses their results, and TestRolesSurviveEachLostWrite of internal/cloud/aws each request.
	"PublishIssuer": "for clusters on AWS",
	"GrantRoles":    "for clusters on AWS",
	"RevokeRoles":   "for clusters on AWS",

	"InstallMachine": "for machines of a pool, see TestKillMatrixPool",

	"ClaimDatabase": "for clusters with kine, see testsuite/kine",
	"KeepTables":    "for clusters with kine, see testsuite/kine",
	"DropTables":    "for clusters with kine whose creation fails",

	// TestKineRestore of testsuite/lives loses their results.
	"FindObjects":     "for restores of clusters with kine",
	"PrepareDatabase": "for restores and recoveries of clusters with kine",
	"RestoreObjects":  "for backups that a database gets",

	// TestSQLiteRestore of testsuite/lives loses their results, and e2e/sqlite kills the worker in each of their writes.
	"FindReplica":  "for restores of clusters with SQLite",
	"CloseReplica": "for restores, recoveries and deletions of clusters with SQLite",
	"FillReplica":  "for restores and recoveries of clusters with SQLite",

	"ProbeDatabase":    "for clusters with kine, see TestKineIsCheckedBeforeACreation of testsuite/lives",
	"RequireDatabase":  "for clusters with kine, see TestKineGetsANewURL of testsuite/lives",
	"CompareDatabase":  "as RequireDatabase",
	"RecordDatabase":   "as RequireDatabase",
	"RestartKine":      "as RequireDatabase",
	"WaitKine":         "as RequireDatabase",
	"WaitDatabaseLost": "as RequireDatabase",

	"RestartSilentMachine": "for machines whose first boot hangs, see TestFirstBootHangs of testsuite/lives",

	"CheckOldVolumes": "for restores, see TestRestoreAsksForLocalVolumes of testsuite/lives",

	"StartStoppedMachine": "for machines that people have stopped, see TestRepairStartsStoppedMachines of testsuite/lives",

	"FindUnreadyNodes": "for nodes that are not ready any more, see TestRepairs of testsuite/autoscaler",

	"FindDeparted": "for worker nodes whose change fails or takes long, see TestNodesLeaveDuringAnUpgrade of testsuite/lives",

	// Kills around these are in TestKillMatrixImport.
	"StopWorkflows":      "for releases",
	"ReleaseRecord":      "for releases",
	"CopyReleasedRecord": "for releases",
	"FinishRelease":      "for releases",
	"OpenImport":         "for imports",
	"CheckImport":        "for imports",
	"ClaimImported":      "for imports",
	"FinishImport":       "for imports",
	"DiscardImport":      "for imports",

	// Kills around these are in TestNotices of testsuite/e2e.
	"FindReceivers": "for messages to people",
	"SendNotice":    "for messages to people",

	// Kills around these are in TestKillMatrixRotate.
	"PlanRotation":     "for new secrets",
	"FindOtherNodes":   "for new secrets",
	"BeginRotation":    "for new secrets",
	"AdvanceRotation":  "for new secrets",
	"ProveRotation":    "for new secrets",
	"RestartClients":   "for new secrets",
	"EvictOldPods":     "for new secrets",
	"RenewTokens":      "for new secrets",
	"EncryptSecrets":   "for new secrets",
	"RevokeSecret":     "for new secrets",
	"FinishRotation":   "for new secrets",
	"RevokeAgain":      "for clusters that are restored after a rotation",
	"AcceptFormerKeys": "for clusters that are restored after they got a new encryption key",

	// Kills around this are in TestKillMatrixRestore.
	"RenewRestoredTokens": "for clusters that are restored",

	// Kills around this are in TestKillMatrixApply.
	"PruneAddons":  "for addons that change or leave a cluster",
	"NoteAddons":   "for changes of a cluster with addons",
	"VerifyAddons": "for changes of a cluster with addons",
}

// variants are calls of one activity that create different things, and have rows of their
// own.
func variants() map[string][]string {
	return map[string][]string{
		"EnsureResource": current.kinds, "UpdateRecord": {"bootstrap machine", "group workflows", "endpoint"},
		"InstallAddons": {"before nodes", "complete"},
	}
}

// notInApply are activities on existing clusters that TestKillMatrixApply does not need, with their purpose.
var notInApply = map[string]string{
	"UpgradeTalosWhole":  "for Talos before 1.13, see TestUpgradeOldPath of testsuite/e2e",
	"CheckRollback":      "for repairs",
	"RollbackNode":       "for repairs",
	"RestoreEtcd":        "for repairs, see TestKillMatrixRestore",
	"PrepareReplacement": "for replacements on a pool, see TestReinstallationSurvivesKills of testsuite/lives",
	"FindMachineFaults":  "for replacements on a pool, see TestReinstallationSurvivesKills of testsuite/lives",
	"PrepareEtcdRemoval": "for replacements, see TestEtcdAlarms of testsuite/lives",
	"ProveEtcdLost":      "for repairs, see TestKillMatrixRestore",
	"StopControlPlanes":  "for repairs, see TestKillMatrixRestore",
	"StoreSnapshot":      "for schedules of older releases",
	"TakeBackup":         "for backups, see TestKillMatrixRestore",
	"CheckBackup":        "for backups, see TestKillMatrixRestore",
	"ProbeCluster":       "for rollbacks, deletions and restores, see TestLastBackup of testsuite/lives",
	"ForgetGoneVolumes":  "for deleted clusters, see TestKeptVolumesAreRemembered of testsuite/lives",
	"CheckSnapshot":      "for repairs, see TestKillMatrixRestore",
	"PruneBackups":       "for backups, see TestKillMatrixRestore",
	"FindBackup":         "for recoveries, see TestRecover of testsuite/e2e",
	"ReopenRecord":       "for recoveries, see TestRecover of testsuite/e2e",
	"DeleteLostNodes":    "for recoveries, see TestRecover of testsuite/e2e",
	"ExpireBackups":      "for backups of deleted clusters, see TestExpireBackups of testsuite/lives/activitytest",
}

// upgrades are the activities on existing clusters that must fire in TestKillMatrixApply.
func upgrades() []string {
	return strings.Fields(`
		ReadGroup ResolveUpgrade FreezeLeg CommitLeg PlanNetworkChange SettleRecord CheckUpgrade ObserveNodes PullImage PullComponentImages InstallTalos
		RebootNode WaitBooted ApplyMachineConfig WaitEtcdGate ForfeitLeadership SnapshotEtcd RemoveEtcdMember HoldNode ReleaseNode DrainForWork
		WaitComponent HandOverLeases SetKubeSecrets ApplyUpgradeManifests PruneManifests IsolatePods PlaceDaemonSets DiffUpgradeManifests
		SyncBootstrapManifests WaitRollout LeaseMember ReplaceMember WaitReplaced JoinControlPlane LeaveControlPlane CompareCloud CompareObjects
		RestoreNodes FindLocalVolumes NoteNode VerifyNodes`)
}

// upgradeVariants are variants as those of rows, for activities of upgrades and for others that they need, too.
var upgradeVariants = map[string][]string{
	"PlanNetworkChange": {"opening", "closing"},
	"SettleRecord":      {"groups", "administrators", "due", "pruned", "pruned addons"},
	"UpdateRecord":      {"holding", "released", "group workflows", "control planes"},
	"WaitReplaced":      {"", "control plane", "worker"},
	"CordonNode":        {"control plane", "worker"},
	"DrainNode":         {"control plane", "worker"},
	"DeleteNode":        {"control plane", "worker"},
	"InstallAddons":     {"complete"},
}

// addonRows are the calls that change addons, and the record of them.
var addonRows = []string{
	"CommitLeg", "InstallAddons complete", "SettleRecord due", "PruneAddons", "SettleRecord pruned addons", "WaitAddons", "NoteAddons", "VerifyAddons",
}

// applyRows are all that must fire in TestKillMatrixApply while everything changes.
func applyRows() []string {
	// The resource that admits administrators exists, so it is found and changed.
	out := []string{"EnsureResource " + current.gate + " (look)"}
	for _, name := range slices.Concat(upgrades(), strings.Fields(`
		FindHolder EnsureMachine SyncEndpoint UpdateRecord CordonNode DrainNode DeleteNode InstallAddons WaitAddons PruneAddons WaitGates`)) {
		variants := upgradeVariants[name]
		if variants == nil {
			out = append(out, name)
		}
		for _, v := range variants {
			out = append(out, strings.TrimSpace(name+" "+v))
		}
	}
	return out
}

// registered returns the names of the worker's activities.
func registered() []string {
	var names []string
	for field := range reflect.TypeFor[runbook.Activities]().Fields() {
		for method := range field.Type.Methods() {
			names = append(names, method.Name)
		}
	}
	return names
}

// elsewhere are the activities that TestKillMatrix does without.
func elsewhere() []string {
	return slices.Concat(slices.Collect(maps.Keys(notHere)), slices.Collect(maps.Keys(notInApply)), upgrades(), current.notNeeded)
}

// rows are all that must fire in TestKillMatrix: one for each other activity that the worker registers, and more for those with
// variants. So it fails for a new activity that neither runs there nor is listed.
func rows() []string {
	var out []string
	for _, name := range registered() {
		if slices.Contains(elsewhere(), name) {
			continue
		}
		kinds, ok := variants()[name]
		if !ok {
			out = append(out, name)
			continue
		}
		for _, k := range kinds {
			out = append(out, name+" "+k)
		}
	}
	slices.Sort(out)
	return slices.Compact(out)
}

// TestKillMatrixRowsAreTheRegistry compares the lists of this file with the activities that
// the worker registers.
func TestKillMatrixRowsAreTheRegistry(t *testing.T) {
	for _, name := range slices.Concat(elsewhere(), slices.Collect(maps.Keys(variants())), slices.Collect(maps.Keys(upgradeVariants))) {
		if !slices.Contains(registered(), name) {
			t.Errorf("%s is listed, but the worker registers no such activity", name)
		}
	}
	for _, s := range []struct {
		task temporalproxy.Task
		want string
	}{
		{temporalproxy.Task{Activity: "EnsureResource", Input: []byte(`{"step":{"kind":"pool"},"create":true}`)}, "EnsureResource pool"},
		{temporalproxy.Task{Activity: "EnsureMachine", Input: []byte(`{"create":false}`)}, "EnsureMachine (look)"},
		{temporalproxy.Task{Activity: "EnsureMachine", Input: []byte(`{"create":true}`)}, "EnsureMachine"},
		{temporalproxy.Task{Activity: "UpdateRecord", Input: []byte(`{"bootstrapMachine":"abcde"}`)}, "UpdateRecord bootstrap machine"},
		{temporalproxy.Task{Activity: "UpdateRecord", Input: []byte(`{"holding":{"image":"i"}}`)}, "UpdateRecord holding"},
		{temporalproxy.Task{Activity: "UpdateRecord", Input: []byte(`{"released":"i"}`)}, "UpdateRecord released"},
		{temporalproxy.Task{Activity: "PlanNetworkChange", Input: []byte(`{"spec":{}}`)}, "PlanNetworkChange opening"},
		{temporalproxy.Task{Activity: "PlanNetworkChange", Input: []byte(`{"close":true}`)}, "PlanNetworkChange closing"},
		{temporalproxy.Task{Activity: "SettleRecord", Input: []byte(`{"groups":["batch"]}`)}, "SettleRecord groups"},
		{temporalproxy.Task{Activity: "SettleRecord", Input: []byte(`{"admins":["192.0.2.0/24"]}`)}, "SettleRecord administrators"},
		{temporalproxy.Task{Activity: "SettleRecord", Input: []byte(`{"done":[{"kind":"groups"}]}`)}, "SettleRecord due"},
		{temporalproxy.Task{Activity: "SettleRecord", Input: []byte(`{"pruned":["1"]}`)}, "SettleRecord pruned"},
		{temporalproxy.Task{Activity: "SettleRecord", Input: []byte(`{"prunedAddons":["1"]}`)}, "SettleRecord pruned addons"},
		{temporalproxy.Task{Activity: "UpdateRecord", Input: []byte(`{"controlPlanes":[{"name":"demo-cp-abcde"}]}`)}, "UpdateRecord control planes"},
		{ofLifecycle("DrainNode", `{"name":"demo-cp-abcde"}`), "DrainNode control plane"},
		{ofLifecycle("DrainNode", `{"name":"demo-former-abcde"}`), "DrainNode worker"},
		{ofLifecycle("WaitReplaced", `{"group":"cp","machine":"abcde"}`), "WaitReplaced control plane"},
		{
			temporalproxy.Task{Activity: "DrainNode", Workflow: cluster.GroupID(harness.Cluster, "former"), Input: []byte(`{"name":"demo-former-abcde"}`)},
			"DrainNode",
		},
		{temporalproxy.Task{Activity: "GetEndpointHost", Input: []byte(`{"have":[]}`)}, "GetEndpointHost"},
	} {
		if got := harness.Row(s.task); got != s.want {
			t.Errorf("row of %s %s: %q, want %q", s.task.Activity, s.task.Input, got, s.want)
		}
	}
}

// ofLifecycle is a task of the workflow that changes the cluster.
func ofLifecycle(activity, input string) temporalproxy.Task {
	return temporalproxy.Task{Activity: activity, Workflow: cluster.LifecycleID(harness.Cluster), Input: []byte(input)}
}
