package lives

import (
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/gitops"
	"github.com/ichor-project/ichor/testsuite/charts"
)

const (
	sharedBase = "bases/all.yaml"
	baseHead   = "apiVersion: ichor.dev/v1alpha1\nkind: ClusterBase\n"
)

// basedFleet is a life with a source of three clusters. Only demo has worker nodes.
type basedFleet struct {
	volumes
	names []string
	files map[string]string
}

// TestFleetWithBases moves the specs of three clusters into a base, and then edits that.
func TestFleetWithBases(t *testing.T) {
	byHand(t, file{planes: 1, max: 3}, func(l *life) {
		f := &basedFleet{volumes: volumes{life: l}, names: []string{"blog", demo, "shop"}, files: map[string]string{}}
		for _, name := range f.names {
			text := l.file.String()
			if name != demo {
				text = strings.NewReplacer("name: demo", "name: "+name, "min: 1", "min: 0", "count: 2", "count: 0").Replace(text)
			}
			f.files["clusters/"+name+".yaml"] = text
		}
		l.consent(l.file)
		f.push(nil)
		l.addSource(fleet, "--adopt", demo)
		l.followed = true
		f.wait(nil)

		before := f.changes()
		f.moveIntoBase()
		f.misspell()
		f.planFolder()
		if after := f.changes(); !slices.Equal(after, before) {
			t.Fatalf("digests or runs have changed:\n%q\n%q", before, after)
		}
		f.addAddons()
	})
}

// push commits the files, with some others in their place.
func (f *basedFleet) push(instead map[string]string) {
	files := maps.Clone(f.files)
	maps.Copy(files, instead)
	f.head = f.world.Repository(fleet).Commit(files)
	f.commits[f.head] = f.file
}

// wait waits until these clusters are invalid at the newest commit, and the others applied.
func (f *basedFleet) wait(invalid []string) {
	f.t.Helper()
	f.await("the commit is followed", func() bool {
		s, _ := f.source()
		return s.Commit.ID == f.head && len(s.Clusters) == len(f.names) && !slices.ContainsFunc(s.Clusters, func(c gitops.FollowedCluster) bool {
			return c.State != map[bool]gitops.FollowState{true: gitops.FollowInvalid, false: gitops.FollowApplied}[slices.Contains(invalid, c.Name)]
		})
	})
}

// changes returns the digests of the clusters, and the runs that have changed them.
func (f *basedFleet) changes() (out []string) {
	f.pass(readEvery + time.Minute)
	s, _ := f.source()
	for _, c := range s.Clusters {
		out = append(out, c.Digest)
		for _, r := range f.temporal.Runs() {
			if r.ID == cluster.LifecycleID(c.Name) {
				out = append(out, r.RunID)
			}
		}
	}
	return out
}

func (f *basedFleet) moveIntoBase() {
	f.say("What the clusters have in common moves into a base.")
	_, spec, _ := strings.Cut(f.file.String(), "spec:")
	f.files[sharedBase] = baseHead + "spec:" + spec
	for _, name := range f.names {
		text := "apiVersion: ichor.dev/v1alpha1\nkind: Cluster\nmetadata: {name: " + name + "}\nbases: [../" + sharedBase + "]\n"
		if name != demo {
			text += "spec: {nodeGroups: [{name: worker, min: 0, count: 0}]}\n"
		}
		f.files["clusters/"+name+".yaml"] = text
	}
	f.push(nil)
	f.wait(nil)
}

func (f *basedFleet) misspell() {
	f.say("The base gets a misspelt field beside a change, and is reverted.")
	f.push(map[string]string{sharedBase: strings.NewReplacer("kubernetes:", "kuberentes:", "max: 3", "max: 4").Replace(f.files[sharedBase])})
	f.wait(f.names)
	f.with("", 0, "source show fleet", "shop: spec.kuberentes (bases/all.yaml:6): unknown field; did you mean kubernetes?")
	f.push(nil)
	f.wait(nil)
}

func (f *basedFleet) planFolder() {
	f.say("An edit of the base is planned for all clusters.")
	folder := f.t.TempDir()
	for name, text := range f.files {
		f.must(os.MkdirAll(filepath.Join(folder, filepath.Dir(name)), 0o700))
		f.must(os.WriteFile(filepath.Join(folder, name), []byte(strings.Replace(text, talosVersions[0], talosVersions[1], 1)), 0o600))
	}
	f.with("", 0, "plan -f "+folder, "3 clusters: 0 to create, 3 to change", "== 3 clusters: 1 changed field\nblog, demo, shop\n", "drains and reboots 5 nodes")
}

// addAddons gives all clusters a preset, and one of them a chart whose rendering ends only at its limits.
func (f *basedFleet) addAddons() {
	f.say("The base gets a preset, and another base a chart that never ends.")
	chartOf := func(name, template string) string {
		return string(charts.New(name, "1.0.0", map[string]string{"templates/a.yaml": template}).Archive)
	}
	f.files["bases/certs.tgz"] = chartOf("cert-manager",
		"{apiVersion: v1, kind: ConfigMap, metadata: {name: certs}, data: {crds: '{{ .Values.crds.enabled }}'}}")
	f.files["bases/loop.tgz"] = chartOf("loop", `{{ range until 100000 }}{{ repeat 10000000 "#" }}{{ end }}`)
	f.files[sharedBase] += "  addons: [{preset: cert-manager, chart: {file: certs.tgz}}]\n"
	f.files["bases/loop.yaml"] = baseHead + "spec:\n  addons: [{name: loop, namespace: loop, chart: {file: loop.tgz}}]\n"
	f.push(map[string]string{"clusters/shop.yaml": strings.Replace(f.files["clusters/shop.yaml"], "all.yaml", "all.yaml, ../bases/loop.yaml", 1)})
	f.wait([]string{"shop"})
	f.with("", 0, "source show fleet", "shop: spec.addons[loop] (bases/loop.yaml:4)", "look for a loop in its templates")
	if _, has := f.record().Spec.Addon("cert-manager"); !has || f.record().LacksAddon("cert-manager") {
		f.t.Fatal("the cluster lacks the preset")
	}
	f.push(nil)
	f.wait(nil)
}
