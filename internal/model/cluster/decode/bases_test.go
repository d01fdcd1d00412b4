package decode_test

import (
	"encoding/json"
	"fmt"
	"io/fs"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"go.yaml.in/yaml/v4"
	"pgregory.net/rapid"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/decode"
	"github.com/ichor-project/ichor/internal/model/cluster/input"
	"github.com/ichor-project/ichor/internal/model/cluster/validate"
)

// Each head has two lines.
const (
	baseHead    = "apiVersion: ichor.dev/v1alpha1\nkind: ClusterBase\n"
	clusterHead = "apiVersion: ichor.dev/v1alpha1\nkind: Cluster\n"
)

func decodeWith(own string, bases map[string]string) (decode.Merged, input.Problems) {
	return decode.DecodeFile([]byte(own), func(path string) ([]byte, error) {
		if text, ok := bases[path]; ok {
			return []byte(text), nil
		}
		return nil, fs.ErrNotExist
	})
}

func TestBasesAreMerged(t *testing.T) {
	for _, tc := range []struct{ name, base, without, own, want, warning string }{
		{name: "mappings", base: "talos: {version: v1.13.5, base: plain}", own: "talos: {version: 1.14.1}", want: "talos: {version: v1.14.1, base: plain}"},
		{
			name: "zeros win", base: "nodeGroups: [{name: a, min: 1, spot: true}]", own: "nodeGroups: [{name: a, min: 0, spot: no}]",
			want: "nodeGroups: [{name: a}]",
		},
		{
			name: "by name", base: "nodeGroups: [{name: a, max: 1}, {name: b, max: 2}]", own: "nodeGroups: [{name: c}, {name: a, min: 1}]",
			want: "nodeGroups: [{name: a, min: 1, max: 1}, {name: b, max: 2}, {name: c}]",
		},
		{
			name: "a name twice in one file", base: "nodeGroups: [{name: a}]", own: "nodeGroups: [{name: a, min: 1}, {name: a, min: 2}]",
			want: "nodeGroups: [{name: a, min: 1}, {name: a, min: 2}]",
		},
		{
			name: "addons", base: "addons: [{preset: p, name: own}, {preset: q, values: [{inline: a}]}]",
			own:  "addons: [{preset: p, skipCRDs: true}, {name: q, values: [{inline: b}]}, {preset: q, name: second}]",
			want: "addons: [{preset: p, name: own, skipCRDs: true}, {preset: q, name: q, values: [{inline: a}, {inline: b}]}, {preset: q, name: second}]",
		},
		{
			name: "secrets", base: "secrets: [{namespace: n, name: s, key: a, from: x}, {namespace: n, name: s, key: b, from: x}]",
			own:  "secrets: [{namespace: n, name: s, key: b, from: z}]",
			want: "secrets: [{namespace: n, name: s, key: a, from: x}, {namespace: n, name: s, key: b, from: z}]",
		},
		{
			name: "updates", base: "updates: {gates: [{name: g, resource: r, expression: e}], groups: [{group: a, surge: 1}], windows: [{start: '1:00'}]}",
			own:  "updates: {gates: [{name: g, url: u}], groups: [{group: b}], windows: [{start: '2:00'}]}",
			want: "updates: {gates: [{name: g, url: u}], groups: [{group: a, surge: 1}, {group: b}], windows: [{start: '2:00'}]}",
		},
		{
			name: "files", base: "{talos: {patches: [{file: p}, {file: /p}]}, controlPlane: {labels: {file: x}}, addons: [{chart: {file: c}}]}",
			own:  "talos: {patches: [{file: p}]}",
			want: "{talos: {patches: [{file: ../b/p}, {file: /p}, {file: p}]}, controlPlane: {labels: {file: x}}, addons: [{chart: {file: ../b/c}}]}",
		},
		{
			name: "alternatives", base: "{network: {cidr: c}, endpoint: {address: a, vip: v}, backup: {every: 2h}, nodeGroups: [{name: a, image: i, zone: z}]}",
			own:  "{network: {existing: {cidr: e}}, endpoint: {loadBalancer: {}}, backup: {off: true}, nodeGroups: [{name: a, extensions: [e], zones: [y]}]}",
			want: "{network: {existing: {cidr: e}}, endpoint: {loadBalancer: {}}, backup: {off: true}, nodeGroups: [{name: a, extensions: [e], zones: [y]}]}",
		},
		{
			name: "no alternatives", base: "{backup: {every: 2h}, endpoint: {vip: v}, network: {cidr: c}}",
			own:  "{backup: {off: false}, endpoint: {address: a}, network: {existing: null}}",
			want: "{backup: {every: 2h}, endpoint: {address: a, vip: v}, network: {cidr: c}}",
		},
		{
			name: "a digest goes with its document",
			base: "manifests: [{name: a, url: u, sha256: s}, {name: b, url: u, sha256: s}, {name: c, url: u, sha256: s}]",
			own:  "manifests: [{name: a, inline: i}, {name: b, url: v}, {name: c, url: u}]",
			want: "manifests: [{name: a, inline: i}, {name: b, url: v}, {name: c, url: u, sha256: s}]",
		},
		{
			name: "and with its chart",
			base: "addons: [{name: a, chart: {repository: r, version: '1', sha256: s}}, {name: b, chart: {repository: r, sha256: s}}]",
			own:  "addons: [{name: a, chart: {version: '2'}}, {name: b, chart: {repository: mirror}}]",
			want: "addons: [{name: a, chart: {repository: r, version: '2'}}, {name: b, chart: {repository: mirror, sha256: s}}]",
		},
		{
			name: "a secret goes with its server",
			base: "{addons: [{name: a, chart: {repository: r, login: l}}, {name: b, chart: {repository: r, login: l}}], " +
				"updates: {gates: [{name: g, prometheus: {url: u, token: t}}]}}",
			own: "{addons: [{name: a, chart: {repository: other}}, {name: b, chart: {repository: r}}], updates: {gates: [{name: g, prometheus: {url: v}}]}}",
			want: "{addons: [{name: a, chart: {repository: other}}, {name: b, chart: {repository: r, login: l}}], " +
				"updates: {gates: [{name: g, prometheus: {url: v}}]}}",
		},
		{
			name: "credentials go with their provider", base: "cloud: {provider: aws, zone: z, credentials: c}", own: "cloud: {provider: cloudscale}",
			want: "cloud: {provider: cloudscale, zone: z}",
		},
		{
			name: "and stay with it", base: "cloud: {provider: aws, credentials: c}", own: "cloud: {provider: aws, zone: z}",
			want: "cloud: {provider: aws, zone: z, credentials: c}",
		},
		{
			name: "without the last field", base: "{backup: {every: 2h, keep: {daily: 30}}, endpoint: {loadBalancer: {flavor: f}}}",
			without: "spec.backup.keep.daily, spec.endpoint.loadBalancer.flavor",
			own:     "network: {cidr: c}", want: "{backup: {every: 2h}, endpoint: {loadBalancer: {}}, network: {cidr: c}}",
		},
		{name: "empty", base: "talos: {extensions: [e]}", own: "talos: {extensions: []}", want: "talos: {extensions: [e]}", warning: "spec.talos.extensions"},
		{name: "an empty label", base: "controlPlane: {labels: {a: b}}", own: "controlPlane: {labels: {a: ''}}", want: "controlPlane: {labels: {a: ''}}"},
		{
			name: "anchors", base: "nodeGroups: [&a {name: a, max: 1, labels: &l {x: y}}, {<<: *a, name: b}, {name: c, labels: *l}]",
			own:  "nodeGroups: [{name: a, max: 2, labels: {x: z}}]",
			want: "nodeGroups: [{name: a, max: 2, labels: {x: z}}, {name: b, max: 1, labels: {x: y}}, {name: c, labels: {x: y}}]",
		},
		{
			name: "without", base: "{talos: {patches: [{inline: a}]}, nodeGroups: [{name: a, max: 1}, {name: b, labels: {x.y/z: v, k: v}}]}",
			without: `spec.talos.patches, 'spec.nodeGroups[a]', 'spec.nodeGroups[a].max', 'spec.nodeGroups[b].labels["x.y/z"]'`,
			own:     "talos: {patches: [{inline: b}]}", want: "{talos: {patches: [{inline: b}]}, nodeGroups: [{name: b, labels: {k: v}}]}",
		},
	} {
		t.Run(tc.name, func(t *testing.T) {
			got, problems := decodeWith(clusterHead+"bases: [../b/all.yaml]\nwithout: ["+tc.without+"]\nspec:\n  "+tc.own,
				map[string]string{"../b/all.yaml": baseHead + "spec:\n  " + tc.base})
			want, _, err := decode.Cluster([]byte(clusterHead + "spec:\n  " + tc.want))
			if diff := cmp.Diff(want, got.Cluster); len(problems) > 0 || err != nil || diff != "" {
				t.Errorf("%v, %v (-want +got):\n%s", problems, err, diff)
			}
			if len(got.Warnings) != min(len(tc.warning), 1) || tc.warning != "" && !got.Warnings.Has(tc.warning) {
				t.Errorf("the warnings are %v, want %q", got.Warnings, tc.warning)
			}
		})
	}
}

