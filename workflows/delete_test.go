package workflows_test

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"go.temporal.io/sdk/client"
	"go.temporal.io/sdk/interceptor"
	"go.temporal.io/sdk/temporal"
	"go.temporal.io/sdk/testsuite"
	"go.temporal.io/sdk/worker"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/activities/attempt"
	"github.com/ichor-project/ichor/activities/cloudact"
	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/lives/rig"
	"github.com/ichor-project/ichor/testsuite/lives/world"
	"github.com/ichor-project/ichor/worker/adapter"
	"github.com/ichor-project/ichor/workflows/api"
)

func startDeletion(r *rig.Rig) client.WorkflowRun {
	return r.Start(rig.Lock, api.TypeDeleteCluster, api.DeleteInput{Name: "demo"})
}

// proofTime is how long the latest deletion has taken to confirm that nothing remains.
func proofTime(r *rig.Rig) time.Duration {
	steps := r.Progress().Steps
	proof := steps[slices.IndexFunc(steps, func(s api.StepStatus) bool { return s.Name == "confirm that nothing remains" })]
	return proof.Ended.Sub(proof.Started)
}

// provider is that of the worker, for what appears in the cloud behind a workflow's back.
func provider(r *rig.Rig) cloud.Provider {
	p, _, err := r.World.Clouds().Open(r.T.Context(), r.Record().Spec.Cloud)
	r.Must(err)
	return p
}

// The deletion finds all resources by their tags, as after a loss of Temporal's database. For a cluster that never became ready, or a
// group whose workflow does not run, creates may still take effect. One empty list is then no proof.
func TestDeleteWithoutGroups(t *testing.T) {
	for _, halfMade := range []bool{true, false} {
		rig.Test(t, func(r *rig.Rig) {
			wantError(r, r.Wait(startDeletion(r), nil), fault.NotFound, `no record of a cluster "demo"`)
			r.Create(smallCluster)
			caps, resources := provider(r).Capabilities(), len(r.World.Resources())
			terminate(r, rig.Planes, rig.Workers)
			if halfMade {
				r.ChangeRecord(func(rec *cluster.Record) { rec.Phase, rec.GroupWorkflows = cluster.PhaseFailed, nil })
			}
			var out, again api.DeleteResult
			r.Must(r.Wait(startDeletion(r), &out))
			if wantNothingLeft(r); out.Machines != 2 || out.Resources == 0 || out.Resources >= resources || proofTime(r) < caps.Settle+caps.AbsenceWindow {
				t.Errorf("%+v of %d resources; the proof took %s", out, resources, proofTime(r))
			}
			if r.Must(r.Wait(startDeletion(r), &again)); !strings.Contains(again.Message, "is already deleted") {
				t.Errorf("second deletion: %+v", again)
			}
		})
	}
}

// Groups that have reported their end have no creates in progress. A resource that appears afterwards is deleted, and then one empty list
// is enough. Commands print the remaining resources as soon as the progress has them, so it has none that the run goes on to delete.
func TestDeleteOfResourcesThatAppear(t *testing.T) {
	for appears, fails := range map[int]fault.Kind{1: "", 2: "", 1000: fault.Conflict} {
		rig.Test(t, func(r *rig.Rig) {
			r.Create(smallCluster)
			p, creates := provider(r), rig.Inputs[cloudact.EnsureResourceInput](r, "EnsureResource")
			r.On("WaitDeleted", func(c rig.Call) (any, error) {
				if c.N <= appears {
					if _, err := p.(cloud.Infrastructure).EnsureResource(r.T.Context(), creates[len(creates)-1].EnsureResourceRequest); err != nil {
						t.Error(err)
					}
				}
				if early := r.Progress().Remaining; len(early) > 0 {
					t.Errorf("it names %v during the run", early)
				}
				return c.Run()
			})
			wantError(r, r.Wait(startDeletion(r), nil), fails, "")
			if left := r.Progress().Remaining; (len(left) > 0) != (fails != "") || appears == 1 && proofTime(r) > 30*time.Second {
				t.Errorf("it names %v; the proof took %s", left, proofTime(r))
			}
			if fails == "" {
				wantNothingLeft(r)
			}
		})
	}
}

