//go:build systems

package releases

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/testsuite/charts"
)

// named has a ConfigMap with the name in its values, unless that is empty, and a hook for the event in them.
var named = chartOf(`{{ with .Values.name }}{apiVersion: v1, kind: ConfigMap, metadata: {name: {{ . }} }}{{ end }}
{{ if .Values.event }}
` + strings.Replace(job("check", "EVENT", "hook-failed"), "EVENT", "{{ .Values.event }}", 1) + "{{ end }}")

func (p *plane) wantConfigMaps(t *testing.T, namespace string, want ...string) {
	t.Helper()
	var got []string
	for _, m := range must(p.all.CoreV1().ConfigMaps(namespace).List(t.Context(), metav1.ListOptions{LabelSelector: cluster.LabelAddon}))(t).Items {
		got = append(got, m.Name)
	}
	if !slices.Equal(got, want) {
		t.Errorf("%s has %q, want %q", namespace, got, want)
	}
}

// leftovers: the objects of all revisions since the last deployed one go, as the dry run says. The Job of a failed hook stays for its logs.
func leftovers(t *testing.T, p *plane) {
	for name, tc := range map[string]struct {
		// revisions are a name and the event of a hook that fails.
		revisions []string
		uninstall bool
		deleted   []string
	}{
		"removed":      {[]string{"a", "c pre-upgrade"}, true, []string{"a"}},
		"emptied":      {[]string{"a", "b post-upgrade", `"" pre-upgrade`}, true, []string{"b"}},
		"failed-twice": {[]string{"a", "b post-upgrade", "c pre-upgrade"}, false, []string{"b"}},
		"unfinished":   {[]string{"a post-install", "b pre-install"}, false, []string{"a"}},
		"forgotten":    {append([]string{"a", "b post-upgrade"}, slices.Repeat([]string{"c pre-upgrade"}, 10)...), false, []string{"b"}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			p.setEnd(name+"/check", fails)
			for _, revision := range tc.revisions {
				object, event, _ := strings.Cut(revision, " ")
				r := releaseOf(name, named, fmt.Sprintf("{name: %s, event: %q}", object, event))
				if event == "" {
					must(finish(t, p.InstallRelease, r))(t)
				} else if wantRefusal(t, p.InstallRelease, r, "logs job/check"); p.get(t, "batch/v1", "Job", name, "check") == nil {
					t.Error("the Job with the logs is gone")
				}
			}
			do, r, stay := action(p.InstallRelease), releaseOf(name, named, "name: last"), []string{"last"}
			if tc.uninstall {
				do, stay = p.UninstallRelease, nil
			}
			var want []string
			for _, object := range tc.deleted {
				want = append(want, "ConfigMap "+name+"/"+object+" deleted")
			}
			planned := must(do(t.Context(), r, cluster.ReleaseOptions{DryRun: true}, nil))(t)
			wantChanges(t, slices.DeleteFunc(planned, func(c live.ObjectChange) bool { return c.Change != live.ChangeDeleted }), want...)
			wantChanges(t, must(finish(t, do, r))(t), want...)
			p.wantConfigMaps(t, name, stay...)
		})
	}
}

// versioned is a chart whose definition, in one of its folders, has some versions. The last one is stored.
func versioned(folder, app string, versions ...string) charts.Chart {
	var list []string
	for i, v := range versions {
		list = append(list, fmt.Sprintf("{name: %s, served: true, storage: %t, schema: {openAPIV3Schema: {type: object}}}", v, i == len(versions)-1))
	}
	files := map[string]string{
		folder + "/gadgets.yaml": fmt.Sprintf(`{apiVersion: apiextensions.k8s.io/v1, kind: CustomResourceDefinition, metadata: {name: gadgets.%s.example.com},
spec: {group: %[1]s.example.com, scope: Namespaced, names: {plural: gadgets, kind: Gadget}, versions: [%s]}}`, folder, strings.Join(list, ", ")),
		"templates/own.yaml": strings.ReplaceAll(web, "{{ .Values.app }}", app) + job("check", "pre-upgrade", "hook-succeeded"),
	}
	if api := folder + ".example.com/" + versions[len(versions)-1]; folder == "crds" {
		files["templates/one.yaml"] = `{{ if .Capabilities.APIVersions.Has "` + api + `" }}{apiVersion: ` + api + ", kind: Gadget, metadata: {name: a}}{{ end }}"
	}
	return charts.New("versioned", fmt.Sprintf("%d.0.0", len(versions)), files)
}