func TestProblemsOfBases(t *testing.T) {
	files := map[string]string{
		"a.yaml":      baseHead + "spec:\n  nodeGroups: [{name: gpu}, {name: web}]\n  talos: {patches: [{inline: a}]}\n",
		"typo.yaml":   baseHead + "spec:\n  talos: {versiom: v1.13.5}\n",
		"syntax.yaml": baseHead + "spec:\n\ttalos: {}\n",
		"named.yaml":  baseHead + "metadata: {name: a}\n",
		"nested.yaml": baseHead + "bases: [a.yaml]\n",
		"whole.yaml":  clusterHead + "spec: {}\n",
		"patch.yaml":  "machine: {}\n",
		"empty.yaml":  "",
		"large.yaml":  baseHead + strings.Repeat("#", decode.MaxDocument),
		"loop.yaml":   baseHead + "spec: &s {<<: *s}\n",
	}
	for _, tc := range []struct{ own, want string }{
		{"bases: [a.yaml, typo.yaml]\nspec: {talos: {version: v1.14.1}}", "spec.talos.versiom (typo.yaml:4): unknown field; did you mean version?"},
		{"bases: [syntax.yaml]", "syntax.yaml:4: is indented with a tab"},
		{"bases: [named.yaml]", "metadata.name (named.yaml:3): belongs in the file of each cluster"},
		{"bases: [nested.yaml]", "bases (nested.yaml:3): cannot be in a base"},
		{"bases: [empty.yaml]", "empty.yaml: the document is empty"},
		{"bases: [large.yaml]", "large.yaml: the document has"},
		{"bases: [loop.yaml]", "spec.<< (loop.yaml:3): is an alias within its own anchor"},
		{"bases: [whole.yaml]", "bases[0] (line 3): is not a base"},
		{"bases: [patch.yaml]", "bases[0] (line 3): is not a base"},
		{`bases: [..\a.yaml]`, `bases[0] (line 3): cannot be read: file does not exist; write / instead of \`},
		{"bases: [https://example.com/a.yaml]", "bases[0] (line 3): is a URL"},
		{"bases: [a.yaml, ./a.yaml]", "bases[1] (line 3): is listed twice"},
		{"bases: [null]", "bases[0] (line 3): must be the path of a file"},
		{"bases: a.yaml", "bases (line 3): must be a list"},
		{"bases: [" + strings.Repeat("a.yaml, ", decode.MaxBases+1) + "]", "bases (line 3): has 17 files; the limit is 16"},
		{"without: [spec.talos]", "without (line 3): removes fields of bases, but the file has no bases"},
		{"bases: [a.yaml]\nwithout: [" + strings.Repeat("spec, ", decode.MaxWithout+1) + "]", "without (line 4): has 101 paths; the limit is 100"},
		{"bases: [a.yaml]\nwithout: [spec.nodeGroups[gpu]]", "line 4: has a path with brackets"},
		{"bases: [a.yaml]\nwithout: ['spec.nodeGroups[gpus]']", "without[0] (line 4): is not in the bases; did you mean spec.nodeGroups[gpu]?"},
		{"bases: [a.yaml]\nwithout: ['spec.nodeGroups[0]']", "without[0] (line 4): is not in the bases, which have spec.nodeGroups[gpu], spec.nodeGroups[web]"},
		{"bases: [a.yaml]\nwithout: ['spec.talos.patches[0]']", "without[0] (line 4): names an item of a list that can only be removed as a whole"},
		{"bases: [a.yaml]\nwithout: [talos]", "without[0] (line 4): must be a path that begins with spec"},
	} {
		m, problems := decodeWith(clusterHead+tc.own, files)
		if len(problems) != 1 || !strings.HasPrefix(problems.Error(), tc.want) || len(m.Positions) > 0 {
			t.Errorf("%.60s: got %v, want %s", tc.own, problems, tc.want)
		}
	}
}

func TestBasesNeedAFile(t *testing.T) {
	text := []byte(clusterHead + "bases: [a.yaml]\n")
	_, piped := decode.DecodeFile(text, nil)
	_, _, input := decode.Cluster(text)
	for _, err := range []error{piped, input} {
		if want := "bases (line 3): is only for files"; err == nil || !strings.HasPrefix(err.Error(), want) {
			t.Errorf("got %v, want %s", err, want)
		}
	}
}

func TestMergedProblemsNameTheirFiles(t *testing.T) {
	m, problems := decodeWith(clusterHead+"metadata: {name: a}\nbases: [a.yaml]\nspec:\n  nodeGroups:\n    - {name: web, max: 0}\n", map[string]string{
		"a.yaml": baseHead + "spec:\n  nodeGroups:\n    - {name: gpu, flavor: f, max: 1}\n    - name: web\n      diskGiB: 1\n",
	})
	var got []string
	for _, p := range append(problems, m.Locate(validate.Cluster(m.Cluster))...) {
		if strings.HasPrefix(p.Field, "spec.nodeGroups") {
			got = append(got, fmt.Sprint(p.Field, " ", p.File, ":", p.Line))
		}
	}
	want := []string{"spec.nodeGroups[web].flavor :7", "spec.nodeGroups[web].diskGiB a.yaml:7", "spec.nodeGroups[web].max :7"}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
}

// wholeSpec has each kind of value that bases merge.
const wholeSpec = `
cloud: {provider: machines, pool: {file: /repo/pools/a.yaml}}
talos: {version: v1.13.5, extensions: [a/b, a/c], patches: [{file: /repo/p.yaml}, {inline: a}, {url: u, sha256: s}]}
network: {existing: {network: n, subnets: [{zone: a, id: b}], cidr: c}, privateNodes: true, allowWorld: false, adminCIDRs: [a, b]}
endpoint: {loadBalancer: {flavor: f, private: true}}
controlPlane: {replicas: 3, zones: [a, b], antiAffinity: false, labels: {a: b, file: c}, patches: [{inline: a}, {inline: b}]}
nodeGroups:
  - {name: a, min: 0, max: 3, count: 0, taints: ["a=b:NoSchedule"], autoscaling: {scaleDownUtilizationThreshold: 0.5, scaleDownUnneededTime: 5m}}
  - {name: b, min: 1, max: 2, spot: true, image: i, patches: [{file: /repo/clusters/p.yaml}, {inline: b}]}
  - {name: c, alternatives: [{zone: a}, {flavor: f}]}
manifests: [{name: a, file: /repo/m.yaml}, {name: b, url: u}]
secrets: [{namespace: n, name: s, key: a, from: x}, {namespace: n, name: s, key: b, from: z}]
addons:
  - {preset: p, values: [{inline: a}, {file: /repo/bases/v.yaml}]}
  - {name: a, namespace: n, chart: {file: /repo/c.tgz}, namespaceLabels: {a: b}}
updates: {canary: true, groups: [{group: a, surge: 1}, {group: b, force: true}], gates: [{name: g, url: u, status: 204}]}
notify: [{kind: slack, url: u}]
backup: {every: 2h, keep: {hourly: 1, daily: 2}}
`

// splitter spreads a spec over files, of which the last is the cluster's.
type splitter struct {
	t       *rapid.T
	folders []string
}

// split returns the part of a value for each file, nil where it has none. The value begins in no file before from.
func (s splitter) split(key string, value any, from int) []any {
	out := make([]any, len(s.folders))
	draw := func(from int) int { return rapid.IntRange(from, len(out)-1).Draw(s.t, key) }
	names := map[string][]string{
		"nodeGroups": {"name"}, "manifests": {"name"}, "gates": {"name"}, "groups": {"group"}, "addons": {"name", "preset"},
		"secrets": {"namespace", "name", "key"},
	}[key]
	list, isList := value.([]any)
	switch fields, isMapping := value.(map[string]any); {
	case isMapping:
		for _, k := range slices.Sorted(maps.Keys(fields)) {
			for i, part := range s.split(k, fields[k], from) {
				if part != nil {
					out[i] = withField(out[i], k, part)
				}
			}
		}
	case isList && (names != nil || key == "patches" || key == "values"):
		for _, item := range list {
			from = draw(from) // the order of the items stays
			for i, part := range s.splitItem(item.(map[string]any), names, from) {
				if before, _ := out[i].([]any); part != nil {
					out[i] = append(before, part)
				}
			}
		}
	default:
		last := draw(from)
		out[last] = s.in(last, key, value)
		if other := map[string]any{"version": "v9.9.9", "min": 9, "allowWorld": true, "adminCIDRs": []any{"z"}, "file": "z"}[key]; other != nil && last > from {
			out[from] = other
		}
	}
	return out
}

// splitItem splits an item that begins in a file. One without names stays whole.
func (s splitter) splitItem(item map[string]any, names []string, first int) []any {
	if names == nil {
		out := make([]any, len(s.folders))
		for k, v := range item {
			out[first] = withField(out[first], k, s.in(first, k, v))
		}
		return out
	}
	out := s.split("item", item, first)
	for i := range out {
		for _, k := range names {
			if item[k] != nil && (out[i] != nil || i == first) {
				out[i] = withField(out[i], k, item[k])
			}
		}
	}
	return out
}

// in returns a value as a file has it.
func (s splitter) in(file int, key string, value any) any {
	if path, _ := value.(string); key == "file" && filepath.IsAbs(path) {
		value, _ = filepath.Rel(filepath.Join("/repo/clusters", s.folders[file]), path) // both are absolute
	}
	return value
}

func withField(mapping any, key string, value any) any {
	out, ok := mapping.(map[string]any)
	if !ok {
		out = map[string]any{}
	}
	out[key] = value
	return out
}

// merged returns the spec that files in these folders make together.
func (s splitter) merged(spec any) cluster.Cluster {
	parts, bases := s.split("spec", spec, 0), map[string]string{}
	text := func(v any) string {
		b, err := json.Marshal(v)
		if err != nil {
			s.t.Fatal(err)
		}
		return string(b)
	}
	for i, folder := range s.folders[:len(parts)-1] {
		bases[filepath.Join(folder, fmt.Sprint(i, ".yaml"))] = baseHead + "spec: " + text(parts[i])
	}
	names := slices.SortedFunc(maps.Keys(bases), func(a, b string) int { return strings.Compare(filepath.Base(a), filepath.Base(b)) })
	m, problems := decodeWith(clusterHead+"bases: "+text(names)+"\nspec: "+text(parts[len(parts)-1]), bases)
	if len(problems)+len(m.Warnings) > 0 {
		s.t.Fatal(problems, m.Warnings)
	}
	return m.Cluster
}

func TestAnySplitKeepsTheDigest(t *testing.T) {
	var spec any
	if err := yaml.Unmarshal([]byte(wholeSpec), &spec); err != nil {
		t.Fatal(err)
	}
	rapid.Check(t, func(t *rapid.T) {
		folders := rapid.SliceOfN(rapid.SampledFrom([]string{".", "../bases", "below/it"}), 1, 4).Draw(t, "folders")
		want, got := splitter{t: t, folders: []string{"."}}.merged(spec), splitter{t: t, folders: append(folders, ".")}.merged(spec)
		for _, c := range []*cluster.Cluster{&want, &got} { // a file counts by its content, so by what its path leads to
			for _, s := range c.Sources() {
				if s.Source.File != "" {
					s.Source.File = filepath.Join("/repo/clusters", s.Source.File)
				}
			}
			c.Spec.Addons[1].Chart.File = filepath.Join("/repo/clusters", c.Spec.Addons[1].Chart.File)
		}
		if diff := cmp.Diff(want, got); diff != "" || want.Digest() != got.Digest() {
			t.Fatalf("(-whole +split):\n%s", diff)
		}
	})
}
