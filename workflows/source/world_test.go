package source_test

import (
	"context"
	"encoding/json"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/mock"
	"go.temporal.io/sdk/client"
	"go.temporal.io/sdk/interceptor"
	"go.temporal.io/sdk/testsuite"
	"go.temporal.io/sdk/worker"
	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/activities/attempt"
	sourceact "github.com/ichor-project/ichor/activities/source"
	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/gitops"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/internal/secrets"
	"github.com/ichor-project/ichor/internal/secrets/store"
	"github.com/ichor-project/ichor/worker/adapter"
	"github.com/ichor-project/ichor/workflows/api"
	"github.com/ichor-project/ichor/workflows/source"
)

// world has a real store, and a repository and operations that tests change. The source is called fleet.
type world struct {
	t  *testing.T
	st adapter.Store

	head     string
	files    []sourceact.SpecFile
	paused   bool
	headErr  error
	readErr  error
	read     sourceact.SourceFiles // all but the id and the files
	reads    int
	earlier  []string // as Read got them last
	runs     map[string]sourceact.ClusterRun
	sizes    map[string]int // of node groups
	sizeErr  error
	outcomes map[string]sourceact.RunOutcome

	now       time.Time
	started   []api.ApplyInput // by the last pass
	checked   []string         // clusters whose drift the last pass began to read
	drift     wire.DriftReport
	driftErr  error
	cancelled []string
	posted    []string
	postErr   error
	commits   commits

	watched   *watchedStore
	pauses    []string // requests of a halt
	published []plan.NoticesUpdate

	// lacksNodes is a cluster whose group general is empty.
	lacksNodes string
}

func newWorld(t *testing.T, change func(*gitops.GitSource)) *world {
	t.Helper()
	st, err := store.Create(t.Context(), store.Options{URL: "file://" + filepath.Join(t.TempDir(), "store")})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = st.Close() })
	w := &world{
		t: t, st: adapter.Store{Store: st}, runs: map[string]sourceact.ClusterRun{}, outcomes: map[string]sourceact.RunOutcome{},
		sizes: map[string]int{},
		now:   time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC),
	}
	w.watched = &watchedStore{SourceStore: w.st}
	src := gitops.GitSource{Name: "fleet", UID: "u1", Repository: "https://git.example.com/fleet", Branch: "main"}
	if change != nil {
		change(&src)
	}
	w.source(src)
	return w
}

func (w *world) source(src gitops.GitSource) {
	w.t.Helper()
	if err := w.st.Sources().Put(w.t.Context(), src); err != nil {
		w.t.Fatal(err)
	}
}

func (w *world) stored() gitops.GitSource {
	w.t.Helper()
	src, err := w.st.Source(w.t.Context(), "fleet")
	if err != nil {
		w.t.Fatal(err)
	}
	return src
}

func (w *world) ask(r gitops.SourceRequest) {
	w.t.Helper()
	if err := w.st.Sources().AddRequest(w.t.Context(), w.stored(), r); err != nil {
		w.t.Fatal(err)
	}
}

func (w *world) Head(context.Context, gitops.GitSource) (string, error) { return w.head, w.headErr }

func (w *world) Read(_ context.Context, _ gitops.GitSource, earlier []string) (sourceact.SourceFiles, error) {
	w.earlier = earlier
	w.reads++
	out := w.read
	out.Commit = gitops.GitCommit{ID: w.head}
	if out.Refused == "" {
		out.Files = slices.Clone(w.files)
	}
	return out, w.readErr
}

func (w *world) Latest(_ context.Context, name string) (sourceact.ClusterRun, error) {
	return w.runs[name], nil
}

func (w *world) Outcome(_ context.Context, _, runID string) (sourceact.RunOutcome, error) {
	out, ok := w.outcomes[runID]
	if !ok {
		return out, fault.New(fault.NotFound, "read the outcome", "there is none")
	}
	return out, nil
}

func (w *world) Size(_ context.Context, _ cluster.Ref, group string) (int, error) {
	return w.sizes[group], w.sizeErr
}

func (w *world) Cancel(_ context.Context, name, _ string) error {
	w.cancelled = append(w.cancelled, name)
	return nil
}

func (w *world) Drift(context.Context, string, string) (wire.DriftReport, error) {
	return w.drift, w.driftErr
}

func (w *world) Resolve(context.Context, secrets.Ref) (secrets.Value, error) {
	return secrets.NewValue([]byte("https://chat.example.com/hook")), nil
}

func (w *world) post(_ context.Context, _ string, _ map[string]string, body []byte) error {
	var m sourceact.SourceMessage
	if err := json.Unmarshal(body, &m); err != nil {
		return err
	}
	if w.postErr == nil {
		w.posted = append(w.posted, strings.TrimSuffix(m.Cluster+" "+string(m.State)+" "+m.Message, " "))
	}
	return w.postErr
}

