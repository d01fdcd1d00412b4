package fleets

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
	"github.com/ichor-project/ichor/testsuite/lives"
)

// basedFleet is a life with a source of three clusters. Only demo has worker nodes.
type basedFleet struct {
	lives.Volumes
	names []string
	files map[string]string
}

// TestFleetWithBases moves the specs of three clusters into a base, and then edits that.
func TestFleetWithBases(t *testing.T) {
	lives.ByHand(t, lives.File{Planes: 1, Max: 3}, func(l *lives.Life) {
		f := &basedFleet{Volumes: lives.Volumes{Life: l}, names: []string{"blog", lives.Demo, "shop"}, files: map[string]string{}}
		for _, name := range f.names {
			text := l.File.String()
			if name != lives.Demo {
				text = strings.NewReplacer("name: demo", "name: "+name, "min: 1", "min: 0", "count: 2", "count: 0").Replace(text)
			}
			f.files["clusters/"+name+".yaml"] = text
		}
		l.Consent(l.File)
		f.push(nil)
		l.AddSource(lives.Fleet, "--adopt", lives.Demo)
		l.Followed = true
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
	f.Head = f.World.Repository(lives.Fleet).Commit(files)
	f.Commits[f.Head] = f.File
}

// wait waits until these clusters are invalid at the newest commit, and the others applied.
func (f *basedFleet) wait(invalid []string) {
	f.T.Helper()
	f.Await("the commit is followed", func() bool {
		s, _ := f.Source()
		return s.Commit.ID == f.Head && len(s.Clusters) == len(f.names) && !slices.ContainsFunc(s.Clusters, func(c gitops.FollowedCluster) bool {
			return c.State != map[bool]gitops.FollowState{true: gitops.FollowInvalid, false: gitops.FollowApplied}[slices.Contains(invalid, c.Name)]
		})
	})
}

// changes returns the digests of the clusters, and the runs that have changed them.
func (f *basedFleet) changes() (out []string) {
	f.Pass(lives.ReadEvery + time.Minute)
	s, _ := f.Source()
	for _, c := range s.Clusters {
		out = append(out, c.Digest)
		for _, r := range f.Temporal.Runs() {
			if r.ID == cluster.LifecycleID(c.Name) {
				out = append(out, r.RunID)
			}
		}
	}
	return out
}

func (f *basedFleet) moveIntoBase() {
	f.Say("What the clusters have in common moves into a base.")
	_, spec, _ := strings.Cut(f.File.String(), "spec:")
	f.files[lives.SharedBase] = lives.BaseHead + "spec:" + spec
	for _, name := range f.names {
		text := "apiVersion: ichor.dev/v1alpha1\nkind: Cluster\nmetadata: {name: " + name + "}\nbases: [../" + lives.SharedBase + "]\n"
		if name != lives.Demo {
			text += "spec: {nodeGroups: [{name: worker, min: 0, count: 0}]}\n"
		}
		f.files["clusters/"+name+".yaml"] = text
	}
	f.push(nil)
	f.wait(nil)
}

func (f *basedFleet) misspell() {
	f.Say("The base gets a misspelt field beside a change, and is reverted.")
	f.push(map[string]string{lives.SharedBase: strings.NewReplacer("kubernetes:", "kuberentes:", "max: 3", "max: 4").Replace(f.files[lives.SharedBase])})
	f.wait(f.names)
	f.With("", 0, "source show fleet", "shop: spec.kuberentes (bases/all.yaml:6): unknown field; did you mean kubernetes?")
	f.push(nil)
	f.wait(nil)
}

func (f *basedFleet) planFolder() {
	f.Say("An edit of the base is planned for all clusters.")
	folder := f.T.TempDir()
	for name, text := range f.files {
		f.Must(os.MkdirAll(filepath.Join(folder, filepath.Dir(name)), 0o700))
		f.Must(os.WriteFile(filepath.Join(folder, name), []byte(strings.Replace(text, lives.TalosVersions[0], lives.TalosVersions[1], 1)), 0o600))
	}
	f.With("", 0, "plan -f "+folder, "3 clusters: 0 to create, 3 to change", "== 3 clusters: 1 changed field\nblog, demo, shop\n", "drains and reboots 5 nodes")
}

// addAddons gives all clusters a preset, and one of them a chart whose rendering ends only at its limits.
func (f *basedFleet) addAddons() {
	f.Say("The base gets a preset, and another base a chart that never ends.")
	chartOf := func(name, template string) string {
		return string(charts.New(name, "1.0.0", map[string]string{"templates/a.yaml": template}).Archive)
	}
	f.files["bases/certs.tgz"] = chartOf("cert-manager",
		"{apiVersion: v1, kind: ConfigMap, metadata: {name: certs}, data: {crds: '{{ .Values.crds.enabled }}'}}")
	f.files["bases/loop.tgz"] = chartOf("loop", `{{ range until 100000 }}{{ repeat 10000000 "#" }}{{ end }}`)
	f.files[lives.SharedBase] += "  addons: [{preset: cert-manager, chart: {file: certs.tgz}}]\n"
	f.files["bases/loop.yaml"] = lives.BaseHead + "spec:\n  addons: [{name: loop, namespace: loop, chart: {file: loop.tgz}}]\n"
	f.push(map[string]string{"clusters/shop.yaml": strings.Replace(f.files["clusters/shop.yaml"], "all.yaml", "all.yaml, ../bases/loop.yaml", 1)})
	f.wait([]string{"shop"})
	f.With("", 0, "source show fleet", "shop: spec.addons[loop] (bases/loop.yaml:4)", "look for a loop in its templates")
	if _, has := f.Record().Spec.Addon("cert-manager"); !has || f.Record().LacksAddon("cert-manager") {
		f.T.Fatal("the cluster lacks the preset")
	}
	f.push(nil)
	f.wait(nil)
}
