//go:build systems

package gitops

import (
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/preset"
	"github.com/ichor-project/ichor/testsuite/charts"
	"github.com/ichor-project/ichor/testsuite/e2e"
	"github.com/ichor-project/ichor/testsuite/stack"
)

// realCharts is a folder with the archives of the presets' charts, as NAME-VERSION.tgz. Without it they are small ones.
var realCharts = os.Getenv("ICHOR_TEST_CHARTS")

// withCharts adds what the charts need to the settings of a system. No container runs in it, so some real ones never become healthy.
func withCharts(settings map[string]string) e2e.Options {
	if realCharts != "" {
		settings["ICHOR_JOINED_DEADLINE"] = "2m"
	}
	return e2e.Options{Settings: settings}
}

// platform is examples/platform.yaml with one control plane and one worker node, and with its charts from mirrors. urls are those that a
// source has to allow. On another cloud than the example's, the demo's cluster gets the addons that fit.
func platform(s *e2e.System, name string) (c cluster.Cluster, urls []string) {
	s.T.Helper()
	example, err := stack.Example(e2e.Root, "platform.yaml", name)
	if err != nil {
		s.T.Fatal(err)
	}
	if c = s.Spec(name); c.Spec.Cloud.Provider == example.Spec.Cloud.Provider {
		example.Spec.Network.AdminCIDRs = c.Spec.Network.AdminCIDRs
		c = s.Provider.Small(example)
	}
	c.Spec.NodeGroups[0].Min = 1
	presets := preset.All()
	c.Spec.Addons = slices.DeleteFunc(example.Spec.Addons, func(a cluster.Addon) bool {
		return len(presets[a.Preset].Clouds) > 0 && !slices.Contains(presets[a.Preset].Clouds, s.Provider.Name)
	})
	var all []charts.Chart
	for _, a := range c.Spec.Addons {
		all = append(all, chartOf(s.T, presets[a.Preset]))
	}
	repository, registry := httptest.NewServer(charts.Repository("", all...)), httptest.NewServer(charts.Registry("", all...))
	s.T.Cleanup(repository.Close)
	s.T.Cleanup(registry.Close)
	for i := range c.Spec.Addons {
		a := &c.Spec.Addons[i]
		if a.Chart = (cluster.Chart{Repository: repository.URL, SHA256: all[i].SHA256()}); a.Preset == "gateway-api" {
			a.Chart.Repository = asRegistry(registry)
		}
	}
	return c, []string{repository.URL + "/", registry.URL + "/"}
}

func asRegistry(s *httptest.Server) string { return "oci://" + s.Listener.Addr().String() + "/charts" }

// network is what simulated nodes take for a CNI.
const network = `apiVersion: apps/v1
kind: DaemonSet
metadata: {name: cilium}
spec:
  selector: {matchLabels: {app: cilium}}
  template:
    metadata: {labels: {app: cilium}}
    spec:
      hostNetwork: true
      tolerations: [{operator: Exists}]
      containers: [{name: c, image: "example.com/c:1"}]
      volumes: [{name: cni, hostPath: {path: /etc/cni/net.d}}]
`

// chartOf returns the chart of a preset, or a small one in its name.
func chartOf(t *testing.T, p preset.Preset) charts.Chart {
	t.Helper()
	name, version := p.Addon.Chart.Name, p.Addon.Chart.Version
	if realCharts != "" {
		archive, err := os.ReadFile(filepath.Join(realCharts, name+"-"+version+".tgz"))
		if err != nil {
			t.Fatal(err)
		}
		return charts.Chart{Name: name, Version: version, Archive: archive}
	}
	files := map[string]string{"templates/own.yaml": "{apiVersion: v1, kind: ConfigMap, metadata: {name: of-" + p.Name + "}}"}
	if p.Name == "cilium" {
		files["templates/network.yaml"] = network
	}
	return charts.New(name, version, files)
}

// releases returns the statuses of the revisions of each Helm release in a cluster, the oldest first.
func releases(s *e2e.System, name string) map[string][]string {
	s.T.Helper()
	list, err := s.Kube(name).CoreV1().Secrets("").List(s.T.Context(), metav1.ListOptions{FieldSelector: "type=helm.sh/release.v1"})
	if err != nil {
		s.T.Fatal(err)
	}
	out := map[string][]string{}
	for _, secret := range list.Items { // in the order of their names, which end with the revision
		key := secret.Namespace + "/" + secret.Labels["name"]
		out[key] = append(out[key], secret.Labels["status"])
	}
	return out
}

// wantDeployed requires that the cluster has a deployed release for each preset of its spec, and no other. It returns the releases.
func wantDeployed(s *e2e.System, c cluster.Cluster) map[string][]string {
	s.T.Helper()
	all, presets := releases(s, c.Metadata.Name), preset.All()
	want, got := map[string]string{}, map[string]string{}
	for _, a := range c.Spec.Addons {
		want[presets[a.Preset].Addon.Namespace+"/"+a.Preset] = "deployed"
	}
	for key, statuses := range all {
		got[key] = statuses[len(statuses)-1]
	}
	if diff := cmp.Diff(want, got); diff != "" || len(want) == 0 {
		s.T.Errorf("the %d releases (-want +got):\n%s", len(want), diff)
	}
	s.T.Logf("the releases of %s: %v", c.Metadata.Name, all)
	return all
}

// wantReleases requires that no release has got another revision.
func wantReleases(s *e2e.System, name string, want map[string][]string) {
	s.T.Helper()
	if diff := cmp.Diff(want, releases(s, name)); diff != "" {
		s.T.Errorf("the releases have changed (-before +after):\n%s", diff)
	}
}

// unasked is a server that no request may reach.
func unasked(t *testing.T) *httptest.Server {
	t.Helper()
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		t.Errorf("a server that is not allowed was asked for %s", r.URL)
		http.NotFound(w, r)
	}))
	t.Cleanup(s.Close)
	return s
}

// withAddonFrom is a spec with one more addon, in the first place.
func withAddonFrom(c cluster.Cluster, repository string) cluster.Cluster {
	chart := cluster.Chart{Repository: repository, Name: "other", Version: "1.0.0", SHA256: strings.Repeat("0", 64)}
	c.Spec.Addons = append([]cluster.Addon{{Name: "other", Namespace: "other", Chart: chart}}, c.Spec.Addons...)
	return c
}

// refusedRepository is what people read about a chart repository that is not allowed, after the field.
const refusedRepository = "is a URL that specs from here may not refer to; Ichor's administrator can allow it"

// written applies a spec as people write it: with presets, and with its documents in it.
func (o *objects) written(c cluster.Cluster) {
	o.T.Helper()
	c.Spec.Manifests = slices.Clone(c.Spec.Manifests)
	for i, m := range c.Spec.Manifests {
		if m.File == "" {
			continue
		}
		body, err := os.ReadFile(m.File)
		if err != nil {
			o.T.Fatal(err)
		}
		c.Spec.Manifests[i].Source = cluster.Source{Inline: string(body)}
	}
	o.fromFile(o.Write(c), nil)
}

// otherRepository names a chart repository that the workers do not allow.
func (o *objects) otherRepository(c cluster.Cluster) {
	o.T.Helper()
	o.written(withAddonFrom(c, unasked(o.T).URL))
	o.ready("demo", "Invalid")
	is := meta.FindStatusCondition(o.get("demo").Status.Conditions, "Ready").Message
	if !strings.Contains(is, "spec.addons[0].chart.repository") || !strings.Contains(is, refusedRepository) {
		o.T.Errorf("the condition says: %s", is)
	}
}