// pass runs FollowSource once.
func (w *world) pass() (out api.FollowSourceResult) {
	w.t.Helper()
	w.started, w.checked = nil, nil
	var err error
	// The environment measures the timeouts of activities by the wall clock, so that is simulated, too.
	synctest.Test(w.t, func(*testing.T) { err = w.follow().GetWorkflowResult(&out) })
	if err != nil {
		w.t.Fatal(err)
	}
	return out
}

// follow executes FollowSource in a new environment.
func (w *world) follow() *testsuite.TestWorkflowEnvironment {
	var s testsuite.WorkflowTestSuite
	env := s.NewTestWorkflowEnvironment()
	env.SetTestTimeout(time.Minute)
	env.SetWorkerOptions(worker.Options{DeadlockDetectionTimeout: time.Minute, Interceptors: []interceptor.WorkerInterceptor{&attempt.Boundary{}}})
	env.SetStartWorkflowOptions(client.StartWorkflowOptions{ID: scheduledRun, TaskQueue: api.TaskQueue})
	env.RegisterActivity(&sourceact.Sources{
		Store: w.watched, Git: w, Runs: w, Secrets: w, Post: w.post, SetStatus: w.commits.set, Now: func() time.Time { return w.now },
		Paused: func(context.Context, string) (bool, error) { return w.paused, nil },
		Gates:  w.gates, Trail: brokenTrail{},
		SetPaused: func(_ context.Context, name, _ string, paused bool, _, _ string) error {
			w.pauses = append(w.pauses, fmt.Sprint(name, " ", paused))
			return nil
		},
		Publish: func(_ context.Context, u plan.NoticesUpdate) error {
			w.published = append(w.published, u)
			return nil
		},
	})
	env.RegisterWorkflowWithOptions(func(ctx workflow.Context, in api.CheckDriftInput) (api.DriftReport, error) {
		if want, got := cluster.DriftID(in.Cluster), workflow.GetInfo(ctx).WorkflowExecution.ID; got != want {
			w.t.Errorf("drift is read under %s, want %s", got, want)
		}
		w.checked = append(w.checked, in.Cluster)
		return api.DriftReport{}, nil
	}, workflow.RegisterOptions{Name: api.TypeCheckDrift})
	apply := func(workflow.Context, api.ApplyInput) (api.ApplyResult, error) { return api.ApplyResult{}, nil }
	env.RegisterWorkflowWithOptions(apply, workflow.RegisterOptions{Name: api.TypeApplyCluster})
	env.OnWorkflow(api.TypeApplyCluster, mock.Anything, mock.Anything).Return(func(ctx workflow.Context, in api.ApplyInput) (api.ApplyResult, error) {
		if want, got := cluster.LifecycleID(in.Metadata.Name), workflow.GetInfo(ctx).WorkflowExecution.ID; got != want {
			w.t.Errorf("the id is %s, want the lock %s", got, want)
		}
		w.started = append(w.started, in)
		return api.ApplyResult{}, nil
	}).Maybe()
	env.ExecuteWorkflow(source.FollowSource, api.FollowSourceInput{Source: "fleet"})
	return env
}

func (w *world) status() gitops.SourceStatus {
	w.t.Helper()
	s, err := w.st.SourceStatus(w.t.Context(), w.stored())
	if err != nil {
		w.t.Fatal(err)
	}
	return s
}

func (w *world) followed(name string) gitops.FollowedCluster {
	w.t.Helper()
	for _, c := range w.status().Clusters {
		if c.Name == name {
			return c
		}
	}
	w.t.Fatalf("no cluster %s in %+v", name, w.status().Clusters)
	return gitops.FollowedCluster{}
}

// wants compares the state of a cluster, and the names of the clusters that the last pass began to change.
func (w *world) wants(name string, state gitops.FollowState, message string, started ...string) {
	w.t.Helper()
	if c := w.followed(name); c.State != state || !strings.Contains(c.Message, message) {
		w.t.Errorf("%s is %s (%s), want %s (%s)", name, c.State, c.Message, state, message)
	}
	var names []string
	for _, in := range w.started {
		names = append(names, in.Metadata.Name)
	}
	if slices.Sort(names); !slices.Equal(names, started) {
		w.t.Errorf("began to change %v, want %v", names, started)
	}
}

// runs lets the operation of the source run on.
func (w *world) running(name, blocked string) {
	run := w.followed(name).RunID
	w.runs[name] = sourceact.ClusterRun{ID: run, Current: run, Type: api.TypeApplyCluster, Running: true, Blocked: blocked}
}

