//go:build systems

package releases

import (
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/testsuite/advice"
	"github.com/ichor-project/ichor/testsuite/charts"
)

// TestReleases has what Ichor adds to Helm. Each part has a namespace of its own.
func TestReleases(t *testing.T) {
	t.Parallel()
	p := start(t)
	for name, part := range map[string]func(*testing.T, *plane){
		"kills": kills, "two at once": twoAtOnce, "long hook": longHook, "failed hook": failedHook, "definitions": definitions, "of others": ofOthers,
		"of helm": ofHelm, "refused object": refusedObject, "dry run": dryRun, "removal": removal, "adoption": adoption, "refused pods": refusedPods,
		"large chart": largeChart, "behind": behind, "adopted definitions": adoptedDefinitions, "leftovers": leftovers, "nothing early": nothingEarly,
		"advice": offersDeletion, "client-side": clientSide, "reapplied": reapplied, "refused changes": refusedChanges, "taken object": takenObject,
		"pending revision": pendingRevision, "failing hooks": failingHooks, "missing dependency": missingDependency, "stored": stored,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			part(t, p)
		})
	}
}

func wantRefusal(t *testing.T, do action, r cluster.Release, want ...string) {
	t.Helper()
	_, err := finish(t, do, r)
	if !fault.Is(err, fault.Invalid) || strings.Contains(err.Error(), "CANARY") ||
		slices.ContainsFunc(want, func(text string) bool { return !strings.Contains(err.Error(), text) }) {
		t.Errorf("%s: %v, want %q", fault.KindOf(err), err, want)
	}
}

// texts lists the changes of objects that do not stay as they are.
func texts(changes []live.ObjectChange) (out []string) {
	for _, c := range changes {
		if c.Change != live.ChangeUnchanged {
			out = append(out, strings.Join(strings.Fields(fmt.Sprint(c, " ", c.Change, " ", strings.Join(c.Fields, ","), " ", c.Why)), " "))
		}
	}
	return out
}

func wantChanges(t *testing.T, changes []live.ObjectChange, want ...string) {
	t.Helper()
	if diff := cmp.Diff(want, texts(changes)); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
}

func chartOf(objects string) charts.Chart {
	return charts.New("own", "1.0.0", map[string]string{"templates/own.yaml": objects})
}

// failedHook: an installation is repeated from the hook that has failed, which an upgrade would leave out.
func failedHook(t *testing.T, p *plane) {
	r := releaseOf("failing", hooked, "version: 1")
	p.setEnd("failing/seed", fails)
	wantRefusal(t, p.InstallRelease, r, "hook Job failing/seed has failed (see: kubectl -n failing logs job/seed)")
	key := p.data(t, "Secret", "failing", "a-key", "key")
	if err := p.all.CoreV1().ConfigMaps("failing").Delete(t.Context(), "only-1", metav1.DeleteOptions{}); err != nil {
		t.Fatal(err)
	}
	if wantRefusal(t, p.InstallRelease, r, "seed has failed"); p.data(t, "ConfigMap", "failing", "only-1", "a") == "" {
		t.Error("an object that was deleted is not made again")
	}
	p.setEnd("failing/seed", succeeds)
	must(finish(t, p.InstallRelease, releaseOf("failing", hooked, "version: 2")))(t)
	if p.data(t, "Secret", "failing", "a-key", "key") != key {
		t.Error("the key has changed")
	}
	p.setEnd("failing/drain", fails)
	wantRefusal(t, p.UninstallRelease, r, "hook Job failing/drain has failed", "--no-hooks")
	if p.data(t, "ConfigMap", "failing", "only-2", "a") == "" {
		t.Error("objects were deleted although the hook before that has failed")
	}
	must(finish(t, p.InstallRelease, releaseOf("failing", hooked, "version: 2")))(t) // the removal is taken back, by an upgrade
	p.setEnd("failing/drain", succeeds)
	p.setEnd("failing/sweep", fails)
	wantRefusal(t, p.UninstallRelease, r, "hook Job failing/sweep has failed")
	p.setEnd("failing/sweep", succeeds)
	must(finish(t, p.UninstallRelease, r))(t)
	p.wantRuns(t, "failing", map[string]int{"init": 1, "seed": 3, "migrate": 1, "drain": 2, "sweep": 2})
}