// nothingEarly: definitions change only after the checks and the first hooks, and the labels of the namespace after the checks.
func nothingEarly(t *testing.T, p *plane) {
	for _, folder := range []string{"templates", "crds"} {
		name := "early-" + folder
		changed := func() bool {
			live := p.get(t, "apiextensions.k8s.io/v1", "CustomResourceDefinition", "", "gadgets."+folder+".example.com")
			return strings.Contains(fmt.Sprint(live.Object["spec"]), "v2")
		}
		first := releaseOf(name, versioned(folder, "shop", "v1"), "")
		must(p.InstallRelease(t.Context(), first, cluster.ReleaseOptions{Prepare: true}, nil))(t)
		if changed() || len(p.history(t, name)) > 0 {
			t.Errorf("%s: it is installed", folder)
		}
		must(finish(t, p.InstallRelease, first))(t)
		refused, next := releaseOf(name, versioned(folder, "other", "v1", "v2"), ""), releaseOf(name, versioned(folder, "shop", "v1", "v2"), "")
		hookless := releaseOf(name, chartOf(web), "app: other")
		hookless.NamespaceLabels, next.NamespaceLabels = map[string]string{"team": "a"}, map[string]string{"team": "b"}
		team := func() string { return p.get(t, "v1", "Namespace", "", name).GetLabels()["team"] }
		must(p.InstallRelease(t.Context(), refused, cluster.ReleaseOptions{Prepare: true}, nil))(t)
		wantRefusal(t, p.InstallRelease, hookless, "field is immutable")
		if wantRefusal(t, p.InstallRelease, refused, "field is immutable"); changed() || team() != "" {
			t.Errorf("%s: a refused upgrade has changed the definition, or the namespace to %q", folder, team())
		}
		p.setEnd(name+"/check", fails)
		if wantRefusal(t, p.InstallRelease, next, "check has failed"); changed() {
			t.Errorf("%s: the definition has changed before the hook", folder)
		}
		p.setEnd(name+"/check", succeeds)
		if must(finish(t, p.InstallRelease, next))(t); !changed() || team() != "b" {
			t.Errorf("%s: the upgrade has not changed the definition, or the namespace has %q", folder, team())
		}
	}
	if p.get(t, "crds.example.com/v2", "Gadget", "early-crds", "a") == nil {
		t.Error("the object of the new version is missing")
	}
	user := releaseOf("early-user", chartOf("{apiVersion: crds.example.com/v2, kind: Gadget, metadata: {name: a}, colour: red}"), "")
	coming := cluster.ReleaseOptions{Coming: []string{"crds.example.com/v2/Gadget"}}
	if _, err := p.InstallRelease(t.Context(), user, coming, nil); !fault.Is(err, fault.NotYet) {
		t.Errorf("an object does not wait for the next version of its definition: %v", err)
	}
}

// withEnv is web with the variables and the strategy of its values.
var withEnv = chartOf(strings.NewReplacer(`"example.com/c:1"`, `"example.com/c:1", env: {{ toJson .Values.env }}`,
	"spec:\n", "spec:\n  strategy: {{ toJson (.Values.strategy | default dict) }}\n").Replace(web))

// offersDeletion: the advice offers a deletion only for an object that can be created again.
func offersDeletion(t *testing.T, p *plane) {
	must(finish(t, p.InstallRelease, releaseOf("advice", withEnv, "{app: shop, env: []}")))(t)
	for values, want := range map[string]string{
		"{app: shop, env: [{name: A, value: a}, {name: A, value: b}]}": "correct the values",
		"{app: other, env: [{name: '', value: a}]}":                    "correct the values",
		"{app: shop, env: [], strategy: {type: Recreate}}":             "run: kubectl -n advice patch deployment web --type merge -p",
	} {
		if _, err := finish(t, p.InstallRelease, releaseOf("advice", withEnv, values)); !fault.Is(err, fault.Invalid) ||
			!strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "delete") {
			t.Errorf("%s: %v, want %s", values, err, want)
		}
	}
}