// ends ends the operation of the source. After a success the cluster has the spec.
func (w *world) ends(f sourceact.SpecFile, out sourceact.RunOutcome) {
	w.t.Helper()
	name := f.Spec.Metadata.Name
	run := w.followed(name).RunID
	w.runs[name], w.outcomes[run] = sourceact.ClusterRun{ID: run, Current: run, Type: api.TypeApplyCluster}, out
	if out.Kind == "" {
		w.recordFor("fleet", f, cluster.PhaseReady)
	}
}

// record writes the record of a cluster. A new one is that of a person.
func (w *world) record(f sourceact.SpecFile, phase cluster.Phase) {
	w.t.Helper()
	w.recordFor("", f, phase)
}

// recordFor writes the record of a cluster. A new one belongs to the source.
func (w *world) recordFor(source string, f sourceact.SpecFile, phase cluster.Phase) {
	w.t.Helper()
	ctx, name := w.t.Context(), f.Spec.Metadata.Name
	old, rev, err := w.st.Record(ctx, name)
	if err != nil && !fault.Is(err, fault.NotFound) {
		w.t.Fatal(err)
	}
	rec := cluster.Record{Ref: old.Ref, Owner: old.Owner, Phase: phase, Spec: f.Spec.Normalise().Spec, SpecDigest: f.Spec.Digest()}
	if old.Ref.UID == "" || old.Phase == cluster.PhaseDeleted {
		rec.Ref, rec.Owner = cluster.Ref{Name: name, UID: fmt.Sprint("uid-", name, rev)}, cluster.Owner{Source: source}
	}
	if _, err := w.st.PutRecord(ctx, rec, rev); err != nil {
		w.t.Fatal(err)
	}
}

// edit changes the record of cluster a, and returns it.
func (w *world) edit(change func(*cluster.Record)) cluster.Record {
	w.t.Helper()
	rec, rev, err := w.st.Record(w.t.Context(), "a")
	if err == nil {
		change(&rec)
		_, err = w.st.PutRecord(w.t.Context(), rec, rev)
	}
	if err != nil {
		w.t.Fatal(err)
	}
	return rec
}

// file is a valid spec with some node groups.
func file(name string, change ...func(*cluster.Spec)) sourceact.SpecFile {
	c := cluster.Cluster{APIVersion: cluster.APIVersion, Kind: cluster.Kind, Metadata: cluster.Metadata{Name: name}, Spec: cluster.Spec{
		Cloud: cluster.Cloud{Provider: "cloudscale", Zone: "lpg1", Credentials: "env:TOKEN"},
		Talos: cluster.Talos{Version: "v1.13.5"}, Kubernetes: cluster.Kubernetes{Version: "v1.36.3"},
		Network:      cluster.Network{CIDR: "10.200.0.0/24", AdminCIDRs: []string{"192.0.2.0/24"}},
		ControlPlane: cluster.ControlPlane{Replicas: 1, Flavor: "flex-4-2"},
		NodeGroups:   []cluster.NodeGroup{{Name: "general", Flavor: "flex-4-2", Min: 1, Max: 3}, {Name: "db", Flavor: "flex-4-2", Min: 1, Max: 2}},
	}}
	for _, f := range change {
		f(&c.Spec)
	}
	return sourceact.SpecFile{Path: "clusters/" + name + ".yaml", Spec: c, New: true}
}

func larger(s *cluster.Spec)    { s.NodeGroups[0].Max = 9 }
func largest(s *cluster.Spec)   { s.NodeGroups[0].Max = 20 }
func withoutDB(s *cluster.Spec) { s.NodeGroups = s.NodeGroups[:1] }

func (w *world) push(commit string, files ...sourceact.SpecFile) {
	w.head, w.files = commit, files
}

// applied lets a source create clusters.
func (w *world) applied(files ...sourceact.SpecFile) {
	w.t.Helper()
	w.push("c1", files...)
	w.pass()
	for _, f := range files {
		w.ends(f, sourceact.RunOutcome{Message: "done"})
	}
	w.pass()
	for _, f := range files {
		w.wants(f.Spec.Metadata.Name, gitops.FollowApplied, "done")
	}
}

// brokenTrail is the audit trail of all tests, since no sync may depend on it.
type brokenTrail struct{}

func (brokenTrail) RecordCommit(context.Context, string, gitops.GitCommit, string) error {
	return fault.New(fault.Unavailable, "write the audit trail", "the store is away")
}

func (b brokenTrail) RecordRun(ctx context.Context, source string, _ sourceact.StartedRun) error {
	return b.RecordCommit(ctx, source, gitops.GitCommit{}, "")
}

// scheduledRun is the id that the schedule of the source gives to a run.
const scheduledRun = "source/fleet-2026-01-02T03:04:05Z"