// definitions in the folder crds are upgraded, and never replaced by older ones.
func definitions(t *testing.T, p *plane) {
	const group = "kinds.example.com"
	hasColour := func() bool {
		return strings.Contains(fmt.Sprint(p.get(t, "apiextensions.k8s.io/v1", "CustomResourceDefinition", "", "widgets."+group).Object["spec"]), "colour")
	}
	version := func(v, folder string) cluster.Release {
		body := must(os.ReadFile(filepath.Join("testdata/charts", folder, "crds/widgets.yaml")))(t)
		return releaseOf("kinds", charts.New("kinds", v, map[string]string{
			"crds/widgets.yaml": strings.ReplaceAll(string(body), "example.com", group),
			"templates/one.yaml": `{{ if .Capabilities.APIVersions.Has "` + group + `/v1" }}{apiVersion: ` + group +
				"/v1, kind: Widget, metadata: {name: a}}{{ end }}",
		}), "")
	}
	if must(finish(t, p.InstallRelease, version("1.0.0", "kind-old")))(t); p.get(t, group+"/v1", "Widget", "kinds", "a") == nil {
		t.Error("the templates have not seen the API of the chart's own definition")
	}
	skipping := version("1.1.0", "kind-new")
	skipping.SkipCRDs = true
	if must(finish(t, p.InstallRelease, skipping))(t); hasColour() {
		t.Error("it was applied in spite of skipCRDs")
	}
	must(finish(t, p.InstallRelease, version("2.0.0", "kind-new")))(t)
	const left = "CustomResourceDefinition widgets." + group + " left not updated: "
	wantChanges(t, must(finish(t, p.InstallRelease, version("1.0.0", "kind-old")))(t), left+"the cluster has it from version 2.0.0 of the chart")
	wantChanges(t, must(finish(t, p.InstallRelease, releaseOf("kind-old", packed(t, "kind-old", group), "")))(t),
		left+"the chart's lacks v1.spec.colour, and may be older; to take it, apply it with kubectl")
	if !hasColour() {
		t.Error("the definition has lost a field")
	}
	dir := t.TempDir()
	definition := strings.ReplaceAll(string(must(os.ReadFile("testdata/charts/kind-old/crds/widgets.yaml"))(t)), "example.com", group)
	if err := os.WriteFile(filepath.Join(dir, "widgets.yaml"), []byte(definition), 0o600); err != nil {
		t.Fatal(err)
	}
	upgrades := 0
	advice.Follow(t, advice.Person{
		Sees: func() string {
			upgrades++ // only an upgrade looks at definitions
			older := releaseOf("kind-old", packed(t, "kind-old", group), fmt.Sprint("upgrade: ", upgrades))
			return fmt.Sprintf("%#v", must(finish(t, p.InstallRelease, older))(t))
		},
		Types: func([]string) string {
			return advice.Programs(t, dir, "KUBECONFIG="+p.kubeconfig)([]string{"kubectl", "apply", "-f", "widgets.yaml"})
		},
	}, "the chart's lacks", remedy.ApplyDefinition())
	if hasColour() {
		t.Error("kubectl has not applied the chart's definition")
	}
}

// adoptedDefinitions have no known version, so an older chart does not replace them.
func adoptedDefinitions(t *testing.T, p *plane) {
	const group = "adopted.example.com"
	newer := strings.NewReplacer("example.com", group, "metadata: {", "metadata: {labels: {ichor.dev/addon: adopted}, ").
		Replace(string(must(os.ReadFile("testdata/charts/kind-new/crds/widgets.yaml"))(t)))
	r := releaseOf("adopted", packed(t, "kind-old", group), "")
	r.Earlier.Manifest = []byte(newer + `
---
{apiVersion: v1, kind: Namespace, metadata: {name: adopted}}
---
{apiVersion: v1, kind: ConfigMap, metadata: {name: a, namespace: adopted, labels: {ichor.dev/addon: adopted}}}`)
	eventually(t, func() error { return p.API.Manifests.Apply(t.Context(), "adopted", r.Earlier.Manifest) })
	must(finish(t, p.InstallRelease, r))(t)
	r.Digest += "again"
	must(finish(t, p.InstallRelease, r))(t)
	live := p.get(t, "apiextensions.k8s.io/v1", "CustomResourceDefinition", "", "widgets."+group)
	if !strings.Contains(fmt.Sprint(live.Object["spec"]), "colour") || live.GetAnnotations()["meta.helm.sh/release-name"] != "adopted" {
		t.Errorf("the definition has lost a field, or was not adopted: %v", live)
	}
}

