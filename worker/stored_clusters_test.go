package worker

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"net/http/httptest"
	"os"
	"path"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"go.temporal.io/sdk/client"
	"go.temporal.io/sdk/interceptor"
	sdklog "go.temporal.io/sdk/log"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/activities/cloudact"
	"github.com/ichor-project/ichor/activities/versionact"
	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/clients/chart"
	"github.com/ichor-project/ichor/internal/clients/helm"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/internal/process/telemetry"
	"github.com/ichor-project/ichor/internal/secrets"
	"github.com/ichor-project/ichor/internal/specs/specfile"
	"github.com/ichor-project/ichor/starter"
	"github.com/ichor-project/ichor/starter/plancmd"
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
		"--settle", "100ms", "--absence-window", "100ms", "--poll", "100ms", "--reconcile-interval", "1s",
	}, func(string) string { return "" }, io.Discard)
	f.must(err)
	seen, err := telemetry.New(t.Context(), telemetry.Options{Service: "test", LogFormat: c.LogFormat, LogLevel: "error"})
	f.must(err)
	t.Cleanup(func() { f.must(seen.Shutdown(context.Background())) })
	return c, newSystems(c, f.store, seen), cloud
}

// TestStoredClustersGetOnlyProtections plans the spec that a release has applied, and resolves it as the worker does. The configs that the nodes
// ran must be those that the record renders: otherwise they would be changed or replaced without need.
func TestStoredClustersGetOnlyProtections(t *testing.T) {
	for _, tc := range storedFormats {
		t.Run(tc.release, func(t *testing.T) {
			f := openFixture(t, tc.release)
			c, sys, _ := f.systems(slices.Collect(maps.Keys(f.table("env.json")))...)
			acts := newActivities(c, f.store, sys, controller.Sources{}, nil, newOwnership(f.store, sys, nil, slog.New(slog.DiscardHandler)))
			acts.Versions.Store = adapter.Store{Store: f.store} // no Temporal says who manages the clusters
			t.Setenv("HOME", f.dir)                             // the CLI finds no configuration and no ichor up
			t.Setenv("XDG_CONFIG_HOME", "")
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
	var out bytes.Buffer
	var planned plancmd.Plan
	args := []string{"plan", "--offline", "-o", "json", "--store", f.store.Location(), "-f", filepath.Join(f.dir, "specs", rec.Ref.Name+".json")}
	if code := (starter.Systems{}).Run(ctx, args, strings.NewReader(""), &out, f.t.Output()); code != 0 {
		f.t.Fatalf("the plan of %s exits with %d: %s", rec.Ref.Name, code, &out)
	}
	f.must(json.Unmarshal(out.Bytes(), &planned))
	if len(planned.Configs)+len(planned.Objects)+len(planned.Addons) > 0 || !reflect.ValueOf(planned.Removals).IsZero() ||
		len(planned.Removed) != len(rec.Former.Manifests) { // the release has left one object of each for --prune
		f.t.Errorf("the plan of %s changes configs or objects, or removes something: %s", rec.Ref.Name, &out)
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
	for _, changes := range [][]plan.FieldChange{planned.Changes, plan.ChangedFields(rec.Spec, got.Spec, nil)} {
		slices.SortFunc(changes, func(a, b plan.FieldChange) int { return strings.Compare(a.Field, b.Field) })
		if !slices.EqualFunc(changes, want, func(c plan.FieldChange, field string) bool {
			return c.Field == field && (c.Effect == plan.EffectNow || c.Effect == plan.EffectConfig)
		}) {
			f.t.Errorf("%s changes by %v, want %v", rec.Ref.Name, changes, want)
		}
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

// unmarked is the Kubernetes of a released cluster, of which only the owner's mark and the nodes answer. A group that is started again
// waits for its nodes.
type unmarked struct {
	kubeAdapter
	activities.KubeAPI
	nodes []live.KubeNode
}

func (u unmarked) Open(ctx context.Context, rec cluster.Record, bundle secrets.Value, node string) (_ activities.KubeAPI, err error) {
	u.KubeAPI, err = u.kubeAdapter.Open(ctx, rec, bundle, node)
	return u, err
}

func (u unmarked) Nodes(context.Context) ([]live.KubeNode, error) { return slices.Clone(u.nodes), nil }

func (unmarked) OwnerMark(context.Context) (cluster.OwnerMark, error) {
	return cluster.OwnerMark{}, nil
}

func (unmarked) SetOwnerMark(context.Context, cluster.OwnerMark) error { return nil }

// quickPools ends the time for which a group waits for the machines of earlier creates. On a pool, no flag does.
type quickPools struct {
	interceptor.InterceptorBase
	interceptor.ActivityInboundInterceptorBase
}

func (*quickPools) InterceptActivity(_ context.Context, next interceptor.ActivityInboundInterceptor) interceptor.ActivityInboundInterceptor {
	return &quickPools{ActivityInboundInterceptorBase: interceptor.ActivityInboundInterceptorBase{Next: next}}
}

func (q *quickPools) ExecuteActivity(ctx context.Context, in *interceptor.ExecuteActivityInput) (any, error) {
	out, err := q.Next.ExecuteActivity(ctx, in)
	if account, is := out.(cloudact.ResolveCloudResult); is && account.Capabilities.Pool {
		account.Capabilities.Settle, account.Capabilities.AbsenceWindow = 100*time.Millisecond, 100*time.Millisecond
		return account, err
	}
	return out, err
}

// TestStoredGroupsComeBack starts a worker on the Temporal database of releases whose runs it cannot continue.
func TestStoredGroupsComeBack(t *testing.T) {
	for _, release := range []string{"0.1.0", "0.7.0"} {
		t.Run(release, func(t *testing.T) {
			f, ctx, quiet := openFixture(t, release), t.Context(), slog.New(slog.NewTextHandler(t.Output(), nil))
			f.must(f.store.Sources().Delete(ctx, "fleet")) // its Git server is gone
			c, sys, cloud := f.systems()
			var kube unmarked
			for node := range f.table("configs.json") {
				n := live.KubeNode{Name: path.Base(node), Ready: true, ProviderID: "ichor://" + path.Base(node)}
				for _, s := range cloud.Servers.List() {
					if s.Name == n.Name {
						n.ProviderID = "cloudscale://" + s.UUID
					}
				}
				kube.nodes = append(kube.nodes, n)
			}
			sys.Kube = kube
			temporal, err := client.NewClientFromExisting(formerServer(t, f.dir).Client, client.Options{
				Logger: sdklog.NewStructuredLogger(slog.New(slog.DiscardHandler)), Interceptors: []interceptor.ClientInterceptor{&quickPools{}},
			})
			f.must(err)
			defer temporal.Close()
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
			f.wantRetagged(cloud)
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

// wantRetagged waits until no server has a tag of 0.1.0. Servers are the last resources to lose them.
func (f *fixture) wantRetagged(cloud *simulated.Project) {
	older := func(s simulated.Server) bool { return s.Tags[cluster.TagCluster] != "" }
	for limit := time.Now().Add(3 * time.Minute); slices.ContainsFunc(cloud.Servers.List(), older); time.Sleep(50 * time.Millisecond) {
		if time.Now().After(limit) { // only ends a hang
			f.t.Fatalf("the servers keep their tags: %+v", cloud.State().Servers)
		}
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
