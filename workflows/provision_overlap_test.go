package workflows_test

import (
	"context"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/fstest"
	"time"

	"github.com/ichor-project/ichor/activities/addons"
	"github.com/ichor-project/ichor/activities/cloudact"
	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/testsuite/charts"
	"github.com/ichor-project/ichor/testsuite/lives/rig"
	"github.com/ichor-project/ichor/testsuite/lives/world"
	"github.com/ichor-project/ichor/workflows/api"
	"github.com/ichor-project/ichor/workflows/runbook"
)

// Resources that do not need each other are created at the same time, and none before what it needs. A plan without needs is carried out
// step by step.
func TestInfrastructureOverlaps(t *testing.T) {
	for _, overlaps := range []bool{true, false} {
		rig.Test(t, func(r *rig.Rig) {
			edit(r, "ResolveCloud", func(_ rig.Call, out *cloudact.ResolveCloudResult) {
				for i := 0; i < len(out.Steps) && !overlaps; i++ {
					out.Steps[i].Needs = nil
				}
			})
			r.On("EnsureResource", late(booting))
			r.Create(smallCluster)
			began, atOnce := map[string]time.Time{}, false
			var last time.Time
			for _, c := range r.Calls("EnsureResource") {
				step := c.In.(cloudact.EnsureResourceInput).Step
				for _, need := range step.Needs {
					if at, has := began[need]; !has || c.At.Sub(at) < booting {
						t.Errorf("%s began before %s existed", step.Key, need)
					}
				}
				began[step.Key], atOnce, last = c.At, atOnce || c.WorkflowID == rig.Lock && c.At.Sub(last) < booting, c.At
			}
			if atOnce != overlaps {
				t.Errorf("with needs: %t; the creates began at %v", overlaps, began)
			}
		})
	}
}

// When a create is refused, others that are under way end and are undone, and no further one begins.
func TestInfrastructureFails(t *testing.T) {
	rig.Test(t, func(r *rig.Rig) {
		r.On("EnsureResource", func(c rig.Call) (any, error) {
			if label(c) == "create network" {
				return nil, fault.New(fault.Invalid, c.Name, "refused")
			}
			return late(booting)(c)
		})
		wantError(r, r.Wait(r.Provision(smallCluster), nil), fault.Invalid, "refused")
		time.Sleep(soon)
		var begun []string
		for _, c := range r.Calls("EnsureResource") {
			begun = append(begun, label(c))
		}
		if slices.Sort(begun); !slices.Equal(begun, []string{"create load-balancer", "create network"}) {
			t.Errorf("it has begun to %v", begun)
		}
		wantNothingLeft(r)
	})
}

// The Image Factory builds an image that the cloud lacks before the cloud downloads it.
func TestImagesAreBuiltBeforeTheyAreImported(t *testing.T) {
	rig.Test(t, func(r *rig.Rig) {
		r.Create(smallCluster)
		first := r.Calls("EnsureImage")[0]
		var in api.ImageInput
		r.Must(r.Options.DataConverter.FromPayloads(history(r, first.WorkflowID, "")[0].GetWorkflowExecutionStartedEventAttributes().GetInput(), &in))
		r.Must(r.Wait(r.StartChild("parent", first.WorkflowID, api.TypeHoldImage, in), nil))
		var got []string
		for _, c := range r.Calls("EnsureImage", "BuildImage") {
			got = append(got, label(c))
		}
		if want := "EnsureImage, BuildImage, create image, EnsureImage, create image"; strings.Join(got, ", ") != want {
			t.Errorf("%v, want %s", got, want)
		}
	})
}

// etcd is bootstrapped on the first control plane that answers, and manifests are applied through it before the endpoint reaches it.
func TestFirstControlPlaneIsEnough(t *testing.T) {
	rig.Test(t, func(r *rig.Rig) {
		var bootstrapped, applied atomic.Bool
		r.World.Intercept(func(_ context.Context, c world.Call) error {
			switch {
			case c.Method == "Bootstrap":
				bootstrapped.Store(true)
			case c.System == world.ToTalos && !bootstrapped.Load() && c.Target != r.World.Machines()[0].Name:
				return fault.New(fault.Unavailable, c.Method, "no answer")
			case c.Method == "Apply" && c.Done:
				applied.Store(true)
			}
			return nil
		})
		r.World.SetCheckTime(5 * time.Minute)
		run := r.Provision(rig.Spec(3, "", "manifests: [{name: a, inline: '{apiVersion: v1, kind: ConfigMap, metadata: {name: a, namespace: default}}'}]"))
		if time.Sleep(soon); !applied.Load() || !r.Runs(rig.Lock) {
			t.Errorf("applied: %t; %+v", applied.Load(), r.Progress())
		}
		r.Must(r.Wait(run, nil))
		if all := r.World.Machines(); r.Record().BootstrapMachine != all[0].ID || len(r.Calls("BootstrapEtcd")) != 1 || len(r.Events(world.Created)) != 3 {
			t.Errorf("bootstrapped %s of %v", r.Record().BootstrapMachine, r.Events(world.Created))
		}
	})
}

// No node becomes ready without its network plugin. Why that is missing is shown while the run waits, and is part of its error.
func TestCreationSaysWhyItsNetworkPluginIsMissing(t *testing.T) {
	const why = `no matches for kind "ServiceMonitor"`
	rig.Test(t, func(r *rig.Rig) {
		r.Files = fstest.MapFS{"cni.tgz": {Data: charts.New("cni", "1.0.0", map[string]string{
			"templates/a.yaml": "{apiVersion: v1, kind: ConfigMap, metadata: {name: a}}",
		}).Archive}}
		r.On("InstallAddons", func(rig.Call) (any, error) {
			return addons.InstallAddonsResult{Problems: []wire.AddonProblem{wire.FailedAddon("cni", why)}}, nil
		})
		run := r.Provision(rig.Spec(1, "", "addons: [{name: cni, namespace: cni, chart: {file: cni.tgz}}]"))
		time.Sleep(45 * time.Second)
		r.World.BreakKubelet(r.World.Machines()[0].Name)
		time.Sleep(soon)
		if p := r.Progress(); p.Failure != nil || !strings.Contains(strings.Join(p.Notes, "\n"), "addon cni: "+why) {
			t.Errorf("the progress has the notes %q and the failure %v", p.Notes, p.Failure)
		}
		if err := r.Wait(run, nil); !strings.Contains(runbook.MessageOf(err), "addon cni: "+why) {
			t.Errorf("the creation ends with: %v", err)
		}
	})
}
