package worker

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"net/http/httptest"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"go.temporal.io/sdk/client"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/activities/versionact"
	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/clients/chart"
	"github.com/ichor-project/ichor/internal/clients/helm"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/internal/process/telemetry"
	"github.com/ichor-project/ichor/internal/secrets"
	"github.com/ichor-project/ichor/internal/specs/specfile"
	"github.com/ichor-project/ichor/testsuite/devcloud/cloudscale"
	simulated "github.com/ichor-project/ichor/testsuite/devcloud/cloudscale/project"
	"github.com/ichor-project/ichor/testsuite/devcloud/factory"
	"github.com/ichor-project/ichor/testsuite/devcloud/memnet"
	"github.com/ichor-project/ichor/testsuite/replay"
	"github.com/ichor-project/ichor/worker/adapter"
	"github.com/ichor-project/ichor/worker/controller"
	"github.com/ichor-project/ichor/workflows/api"
)

// systems returns the settings and clients of a worker, and its cloud, which has the recorded resources. Nothing runs on its machines.
func (f *fixture) systems(variables ...string) (config, Systems, *simulated.Project) {
	t, quiet := f.t, slog.New(slog.DiscardHandler)
	t.Helper()
	env := f.table("env.json")
	for name, value := range env {
		if strings.HasSuffix(name, "_TOKEN") || slices.Contains(variables, name) {
			t.Setenv(name, value)
		}
	}
	cloud, err := simulated.New(simulated.Options{
		Speed: 1000, Limits: simulated.Limits{AnyTagKeys: true}, LoopbackPrefix: replay.StoredPrefix, Net: &memnet.Network{}, Log: quiet,
	})
	f.must(err)
	t.Cleanup(cloud.Close)
	f.must(cloud.Load(f.file("cloud.json")))
	images, err := factory.New(quiet)
	f.must(err)
	cloudAPI, factoryAPI := httptest.NewServer(cloudscale.New(cloud, quiet)), httptest.NewServer(images)
	t.Cleanup(cloudAPI.Close)
	t.Cleanup(factoryAPI.Close)
	c, err := parseConfig([]string{
		"--store", f.store.Location(), "--cloudscale-url", cloudAPI.URL + "/", "--factory-url", factoryAPI.URL, "--request-rate", "200",
		"--settle", "100ms", "--absence-window", "100ms",
	}, func(string) string { return "" }, io.Discard)
	f.must(err)
	seen, err := telemetry.New(t.Context(), telemetry.Options{Service: "test", LogFormat: c.LogFormat, LogLevel: "error"})
	f.must(err)
	t.Cleanup(func() { f.must(seen.Shutdown(context.Background())) })
	return c, newSystems(c, f.store, seen), cloud
}

// TestStoredClustersGetOnlyProtections resolves the spec that a release has applied, as a plan does. The configs that the nodes ran must be
// those that the record renders: otherwise they would be changed or replaced without need.
func TestStoredClustersGetOnlyProtections(t *testing.T) {
	for _, tc := range storedFormats {
		t.Run(tc.release, func(t *testing.T) {
			f := openFixture(t, tc.release)
			c, sys, _ := f.systems(slices.Collect(maps.Keys(f.table("env.json")))...)
			acts := newActivities(c, f.store, sys, controller.Sources{}, nil, newOwnership(f.store, sys, nil, slog.New(slog.DiscardHandler)))
			acts.Versions.Store = adapter.Store{Store: f.store} // no Temporal says who manages the clusters
			configs := map[string]string{}
			for _, rec := range f.records() {
				f.wantOnlyProtections(acts.Versions, rec)
				maps.Copy(configs, f.configsOf(rec))
			}
			if diff := cmp.Diff(f.table("configs.json"), configs); diff != "" {
				t.Errorf("digests of the configs (-the nodes' +rendered):\n%s", diff)
			}
		})
	}
}

func (f *fixture) wantOnlyProtections(versions *versionact.Versions, rec cluster.Record) {
	ctx, reader := f.t.Context(), adapter.SpecReader(f.store)
	reader.Files, reader.Charts = os.DirFS(filepath.Join(f.dir, "specs")), specfile.Charts{Fetch: chart.Charts{}.Fetch, Render: helm.Render}
	loaded, err := reader.Read(ctx, f.file("specs/"+rec.Ref.Name+".json"))
	f.must(err)
	published, err := loaded.Publish(ctx, rec, f.store)
	f.must(err)
	got := ok(f.t, versions.ResolveUpgrade, versionact.ResolveUpgradeInput{
		Name: rec.Ref.Name, Change: wire.UpgradeChange{Spec: &published.Spec}, PlanOnly: true,
	})
	var fields []string
	changes := plan.ChangedFields(rec.Spec, got.Spec, nil)
	for _, c := range changes {
		fields = append(fields, c.Field)
	}
	want := []string{"spec.controlPlane.namespaces", "spec.network.podMetadata"}
	if rec.Spec.Cloud.Provider == "machines" { // which have no metadata service
		want = want[:1]
	}
	for i, a := range rec.Spec.Addons {
		// 0.5.0 has applied the objects of a chart. They become a Helm release, and stay as they are.
		if a.Rendered.Manifest.Ref != "" && a.Rendered.From == got.Spec.Addons[i].Rendered.From {
			want = slices.Insert(want, 0, "spec.addons["+a.Name+"]")
		}
	}
	if slices.Sort(fields); !slices.Equal(fields, want) {
		f.t.Errorf("%s changes by %v, want %v", rec.Ref.Name, changes, want)
	}
	if got.Replaces || got.PatchesMachines || len(got.Former)+len(got.Renewed) > 0 || !activities.SameVersions(got.Pinned, rec.Pinned) {
		f.t.Errorf("%s would get other machines or versions: %+v", rec.Ref.Name, got)
	}
}

