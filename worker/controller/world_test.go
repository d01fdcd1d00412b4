package controller

import (
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/mock"
	"go.temporal.io/sdk/client"
	"go.temporal.io/sdk/interceptor"
	"go.temporal.io/sdk/testsuite"
	"go.temporal.io/sdk/worker"
	"go.temporal.io/sdk/workflow"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/ichor-project/ichor/activities/attempt"
	sourceact "github.com/ichor-project/ichor/activities/source"
	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/clients/kube"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/gitops"
	"github.com/ichor-project/ichor/internal/model/health"
	"github.com/ichor-project/ichor/internal/secrets/store"
	"github.com/ichor-project/ichor/worker/adapter"
	"github.com/ichor-project/ichor/workflows/api"
	"github.com/ichor-project/ichor/workflows/source"
)

// objectWorld has a Kubernetes API with the object demo, the operations on its cluster, and a real store.
type objectWorld struct {
	// conditions are those of its cluster.
	conditions health.Conditions

	t       *testing.T
	sources Sources
	object  *kube.ClusterObject // nil if there is none
	made    int                 // objects
	events  []string
	keys    []string

	run     sourceact.ClusterRun
	outcome sourceact.RunOutcome
	applied []api.ApplyInput
	deleted int
	ending  bool           // the namespace is being deleted
	sizes   map[string]int // of node groups

	undefined bool // discovery shows that the CustomResourceDefinition is being deleted

	decisions int // runs of FollowSource
	drift     wire.DriftReport
	driftErr  error
	now       time.Time
}

func newObjectWorld(t *testing.T, settings Settings) *objectWorld {
	t.Helper()
	st, err := store.Create(t.Context(), store.Options{URL: "file://" + filepath.Join(t.TempDir(), "store")})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = st.Close() })
	w := &objectWorld{t: t, now: time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC)}
	w.sources = Sources{Store: adapter.Store{Store: st}, git: adapter.Repositories{Store: st}, api: w, settings: settings}
	return w
}

// allowed are settings with which the spec of the tests is valid.
var allowed = Settings{Namespace: "clusters", Allow: []string{"env:TOKEN"}}

func (w *objectWorld) spec(change ...func(*cluster.Spec)) cluster.Spec {
	w.t.Helper()
	manifest, err := os.ReadFile("../../examples/manifests/cloudscale-ccm.yaml")
	if err != nil {
		w.t.Fatal(err)
	}
	s := cluster.Spec{
		Manifests: []cluster.Manifest{{Name: "ccm", Source: cluster.Source{Inline: string(manifest)}}},
		Cloud:     cluster.Cloud{Provider: "cloudscale", Zone: "lpg1", Credentials: "env:TOKEN"},
		Talos:     cluster.Talos{Version: "v1.13.5"}, Kubernetes: cluster.Kubernetes{Version: "v1.36.3"},
		Network:      cluster.Network{CIDR: "10.200.0.0/24", AdminCIDRs: []string{"192.0.2.0/24"}},
		ControlPlane: cluster.ControlPlane{Replicas: 1, Flavor: "flex-4-2"},
		NodeGroups:   []cluster.NodeGroup{{Name: "general", Flavor: "flex-4-2", Min: 1, Max: 3}, {Name: "db", Flavor: "flex-4-2", Min: 1, Max: 2}},
	}
	for _, f := range change {
		f(&s)
	}
	return s
}

func withoutDB(s *cluster.Spec) { s.NodeGroups = s.NodeGroups[:1] }
func largerMax(s *cluster.Spec) { s.NodeGroups[0].Max = 9 }

// apply does what kubectl apply does. Annotations are given as KEY=VALUE.
func (w *objectWorld) apply(spec cluster.Spec, annotations ...string) {
	w.t.Helper()
	body, err := json.Marshal(spec)
	if err != nil {
		w.t.Fatal(err)
	}
	if w.object == nil {
		w.made++
		w.object = &kube.ClusterObject{ObjectMeta: metav1.ObjectMeta{
			Name: "demo", Namespace: "clusters", UID: types.UID(fmt.Sprint("object-", w.made)), ResourceVersion: "1",
		}}
	}
	if string(w.object.Spec) != string(body) {
		w.object.Spec, w.object.Generation = body, w.object.Generation+1
	}
	w.object.Annotations = map[string]string{}
	for _, a := range annotations {
		key, value, _ := strings.Cut(a, "=")
		w.object.Annotations[key] = value
	}
	w.changed()
}

func (w *objectWorld) changed() {
	var n int
	if _, err := fmt.Sscan(w.object.ResourceVersion, &n); err != nil {
		w.t.Fatal(err)
	}
	w.object.ResourceVersion = fmt.Sprint(n + 1)
}

