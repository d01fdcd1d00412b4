package starter

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"go.temporal.io/sdk/client"
	"go.temporal.io/sdk/worker"
	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/gitops"
	"github.com/ichor-project/ichor/internal/secrets/store"
	"github.com/ichor-project/ichor/internal/service/ops/report"
	"github.com/ichor-project/ichor/internal/service/ops/runs"
	"github.com/ichor-project/ichor/testsuite/proc"
	"github.com/ichor-project/ichor/workflows/api"
)

// sourceSystem has a Temporal server and a store, and no worker.
type sourceSystem struct {
	*temporalServer
	t  *testing.T
	st *store.Store
}

func newSourceSystem(t *testing.T) sourceSystem {
	t.Helper()
	s := startServer(t)
	s.searchAttributes(t)
	t.Setenv("ICHOR_STORE", "file://"+filepath.Join(t.TempDir(), "store"))
	st, err := store.Create(t.Context(), store.Options{URL: os.Getenv("ICHOR_STORE")})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := st.Close(); err != nil {
			t.Error(err)
		}
	})
	return sourceSystem{s, t, st}
}

// run wants the exit code and the texts of a command.
func (s sourceSystem) run(code int, texts []string, args ...string) string {
	s.t.Helper()
	c := s.ichor(s.t, args...)
	c.wants(s.t, code, texts...)
	return c.out.String() + c.err.String()
}

func (s sourceSystem) source() gitops.GitSource {
	s.t.Helper()
	src, err := s.st.Sources().Get(s.t.Context(), "fleet")
	if err != nil {
		s.t.Fatal(err)
	}
	return src
}

// finds lets the source have this status, as workers write it.
func (s sourceSystem) finds(status gitops.SourceStatus) {
	s.t.Helper()
	if err := s.st.Sources().PutStatus(s.t.Context(), s.source(), status); err != nil {
		s.t.Fatal(err)
	}
}

// requests returns the requests for the source, and removes them.
func (s sourceSystem) requests() []gitops.SourceRequest {
	s.t.Helper()
	found, err := s.st.Sources().Requests(s.t.Context(), s.source())
	if err != nil {
		s.t.Fatal(err)
	}
	var out []gitops.SourceRequest
	for key, r := range found {
		out = append(out, r)
		if err := s.st.DeleteObject(s.t.Context(), key); err != nil {
			s.t.Fatal(err)
		}
	}
	return out
}

// schedules describes the schedule of the source.
func (s sourceSystem) schedule() *client.ScheduleDescription {
	s.t.Helper()
	d, err := s.client.ScheduleClient().GetHandle(s.t.Context(), cluster.GitSourceID("fleet")).Describe(s.t.Context())
	if err != nil {
		s.t.Fatal(err)
	}
	return d
}

func (s sourceSystem) every() time.Duration { return s.schedule().Schedule.Spec.Intervals[0].Every }