// configsOf returns the digests of the configs that a record renders for its nodes, by CLUSTER/GROUP/NODE.
func (f *fixture) configsOf(rec cluster.Record) map[string]string {
	out, configs := map[string]string{}, adapter.Configs{}
	r, _, err := activities.OpenRenderer(f.t.Context(), adapter.Store{Store: f.store}, configs, rec.Ref, nil)
	f.must(err)
	for node := range f.table("configs.json") {
		parts, role := strings.Split(node, "/"), cluster.RoleWorker
		if parts[0] != rec.Ref.Name {
			continue
		}
		if parts[1] == cluster.ControlPlaneGroup {
			role = cluster.RoleControlPlane
		}
		config, _, err := r.Config(f.t.Context(), role, parts[1], parts[2], cluster.Components{})
		f.must(err)
		out[node], err = configs.Digest(config)
		f.must(err)
	}
	return out
}

// unmarked is the Kubernetes of a released cluster, of which only the owner's mark answers.
type unmarked struct {
	kubeAdapter
	activities.KubeAPI
}

func (u unmarked) Open(ctx context.Context, rec cluster.Record, bundle secrets.Value, node string) (_ activities.KubeAPI, err error) {
	u.KubeAPI, err = u.kubeAdapter.Open(ctx, rec, bundle, node)
	return u, err
}

func (unmarked) OwnerMark(context.Context) (cluster.OwnerMark, error) {
	return cluster.OwnerMark{}, nil
}

func (unmarked) SetOwnerMark(context.Context, cluster.OwnerMark) error { return nil }

// TestStoredGroupsComeBack starts a worker on the Temporal database of releases whose runs it cannot continue.
func TestStoredGroupsComeBack(t *testing.T) {
	for _, release := range []string{"0.1.0", "0.7.0"} {
		t.Run(release, func(t *testing.T) {
			f, ctx, quiet := openFixture(t, release), t.Context(), slog.New(slog.NewTextHandler(t.Output(), nil))
			f.must(f.store.Sources().Delete(ctx, "fleet")) // its Git server is gone
			c, sys, cloud := f.systems()
			sys.Kube = unmarked{}
			temporal := formerServer(t, f.dir).Client
			f.must(prepareNamespace(ctx, temporal, client.DefaultNamespace, quiet))
			from, err := controller.NewSources(c.Objects, f.store, sys.Secrets)
			f.must(err)
			w := newWorker(ctx, c, f.store, sys, from, temporal, quiet)
			f.must(w.Start())
			stop := sync.OnceFunc(w.Stop)
			defer stop()

			var nodes []string
			for _, rec := range f.records() {
				for _, id := range rec.GroupWorkflows {
					nodes = append(nodes, f.healedNodes(temporal, rec, id)...)
				}
			}
			if diff := cmp.Diff(slices.Sorted(maps.Keys(f.table("configs.json"))), slices.Sorted(slices.Values(nodes))); diff != "" {
				t.Errorf("the members of the groups (-recorded +now):\n%s", diff)
			}
			stop()
			for _, a := range cloud.Journal(time.Time{}) {
				if !strings.HasSuffix(a.Name, "_update") { // of tags
					t.Errorf("the cloud has done %+v", a)
				}
			}
			for _, rec := range f.records() {
				if !rec.Temporal.RepairOff {
					t.Errorf("%s is repaired before an apply", rec.Ref.Name)
				}
			}
		})
	}
}

// healedNodes waits until a group has started again and knows its machines, and returns these as CLUSTER/GROUP/NODE.
func (f *fixture) healedNodes(temporal client.Client, rec cluster.Record, id string) (nodes []string) {
	ctx, cancel := context.WithTimeout(f.t.Context(), 3*time.Minute) // only ends a hang
	defer cancel()
	var group api.GroupStatus
	for known := false; !known; time.Sleep(50 * time.Millisecond) {
		info, err := runs{temporal}.info(ctx, id)
		if err == nil && info.GetMemo().GetFields()[api.MemoHealed] != nil {
			group, err = groups{temporal}.status(ctx, id)
			known = err == nil && !group.Adopting
		}
		if ctx.Err() != nil {
			f.t.Fatalf("%s has not come back: %+v, %v", id, group, err)
		}
	}
	if group.Target != len(group.Members) || group.Paused != nil {
		f.t.Errorf("%s is not at rest: %+v", id, group)
	}
	for _, m := range group.Members {
		nodes = append(nodes, fmt.Sprint(rec.Ref.Name, "/", path.Base(id), "/", m.Name))
	}
	return nodes
}