func TestDeleteReleasesImagesThatTheRecordLacks(t *testing.T) {
	rig.Test(t, func(r *rig.Rig) {
		r.Create(smallCluster)
		former := rig.Inputs[cloudact.EnsureImageInput](r, "EnsureImage")[1].EnsureImageRequest
		former.Spec.Name = "former-lpg1"
		_, err := provider(r).(cloud.Images).EnsureImage(r.T.Context(), former)
		r.Must(err)
		time.Sleep(time.Minute)
		r.Must(r.Wait(startDeletion(r), nil))
		wantNothingLeft(r)
	})
}

// A report that arrives before the record is read is not that of another cluster's group, for which nothing would wait.
func TestDeleteWaitsForAGroupThatReportedEarly(t *testing.T) {
	rig.Test(t, func(r *rig.Rig) {
		r.Create(smallCluster)
		r.On("", func(c rig.Call) (any, error) {
			if c.Name == "GetRecord" || c.WorkflowID == rig.Workers && strings.HasPrefix(c.Name, "DeleteMachine") {
				c.Sleep(30 * time.Second)
			}
			return c.Run()
		})
		run := startDeletion(r)
		r.Signal(rig.Lock, api.SignalReport, api.GroupReport{Cluster: r.Record().Ref, Group: "worker"})
		r.Must(r.Wait(run, nil))
		for _, e := range r.World.Events() {
			if e.Kind == world.Deleted && e.By.WorkflowType != api.TypeScaleNodeGroup {
				t.Errorf("it has not waited for the group: %s", e)
			}
		}
		wantNothingLeft(r)
	})
}

// The network is deleted beside the machines. While their deletion is blocked, its time does not run out.
func TestDeleteOfTheNetworkOutlastsBlockedMachines(t *testing.T) {
	for _, blocked := range []time.Duration{wire.DefaultTiming().Delete - 30*time.Second, time.Hour} {
		rig.Test(t, func(r *rig.Rig) {
			r.Create(smallCluster)
			heal := failWrites(r, "DeleteMachine", fault.Unauthorized, "may not delete servers")
			run := startDeletion(r)
			r.Await("the network is being deleted", func() bool { return len(r.Calls("DeleteResources")) > 0 })
			time.Sleep(time.Until(r.Calls("DeleteResources")[0].At.Add(blocked)))
			if why := r.Progress().Blocked; !strings.Contains(why, "may not delete servers") {
				t.Errorf("blocked: %q", why)
			}
			heal()
			time.AfterFunc(time.Minute, failWrites(r, "DeleteResource", fault.Conflict, "the ports of the machines are not gone yet"))
			r.Signal(rig.Planes, api.SignalResume, nil)
			r.Signal(rig.Workers, api.SignalResume, nil)
			if err := r.Wait(run, nil); err != nil {
				t.Errorf("blocked for %s: %v", blocked, err)
				return
			}
			wantNothingLeft(r)
		})
	}
}

// A network that something else keeps in use gets its time only once.
func TestDeleteOfANetworkInUseFails(t *testing.T) {
	rig.Test(t, func(r *rig.Rig) {
		r.Create(smallCluster)
		failWrites(r, "DeleteResource", fault.Conflict, "a port uses it")
		begun := time.Now()
		wantError(r, r.Wait(startDeletion(r), nil), fault.NotYet, "a port uses it")
		if took := time.Since(begun); took > wire.DefaultTiming().Delete*3/2 {
			t.Errorf("it failed after %s", took)
		}
	})
}