func TestSourceCommands(t *testing.T) {
	s := newSourceSystem(t)
	const repository = "https://git.example.com/fleet"
	s.run(report.ExitOK, []string{"No sources."}, "source", "list")
	s.run(report.ExitNotFound, []string{"no such source"}, "source", "show", "fleet")

	// Without a worker the source waits for one.
	s.run(report.ExitOK, []string{"Source fleet syncs from branch main of " + repository, "No worker is running"},
		"source", "add", "fleet", "--repository", repository, "--folder", "./clusters/", "--login", "env:FLEET_TOKEN",
		"--allow", "env:CLOUDSCALE_API_TOKEN,file:/etc/ichor/fleet/", "--every", "5m")
	first := s.source()
	if first.Folder != "clusters" || len(first.References) != 2 || first.UID == "" || s.every() != 5*time.Minute {
		t.Errorf("stored %+v, every %s", first, s.every())
	}
	s.requests()

	w := worker.New(s.client, api.TaskQueue, worker.Options{WorkerStopTimeout: time.Second, DeadlockDetectionTimeout: time.Minute})
	w.RegisterWorkflowWithOptions(fakeAccount, workflow.RegisterOptions{Name: api.TypeCheckAccount})
	w.RegisterWorkflowWithOptions(func(workflow.Context, api.FollowSourceInput) (api.FollowSourceResult, error) {
		return api.FollowSourceResult{}, nil
	}, workflow.RegisterOptions{Name: api.TypeFollowSource})
	s.runWorker(t, w)
	if out := s.run(report.ExitOK, nil, "source", "add", "fleet", "--adopt", "demo"); strings.Contains(out, "No worker") {
		t.Errorf("a worker is not seen: %s", out)
	}
	want := first
	want.Adopt = []string{"demo"}
	if got := s.source(); !slices.Equal(got.Adopt, want.Adopt) || got.UID != first.UID || got.Repository != repository || got.Login != first.Login ||
		s.every() != 5*time.Minute {
		t.Errorf("stored %+v, every %s; want %+v", got, s.every(), want)
	}
	if r := s.requests(); len(r) != 1 || !r[0].Recheck || r[0].Retry {
		t.Errorf("requested %+v", r)
	}
	s.run(report.ExitOK, []string{"No cluster specs were found."}, "source", "show", "fleet")

	s.run(report.ExitOK, []string{"Source fleet is paused."}, "source", "pause", "fleet", "--reason", "lunch")
	if st := s.schedule().Schedule.State; !st.Paused || !strings.Contains(st.Note, "lunch") {
		t.Errorf("the schedule is %+v", st)
	}
	s.run(report.ExitOK, []string{"paused; resume it with: ichor source resume fleet"}, "source", "show", "fleet")
	s.run(report.ExitUsage, []string{"--commit must be the id of a commit"}, "source", "resume", "fleet", "--commit", "main")
	s.run(report.ExitOK, []string{"Source fleet is syncing"}, "source", "resume", "fleet", "--commit", "0123456789")
	if r := s.requests(); s.schedule().Schedule.State.Paused || len(r) != 1 || !r[0].Retry || r[0].Commit != "0123456789" {
		t.Errorf("requested %+v", r)
	}

	s.finds(gitops.SourceStatus{
		Commit: gitops.GitCommit{ID: "0123456789abcdef", Author: "Ann", Subject: "Add demo"}, Head: "fedcba9876543210",
		Refused: "the history was rewritten", Rewritten: true,
		Clusters: []gitops.FollowedCluster{{Name: "demo", File: "clusters/demo.yaml", State: gitops.FollowFailed, Message: "too many machines"}},
	})
	s.run(report.ExitOK, []string{
		`0123456 "Add demo" by Ann`, "problem:  the history was rewritten", "ichor source resume fleet --commit fedcba9876543210", "demo     failed",
		"demo: too many machines",
	}, "source", "show", "fleet")
	s.run(report.ExitOK, []string{"fleet  main    0123456  1 failed"}, "source", "list")

	s.run(report.ExitOK, nil, "source", "add", "fleet", "--repository", "https://github.com/example/fleet", "--status-token", "env:STATUS_TOKEN")
	refused := gitops.WrittenStatus{Problem: "the token is wrong", Retry: gitops.CommitRetry{After: time.Date(2026, 1, 2, 3, 4, 5, 0, time.Local)}}
	s.finds(gitops.SourceStatus{Clusters: []gitops.FollowedCluster{
		{Name: "a", State: gitops.FollowApplied, Written: refused},
		{Name: "b", State: gitops.FollowApplied},
		{Name: "c", State: gitops.FollowApplied, Written: refused},
	}, Ending: []gitops.WrittenStatus{{Last: gitops.CommitStatus{Context: "ichor/gone"}, Problem: refused.Problem, Retry: refused.Retry}}})
	s.run(report.ExitOK, []string{"statuses: a, c, ichor/gone: the token is wrong; tried again after 2026-01-02 03:04:05"}, "source", "show", "fleet")

	s.run(report.ExitOK, []string{"its clusters stay"}, "source", "remove", "fleet")
	s.run(report.ExitNotFound, []string{"no such source"}, "source", "remove", "fleet")
	if _, err := s.client.ScheduleClient().GetHandle(t.Context(), cluster.GitSourceID("fleet")).Describe(t.Context()); !runs.Ended(err) {
		t.Errorf("the schedule stays: %v", err)
	}
	if keys, err := s.st.List(t.Context(), "sources"); err != nil || len(keys) > 0 {
		t.Errorf("these objects stay: %v, %v", keys, err)
	}
	s.run(report.ExitOK, nil, "source", "add", "fleet", "--repository", repository)
	if got := s.source(); got.UID == first.UID || len(got.References) > 0 {
		t.Errorf("the new source is %+v", got)
	}
}