// ofOthers: objects of people, of other releases and of controllers are refused before anything changes.
func ofOthers(t *testing.T, p *plane) {
	for name, tc := range map[string]struct{ marks, want string }{
		"person":  {"", "it exists, and is not of this addon; to let the addon overwrite it, run: kubectl -n person annotate secret db --overwrite"},
		"renamed": {"annotations: {meta.helm.sh/release-name: shop, meta.helm.sh/release-namespace: renamed}", "belongs to the Helm release shop"},
		"flux": {
			"annotations: {meta.helm.sh/release-name: flux, meta.helm.sh/release-namespace: flux}, labels: {helm.toolkit.fluxcd.io/name: a}", "Flux manages it",
		},
		"hook": {"", "it exists, and is not of this addon"},
		"argo": {"annotations: {argocd.argoproj.io/tracking-id: a}", "Argo CD manages it"},
	} {
		p.create(t, fmt.Sprintf("{apiVersion: v1, kind: Secret, data: {a: Yg==}, metadata: {namespace: %s, name: db, %s}}", name, tc.marks))
		marks := map[string]string{"hook": "annotations: {helm.sh/hook: pre-install}"}[name]
		r := releaseOf(name, chartOf("{apiVersion: v1, kind: Secret, stringData: {a: CANARY}, metadata: {name: db, "+marks+"}}"), "")
		r.NamespaceLabels = map[string]string{"team": "a"}
		wantRefusal(t, p.InstallRelease, r, tc.want)
		if name != "hook" && p.get(t, "v1", "Namespace", "", name).GetLabels()["team"] != "" { // hooks are checked with the revision
			t.Errorf("%s: the namespace has got the labels of the refused addon", name)
		}
		must(finish(t, p.UninstallRelease, r))(t)
		if history := p.history(t, name); len(history) > 0 || p.data(t, "Secret", name, "db", "a") != "Yg==" {
			t.Errorf("%s: the Secret has changed, or there are the revisions %v", name, history)
		}
	}
}

// ofHelm: a release of helm is not uninstalled before it was carried on. It is carried on by an upgrade, unless helm works on it.
func ofHelm(t *testing.T, p *plane) {
	r := releaseOf("carried", packed(t, "seed", ""), "")
	must(p.helm(t, "install", "-n", "carried", "--create-namespace", "carried", "testdata/charts/seed"))(t)
	wantChanges(t, must(finish(t, p.UninstallRelease, r))(t), "Helm release carried/carried left Ichor has made no revision of it")
	for range 2 {
		must(finish(t, p.InstallRelease, r))(t)
	}
	if got := p.data(t, "ConfigMap", "carried", "seed", "mode") + p.data(t, "ConfigMap", "carried", "seed", "revision"); got != "upgrade2" {
		t.Errorf("mode and revision: %s", got)
	}
	wantChanges(t, must(p.CompareRelease(t.Context(), r))(t))
	must(p.helm(t, "upgrade", "-n", "carried", "carried", "testdata/charts/seed"))(t)
	wantChanges(t, must(p.CompareRelease(t.Context(), r))(t), "Helm release carried/carried changed its revision 3 (deployed)")
	p.wantRuns(t, "carried", map[string]int{"seed-the-database": 1})
}

const web = `{apiVersion: v1, kind: ConfigMap, metadata: {name: settings}, data: {app: {{ .Values.app }} }}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: web}
spec:
  selector: {matchLabels: {app: {{ .Values.app }} }}
  template: {metadata: {labels: {app: {{ .Values.app }} }}, spec: {containers: [{name: c, image: "example.com/c:1"}]}}
`

// refusedObject: what the API server is certain to refuse is found before the first object changes.
func refusedObject(t *testing.T, p *plane) {
	must(finish(t, p.InstallRelease, releaseOf("immutable", chartOf(web), "app: shop")))(t)
	wantRefusal(t, p.InstallRelease, releaseOf("immutable", chartOf(web), "app: CANARY"),
		"field is immutable", "run: kubectl -n immutable delete deployment web")
	if app, history := p.data(t, "ConfigMap", "immutable", "settings", "app"), p.history(t, "immutable"); app != "shop" || len(history) != 1 {
		t.Errorf("app %s, revisions %v", app, history)
	}
}

