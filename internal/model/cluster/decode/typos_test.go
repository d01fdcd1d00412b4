package decode

import (
	"fmt"
	"strings"
	"testing"

	"github.com/ichor-project/ichor/internal/model/cluster"
)

// Earlier releases accepted each of these, so DecodeStored does.
func TestTyposAreNamed(t *testing.T) {
	const gate = "updates: {gates: [{prometheus: {%s}}]}"
	for _, tc := range [][2]string{
		{"backup: {keep: {hourly: 48, daily:14}}", "keep.daily (line 2): a space is missing after the colon"},
		{"backup: {keep: { daily :14  }}", "keep.daily (line 2): a space is missing after the colon"},
		{"backup: {keep: {daily 14}}", "keep.daily (line 2): a colon is missing"},
		{"backup: {keep: {daily=14}}", "keep.daily (line 2): has = between"},
		{"backup: {keep: {daily: }}", "keep.daily (line 2): has no value"},
		{"backup: {keep: {<<: {daily: 1, daily: 2}}}", "keep.daily (line 2): is given twice"},
		{`backup: {keep: {"daily:14": null}}`, "keep.daily (line 2): has its value in its name"},
		{"backup: {off}", "spec.backup (line 2): begins with a word that has no colon"},
		{"cloud: {zone: a,\n    credentials:hunter2}", "cloud.credentials (line 3): a space is missing"},
		{"controlPlane: {tags: {ort: Zürich, env:hunter2}}", "tags.env (line 2): a space is missing"},
		{"controlPlane: {tags: {env：test}}", "tags (line 2): has the full-width"},
		{"controlPlane: {tags: {teams: a,hunter2}}", "tags.teams (line 2): is followed by a word that has no colon"},
		{"controlPlane:\n    labels:\n      a: b\n    gpu: ''", "controlPlane.gpu (line 5): unknown field here; check its indentation"},
		{"endpoint:\n  loadBalancer: {}", "spec.loadBalancer (line 3): unknown field here"},
		{"talos:\n    extensions:\n    - a\n     - b", "extensions[0] (line 5): continues with the next item"},
		{"updates:\n    approve:", "updates.approve (line 3): has no value"},
		{"controlPlane:\n    labels:\n      team: #hunter2", "labels.team (line 4): begins with #"},
		{"controlPlane:\n    tags:\n      'team':  #hunter2 # ours", "tags.team (line 4): begins with #"},
		{"talos:\n    patches:\n    - file: #hunter2.yaml", "file (line 4): begins with #"},
		{"updates:\n    # Ask first.    approve: node", "line 3: has a setting at the end of a comment"},
		{"talos:\n    extensions:\n    - a # ours    - hunter2", "line 4: has a setting at the end of a comment"},
		{"# Ours.metadata: {labels: {env: prod}}", "line 2: has a setting at the end of a comment"},
		{"updates: {gates: [{expression: ! object.spec.paused}]}", "expression (line 2): begins with !"},
		{fmt.Sprintf(gate, "min: 0,99"), "prometheus.min (line 2): has a comma, which ends the number; write a decimal point"},
		{fmt.Sprintf(gate, `min: 0, "99": null`), "prometheus.99 (line 2): unknown field"},
		{fmt.Sprintf(gate, "min: 0, max: "), "prometheus.max (line 2): has no value"},
	} {
		doc := []byte("spec:\n  " + tc[0] + "\n")
		_, _, err := Cluster(doc)
		if got := fmt.Sprint(err); !strings.Contains(got, tc[1]) || strings.Contains(got, "\n") || strings.Contains(got, "hunter2") {
			t.Errorf("%s: got %s, want only %s", tc[0], got, tc[1])
		}
		if _, err := Stored(doc, new(cluster.Cluster)); err != nil {
			t.Errorf("%s, stored: %v", tc[0], err)
		}
	}
}

func TestReallyEmptyFieldsAreAccepted(t *testing.T) {
	for _, doc := range []string{
		"status: {}\nnotes:\nmetadata: {labels: {a: b}, creationTimestamp: null, namespace: '', annotations: }",
		"spec: {description: '', x-more: [], nodeGroups: , updates: {canary: null}}",
		`spec: {controlPlane: {diskGiB: , tags: {ü: ö, gpu: , "a": , "aws:b": "", c: a - b}}}`,
		"spec:\n  cloud: #ours\n    zone: #lpg1\n  controlPlane:\n    diskGiB: #100\n    labels:\n      gpu: # empty\n      a: #no value\n      b: c #d",
		"spec:\n  #  datastore: kine\n  # Note.  Default: etcd\n  # Note.  Example:\n  onFailure: keep # or  onFailure: rollback\n  # or datastore: kine",
		"spec:\n  controlPlane:\n    tags:\n      a: 'b #c      d: e'\n# Add `kind: Cluster`, or spec.kind: Cluster",
		`spec: {updates: {approve: "", windows: [{days: [], timeZone: ""}]}, nodeGroups: [{repair: ""}], manifests: [{sha256: ""}]}`,
		"spec: {updates: {approve: null, windows: [], gates: []}, controlPlane: {tags: {team: '#shop'}}}",
		"spec:\n#~  datastore: kine\n#!  onFailure: keep\n#//metadata: {labels: {env: prod}}\n  controlPlane:\n    tags:\n      a: #\"\"",
		"# a\u2028\nspec: {talos: {extensions: [a - b], patches: }}",
		`{"status": null, "spec": {"backup": {"every": null}, "talos": {"extensions": ["a - b"]}}}`,
	} {
		if _, _, err := Cluster([]byte(doc)); err != nil {
			t.Errorf("%s: %v", doc, err)
		}
	}
}