func TestApproveRemovalsOfASource(t *testing.T) {
	s := newSourceSystem(t)
	s.run(report.ExitNotFound, []string{"no upgrade is running"}, "approve", "demo")
	src := gitops.GitSource{Name: "fleet", UID: "u1", Repository: "https://git.example.com/fleet", Branch: "main"}
	if err := s.st.Sources().Put(t.Context(), src); err != nil {
		t.Fatal(err)
	}
	s.finds(gitops.SourceStatus{Clusters: []gitops.FollowedCluster{
		{Name: "demo", Commit: "0123456789", Digest: "d1", State: gitops.FollowApproval, Removes: []string{"db", "spare"}},
		{Name: "other", State: gitops.FollowApplied},
	}})
	s.run(report.ExitNotFound, []string{"no upgrade is running"}, "approve", "other")
	s.run(report.ExitOK, []string{"Approved: source fleet deletes parts of cluster demo: db, spare"}, "approve", "demo")
	if r := s.requests(); len(r) != 1 || r[0].Cluster != "demo" || r[0].Digest != "d1" || !slices.Equal(r[0].RemoveGroups, []string{"db", "spare"}) ||
		r[0].Retry {
		t.Errorf("requested %+v", r)
	}
	s.run(report.ExitConflict, []string{"the commit waiting for approval is 0123456, which deletes db, spare"}, "approve", "demo", "--commit", "abcdef0")
	s.run(report.ExitUsage, []string{"--commit must be the id"}, "approve", "demo", "--commit", "")
	s.run(report.ExitNotFound, []string{"no source is waiting"}, "approve", "other", "--commit", "0123456")
	s.run(report.ExitOK, []string{"db, spare (commit 0123456)"}, "approve", "demo", "--commit", "0123456")
	if r := s.requests(); len(r) != 1 || r[0].Digest != "d1" {
		t.Errorf("requested %+v", r)
	}

	// People who approve upgrades need no store.
	t.Setenv("ICHOR_STORE", "file://"+filepath.Join(t.TempDir(), "none"))
	s.run(report.ExitNotFound, []string{"no upgrade is running", "Cannot check whether"}, "approve", "demo")
}