// remove does what kubectl delete does, a moment ago.
func (w *objectWorld) remove() {
	if len(w.object.Finalizers) == 0 {
		w.object = nil
		return
	}
	now := metav1.NewTime(w.now.Add(-discoveryLag))
	w.object.DeletionTimestamp, w.object.Generation = &now, w.object.Generation+1
	w.changed()
}

func (w *objectWorld) Get(_ context.Context, name string) (*kube.ClusterObject, error) {
	if w.object == nil {
		return nil, fault.New(fault.NotFound, "read Cluster "+name, "there is none")
	}
	copied := *w.object
	return &copied, nil
}

func (w *objectWorld) DefinitionEnds(context.Context) (bool, error) { return w.undefined, nil }

func (w *objectWorld) write(of *kube.ClusterObject, change func()) error {
	if w.object == nil || of.ResourceVersion != w.object.ResourceVersion {
		return fault.New(fault.Conflict, "change Cluster", "it has changed")
	}
	change()
	w.changed()
	return nil
}

func (w *objectWorld) SetFinalizers(ctx context.Context, of *kube.ClusterObject, finalizers []string) (*kube.ClusterObject, error) {
	if err := w.write(of, func() { w.object.Finalizers = finalizers }); err != nil {
		return nil, err
	}
	o, err := w.Get(ctx, of.Name)
	if w.object.DeletionTimestamp != nil && len(finalizers) == 0 {
		w.object = nil
	}
	return o, err
}

func (w *objectWorld) SetStatus(_ context.Context, of *kube.ClusterObject, status kube.ClusterStatus) error {
	return w.write(of, func() { w.object.Status = status })
}

func (w *objectWorld) Emit(_ context.Context, of *kube.ClusterObject, key string, _ bool, reason, _ string) error {
	if w.ending {
		return &fault.Error{Kind: fault.Unauthorized, Reason: fault.NamespaceDeleted}
	}
	if key = string(of.UID) + key; !slices.Contains(w.keys, key) {
		w.keys, w.events = append(w.keys, key), append(w.events, reason)
	}
	return nil
}

func (w *objectWorld) Latest(context.Context, string) (sourceact.ClusterRun, error) {
	return w.run, nil
}

func (w *objectWorld) Outcome(context.Context, string, string) (sourceact.RunOutcome, error) {
	return w.outcome, nil
}

func (w *objectWorld) Size(_ context.Context, _ cluster.Ref, group string) (int, error) {
	return w.sizes[group], nil
}

func (w *objectWorld) Cancel(context.Context, string, string) error {
	w.run.Running, w.outcome = false, sourceact.RunOutcome{Kind: fault.Unsafe, Message: "cancelled", Stopped: true}
	return nil
}

// endedRun is a workflow run with its result.
type endedRun struct {
	client.WorkflowRun
	result any
}

func (endedRun) GetRunID() string { return "deletion" }

func (r endedRun) Get(_ context.Context, out any) error {
	reflect.ValueOf(out).Elem().Set(reflect.ValueOf(r.result))
	return nil
}

func (w *objectWorld) Drift(context.Context, string, string) (wire.DriftReport, error) {
	return w.drift, w.driftErr
}

// ExecuteWorkflow runs FollowSource to its end, and begins DeleteCluster.
func (w *objectWorld) ExecuteWorkflow(_ context.Context, opts client.StartWorkflowOptions, kind any, args ...any) (client.WorkflowRun, error) {
	if kind == api.TypeDeleteCluster {
		w.deleted++
		w.run = sourceact.ClusterRun{ID: "deletion", Current: "deletion", Type: api.TypeDeleteCluster, Running: true, Deletes: true}
		return endedRun{}, nil
	}
	w.decisions++
	before := len(w.applied)
	var s testsuite.WorkflowTestSuite
	env := s.NewTestWorkflowEnvironment()
	env.SetTestTimeout(5 * time.Minute)
	env.SetWorkerOptions(worker.Options{DeadlockDetectionTimeout: time.Minute, Interceptors: []interceptor.WorkerInterceptor{&attempt.Boundary{}}})
	env.SetStartWorkflowOptions(opts)
	env.RegisterActivity(&sourceact.Sources{Store: w.sources, Git: w.sources, Trail: w.sources, Runs: w, Now: func() time.Time { return w.now }})
	apply := func(workflow.Context, api.ApplyInput) (api.ApplyResult, error) { return api.ApplyResult{}, nil }
	env.RegisterWorkflowWithOptions(apply, workflow.RegisterOptions{Name: api.TypeApplyCluster})
	check := func(workflow.Context, api.CheckDriftInput) (api.DriftReport, error) { return api.DriftReport{}, nil }
	env.RegisterWorkflowWithOptions(check, workflow.RegisterOptions{Name: api.TypeCheckDrift})
	env.OnWorkflow(api.TypeApplyCluster, mock.Anything, mock.Anything).Return(func(_ workflow.Context, in api.ApplyInput) (api.ApplyResult, error) {
		w.applied = append(w.applied, in)
		return api.ApplyResult{}, nil
	}).Maybe()
	env.ExecuteWorkflow(source.FollowSource, args...)
	var out api.FollowSourceResult
	if err := env.GetWorkflowResult(&out); err != nil {
		return nil, err
	}
	if status, err := w.sources.Store.SourceStatus(w.t.Context(), gitops.ObjectSource("demo")); err == nil && len(status.Clusters) > 0 {
		if id := status.Clusters[0].RunID; id != "" && len(w.applied) > before {
			w.run = sourceact.ClusterRun{ID: id, Current: id, Type: api.TypeApplyCluster, Running: true}
		}
	}
	return endedRun{result: out}, nil
}

