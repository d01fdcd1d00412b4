package workflows

import (
	"context"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/mock"
	"go.temporal.io/sdk/activity"
	"go.temporal.io/sdk/testsuite"

	"github.com/ichor-project/ichor/activities/cloudact"
	driftact "github.com/ichor-project/ichor/activities/drift"
	"github.com/ichor-project/ichor/activities/temporalact"
	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/internal/model/plan/driftplan"
	"github.com/ichor-project/ichor/workflows/api"
	"github.com/ichor-project/ichor/workflows/apply"
	"github.com/ichor-project/ichor/workflows/drift"
	"github.com/ichor-project/ichor/workflows/runbook"
)

// check runs CheckDrift for the fleet.
func (f *fakeFleet) check(t *testing.T) (api.DriftReport, error) {
	t.Helper()
	return runFleet[api.DriftReport](t, f, "cluster/demo/drift-1", drift.CheckDrift, api.CheckDriftInput{Cluster: "demo"}, nil)
}

func texts(all []driftplan.Difference) []string {
	var out []string
	for _, d := range all {
		out = append(out, d.String())
	}
	return out
}

func TestDriftOfAWholeCluster(t *testing.T) {
	f := newFleet(3, 2, v13, v13)
	out, err := f.check(t)
	if err != nil || len(out.Nodes) != 5 || out.Want != v13 || len(out.Differences)+len(out.Unknown) > 0 {
		t.Fatalf("%+v, %v", out, err)
	}
	f.drift.cloud.Differences = []driftplan.Difference{{Where: "listener demo-api", What: "does not admit 192.0.2.0/24"}}
	f.drift.objects.Differences = []driftplan.Difference{{Where: "node demo-worker-01", What: "lacks the label a=b"}}
	f.drift.objects.Omitted = 3
	f.nodes[3].Kubelet, f.nodes[4].Talos = "v1.35.1", v14.Talos
	f.record.Former.Admins = []string{"198.51.100.0/24"}
	out, err = f.check(t)
	want := []string{
		"the last change: has left access to 198.51.100.0/24", "listener demo-api: does not admit 192.0.2.0/24",
		"node demo-worker-00: kubelet v1.35.1 instead of v1.35.2", "node demo-worker-01: Talos v1.14.1 instead of v1.13.9",
		"node demo-worker-01: lacks the label a=b",
	}
	if err != nil || !slices.Equal(texts(out.Differences), want) || len(out.Unknown) != 1 || len(f.log) > 0 {
		t.Errorf("%q, %q, %v, %v", texts(out.Differences), out.Unknown, err, f.log)
	}
	if len(driftplan.Correctable(out.Differences)) != 0 {
		t.Error("a node with a newer Talos blocks an upgrade")
	}
}

// What does not answer is not known: neither in order nor different.
func TestDriftIsNotKnownInSilence(t *testing.T) {
	f := newFleet(3, 2, v13, v13)
	f.silent = fault.New(fault.Invalid, "compare", "no answer")
	f.out["demo-worker-01"] = true
	out, err := f.check(t)
	if err != nil || len(out.Differences) > 0 || len(out.Unknown) != 3 {
		t.Errorf("%+v, %v", out, err)
	}
	f.lost, f.silent = "worker", nil
	out, err = f.check(t)
	if err != nil || !slices.Equal(texts(out.Differences), []string{"group worker: its workflow does not run"}) {
		t.Errorf("%+v, %v", out, err)
	}
	f.record.Phase = cluster.PhaseDeleting
	if _, err = f.check(t); runbook.KindOf(err) != fault.Conflict {
		t.Errorf("while it is deleted: %v", err)
	}
}

