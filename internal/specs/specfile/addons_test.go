package specfile

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net/url"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/input"
)

// fakeCharts has archives by version, and renders another password each time.
type fakeCharts struct {
	archives map[string]string
	fetched  int
	rendered []cluster.Release
	password int
	err      error
}

func (f *fakeCharts) Fetch(_ context.Context, c cluster.Chart, _ fs.FS, _ func(*url.URL) bool) ([]byte, error) {
	f.fetched++
	return []byte(f.archives[c.Version]), f.err
}

func (f *fakeCharts) Render(_ context.Context, r cluster.Release) (cluster.RenderedChart, error) {
	if string(r.Archive) == "broken" {
		return cluster.RenderedChart{}, fault.New(fault.Invalid, "render the chart", "it is broken")
	}
	f.rendered = append(f.rendered, r)
	f.password++
	text := fmt.Sprintf("apiVersion: v1\nkind: Secret\nmetadata: {name: a}\ndata: {password: %q}\n---\napiVersion: apiextensions.k8s.io/v1\n"+
		"kind: CustomResourceDefinition\nmetadata: {name: b}\nspec: {group: example.com, names: {kind: B}, versions: [{name: v1}]}\n", fmt.Sprint(f.password))
	return cluster.RenderedChart{Manifest: []byte(text), Name: "own", Version: "0.1.0"}, nil
}

// fixture is a store with the record of the cluster, and charts.
type fixture struct {
	*fakeCharts
	had       []cluster.Addon
	due       []cluster.Work
	documents map[string][]byte // by digest
	storeErr  error
}

func (f *fixture) read(t *testing.T, kubernetes, addons string) (Loaded, error) {
	t.Helper()
	text := strings.Replace(string(spec("inline: '"+strings.TrimSpace(manifest)+"'")), "v1.36.3", kubernetes, 1) + "  addons: " + addons + "\n"
	return f.reader().Read(t.Context(), []byte(text))
}

func (f *fixture) reader() Reader {
	return Reader{
		Charts: Charts{Fetch: f.Fetch, Render: f.Render},
		Record: func(context.Context, string) (cluster.Record, error) {
			return cluster.Record{Phase: cluster.PhaseReady, Pending: f.due, Spec: cluster.Spec{Addons: f.had}}, f.storeErr
		},
		Stored: func(_ context.Context, s cluster.Source) ([]byte, error) {
			if body, ok := f.documents[s.SHA256]; ok {
				return body, nil
			}
			return nil, fault.New(fault.NotFound, "read", "it is not in the store")
		},
	}
}

// apply records a spec, as a worker does.
func (f *fixture) apply(t *testing.T, l Loaded) {
	t.Helper()
	for _, body := range l.Documents {
		f.documents[cluster.Digest(body)] = body
	}
	f.had = l.WithDigests().Spec.Addons
}

const one = `[{name: app, namespace: apps, chart: {repository: "https://example.com", name: app, version: 1.0.0}, values: [{inline: "{a: %s}"}]}]`

