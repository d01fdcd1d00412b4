package controller

import (
	"context"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"testing"
	"time"

	"go.temporal.io/sdk/testsuite"

	"github.com/ichor-project/ichor/activities/source"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/gitops"
	"github.com/ichor-project/ichor/internal/people/audit"
	"github.com/ichor-project/ichor/internal/secrets/store"
)

func team(name string) map[string]string { return map[string]string{"team": name} }

func (w *objectWorld) must(err error) {
	w.t.Helper()
	if err != nil {
		w.t.Fatal(err)
	}
}

func TestLabelsOfObjectsAreInTheTrail(t *testing.T) {
	w := newObjectWorld(t, allowed)
	w.sources.settings.Adopt = []string{"demo"}
	w.record(cluster.PhaseReady, cluster.Cluster{Spec: w.spec()})
	w.apply(w.spec())
	for _, labels := range []map[string]string{team("a"), team("b"), team("a"), team("b"), team("b"), nil} {
		w.label(labels)
	}
	const object = " demo {   clusters/demo} done "
	w.wantsTrail(append([]string{"adopt" + object + "false", "apply" + object + "true"}, slices.Repeat([]string{"label" + object + "false"}, 5)...)...)
}

// branch is a repository with one commit at a time.
type branch struct{ source.SourceFiles }

func (b *branch) Head(context.Context, gitops.GitSource) (string, error) { return b.Commit.ID, nil }

func (b *branch) Read(context.Context, gitops.GitSource, []string) (source.SourceFiles, error) {
	return b.SourceFiles, nil
}

func TestLabelsHaveTheSignerOfTheirCommit(t *testing.T) {
	w, git := newObjectWorld(t, allowed), &branch{}
	w.must(w.sources.Sources().Put(t.Context(), gitops.GitSource{Name: "git", UID: "1"}))
	acts, env := &source.Sources{Store: w.sources, Git: git, Trail: w.sources, Runs: w, Now: func() time.Time { return w.now }},
		new(testsuite.WorkflowTestSuite).NewTestActivityEnvironment()
	env.RegisterActivity(acts)
	spec := cluster.Cluster{Metadata: cluster.Metadata{Name: "demo"}, Spec: w.spec()}
	commit := func(id, author, owner string) {
		spec.Metadata.Labels = team(owner)
		git.Commit, git.Signer = gitops.GitCommit{ID: id, Author: author}, "key-"+author
		git.Files = []source.SpecFile{{Path: "demo.yaml", Spec: spec, New: true}}
		_, err := env.ExecuteActivity(acts.ReadSource, source.SourceInput{Source: "git"})
		w.must(err)
	}
	// The cluster is created with the spec of the first commit and the labels of the second.
	commit("c1", "Ann", "a")
	commit("c2", "Bob", "b")
	commit("c3", "Cem", "b")
	w.recordFor("git", cluster.PhaseReady, spec)
	_, err := env.ExecuteActivity(acts.FollowCluster, source.FollowClusterInput{Source: "git", Cluster: "demo"})
	w.must(err)
	commit("c4", "Dee", "a")
	w.wantsTrail("commit  {c1 Ann key-Ann } done false", "commit  {c2 Bob key-Bob } done false", "commit  {c4 Dee key-Dee } done false",
		"label demo {c2 Bob key-Bob } done false", "label demo {c4 Dee key-Dee } done false")
}

func TestALabelHasOneEntryBeforeItsChange(t *testing.T) {
	w, ctx, folder := newObjectWorld(t, allowed), t.Context(), filepath.Join(t.TempDir(), "store")
	st, err := store.Create(ctx, store.Options{URL: "file://" + folder})
	w.must(err)
	defer func() { w.must(st.Close()) }()
	w.sources.Store.Store = st
	w.record(cluster.PhaseCreating, cluster.Cluster{})
	relabel := func(meanwhile func()) error {
		rec, rev, err := w.sources.Record(ctx, "demo")
		if err == nil && rec.Relabel(team("a")) {
			_, err = w.sources.PutRecordAs(ctx, rec, rev, func(*audit.Entry) error { meanwhile(); return nil })
		}
		return err
	}

	// A file in the place of a folder stops the entry half-way.
	w.must(os.WriteFile(filepath.Join(folder, "audit"), nil, 0o600))
	if relabel(func() {}) == nil {
		t.Error("the write has succeeded without its entry")
	}
	w.wantsLabels(nil)
	w.must(os.Remove(filepath.Join(folder, "audit")))

	// This attempt leaves what a killed one does, and an operation has written the record before the next.
	if err := relabel(func() { w.record(cluster.PhaseReady, cluster.Cluster{}) }); !fault.Is(err, fault.Conflict) {
		t.Fatalf("the write ends with %v", err)
	}
	w.wantsLabels(nil)
	w.wantsTrail("label demo {   } unknown false")

	var attempts sync.WaitGroup
	for range 3 {
		attempts.Go(func() {
			if err := relabel(func() {}); err != nil {
				t.Error(err)
			}
		})
	}
	attempts.Wait()
	w.wantsLabels(team("a"))
	w.wantsTrail("label demo {   } done false")
}
