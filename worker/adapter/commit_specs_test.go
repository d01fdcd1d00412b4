package adapter

import (
	"context"
	"fmt"
	"io/fs"
	"net/url"
	"strings"
	"sync/atomic"
	"testing"
	"testing/fstest"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/gitops"
	"github.com/ichor-project/ichor/internal/secrets/store"
	"github.com/ichor-project/ichor/internal/specs/specfile"
)

// commitFiles implements gitsource.Files.
type commitFiles struct{ fstest.MapFS }

func (commitFiles) List(string) (regular, others []string, err error) { return nil, nil, nil }

func (f commitFiles) ID(name string) string {
	if f.MapFS[name] == nil {
		return ""
	}
	return cluster.Digest(f.MapFS[name].Data)
}

// fleet is a commit whose clusters have one chart, and values in a file of all and in one of their own.
type fleet struct {
	t     *testing.T
	store *store.Store
	src   gitops.GitSource
	files fstest.MapFS
	names []string
	// takes is the time of a rendering, and away the error of the chart's repository.
	takes             time.Duration
	away              error
	fetched, rendered atomic.Int32
}

func newFleet(t *testing.T, clusters int) *fleet {
	t.Helper()
	st, err := store.Create(t.Context(), store.Options{URL: "file://" + t.TempDir() + "/store"})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = st.Close() })
	f := &fleet{t: t, store: st, files: fstest.MapFS{}}
	f.src = gitops.GitSource{Name: "fleet", UID: "u1", References: []string{"env:TOKEN"}, URLs: []string{"https://charts.example.com/"}}
	f.write("all.values", "a: 1")
	for i := range clusters {
		name := fmt.Sprint("c", i)
		f.names = append(f.names, name+".yaml")
		f.write(name+".values", "name: "+name)
		f.write(name+".yaml", `apiVersion: ichor.dev/v1alpha1
kind: Cluster
metadata: {name: `+name+`}
spec:
  cloud: {provider: cloudscale, zone: lpg1, credentials: "env:TOKEN"}
  talos: {version: v1.13.5}
  kubernetes: {version: v1.36.3}
  network: {cidr: 10.200.0.0/24, adminCIDRs: [192.0.2.0/24]}
  controlPlane: {replicas: 1, flavor: flex-4-2}
  addons:
    - name: app
      namespace: apps
      chart: {repository: "https://charts.example.com", name: app, version: 1.0.0, sha256: `+cluster.Digest([]byte("archive"))+`}
      values: [{file: all.values}, {file: `+name+`.values}]
`)
	}
	return f
}

func (f *fleet) write(name, text string) { f.files[name] = &fstest.MapFile{Data: []byte(text + "\n")} }

// read is one attempt of a worker that knows nothing but the store.
func (f *fleet) read() ([]specResult, error) {
	ctx, cancel := context.WithTimeout(f.t.Context(), 5*time.Minute)
	defer cancel()
	charts := specfile.Charts{
		Fetch: func(context.Context, cluster.Chart, fs.FS, func(*url.URL) bool) ([]byte, error) {
			f.fetched.Add(1)
			return []byte("archive"), f.away
		},
		Render: func(ctx context.Context, _ cluster.Release) (cluster.RenderedChart, error) {
			select {
			case <-time.After(f.takes):
				f.rendered.Add(1)
			case <-ctx.Done():
			}
			return cluster.RenderedChart{}, ctx.Err()
		},
	}
	c := commitSpecs{specChecker: specChecker{store: f.store, src: f.src, charts: charts, shared: specfile.NewShared()}, files: commitFiles{f.files}}
	return c.readAll(ctx, f.names)
}

// expect reads the commit, and compares the numbers of downloads, renderings and invalid specs.
func (f *fleet) expect(step string, want ...int32) []specResult {
	f.t.Helper()
	results, err := f.read()
	got := []int32{f.fetched.Swap(0), f.rendered.Swap(0), 0}
	for _, r := range results {
		if r.File.Problem != "" {
			got[2]++
		}
	}
	if diff := cmp.Diff(want, got); err != nil || diff != "" {
		f.t.Fatalf("%s: %v; downloads, renderings and invalid specs (-want +got):\n%s%+v", step, err, diff, results)
	}
	return results
}

func TestACommitCostsTheSpecsThatItChanges(t *testing.T) {
	f := newFleet(t, 3)
	f.away = fault.New(fault.Unavailable, "fetch the chart", "no answer")
	if got := f.expect("the repository is away", 1, 0, 3); !got[2].File.Unread {
		t.Errorf("it is not read again: %+v", got[2])
	}
	f.away = nil
	first := f.expect("the repository is back", 1, 3, 0)
	f.write("README.md", "unrelated")
	if diff := cmp.Diff(first, f.expect("an unrelated commit", 0, 0, 0)); diff != "" {
		t.Errorf("kept results (-first +kept):\n%s", diff)
	}
	f.write("c1.values", "name: other")
	f.expect("the file of one cluster", 0, 1, 0)
	f.write("all.values", "a: 2")
	f.expect("the file of all", 0, 3, 0)

	if err := f.store.DeletePrefix(t.Context(), store.ClusterPrefix("c0")); err != nil {
		t.Fatal(err)
	}
	got := f.expect("the documents of one are deleted", 1, 1, 0)
	rec := cluster.Record{Ref: cluster.Ref{Name: "c0", UID: "u"}, Phase: cluster.PhaseReady, Spec: got[0].File.Spec.Spec}
	if _, err := f.store.PutRecord(t.Context(), rec, 0); err != nil {
		t.Fatal(err)
	}
	if after := f.expect("one is created", 0, 0, 0); !got[0].File.New || after[0].File.New {
		t.Errorf("new before its record: %v, after it: %v", got[0].File.New, after[0].File.New)
	}
	f.src.URLs = nil
	f.expect("the chart is no longer allowed", 0, 0, 3)
	if keys, err := f.store.List(t.Context(), "sources"); err != nil || len(keys) > 0 {
		t.Errorf("results of invalid specs are kept: %v, %v", keys, err)
	}
}

func TestAReadGoesOnInTheNextAttempt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFleet(t, 16)
		f.takes = 70 * time.Second // twelve in an attempt
		if _, err := f.read(); !fault.Is(err, fault.NotYet) || !strings.Contains(err.Error(), "12 of 16") {
			t.Fatal(err)
		}
		f.write("README.md", "a commit between the attempts")
		f.expect("the second attempt", 2, 16, 0)
	})
}

func TestOneSpecCannotUseUpARead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFleet(t, 1)
		f.takes = time.Hour
		if got := f.expect("a slow chart", 1, 0, 1); !got[0].File.Unread || !strings.Contains(got[0].File.Problem, "within 4m") {
			t.Errorf("%+v", got[0])
		}
	})
}