// correcting registers what puts the cloud right.
func (f *fakeFleet) correcting(env *testsuite.TestWorkflowEnvironment) {
	note := func(text string) {
		f.mu.Lock()
		defer f.mu.Unlock()
		f.log = append(f.log, text)
	}
	for name, fn := range map[string]any{
		"OpenAccount": func(context.Context, cloudact.OpenAccountInput) (cloudact.ResolveCloudResult, error) {
			return cloudact.ResolveCloudResult{Account: "acct", Capabilities: fakeProvider{}.Capabilities(), Timing: wire.DefaultTiming()}, nil
		},
		"EnsureResource": func(_ context.Context, in cloudact.EnsureResourceInput) (cloud.ResourceResult, error) {
			note("ensure " + in.Step.Key)
			return cloud.ResourceResult{Resource: &cloud.Resource{Kind: in.Step.Kind, Key: in.Step.Key, ID: "1", Ready: true}}, nil
		},
		"SyncEndpoint": func(context.Context, cloudact.SyncEndpointInput) (cloud.MembersStatus, error) {
			note("sync")
			return cloud.MembersStatus{}, nil
		},
		"WaitReplaced": func(_ context.Context, in temporalact.ReplaceInput) error {
			note("gone " + in.Machine)
			return nil
		},
	} {
		env.RegisterActivityWithOptions(fn, activity.RegisterOptions{Name: name})
	}
	env.OnSignalExternalWorkflow(mock.Anything, mock.Anything, mock.Anything, api.SignalResume, mock.Anything).Return(
		func(_, id, _, _ string, _ any) error {
			note("look " + runbook.GroupOf(id))
			return nil
		}).Maybe()
}

// ApplyCluster puts right the network before it asks any node, and labels last.
func TestApplyCorrectsDrift(t *testing.T) {
	f := newFleet(3, 2, v13, v13)
	f.record.SpecDigest = fakeDigest(f.spec(v13))
	f.more = f.correcting
	f.drift.cloud = driftact.CompareCloudResult{
		Steps: []cloud.Step{{Kind: "listener", Key: "listener", Title: "listener demo-api"}}, Members: true,
		Gone: []driftplan.GroupMachine{{ID: "worker00", Name: "demo-worker-00", Group: "worker", Joined: true}},
	}
	f.drift.nodes = []string{"demo-worker-01"}
	out, err := f.apply(t, api.ApplyInput{}, nil)
	if err != nil || out.Unchanged || !strings.HasSuffix(out.Message,
		"matches its spec again; corrected: listener demo-api, load balancer, machine demo-worker-00, node demo-worker-01") {
		t.Fatalf("%+v, %v", out, err)
	}
	f.wantOrder(t, "ensure listener", "sync", "look worker", "gone worker00", "read worker", "restore demo-worker-01")

	f.drift, f.log = fakeDrift{}, nil
	if out, err = f.apply(t, api.ApplyInput{}, nil); err != nil || !out.Unchanged || len(out.Corrected)+len(f.log) > 0 {
		t.Errorf("applied again: %+v, %v, %v", out, err, f.log)
	}
	// Objects in Kubernetes are applied again only on request.
	withManifest(&f.record.Spec)
	f.record.SpecDigest = fakeDigest(f.spec(v13))
	if out, err = f.apply(t, api.ApplyInput{Restore: true}, nil); err != nil || !slices.Contains(f.log, "manifest cni") || len(out.Corrected) != 1 {
		t.Errorf("restored: %+v, %v, %v", out, err, f.log)
	}
}

func TestRestoreWarnsOfAddons(t *testing.T) {
	f := newFleet(3, 1, v13, v13)
	f.record.Spec.Addons = []cluster.Addon{testAddon("cni", "1"), testAddon("jobs", "waits")}
	f.record.SpecDigest = fakeDigest(f.spec(v13))
	in := api.ApplyInput{Cluster: demoSpec(), Restore: true}
	in.Spec.Addons = f.record.Spec.Addons
	out, err := runFleet[api.ApplyResult](t, f, cluster.LifecycleID("demo"), apply.ApplyCluster, in, nil)
	want := []plan.Refusal{{Field: "addon jobs", Reason: "a hook runs"}}
	if err != nil || !slices.Contains(out.Corrected, "addons (1)") || !slices.Equal(out.Warnings, want) {
		t.Errorf("%+v, %v", out, err)
	}
}
