// Package rig runs the real worker over the simulators for Temporal and for the world, without the commands. It is for tests that
// start one workflow, send it messages, and look at its activities and at the world.
//
//	rig.Test(t, func(r *rig.Rig) {
//		r.Create(rig.Spec(1, "min: 0, max: 3, count: 1"))
//		r.On("DeleteMachines", rig.Fails(fault.Unauthorized, "token revoked"))
//		deletion := r.Start(rig.Lock, api.TypeDeleteCluster, api.DeleteInput{Name: "demo"})
//		r.Await("it is blocked", func() bool { return r.Progress().Blocked != "" })
//	})
//
// A test lets time pass with time.Sleep. Each simulated hour costs about as much as a creation, so it sleeps for minutes.
package rig

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/fstest"
	"testing/synctest"
	"time"

	"go.temporal.io/sdk/client"
	"go.temporal.io/sdk/interceptor"
	sdk "go.temporal.io/sdk/worker"
	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/clients/chart"
	"github.com/ichor-project/ichor/internal/clients/helm"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/process/codec"
	"github.com/ichor-project/ichor/internal/specs/specfile"
	"github.com/ichor-project/ichor/testsuite/lives/temporal"
	"github.com/ichor-project/ichor/testsuite/lives/world"
	"github.com/ichor-project/ichor/worker"
	"github.com/ichor-project/ichor/worker/adapter"
	"github.com/ichor-project/ichor/workflows/api"
)

// Patience ends a wait for something that does not happen.
const Patience = 3 * time.Hour

// Rig is the systems of one test.
type Rig struct {
	T        *testing.T
	World    *world.World
	Temporal *temporal.Server
	Worker   *temporal.Worker
	Client   client.Client
	// Flags are those of the next worker.
	Flags []string
	// Options are those of all clients.
	Options client.Options
	// Files are those that specs may name.
	Files fstest.MapFS

	hooks hooks
}

// Test runs f in simulated time, with a worker that has these further flags. It fails if Ichor breaks a promise of the world.
func Test(t *testing.T, f func(*Rig), flags ...string) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		r := New(t, flags...)
		r.Temporal = temporal.New(t)
		r.Client = r.Temporal.Dial(r.Options)
		r.StartWorker()
		f(r)
	})
}

// New returns a rig without Temporal and without a worker, for a test that brings its own.
func New(t *testing.T, flags ...string) *Rig {
	r := &Rig{T: t, World: world.New(t), Flags: append([]string{"--poll", "5s", "--backup-every", "off"}, flags...)}
	r.Must(codec.StrictOptions(&r.Options, nil, codec.Accept))
	r.Options.Interceptors = []interceptor.ClientInterceptor{&r.hooks}
	t.Cleanup(func() {
		for _, v := range r.World.Violations() {
			t.Error(v)
		}
		if t.Failed() {
			t.Log("the last activities:", r.hooks.last(40))
		}
	})
	return r
}

// StartWorker starts another worker, and returns when it polls.
func (r *Rig) StartWorker() {
	r.Worker = r.Temporal.StartWorker(r.Options, func(c client.Client, life context.Context) sdk.Worker { return r.NewWorker(life, c) })
	synctest.Wait()
}

// NewWorker returns a worker that is not started. Its client must have Options.
func (r *Rig) NewWorker(life context.Context, c client.Client) sdk.Worker {
	w, store := r.World, r.World.StoreOptions()
	out, err := worker.New(life, append([]string{"--store", store.URL, "--store-key", store.Key}, r.Flags...), w.Store(), worker.Systems{
		Clouds: w.Clouds(), Machines: w.Talos(), Kube: w.Kube(), Factory: w.Factory(), Inspect: w.Inspector(), Files: w.Files(), Configs: w.Configs(),
		Rotating: w.Rotating(), Secrets: w.Secrets(), Own: w.Secrets(), Databases: w.Databases(), Replicas: w.Bucket(), Payloads: r.Options.DataConverter,
		Kine: w.Kine(),
	}, c)
	r.Must(err)
	out.RegisterWorkflowWithOptions(parent, workflow.RegisterOptions{Name: parentType})
	return out
}