// clientSide: a release of Helm 3 is taken over by an upgrade that replaces one field by another.
func clientSide(t *testing.T, p *plane) {
	file := filepath.Join(t.TempDir(), "chart.tgz")
	if err := os.WriteFile(file, withEnv.Archive, 0o600); err != nil {
		t.Fatal(err)
	}
	must(p.helm(t, "install", "-n", "older", "--create-namespace", "older", file, "--server-side=false", "--set", "app=shop,env[0].name=A,env[0].value=a"))(t)
	wantRefusal(t, p.InstallRelease, releaseOf("older", withEnv, "{app: other, env: []}"), "field is immutable")
	r := releaseOf("older", withEnv, "{app: shop, env: [{name: A, valueFrom: {secretKeyRef: {name: a, key: a}}}]}")
	must(p.InstallRelease(t.Context(), r, cluster.ReleaseOptions{DryRun: true}, nil))(t)
	must(finish(t, p.InstallRelease, r))(t)
	wantChanges(t, must(p.CompareRelease(t.Context(), r))(t))
}

// reapplied: Restore upgrades a release that has drifted or renders other objects, with its hooks and checks. What hooks have written stays.
func reapplied(t *testing.T, p *plane) {
	const name = "again"
	r := releaseOf(name, chartOf(`{apiVersion: v1, kind: Secret, metadata: {name: db}, stringData: {password: p{{ randAlpha 9 }} }}
---
{apiVersion: v1, kind: ConfigMap, metadata: {name: own}, data: {a: b, ca: placeholder, copy: x{{ (lookup "v1" "ConfigMap" "again" "source").kind }} }}
`+job("fill", "post-install", "before-hook-creation")+job("migrate", "pre-upgrade", "before-hook-creation")), "")
	p.setEnd(name+"/fill", hangs)
	must(p.InstallRelease(t.Context(), r, cluster.ReleaseOptions{}, func(string) {
		edit := []byte(`{"data":{"ca":"from-the-hook"}}`)
		must(p.all.CoreV1().ConfigMaps(name).Patch(t.Context(), "own", types.MergePatchType, edit, metav1.PatchOptions{}))(t)
		p.setEnd(name+"/fill", succeeds)
	}))(t)
	password := p.data(t, "Secret", name, "db", "password")
	reapply := func(revisions int, want string) {
		t.Helper()
		must(p.InstallRelease(t.Context(), r, cluster.ReleaseOptions{Restore: true}, nil))(t)
		got := fmt.Sprint(p.get(t, "v1", "ConfigMap", name, "own").Object["data"])
		if history := p.history(t, name); got != want || len(history) != revisions {
			t.Errorf("%s with the revisions %v, want %s with %d", got, history, want, revisions)
		}
		p.wantRuns(t, name, map[string]int{"fill": 1, "migrate": revisions - 1})
	}
	wantChanges(t, must(p.CompareRelease(t.Context(), r))(t))
	reapply(1, "map[a:b ca:from-the-hook copy:x]")
	p.create(t, "{apiVersion: v1, kind: ConfigMap, metadata: {namespace: again, name: own}, data: {a: edited}}")
	if reapply(2, "map[a:b ca:from-the-hook copy:x]"); p.data(t, "Secret", name, "db", "password") != password {
		t.Error("the generated password has changed")
	}
	p.create(t, "{apiVersion: v1, kind: ConfigMap, metadata: {namespace: again, name: source}}")
	reapply(3, "map[a:b ca:from-the-hook copy:xConfigMap]")
	p.create(t, "{apiVersion: v1, kind: ConfigMap, metadata: {namespace: again, name: own, annotations: {argocd.argoproj.io/tracking-id: a}}, data: {a: argo}}")
	_, err := p.InstallRelease(t.Context(), r, cluster.ReleaseOptions{Restore: true}, nil)
	if !fault.Is(err, fault.Invalid) || p.data(t, "ConfigMap", name, "own", "a") != "argo" {
		t.Errorf("the object of Argo CD is not refused: %v", err)
	}
}