// An addon keeps its digest as long as nothing changes of which it was made, and then no repository is asked.
func TestUnchangedAddons(t *testing.T) {
	f := &fixture{fakeCharts: &fakeCharts{archives: map[string]string{"1.0.0": "first", "1.1.0": "second"}}, documents: map[string][]byte{}}
	first, err := f.read(t, "v1.36.3", fmt.Sprintf(one, "b"))
	if err != nil {
		t.Fatal(err)
	}
	a := first.Cluster.Spec.Addons[0]
	if a.Rendered.Kubernetes != "v1.36" || a.Chart.SHA256 != cluster.Digest([]byte("first")) ||
		cmp.Diff([]string{"example.com/v1", "example.com/v1/B"}, a.Rendered.APIs) != "" {
		t.Errorf("%+v", a)
	}
	f.apply(t, first)
	before := first.WithDigests()
	for name, tc := range map[string]struct {
		kubernetes, addons string
		renders            int
	}{
		"the same":                   {"v1.36.3", fmt.Sprintf(one, "b"), 0},
		"spaces in the values":       {"v1.36.3", fmt.Sprintf(one, "  b"), 0},
		"a patch of Kubernetes":      {"v1.36.9", fmt.Sprintf(one, "b"), 0},
		"other values":               {"v1.36.3", fmt.Sprintf(one, "c"), 1},
		"another minor":              {"v1.35.2", fmt.Sprintf(one, "b"), 1},
		"another version":            {"v1.36.3", strings.Replace(fmt.Sprintf(one, "b"), "1.0.0", "1.1.0", 1), 1},
		"the same chart in a mirror": {"v1.36.3", strings.Replace(fmt.Sprintf(one, "b"), "example.com", "mirror.example.com", 1), 0},
	} {
		t.Run(name, func(t *testing.T) {
			f.rendered, f.fetched = nil, 0
			l, err := f.read(t, tc.kubernetes, tc.addons)
			if err != nil || len(f.rendered) != tc.renders {
				t.Fatalf("%v, rendered %d times", err, len(f.rendered))
			}
			after := l.WithDigests().Spec.Addons[0].Rendered
			if same := after.From == before.Spec.Addons[0].Rendered.From; same != (tc.renders == 0) || after.Archive.SHA256 == "" {
				t.Errorf("the same digest: %v, archive %+v", same, after.Archive)
			}
		})
	}
	f.fetched = 0
	if again, err := f.read(t, "v1.36.3", fmt.Sprintf(one, "b")); err != nil || f.fetched != 0 || again.WithDigests().Digest() != before.Digest() {
		t.Errorf("%v, %d requests, another digest: %v", err, f.fetched, again.WithDigests().Digest() != before.Digest())
	}
	leftOver := strings.Replace(fmt.Sprintf(one, "b"), "1.0.0", "1.1.0, sha256: "+a.Chart.SHA256, 1)
	if _, err := f.read(t, "v1.36.3", leftOver); err == nil || !strings.Contains(err.Error(), "has another digest than sha256") {
		t.Errorf("a new version with the digest of the old one: %v", err)
	}
}

// An addon of an earlier Ichor gets its archive, and keeps its digest and that of the spec. Until then its manifest is its chart.
func TestEarlierAddons(t *testing.T) {
	for name, tc := range map[string]struct {
		value                       string
		due                         []cluster.Work
		err                         error
		archive, manifest, installs bool
	}{
		"the same":               {value: "b", archive: true, manifest: true},
		"not finished":           {value: "b", due: []cluster.Work{{Kind: cluster.WorkAddon, Name: "app"}}, manifest: true, installs: true},
		"its repository is gone": {value: "b", err: fault.New(fault.Invalid, "fetch", "gone"), manifest: true, installs: true},
		"changed":                {value: "c", archive: true},
		"changed, not finished":  {value: "c", due: []cluster.Work{{Kind: cluster.WorkAddon, Name: "app"}}, archive: true, installs: true},
	} {
		t.Run(name, func(t *testing.T) {
			f := &fixture{fakeCharts: &fakeCharts{archives: map[string]string{"1.0.0": "first"}}, documents: map[string][]byte{}}
			first, err := f.read(t, "v1.36.3", fmt.Sprintf(one, "b"))
			if err != nil {
				t.Fatal(err)
			}
			f.apply(t, first)
			delete(f.documents, cluster.Digest([]byte("first")))
			earlier, sum := first.WithDigests(), cluster.Digest(nil)
			earlier.Spec.Addons[0].Rendered = cluster.Rendering{
				From: "earlier", Manifest: cluster.Source{Ref: cluster.BodyPrefix("demo") + sum, SHA256: sum}, Installs: true, Kubernetes: "v1.36",
			}
			f.had, f.due, f.err = earlier.Spec.Addons, tc.due, tc.err
			l, err := f.read(t, "v1.36.3", fmt.Sprintf(one, tc.value))
			if err != nil {
				t.Fatal(err)
			}
			got := l.WithDigests()
			a, due := got.Spec.Addons[0], cluster.Record{Phase: cluster.PhaseReady, Pending: []cluster.Work{{Kind: cluster.WorkAddon, Name: "app"}}}
			if (a.Rendered.Archive.Ref != "") != tc.archive || (a.Rendered.Manifest.Ref != "") != tc.manifest || due.Installing(a) != tc.installs ||
				(got.Digest() == earlier.Digest()) != tc.manifest {
				t.Errorf("%+v; the same digest: %t", a.Rendered, got.Digest() == earlier.Digest())
			}
		})
	}
}