func TestOneClusterOfASource(t *testing.T) {
	s := newSourceSystem(t)
	if err := s.st.Sources().Put(t.Context(), gitops.GitSource{Name: "fleet", UID: "u1"}); err != nil {
		t.Fatal(err)
	}
	rec := cluster.Record{Ref: cluster.Ref{Name: "demo", UID: "c1"}, Phase: cluster.PhaseReady, Owner: cluster.Owner{Source: "fleet"}}
	if _, err := s.st.PutRecord(t.Context(), rec, 0); err != nil {
		t.Fatal(err)
	}
	s.finds(gitops.SourceStatus{Clusters: []gitops.FollowedCluster{
		{Name: "demo", UID: "c1", File: "demo.yaml", State: gitops.FollowApplied, RunID: "r1"},
		{Name: "other", State: gitops.FollowStopped},
	}})
	s.run(report.ExitNotFound, []string{"has no such cluster"}, "source", "pause", "fleet", "--cluster", "typo")
	s.run(report.ExitUsage, nil, "source", "pause", "fleet", "--cluster", "")
	s.run(report.ExitOK, []string{"Cluster demo of source fleet is paused"}, "source", "pause", "fleet", "--cluster", "demo")
	s.run(report.ExitOK, []string{"paused:   demo"}, "source", "show", "fleet")
	s.run(report.ExitOK, []string{"source fleet (demo.yaml, applied, paused)"}, "status", "demo")
	s.run(report.ExitOK, []string{"demo stays paused", "other stays stopped"}, "source", "resume", "fleet")
	s.requests()
	s.run(report.ExitOK, []string{"Cluster demo syncs from source fleet"}, "source", "resume", "fleet", "--cluster", "demo")
	if r := s.requests(); len(r) != 1 || r[0].Resume != "demo" || r[0].Retry || len(s.source().Paused) > 0 {
		t.Errorf("requested %+v of %+v", r, s.source())
	}

	const follows = "Cluster demo syncs from source fleet (demo.yaml, applied)."
	s.run(report.ExitUsage, []string{follows, "confirm with --yes"}, "delete", "demo")
	options := client.StartWorkflowOptions{ID: cluster.LifecycleID("demo"), TaskQueue: api.TaskQueue}
	if _, err := s.client.ExecuteWorkflow(t.Context(), options, api.TypeApplyCluster); err != nil {
		t.Fatal(err)
	}
	s.run(report.ExitOK, nil, "source", "resume", "fleet", "--cluster", "demo") // and nothing reads that, as during a pause
	s.run(report.ExitOK, []string{follows}, "cancel", "demo", "--detach")
	if r := s.requests(); len(r) != 1 || r[0].Cancelled != "r1" {
		t.Errorf("requested %+v", r)
	}
	s.run(report.ExitOK, nil, "source", "remove", "fleet")
	if out := s.run(report.ExitUsage, nil, "delete", "demo"); strings.Contains(out, "syncs from") {
		t.Errorf("a removed source is named: %s", out)
	}
}

func TestWrongSettingsOfSources(t *testing.T) {
	t.Setenv("HOME", t.TempDir())
	t.Setenv("XDG_CONFIG_HOME", t.TempDir())
	t.Setenv("ICHOR_STORE", "file://"+filepath.Join(t.TempDir(), "store"))
	private := filepath.Join(t.TempDir(), "key")
	if err := os.WriteFile(private, []byte("-----BEGIN OPENSSH PRIVATE KEY-----\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	s := &temporalServer{addr: proc.Refusing(t)}
	for _, tc := range []struct {
		want  string
		flags []string
	}{
		{"--repository must be a URL", nil},
		{"--repository must be a URL on a Git server", []string{"--repository", "file:///srv/fleet"}},
		{"--repository must not contain a password", []string{"--repository", "https://ann:hunter2@git.example.com/fleet"}},
		{"http is for servers on 127.0.0.1 only", []string{"--repository", "http://git.example.com/fleet"}},
		{"--login is required with SSH", []string{"--repository", "git@git.example.com:fleet"}},
		{"--known-hosts is required with SSH", []string{"--repository", "git@git.example.com:fleet", "--login", "env:KEY"}},
		{"--login", []string{"--repository", "https://git.example.com/fleet", "--login", "hunter2"}},
		{"--allow has an entry that is not a reference", []string{"--repository", "https://git.example.com/fleet", "--allow", "hunter2"}},
		{
			"--allow-url must begin with https:// or http:// and end with a slash",
			[]string{"--repository", "https://git.example.com/fleet", "--allow-url", "https://example.com/a"},
		},
		{"--status-token", []string{"--repository", "https://github.com/example/fleet", "--status-token", "hunter2"}},
		{"--status-api is required", []string{"--repository", "https://git.example.com/a/fleet", "--status-token", "env:TOKEN"}},
		{"--folder must be a path", []string{"--repository", "https://git.example.com/fleet", "--folder", "../a"}},
		{"--signers: the file has a private key", []string{"--repository", "https://git.example.com/fleet", "--signers", private}},
		{"--every must be at least 1s", []string{"--repository", "https://git.example.com/fleet", "--every", "1ms"}},
	} {
		c := s.ichor(t, append([]string{"source", "add", "fleet"}, tc.flags...)...)
		c.wants(t, report.ExitUsage, tc.want)
		if out := c.out.String() + c.err.String(); strings.Contains(out, "hunter2") {
			t.Errorf("%v: a secret is repeated: %s", tc.flags, out)
		}
	}
}
