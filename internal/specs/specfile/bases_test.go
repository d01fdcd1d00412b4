package specfile

import (
	"context"
	"errors"
	"io/fs"
	"net/url"
	"os"
	"path"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/input"
	"github.com/ichor-project/ichor/internal/specs/check"
)

const (
	baseHead    = "apiVersion: ichor.dev/v1alpha1\nkind: ClusterBase\n"
	clusterHead = "apiVersion: ichor.dev/v1alpha1\nkind: Cluster\nmetadata: {name: demo}\n"
	// commonSpec has the lines 3 to 8 of a base.
	commonSpec = `spec:
  kubernetes: {version: v1.36.3}
  controlPlane: {replicas: 1, flavor: small}
  cloudControllerManager: none
  network: {adminCIDRs: [192.0.2.0/24]}
  talos: {version: v1.13.5}
`
)

// readWithBases reads clusters/prod/demo.yaml of a repository. Charts in files render to their own text.
func readWithBases(t *testing.T, policy *Policy, own string, texts map[string]string) (Loaded, input.Problems) {
	t.Helper()
	files := fstest.MapFS{}
	for name, text := range texts {
		files[name] = &fstest.MapFile{Data: []byte(text)}
	}
	r := Reader{Files: Beside(files, "clusters/prod"), Policy: policy, Charts: Charts{
		Fetch: func(_ context.Context, c cluster.Chart, files fs.FS, _ func(*url.URL) bool) ([]byte, error) {
			return ReadFile(files, c.File)
		},
		Render: func(_ context.Context, r cluster.Release) (cluster.RenderedChart, error) {
			return cluster.RenderedChart{Manifest: r.Archive, Name: "chart", Version: "1.0.0"}, nil
		},
	}}
	l, err := r.Read(t.Context(), []byte(clusterHead+own))
	problems, ok := errors.AsType[input.Problems](err)
	if err != nil && !ok {
		t.Fatal(err)
	}
	return l, problems
}

func TestDocumentsOfBases(t *testing.T) {
	const pool = `{apiVersion: ichor.dev/v1alpha1, kind: MachinePool, spec: {machines: [
      {name: a, address: 10.0.0.2, mac: "52:54:00:00:00:01", flavor: small, patches: [{file: docs/patch.yaml}]}]}}`
	rest := func(folder string) string {
		return strings.ReplaceAll(`
  endpoint: {vip: 10.0.0.10}
  manifests: [{name: a, file: @docs/manifest.yaml}]
  addons: [{name: a, namespace: a, chart: {file: @docs/chart.tgz}, values: [{file: @docs/values.yaml}]}]
`, "@", folder)
	}
	files := map[string]string{
		"bases/docs/patch.yaml": "machine: {env: {A: b}}", "bases/docs/manifest.yaml": manifest, "bases/docs/chart.tgz": manifest,
		"bases/docs/values.yaml": "a: b", "bases/pool.yaml": pool,
		"bases/all.yaml":    baseHead + commonSpec + rest(""),
		"bases/file.yaml":   baseHead + "spec: {cloud: {provider: machines, pool: {file: pool.yaml}}}",
		"bases/inline.yaml": baseHead + "spec: {cloud: {provider: machines, pool: {inline: '" + pool + "'}}}",
	}
	whole := strings.Replace(commonSpec, "network: {", "network: {cidr: 10.0.0.0/24, ", 1) + rest("../../bases/") +
		"  cloud: {provider: machines, pool: {file: ../../bases/pool.yaml}}"
	want, problems := readWithBases(t, nil, whole, files)
	if len(problems) > 0 {
		t.Fatal(problems)
	}
	for _, base := range []string{"file", "inline"} {
		got, problems := readWithBases(t, nil, "bases: [../../bases/all.yaml, ../../bases/"+base+".yaml]\nspec: {network: {cidr: 10.0.0.0/24}}", files)
		if len(problems) > 0 || got.WithDigests().Digest() != want.WithDigests().Digest() {
			t.Errorf("the pool in %s.yaml: %v\ngot  %+v\nwant %+v", base, problems, got.WithDigests(), want.WithDigests())
		}
	}
}

func TestProblemsInBasesOfASource(t *testing.T) {
	const named, cloud = "bases: [../../bases/a.yaml]\n", "  cloud: {provider: cloudscale, zone: lpg1}\n"
	policy := &Policy{References: []string{"env:CLOUDSCALE_API_TOKEN"}}
	for _, tc := range []struct{ own, base, want string }{
		{named, cloud, ""},
		{named, "  cloud: {provider: cloudscale, zone: lpg1, credentials: 'env:X'}\n", "spec.cloud.credentials (bases/a.yaml:9): names a secret"},
		{named + "spec: {cloud: {credentials: 'env:CLOUDSCALE_API_TOKEN'}}", "  cloud: {provider: cloudscale, zone: lpg1, credentials: 'env:X'}\n", ""},
		{named, cloud + "  manifests: [{name: a, file: ../../a}]\n", "manifests[a] (bases/a.yaml:10): cannot be read: open ../../../a: the path leads out"},
		{named, cloud + "  nodeGroups: [{name: a, flavor: f, max: 1}]\n", "spec.nodeGroups[a].min (bases/a.yaml:10): is required"},
		{
			named + "spec: {addons: [{preset: cert-manager, values: [{inline: 'a: b'}]}]}",
			cloud + "  addons: [{preset: cert-manager, values: [{file: none}]}]\n",
			"(bases/a.yaml:10): cannot be read",
		},
		{named, "", "spec.cloud.provider (line 4): is required"},
		{"bases: [../../../a.yaml]", cloud, "bases[0] (line 4): cannot be read: open ../../../a.yaml: the path leads out of the repository"},
		{"bases: [/bases/a.yaml]", cloud, "bases[0] (line 4): cannot be read: open /bases/a.yaml: the path leads out of the repository"},
	} {
		l, problems := readWithBases(t, policy, tc.own, map[string]string{"bases/a.yaml": baseHead + commonSpec + tc.base})
		switch {
		case l.Cluster.Metadata.Name != "demo":
			t.Errorf("%s: the name is lost", tc.own)
		case tc.want == "" && (len(problems) > 0 || l.Cluster.Spec.Network.CIDR != "10.200.0.0/24"):
			t.Errorf("%s: %v; the range is %q", tc.own, problems, l.Cluster.Spec.Network.CIDR)
		case !strings.Contains(problems.Error(), tc.want):
			t.Errorf("%s: got %v, want %s", tc.own, problems, tc.want)
		}
	}
}

func TestTheExampleOfAFleet(t *testing.T) {
	files := os.DirFS("../../../examples/fleet")
	names, err := fs.Glob(files, "clusters/*.yaml")
	if err != nil || len(names) < 4 {
		t.Fatal(names, err)
	}
	for _, name := range names {
		data, err := ReadFile(files, name)
		if err != nil {
			t.Fatal(err)
		}
		l, err := Reader{Files: Beside(files, path.Dir(name))}.Read(t.Context(), data)
		warnings := check.Warnings(l.Cluster.Spec)
		if labels := l.Cluster.Metadata.Labels; err != nil || len(l.Warnings)+len(warnings) > 0 || labels["env"] == "" || labels["cloud"] == "" {
			t.Errorf("%s: %v; warnings: %v, %v; labels: %v", name, err, l.Warnings, warnings, labels)
		}
	}
}