// dryRun names objects, fields and hooks, and changes nothing. Restore undoes changes by hand, by an upgrade.
func dryRun(t *testing.T, p *plane) {
	dry := func(do action, version string) []live.ObjectChange {
		return must(do(t.Context(), releaseOf("dry", hooked, "version: "+version), cluster.ReleaseOptions{DryRun: true}, nil))(t)
	}
	wantChanges(t, dry(p.InstallRelease, "1"), "ConfigMap dry/only-1 created", "Job dry/init hook pre-install", "Job dry/seed hook post-install")
	if p.get(t, "v1", "Namespace", "", "dry") != nil {
		t.Error("it has made the namespace")
	}
	r := releaseOf("dry", hooked, "version: 1")
	must(finish(t, p.InstallRelease, r))(t)
	wantChanges(t, dry(p.InstallRelease, "1"))
	wantChanges(t, dry(p.InstallRelease, "2"),
		"ConfigMap dry/only-2 created", "ConfigMap dry/only-1 deleted", "Job dry/migrate hook pre-upgrade", "Job dry/announce hook post-upgrade")
	wantChanges(t, dry(p.UninstallRelease, "1"), "ConfigMap dry/only-1 deleted", "Job dry/drain hook pre-delete", "Job dry/sweep hook post-delete")
	p.create(t, "{apiVersion: v1, kind: ConfigMap, metadata: {namespace: dry, name: only-1}, data: {a: CANARY}}")
	wantChanges(t, must(p.CompareRelease(t.Context(), r))(t), "ConfigMap dry/only-1 changed data.a")
	must(p.InstallRelease(t.Context(), r, cluster.ReleaseOptions{Restore: true}, nil))(t)
	if a, history := p.data(t, "ConfigMap", "dry", "only-1", "a"), p.history(t, "dry"); a != "b" || len(history) != 2 {
		t.Errorf("restored: %q, revisions %v", a, history)
	}
}

// removal leaves data, and what a manifest has taken over, without hooks. The namespace loses its labels.
func removal(t *testing.T, p *plane) {
	const moved = "{apiVersion: v1, kind: ConfigMap, metadata: {namespace: leaving, name: moved}, data: {a: b}}\n"
	r := releaseOf("leaving", chartOf(moved+job("drain", "pre-delete", "hook-succeeded")+`---
{apiVersion: v1, kind: Namespace, metadata: {name: leaving}}
---
{apiVersion: v1, kind: ConfigMap, metadata: {name: gone}}
---
{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {name: data}, spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}}`), "")
	r.NamespaceLabels = map[string]string{"team": "a"}
	label := func() string { return p.get(t, "v1", "Namespace", "", "leaving").GetLabels()["team"] }
	if must(finish(t, p.InstallRelease, r))(t); label() != "a" {
		t.Error("a namespace of the chart lacks the labels of the addon")
	}
	if err := p.API.Manifests.Apply(t.Context(), "moved", []byte(moved)); err != nil {
		t.Fatal(err)
	}
	r.Others = [][]byte{[]byte(moved)}
	const data = " left it may hold data; delete it yourself"
	wantChanges(t, must(finish(t, p.UninstallRelease, r))(t),
		"PersistentVolumeClaim leaving/data"+data, "ConfigMap leaving/gone deleted", "Namespace leaving"+data)
	if p.wantRuns(t, "leaving", map[string]int{"drain": 0}); label() != "" {
		t.Error("the namespace keeps its label")
	}
	wantChanges(t, must(p.API.Manifests.Prune(t.Context(), r.Others, nil))(t), "ConfigMap leaving/moved deleted")
}