func TestAddonsAreRefused(t *testing.T) {
	const chart = `[{name: app, namespace: apps, chart: {repository: "https://example.com", name: app, version: 1.0.0%s}}]`
	for name, tc := range map[string]struct {
		archive, addons, want string
		change                func(*fixture)
	}{
		"a chart that does not render": {"broken", fmt.Sprintf(chart, ""), "it is broken", nil},
		"another digest":               {"first", fmt.Sprintf(chart, ", sha256: "+strings.Repeat("0", 64)), "has another digest than sha256", nil},
		"another archive of the same version": {"other", fmt.Sprintf(chart, ""), "has another archive of chart app 1.0.0 than the cluster", func(f *fixture) {
			f.had = []cluster.Addon{{Name: "app", Chart: cluster.Chart{Repository: "https://example.com", Name: "app", Version: "1.0.0", SHA256: "1"}}}
		}},
		"a store that does not answer": {"first", fmt.Sprintf(chart, ""), "it is not known what the cluster has", func(f *fixture) {
			f.storeErr = fault.New(fault.Unavailable, "read", "no answer")
		}},
		"no name": {"first", `[{chart: {repository: "https://example.com", name: app, version: 1.0.0}, namespace: a}]`, "spec.addons[0].name", nil},
	} {
		t.Run(name, func(t *testing.T) {
			f := &fixture{fakeCharts: &fakeCharts{archives: map[string]string{"1.0.0": tc.archive}}, documents: map[string][]byte{}}
			if tc.change != nil {
				tc.change(f)
			}
			l, err := f.read(t, "v1.36.3", tc.addons)
			var problems input.Problems
			if !errors.As(err, &problems) || len(problems) != 1 || problems[0].Line == 0 || !strings.Contains(problems[0].String(), tc.want) {
				t.Errorf("%v, want %s", err, tc.want)
			}
			if unread := f.storeErr != nil; l.Unread != unread {
				t.Errorf("may pass: %v", l.Unread)
			}
		})
	}
}

// Presets bring config patches, which are checked like those of the spec.
func TestPresets(t *testing.T) {
	f := &fixture{fakeCharts: &fakeCharts{archives: map[string]string{}}, documents: map[string][]byte{}}
	chart := ", chart: {sha256: " + cluster.Digest(nil) + "}}"
	l, err := f.read(t, "v1.36.3", "[{preset: cilium"+chart+", {preset: kubelet-csr-approver"+chart+", {preset: metrics-server"+chart+"]")
	if err != nil || len(l.Cluster.Spec.Talos.Patches) != 6 || len(f.rendered) != 3 {
		t.Errorf("%v, %d patches, %d rendered", err, len(l.Cluster.Spec.Talos.Patches), len(f.rendered))
	}
	if got := l.Cluster.Spec.Addons[2].Name; got != "metrics-server" {
		t.Errorf("the third is %s", got)
	}
	f.apply(t, l)
	rec := cluster.Record{Ref: cluster.Ref{Name: "demo"}, Spec: l.WithDigests().Spec}
	next, err := f.reader().ForKubernetes(t.Context(), rec, "v1.37.0")
	if err != nil {
		t.Fatal(err)
	}
	for _, spec := range []cluster.Spec{rec.Spec, next.Cluster.Spec} { // the worker gives rights by it
		if got := spec.Addons[2].Rendered.Preset; got != "metrics-server" {
			t.Errorf("for Kubernetes %s the third came from the preset %q", spec.Kubernetes.Version, got)
		}
	}
}

func TestForKubernetes(t *testing.T) {
	f := &fixture{fakeCharts: &fakeCharts{archives: map[string]string{"1.0.0": "first"}}, documents: map[string][]byte{}}
	l, err := f.read(t, "v1.35.3", fmt.Sprintf(one, "b"))
	if err != nil {
		t.Fatal(err)
	}
	f.apply(t, l)
	rec := cluster.Record{Ref: cluster.Ref{Name: "demo"}, Spec: l.WithDigests().Spec}
	for version, renders := range map[string]int{"v1.35.9": 0, "v1.36.3": 1} {
		f.rendered = nil
		next, err := f.reader().ForKubernetes(t.Context(), rec, version)
		if err != nil || len(f.rendered) != renders || next.Cluster.Spec.Kubernetes.Version != version {
			t.Errorf("%s: %v, rendered %d times", version, err, len(f.rendered))
		}
	}
	if rec.Spec.Addons[0].Rendered.From == "" {
		t.Error("the record was changed")
	}
}
