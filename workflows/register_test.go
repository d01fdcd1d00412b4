package workflows

import (
	"reflect"
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"
	"go.temporal.io/sdk/activity"
	"go.temporal.io/sdk/workflow"
)

// registered notes the names of activities as a worker derives them.
type registered struct{ names []string }

func (r *registered) RegisterActivity(a any) {
	t := reflect.TypeOf(a)
	for i := range t.NumMethod() {
		r.names = append(r.names, t.Method(i).Name)
	}
}

func (r *registered) RegisterActivityWithOptions(any, activity.RegisterOptions)    {}
func (r *registered) RegisterDynamicActivity(any, activity.DynamicRegisterOptions) {}
func (r *registered) RegisterWorkflow(any)                                         {}
func (r *registered) RegisterWorkflowWithOptions(any, workflow.RegisterOptions)    {}
func (r *registered) RegisterDynamicWorkflow(any, workflow.DynamicRegisterOptions) {}

// Histories contain the names of activities. No name may disappear while a workflow that calls it may run;
// new ones are added here.
func TestRegisteredActivities(t *testing.T) {
	want := []string{
		"AcceptFormerKeys", "AdmitAdministrators",
		"AdoptMachines", "AdvanceRotation", "ApplyAddons", "ApplyMachineConfig", "ApplyUpgradeManifests", "AwaitChange",
		"BeginRotation",
		"BootstrapEtcd", "BuildImage", "CheckAccess",
		"CheckAccount", "CheckBackup", "CheckImport", "CheckOldVolumes", "CheckRollback", "CheckSnapshot", "CheckUpgrade",
		"ClaimDatabase", "ClaimImported", "CloseReplica", "CommitLeg", "CompareCloud", "CompareDatabase", "CompareObjects",
		"CopyReleasedRecord",
		"CordonNode", "DeleteLostNodes", "DeleteMachine", "DeleteMachines", "DeleteMade", "DeleteNode", "DeleteResource", "DeleteResources",
		"DeleteSweep", "DiffUpgradeManifests", "DiscardImport",
		"DrainForWork", "DrainNode", "DropTables", "EncryptSecrets", "EnsureBaseConfigs", "EnsureImage", "EnsureMachine",
		"EnsureResource", "EnsureSecrets", "EnsureSweep", "EvictOldPods", "ExpireBackups", "FillReplica", "FindBackup", "FindDeparted", "FindHolder",
		"FindLocalVolumes", "FindMachineFaults", "FindObjects",
		"FindOrphans", "FindOtherNodes", "FindReceivers", "FindReplica", "FindUnreadyNodes", "FinishImport", "FinishRelease",
		"FinishRotation", "FollowCluster", "ForfeitLeadership", "ForgetCluster", "ForgetGoneVolumes",
		"FreezeLeg", "FreezeVersions", "GetEndpointHost", "GetNodeTemplate", "GetPlacementStep", "GetRecord", "GrantRoles",
		"HandOverLeases", "HoldNode", "InspectGroup",
		"InstallAddons", "InstallMachine", "InstallTalos", "IsolatePods", "JoinControlPlane", "KeepTables",
		"LeaseMember", "LeaveControlPlane", "ListMachines", "ListMade", "ListOwned", "MonitorGroups",
		"ObserveNodes", "OpenAccount", "OpenImport",
		"OpenRecord", "PlaceDaemonSets", "PlanNetworkChange", "PlanRotation", "PrepareDatabase", "PrepareEtcdRemoval", "PrepareReplacement",
		"ProbeCluster", "ProbeDatabase", "ProveEtcdLost", "ProveRotation", "PruneAddons",
		"PruneBackups", "PruneManifests", "PublishIssuer", "PublishNotices", "PullComponentImages", "PullImage", "ReadGroup",
		"ReadSource", "RebootNode",
		"RecordAdministrators", "RecordDatabase", "RecordPatches",
		"ReleaseImage", "ReleaseNode", "ReleaseRecord", "RemoveEtcdMember", "RenewRestoredTokens", "RenewTokens", "ReopenRecord",
		"ReplaceAdministrators", "ReplaceMember", "ReportSource", "RequireDatabase", "ResolveCloud",
		"ResolveUpgrade", "RestartClients", "RestartKine", "RestartSilentMachine",
		"RestoreEtcd", "RestoreNodes", "RestoreObjects", "RevokeAgain", "RevokeRoles", "RevokeSecret", "RollbackNode",
		"SendNotice", "SetKubeSecrets",
		"SettleRecord", "SnapshotEtcd", "StartStoppedMachine", "StopControlPlanes", "StopWorkflows",
		"StoreSnapshot", "SyncBootstrapManifests", "SyncEndpoint", "TakeBackup", "UpdateRecord",
		"UpgradeTalosWhole", "WaitAddons", "WaitBooted", "WaitComponent", "WaitDatabaseLost", "WaitDeleted", "WaitEtcd", "WaitEtcdGate", "WaitGates",
		"WaitImage", "WaitKine",
		"WaitKubernetesAPI", "WaitMachineAPI", "WaitReplaced", "WaitResource", "WaitRollout", "WatchBoot", "WatchGroup", "WatchNodes",
	}
	var got registered
	Register(&got, Activities{})
	slices.Sort(got.names)
	if diff := cmp.Diff(want, got.names); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
}
