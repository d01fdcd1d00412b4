package operations

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/ichor-project/ichor/activities/drift"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan/driftplan"
	"github.com/ichor-project/ichor/testsuite/lives/rig"
	"github.com/ichor-project/ichor/testsuite/lives/world"
	"github.com/ichor-project/ichor/workflows/api"
	"github.com/ichor-project/ichor/workflows/runbook"
)

func (o *operator) drift() api.DriftReport {
	o.T.Helper()
	out, err := rig.Run[api.DriftReport](o.Rig, "cluster/demo/drift", api.TypeCheckDrift, api.CheckDriftInput{Cluster: "demo"})
	o.Must(err)
	return out
}

func TestApplyRefuses(t *testing.T) {
	on(t, 1, 0, func(o *operator) {
		o.want(result[api.ApplyResult](o).Created && o.Progress().Kind == api.TypeProvisionCluster, "the creation runs as %s", o.Progress().Kind)
		o.spec.Talos.Version = newerTalos
		o.run = o.Start("something-else", api.TypeApplyCluster, api.ApplyInput{Cluster: o.published()})
		o.ends("Invalid: ", "--type ApplyCluster")
		for _, tc := range []struct {
			phase      cluster.Phase
			from, says string
		}{
			{cluster.PhaseReady, "other", "spec has changed since the plan was made"},
			{cluster.PhaseDeleting, "", "ichor delete demo"},
			{cluster.PhaseDeleted, "other", "spec has changed since the plan was made"},
		} {
			o.ChangeRecord(func(r *cluster.Record) { r.Phase = tc.phase })
			o.apply(api.ApplyInput{From: tc.from})
			o.ends("Conflict: ", tc.says)
		}
		_, err := rig.Run[api.DriftReport](o.Rig, "cluster/demo/drift", api.TypeCheckDrift, api.CheckDriftInput{Cluster: "demo"})
		o.equal(runbook.KindOf(err), fault.Conflict)
		o.wantUntouched()
	})
}

// What does not answer is not known: neither in order nor different.
func TestDriftIsNotKnownInSilence(t *testing.T) {
	on(t, 1, 1, func(o *operator) {
		o.World.Kill(o.nodes[0])
		o.On("CompareCloud", rig.Fails(fault.Invalid, "no answer"))
		o.On("CompareObjects", rig.Fails(fault.Invalid, "no answer"))
		out := o.drift()
		o.want(len(out.Differences) == 0 && len(out.Unknown) == 3, "%v, not known: %q", out.Differences, out.Unknown)
	})
}

// An apply starts lost groups and corrects the network before it asks any node, and corrects labels last.
func TestApplyCorrectsDrift(t *testing.T) {
	on(t, 1, 2, func(o *operator) {
		undo := o.World.Remember()
		o.spec.NodeGroups[0].Labels = map[string]string{"example.com/tier": "gold"}
		o.spec.Network.AdminCIDRs = append(o.spec.Network.AdminCIDRs, "203.0.113.0/24")
		o.spec.Secrets = []cluster.KubeSecret{{Namespace: "default", Name: "cni", Key: "token", From: "env:GONE"}}
		o.applied()

		o.mark()
		undo(world.InListener)
		undo(world.InNodeObject)
		o.World.EmptyEndpoint(o.Record().Ref)
		o.World.Vanish(o.nodes[0])
		o.apply(api.ApplyInput{DriftOnly: true})
		o.met("matches its spec again; corrected: listener", "load balancer, machine "+o.nodes[0]+", node "+o.nodes[1])
		o.wantOrder("EnsureResource", "SyncEndpoint", "WaitReplaced", "ObserveNodes", "RestoreNodes")

		o.mark()
		o.terminate(rig.Workers)
		o.wantTexts(fmt.Sprint(o.drift().Differences), "group worker: its workflow does not run")
		o.run = o.Start("cluster/demo/plan", api.TypePlanCluster, api.UpgradeInput{Cluster: "demo"})
		o.ends("NotFound: ", "group worker does not run")
		o.applied("groups that did not run were started again: worker")
		o.wantTimes("ResolveCloud env:GONE", 0) // the reference may have been withdrawn

		// A node was rolled back after the comparison that a source acts on.
		o.World.SetTalos("v1.13.0")
		o.apply(api.ApplyInput{DriftOnly: true})
		o.ends("Conflict: ", "drift correction does not change nodes")
		o.wantUntouched()
	})
}

func TestApplyComparesAfterwards(t *testing.T) {
	on(t, 1, 1, func(o *operator) {
		type objects = drift.CompareObjectsResult
		missing := edited(func(out *objects) {
			out.Differences = []driftplan.Difference{{Where: "ConfigMap a", What: "is missing"}}
		})
		scaled := edited(func(out *objects) {
			out.Differences = []driftplan.Difference{{Where: "Deployment web", What: "differs in spec.replicas", Tolerated: true, Manifest: "old"}}
		})
		unlisted := func(tolerated int) rig.Hook {
			return edited(func(out *objects) { out.Omitted, out.OmittedTolerated = 2, tolerated })
		}
		const met = "is already up to date"
		for _, tc := range []struct {
			prepare func()
			says    string
		}{
			{func() { o.hook("CompareObjects", missing) }, `"demo" does not match its spec: ConfigMap a: is missing`},
			{func() { o.once("CompareObjects", missing) }, met},
			{func() { o.hook("CompareCloud", givesUp(fault.Unavailable, "no answer")) }, "could not be compared with its spec: not known: the cloud"},
			{func() { o.hook("CompareObjects", scaled) }, met},
			{func() { o.hook("CompareObjects", unlisted(2)) }, met},
			{func() { o.hook("CompareObjects", unlisted(0)) }, "2 more differences"},
			{func() { o.hook("CompareObjects", scaled); o.spec.Manifests = manifests("second", "old") }, "differs in spec.replicas"},
			{func() { o.spec.NodeGroups[0].Min, o.spec.NodeGroups[0].Count = 2, nil }, "spec.nodeGroups[worker].min is 2"},
			{func() { o.once("RestoreNodes", edited(func(*drift.RestoreNodesResult) { o.World.Kill(o.nodes[0]) })) }, "not known: node "},
			{func() { o.World.Set(world.NoCapacity, true); o.spec.NodeGroups[0].Min = 3 }, "fewer than its min"},
		} {
			o.mark()
			tc.prepare()
			o.apply(api.ApplyInput{})
			said := o.ends("done: ", tc.says)
			out := result[api.ApplyResult](o)
			o.want(out.IsMet() != strings.Contains(said, "its spec: ") && out.Unchanged == (tc.says == met), "%s: %+v", said, out)
			if !o.machine(o.nodes[0]).Alive {
				o.World.Crash(o.nodes[0])
				time.Sleep(2 * time.Minute)
			}
		}

		// A source would try again what completes with differences.
		reached, release := o.hold("CompareObjects")
		o.apply(api.ApplyInput{})
		o.until("it compares", reached)
		o.cancelled()
		release()
	}, withManifest)
}