func (w *objectWorld) reconciler() *reconciler {
	return &reconciler{
		sources: w.sources, runs: w, starter: w, progress: func(context.Context, string) api.Progress {
			return api.Progress{Steps: []api.StepStatus{{Name: "network", State: api.StepDone}, {Name: "machines", State: api.StepDoing, Detail: "1 of 2"}}}
		},
		conditions: func(context.Context, cluster.Record) health.Conditions { return w.conditions },
		log:        slog.New(slog.DiscardHandler), now: func() time.Time { return w.now },
	}
}

// follow reconciles the object as one of several workers does.
func (w *objectWorld) follow() {
	w.t.Helper()
	if _, err := w.reconciler().reconcile(w.t.Context(), "demo"); err != nil {
		w.t.Fatal(err)
	}
}

// ends ends the operation on the cluster. After a success it has the spec that was applied last.
func (w *objectWorld) ends(out sourceact.RunOutcome) {
	w.t.Helper()
	w.run.Running, w.outcome = false, out
	if out.Kind == "" {
		w.recordFor(objectSource+"demo", cluster.PhaseReady, w.applied[len(w.applied)-1].Cluster)
	}
}

// record writes the record of the cluster. A new one is that of a person.
func (w *objectWorld) record(phase cluster.Phase, c cluster.Cluster) {
	w.t.Helper()
	w.recordFor("", phase, c)
}

// recordFor writes the record of the cluster. A new one belongs to the source.
func (w *objectWorld) recordFor(by string, phase cluster.Phase, c cluster.Cluster) {
	w.t.Helper()
	old, rev, err := w.sources.Record(w.t.Context(), "demo")
	if err != nil && !fault.Is(err, fault.NotFound) {
		w.t.Fatal(err)
	}
	ref, owner := old.Ref, old.Owner
	if ref.UID == "" || old.Phase == cluster.PhaseDeleted {
		ref, owner = cluster.Ref{Name: "demo", UID: fmt.Sprint("cluster-", rev)}, cluster.Owner{Source: by}
	}
	if _, err := w.sources.PutRecord(w.t.Context(), cluster.Record{
		Ref: ref, Owner: owner, Phase: phase, Spec: c.Normalise().Spec, SpecDigest: c.Digest(), Endpoint: "https://192.0.2.1:6443",
	}, rev); err != nil {
		w.t.Fatal(err)
	}
}

// wants compares the condition Ready of the object and how often its cluster was changed.
func (w *objectWorld) wants(status metav1.ConditionStatus, reason, message string, applied int) {
	w.t.Helper()
	c := meta.FindStatusCondition(w.object.Status.Conditions, conditionReady)
	if c == nil || c.Status != status || c.Reason != reason || !strings.Contains(c.Message, message) || c.ObservedGeneration != w.object.Generation {
		w.t.Errorf("the condition is %+v, want %s, %s, %q", c, status, reason, message)
	}
	if len(w.applied) != applied {
		w.t.Errorf("the cluster was changed %d times, want %d", len(w.applied), applied)
	}
}

// created makes the cluster of an object.
func (w *objectWorld) created(annotations ...string) {
	w.t.Helper()
	w.apply(w.spec(), annotations...)
	w.follow()
	w.ends(sourceact.RunOutcome{Message: "created"})
	w.follow()
	w.wants(metav1.ConditionTrue, reasonApplied, "created", 1)
}