func TestAValueThatIsReadAsAMarkIsATypo(t *testing.T) {
	for doc, want := range map[string]int{"a: &hunter2": 1, "a: !hunter2": 1, "a: &x\nb: *x": 0, "a: &x ''": 0, "a: &x\n  b: 1": 0, "a: !!str": 0} {
		if got, _ := Typos(cluster.NamedSource{}, []byte(doc)); len(got) != want || strings.Contains(fmt.Sprint(got), "hunter2") {
			t.Errorf("%q: got %v, want %d", doc, got, want)
		}
	}
}

func TestTyposInValues(t *testing.T) {
	for _, tc := range [][2]string{
		{"disk:\n  path:/data", "disk (line 2): a space is missing"},
		{"disk:\n  path:/hunter2\n  size:1Gi", "disk (line 2): a space is missing"},
		{"repo:\n  url:https://example.com", "repo (line 2): a space is missing"},
		{"web:\n  image:nginx:1.25", "web (line 2): a space is missing"},
		{"env:\n- name:hunter2", "env[0] (line 2): a space is missing"},
		{"ports: [containerPort:80]", "ports[0] (line 1): a space is missing"},
		{"hosts:\n- host:example.com", "hosts[0] (line 2): a space is missing"},
		{"users:\n- login: a\n- login:b", "users[1] (line 3): a space is missing"},
		{"db:\n  password: #hunter2", "db.password (line 2): begins with #"},
		{"web:\n  args:\n  - --key=hunter2  env:\n  - name: a", "web.args[0] (line 3): goes on with what looks like the next line"},
		{"args:\n  - --a  - --b", "args[0] (line 2): goes on with what looks like the next line"},
		{"image: {tag: 1.20}", "image.tag (line 1): is read as a number"},
		{"a: &a {size: 1}\nb:\n  size: 2\n  <<: *a", "b.size (line 3): is replaced by the merge key"},
		{"a: &a {size: 1}\nb:\n  size: 2\n  <<: [*a]", "b.size (line 3): is replaced by the merge key"},
	} {
		lost, _ := Typos(cluster.NamedSource{Chart: true}, []byte(tc[0]))
		if got := fmt.Sprint(lost.Err()); len(lost) != 1 || !strings.Contains(got, tc[1]) || strings.Contains(got, "hunter2") {
			t.Errorf("%q: got %s, want only %s", tc[0], got, tc[1])
		}
		if refused, doubtful := Typos(cluster.NamedSource{Manifest: true}, []byte(tc[0])); len(refused) > 0 || len(doubtful) != 1 {
			t.Errorf("%q in a manifest: got %v, and the warnings %v", tc[0], refused, doubtful)
		}
	}
	if lost, doubtful := Typos(cluster.NamedSource{Chart: true}, []byte("db:\n  # Its size.  size: 1")); len(lost) > 0 || len(doubtful) != 1 {
		t.Errorf("a line at the end of a comment: got %v, and the warnings %v", lost, doubtful)
	}
}

func TestAJoinedValueIsInNoPath(t *testing.T) {
	lost, _ := Typos(cluster.NamedSource{Chart: true}, []byte("args:\n- --key=hunter2  env:\n  - name:a"))
	if got := fmt.Sprint(lost.Err()); len(lost) == 0 || strings.Contains(got, "hunter2") {
		t.Errorf("got %s", got)
	}
}

// The text of a patch in JSON looks like a comment that is joined to many lines.
func TestJSONIsReadOnce(t *testing.T) {
	cost := func(first string) float64 {
		doc := []byte(`{"spec": {"talos": {"patches": [{"inline": "` + first + strings.Repeat(`\n  a: b`, mostTypos) + `"}]}}}`)
		return testing.AllocsPerRun(1, func() {
			if _, _, err := Cluster(doc); err != nil {
				t.Fatal(err)
			}
		})
	}
	if with, without := cost("# Ours."), cost("machine:"); with > 5*without {
		t.Errorf("%v allocations with a comment in a text, %v without", with, without)
	}
}

func TestValuesThatAreUsedAsTypedAreAccepted(t *testing.T) {
	const values = `args: [--addr=:8080, name:a]
tags: [env:prod, name:shop]
texts:
- nginx:1.25
- host:8080
- data:/var/lib
- s3:GetObject
- https://example.com
- "name:FOO"
- ::1
block: #explanation
  empty: # explanation
  # Its size.
  #  size: 1
  share: server:/export
resources: #{}
tolerations: #[]
url:
  https://example.com:8443/a
digest:
  sha256:0123
record:
  node:cpu:rate5m
status: {}
a: &a {size: 1, cpu: 0.50, version: 1.0, tag: "1.20"}
b: {name: b, <<: *a, size: 2}
`
	const patch = "a: &a {size: 1, version: 1.20}\nb: {size: 2, <<: *a}" // Talos reads both as they are meant
	for doc, s := range map[string]cluster.NamedSource{values: {Chart: true}, patch: {}} {
		if lost, doubtful := Typos(s, []byte(doc)); len(lost)+len(doubtful) > 0 || findTypos(s, []byte(doc)).nodes == 0 {
			t.Errorf("got %v, and the warnings %v", lost, doubtful)
		}
	}
}

func TestAdviceForAUnitKeepsTheAmount(t *testing.T) {
	for doc, want := range map[string]string{"budget: 10%": "takes no percentage", "budget: 1K": "without a unit", "sizeGB: 1T": "write 1024"} {
		_, err := Into([]byte(doc), &struct {
			Budget int `json:"budget"`
			Size   int `json:"sizeGB"`
		}{})
		if !strings.HasSuffix(fmt.Sprint(err), want) {
			t.Errorf("%s: got %v, want %s", doc, err, want)
		}
	}
}