// adoption makes a release of what an earlier Ichor has applied. No hook runs, and what was generated stays until an upgrade.
func adoption(t *testing.T, p *plane) {
	chart := chartOf("{apiVersion: v1, kind: Secret, metadata: {name: db}, stringData: {password: p{{ randAlpha 9 }} }}\n" +
		job("seed", "post-install", "hook-succeeded") + job("migrate", "pre-upgrade", "hook-succeeded"))
	for name, tc := range map[string]struct {
		earlier       cluster.EarlierAddon
		seed, migrate int
	}{
		"same":       {earlier: cluster.EarlierAddon{Same: true}},
		"changed":    {migrate: 1},
		"installing": {earlier: cluster.EarlierAddon{Installing: true}, seed: 1},
	} {
		r := releaseOf(name, chart, "")
		r.Earlier = tc.earlier
		r.Earlier.Manifest = fmt.Appendf(nil, `{apiVersion: v1, kind: Namespace, metadata: {name: %s}}
---
{apiVersion: v1, kind: Secret, metadata: {name: db, namespace: %[1]s, labels: {ichor.dev/addon: %[1]s}}, data: {password: Yg==, former: Yg==}}`, name)
		eventually(t, func() error { return p.API.Manifests.Apply(t.Context(), name, r.Earlier.Manifest) })
		wantChanges(t, must(p.CompareRelease(t.Context(), r))(t))
		if tc.earlier.Same {
			p.killedAt(t, 2, r, false)
		}
		must(finish(t, p.InstallRelease, r))(t)
		data, _, _ := unstructured.NestedStringMap(p.get(t, "v1", "Secret", name, "db").Object, "data")
		if (data["password"] == "Yg==") != tc.earlier.Same || (data["former"] != "") != tc.earlier.Same {
			t.Errorf("%s: the Secret has %v", name, data)
		}
		if list := must(p.helm(t, "list", "-n", name, "--deployed", "--short"))(t); list != name+"\n" {
			t.Errorf("%s: helm lists %q", name, list)
		}
		wantChanges(t, must(p.CompareRelease(t.Context(), r))(t))
		p.wantRuns(t, name, map[string]int{"seed": tc.seed, "migrate": tc.migrate})
	}
}

// behind: a restored cluster may have older objects than the manifest that is adopted.
func behind(t *testing.T, p *plane) {
	const settings = "{apiVersion: v1, kind: ConfigMap, metadata: {name: settings, namespace: behind, labels: {ichor.dev/addon: behind}}, data: {a: %s}}"
	older := fmt.Appendf(nil, "{apiVersion: v1, kind: Namespace, metadata: {name: behind}}\n---\n"+settings, "older")
	eventually(t, func() error { return p.API.Manifests.Apply(t.Context(), "older", older) })
	r := cluster.Release{Name: "behind", Namespace: "behind", Manifest: fmt.Appendf(nil, settings, "newer")}
	r.Earlier = cluster.EarlierAddon{Manifest: r.Manifest, Same: true}
	must(p.InstallRelease(t.Context(), r, cluster.ReleaseOptions{Behind: true}, nil))(t)
	r.Archive, r.Values = chartOf(web).Archive, [][]byte{[]byte("app: shop")} // its chart comes later, and changes nothing
	must(finish(t, p.InstallRelease, r))(t)
	a, values := p.data(t, "ConfigMap", "behind", "settings", "a"), must(p.helm(t, "get", "values", "-n", "behind", "behind"))(t)
	if a != "newer" || !strings.Contains(values, "app: shop") || len(p.history(t, "behind")) != 1 {
		t.Errorf("%s, values %q, revisions %v", a, values, p.history(t, "behind"))
	}
}

// refusedPods: health says why Pod Security refuses the pods of a workload.
func refusedPods(t *testing.T, p *plane) {
	r := releaseOf("guarded", chartOf(strings.Replace(web, "spec: {containers", "spec: {hostNetwork: true, containers", 1)), "app: shop")
	r.NamespaceLabels = map[string]string{"pod-security.kubernetes.io/enforce": "baseline"}
	must(finish(t, p.InstallRelease, r))(t)
	manifest := must(p.ReleaseManifest(t.Context(), r))(t)
	eventually(t, func() error {
		if got := fmt.Sprint(must(p.API.Health.AddonHealth(t.Context(), r.Name, manifest))(t)); !strings.Contains(got, "violates PodSecurity") {
			return fmt.Errorf("health: %s", got)
		}
		return nil
	})
}

// largeChart has more than a Secret takes, as charts with many definitions do.
func largeChart(t *testing.T, p *plane) {
	filler := make([]byte, 1<<20)
	_, _ = rand.NewChaCha8([32]byte{}).Read(filler) // never fails
	c := charts.New("large", "1.0.0", map[string]string{"filler": string(filler), "templates/own.yaml": web})
	must(finish(t, p.InstallRelease, releaseOf("large", c, "app: shop")))(t)
	if values := must(p.helm(t, "get", "values", "-n", "large", "large"))(t); !strings.Contains(values, "app: shop") {
		t.Errorf("helm has the values %q", values)
	}
}