// Must ends the test if there is an error.
func (r *Rig) Must(err error) {
	r.T.Helper()
	if err != nil {
		r.T.Fatal(err)
	}
}

// Await lets time pass until done reports true.
func (r *Rig) Await(what string, done func() bool) {
	r.T.Helper()
	for begun := time.Now(); !done(); time.Sleep(time.Second + time.Since(begun)/20) {
		if time.Since(begun) > Patience {
			r.T.Fatalf("not after %s: %s", Patience, what)
		}
	}
}

// Spec returns the file of the cluster demo on cloudscale.ch. workers are further fields of its group worker; empty for no group.
// more are further lines of the spec.
func Spec(planes int, workers string, more ...string) string {
	if workers != "" {
		more = append([]string{"nodeGroups: [{name: worker, flavor: flex-4-2, " + workers + "}]"}, more...)
	}
	return fmt.Sprintf(`apiVersion: ichor.dev/v1alpha1
kind: Cluster
metadata: {name: demo}
spec:
  cloud: {provider: cloudscale, zone: lpg1, credentials: "env:TOKEN"}
  talos: {version: v1.13.5, contract: v1.13}
  kubernetes: {version: v1.35.2}
  network: {cidr: 10.200.0.0/24, adminCIDRs: [127.0.0.0/8]}
  endpoint: {loadBalancer: {}}
  cloudControllerManager: none
  controlPlane: {replicas: %d, flavor: flex-4-2}
  %s
`, planes, strings.Join(more, "\n  "))
}

// firstFiles has the files that were read while no cluster existed. Rigs run one after the other.
var firstFiles = map[string]specfile.Loaded{}

// Publish reads a file and stores its documents, as the commands do.
func (r *Rig) Publish(file string) cluster.Cluster {
	r.T.Helper()
	rec := r.Record()
	loaded, known := firstFiles[file]
	if first := rec.Ref.Name == ""; !known || !first {
		reader := adapter.SpecReader(r.World.Observed())
		reader.Files, reader.Charts = r.Files, specfile.Charts{Fetch: chart.Charts{}.Fetch, Render: helm.Render}
		var err error
		loaded, err = reader.Read(r.T.Context(), []byte(file))
		if r.Must(err); first && r.Files == nil {
			firstFiles[file] = loaded
		}
	}
	out, err := loaded.Publish(r.T.Context(), rec, r.World.Observed())
	r.Must(err)
	return out
}

// Provision begins the creation of a cluster.
func (r *Rig) Provision(file string) client.WorkflowRun {
	r.T.Helper()
	return r.Start(Lock, api.TypeProvisionCluster, api.ProvisionInput{Cluster: r.Publish(file)})
}

// Create returns when a cluster is ready.
func (r *Rig) Create(file string) {
	r.T.Helper()
	r.Must(r.Wait(r.Provision(file), nil))
}

// Record returns that of demo; zero if it has none.
func (r *Rig) Record() cluster.Record {
	r.T.Helper()
	rec, _, err := r.World.Observed().Record(r.T.Context(), "demo")
	if !fault.Is(err, fault.NotFound) {
		r.Must(err)
	}
	return rec
}

// ChangeRecord changes that of demo.
func (r *Rig) ChangeRecord(change func(*cluster.Record)) {
	r.T.Helper()
	_, _, err := r.World.Observed().ChangeRecord(r.T.Context(), r.Record().Ref, change)
	r.Must(err)
}

// Machines returns those of a group, oldest first.
func (r *Rig) Machines(group string) []world.Machine {
	return slices.DeleteFunc(r.World.Machines(), func(m world.Machine) bool { return m.Group != group })
}

// Events returns the machine of each event of a kind, oldest first.
func (r *Rig) Events(kind world.Kind) (machines []string) {
	for _, e := range r.World.Events() {
		if e.Kind == kind {
			machines = append(machines, e.Machine)
		}
	}
	return machines
}