// If the remaining resources cannot be listed, the record and its secrets stay, after a deletion and after the rollback of a creation.
func TestRecordStaysWhileResourcesCannotBeListed(t *testing.T) {
	for _, rollback := range []bool{true, false} {
		rig.Test(t, func(r *rig.Rig) {
			r.On("WaitDeleted", rig.Fails(fault.Invalid, "not in this region"))
			if rollback {
				r.On("BootstrapEtcd", rig.Fails(fault.Invalid, "no disk"))
				wantError(r, r.Wait(r.Provision(smallCluster), nil), fault.Invalid, "no disk")
			} else {
				r.Create(smallCluster)
				wantError(r, r.Wait(startDeletion(r), nil), fault.Invalid, "not in this region")
			}
			time.Sleep(time.Minute)
			wantCluster(r, cluster.PhaseDeleting, 0)
		})
	}
}

// Activities that create for a cluster, or delete all of it, ask its record first.
func TestActivitiesAskTheRecord(t *testing.T) {
	rig.Test(t, func(r *rig.Rig) {
		r.Create(smallCluster)
		terminate(r, rig.Planes, rig.Workers)
		rec, calls := r.Record(), map[string]rig.Call{}
		for _, c := range r.Calls() {
			calls[label(c)] = c
		}
		for _, c := range []struct {
			rig.Call
			// goes has a + for each state in which the activity succeeds. In the others it fails for good, and changes nothing.
			goes string
		}{
			{calls["create machine worker"], "+++---"},
			{calls["create network"], "+++---"},
			{calls["create server-group worker"], "+++--+"}, // it may be a stand-alone group's
			{calls["create image"], "+++---"},
			{calls["EnsureImage"], "+++---"},
			{rig.Call{Name: "DeleteResources", In: cloudact.DeleteResourcesInput{Cloud: rec.Spec.Cloud, Owner: cloud.Owner{Cluster: rec.Ref}}}, "+-++++"},
			{rig.Call{Name: "ForgetCluster", In: activities.ForgetClusterInput{Ref: rec.Ref}}, "+-++--"},
		} {
			if c.Name == "DeleteResources" { // it would wait for them
				for _, m := range r.World.Machines() {
					r.World.Vanish(m.Name)
				}
			}
			for i, phase := range []cluster.Phase{
				cluster.PhaseCreating, cluster.PhaseReady, cluster.PhaseDeleting, cluster.PhaseDeleted, cluster.PhaseReady, cluster.PhaseDeleted,
			} {
				store := frozenRecord{adapter.Store{Store: r.World.Store()}, rec}
				if store.rec.Phase = phase; i >= 4 {
					store.rec.Ref.UID = "later"
				}
				var wrote atomic.Bool
				stop := r.World.Intercept(func(_ context.Context, c world.Call) error {
					wrote.CompareAndSwap(false, c.System == world.ToCloud && c.Writes)
					return nil
				})
				var suite testsuite.WorkflowTestSuite
				suite.SetLogger(noLog)
				env := suite.NewTestActivityEnvironment()
				env.SetWorkerOptions(worker.Options{Interceptors: []interceptor.WorkerInterceptor{&attempt.Boundary{}}})
				env.RegisterActivity(&cloudact.Cloud{Clouds: r.World.Clouds(), Store: store, Configs: r.World.Configs(), Timing: wire.DefaultTiming()})
				env.RegisterActivity(&activities.Records{Store: store, Now: time.Now})
				_, err := env.ExecuteActivity(c.Name, c.In)
				stop()
				refusal, _ := errors.AsType[*temporal.ApplicationError](err)
				if goes := c.goes[i] == '+'; goes != (err == nil) || !goes && (refusal == nil || !refusal.NonRetryable() || wrote.Load()) {
					t.Errorf("%s, record of %s that is %s: %v; it has written: %t", label(c.Call), store.rec.Ref.UID, phase, err, wrote.Load())
				}
			}
		}
	})
}

// frozenRecord is a store that keeps one record, and the objects of its cluster.
type frozenRecord struct {
	activities.Store
	rec cluster.Record
}

func (s frozenRecord) Record(context.Context, string) (cluster.Record, int64, error) {
	return s.rec, 1, nil
}

func (frozenRecord) PutRecord(context.Context, cluster.Record, int64) (int64, error) { return 2, nil }
func (frozenRecord) Forget(context.Context, cluster.Record) error                    { return nil }
