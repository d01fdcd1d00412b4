//go:build systems

package releases

import (
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/dynamic"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/charts"
)

// packed is a chart of testdata. Its API group is replaced, since definitions belong to the whole cluster.
func packed(t *testing.T, name, group string) charts.Chart {
	t.Helper()
	files, folder := map[string]string{}, os.DirFS(filepath.Join("testdata", "charts", name))
	if err := fs.WalkDir(folder, ".", func(path string, d fs.DirEntry, err error) error {
		if err == nil && !d.IsDir() && path != "Chart.yaml" {
			files[path] = strings.ReplaceAll(string(must(fs.ReadFile(folder, path))(t)), "example.com", group)
		}
		return err
	}); err != nil {
		t.Fatal(err)
	}
	return charts.New(name, "1.0.0", files)
}

// subject is a chart in two versions, with its values in each round.
type subject struct {
	name, namespace string
	versions        [2]charts.Chart
	values          func(round int) string
}

// subjects are the charts of testdata, or the real ones in the folder that ICHOR_TEST_CHARTS names.
func subjects(t *testing.T) (out []subject) {
	t.Helper()
	folder := os.Getenv("ICHOR_TEST_CHARTS")
	if folder == "" {
		for _, e := range must(os.ReadDir("testdata/charts"))(t) {
			c := packed(t, e.Name(), e.Name()+".example.com")
			out = append(out, subject{e.Name(), e.Name(), [2]charts.Chart{c, c}, func(round int) string { return fmt.Sprint("round: ", round) }})
		}
		return out
	}
	for _, e := range must(os.ReadDir(folder))(t) {
		read := func(name string) []byte { return must(os.ReadFile(filepath.Join(folder, e.Name(), name)))(t) }
		values, _ := os.ReadFile(filepath.Join(folder, e.Name(), "values.yaml")) // optional
		versions := [2]charts.Chart{{Archive: read("old.tgz")}, {Archive: read("new.tgz")}}
		out = append(out, subject{e.Name(), strings.TrimSpace(string(read("namespace"))), versions, func(int) string { return string(values) }})
	}
	return out
}

// Installation, three upgrades, removal and another installation leave the same objects as helm does in another cluster.
func TestSameAsHelm(t *testing.T) {
	t.Parallel()
	ours, theirs := start(t), start(t)
	for _, p := range []*plane{ours, theirs} {
		p.create(t, `{apiVersion: v1, kind: Secret, metadata: {namespace: reads-secret, name: redis}, stringData: {password: known}}
---
{apiVersion: v1, kind: Secret, metadata: {namespace: takes-over, name: takes-over}, stringData: {password: known}}`)
	}
	all, c := subjects(t), &comparison{ours: ours, theirs: theirs}
	for _, s := range all {
		if os.Getenv("ICHOR_TEST_CHARTS") != "" { // hooks of real charts use the host
			const privileged = "{apiVersion: v1, kind: Namespace, metadata: {name: %s, labels: {pod-security.kubernetes.io/enforce: privileged}}}"
			ours.create(t, fmt.Sprintf(privileged, s.namespace))
			theirs.create(t, fmt.Sprintf(privileged, s.namespace))
		}
	}
	for round, step := range []string{"install", "upgrade", "upgrade", "upgrade", "uninstall", "install again"} {
		if step == "install again" {
			ours.dropRevivedRoles(t)
			theirs.dropRevivedRoles(t)
		}
		t.Run(fmt.Sprint(round+1, " ", step), func(t *testing.T) {
			for _, s := range all {
				t.Run(s.name, func(t *testing.T) {
					t.Parallel()
					s.step(t, ours, theirs, round+1, step == "uninstall")
				})
			}
		})
		c.installs = strings.HasPrefix(step, "install")
		err := c.compare(t)
		for i := 0; err != nil && i < 30; i++ { // controllers bind claims and delete namespaces
			time.Sleep(time.Second)
			err = c.compare(t)
		}
		if err != nil {
			t.Fatal(err)
		}
		c.before = c.now
		t.Logf("%s: %d objects of %d charts are the same, and %d more are kept", step, len(c.now[1]), len(all), len(c.now[0])-len(c.now[1]))
		if t.Failed() {
			return
		}
	}
	if os.Getenv("ICHOR_TEST_CHARTS") != "" {
		return
	}
	if got := ours.data(t, "Secret", "reads-secret", "reads-secret", "url"); got != "cmVkaXM6Ly86a25vd25AcmVkaXM=" { // redis://:known@redis
		t.Errorf("a template has not found a Secret of the cluster: %s", got)
	}
	for _, args := range [][]string{{"list", "--short"}, {"get", "values", "seed"}, {"get", "manifest", "seed"}} {
		args = append(args, "-n", "seed")
		if got, want := must(ours.helm(t, args...))(t), must(theirs.helm(t, args...))(t); got != want || got == "" {
			t.Errorf("helm %v prints %q, want %q", args, got, want)
		}
	}
	must(ours.helm(t, "uninstall", "-n", "seed", "seed"))(t) // people who leave Ichor keep their releases
}

func (s subject) step(t *testing.T, ours, theirs *plane, round int, uninstall bool) {
	t.Helper()
	chart, dir := s.versions[min(round-1, 1)], t.TempDir()
	r := releaseOf(s.name, chart, s.values(round))
	r.Namespace, r.Digest = s.namespace, fmt.Sprint(round)
	for name, body := range map[string][]byte{"chart.tgz": chart.Archive, "values.yaml": r.Values[0]} {
		if err := os.WriteFile(filepath.Join(dir, name), body, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	do, args := ours.InstallRelease, []string{
		"upgrade", "--install", s.name, dir + "/chart.tgz", "--values", dir + "/values.yaml", "--create-namespace", "--force-conflicts",
	}
	if uninstall {
		do, args = ours.UninstallRelease, []string{"uninstall", s.name, "--ignore-not-found"}
	}
	eventually(t, func() error {
		if n := theirs.get(t, "v1", "Namespace", "", s.namespace); n != nil && n.GetDeletionTimestamp() != nil {
			return fmt.Errorf("namespace %s is being deleted", s.namespace)
		}
		return nil
	})
	_, err := finish(t, do, r)
	_, helmErr := theirs.helm(t, append(args, "--namespace", s.namespace)...)
	if refused := s.name == "takes-over" && !uninstall; (err != nil) != refused || (helmErr != nil) != refused {
		t.Errorf("Ichor: %v\nhelm: %v", err, helmErr)
	}
}

// dropRevivedRoles deletes the aggregated ClusterRoles that their controller has created again, by applying their rules just after an
// uninstall. Both helm and Ichor refuse them as objects of others, and it is chance in which cluster that happens.
func (p *plane) dropRevivedRoles(t *testing.T) {
	t.Helper()
	roles := p.all.RbacV1().ClusterRoles()
	for _, role := range must(roles.List(t.Context(), metav1.ListOptions{}))(t).Items {
		// Without rules, the controller owns no field.
		if !slices.ContainsFunc(role.ManagedFields, func(e metav1.ManagedFieldsEntry) bool { return e.Manager != "clusterrole-aggregation-controller" }) {
			t.Logf("deleting ClusterRole %s, with the managers %v", role.Name, role.ManagedFields)
			if err := roles.Delete(t.Context(), role.Name, metav1.DeleteOptions{}); err != nil {
				t.Fatal(err)
			}
		}
	}
}

// objects are the fields of objects by their paths.
type objects map[string]map[string]string

var (
	// assigned are fields that a cluster chooses, and the marks of Ichor.
	assigned = regexp.MustCompile(`^\.status|^\.metadata\.(uid|resourceVersion|generation|creationTimestamp|managedFields|labels\.(created|modified)At)|` +
		`controller-uid$|\.clusterIPs?|[nN]odePort$|\.claimRef\.|\.ichor\.dev/|\.pv\.kubernetes\.io/|\.data\.release$`)
	// generated are fields that templates may fill by chance.
	generated = regexp.MustCompile(`^Secret .* \.data\.|\.caBundle$|\.annotations\.checksum/`)
)

// comparison compares the objects that Helm has applied in two clusters.
type comparison struct {
	ours, theirs *plane
	before, now  [2]objects
	// installs says that the step was an installation.
	installs bool
}

func (c *comparison) compare(t *testing.T) error {
	t.Helper()
	c.now = [2]objects{c.ours.objects(t), c.theirs.objects(t)}
	var found []string
	for name := range c.before[0] {
		if kind, _, _ := strings.Cut(name, " "); cluster.IsKeptKind(kind) && c.now[0][name] == nil {
			found = append(found, name+" was deleted")
		}
	}
	for _, name := range keysOf(c.now[0], c.now[1]) {
		a, b := c.now[0][name], c.now[1][name]
		kind, _, _ := strings.Cut(name, " ")
		switch {
		case b == nil && cluster.IsKeptKind(kind) && c.before[0][name] != nil:
		case a == nil || b == nil:
			found = append(found, fmt.Sprintf("%s: Ichor has it: %t, helm: %t", name, a != nil, b != nil))
		case kind == "CustomResourceDefinition" && a[".metadata.annotations.meta.helm.sh/release-name"] == "" && !c.installs:
			// helm does not upgrade the folder crds
		default:
			found = append(found, c.fields(name)...)
		}
	}
	if len(found) > 0 || len(c.now[1]) == 0 {
		return fmt.Errorf("%d differences among %d objects:\n%s", len(found), len(c.now[1]), strings.Join(found[:min(len(found), 40)], "\n"))
	}
	return nil
}

// fields compares an object. What is generated must change in the same steps.
func (c *comparison) fields(name string) (found []string) {
	a, b := c.now[0][name], c.now[1][name]
	for _, path := range keysOf(a, b) {
		alike := a[path] != "" && b[path] != "" && (a[path] == c.before[0][name][path]) == (b[path] == c.before[1][name][path])
		if a[path] != b[path] && (!alike || !generated.MatchString(name+" "+path)) {
			found = append(found, fmt.Sprintf("%s %s: Ichor has %.60s, helm %.60s", name, path, a[path], b[path]))
		}
	}
	return found
}

func keysOf[T any](a, b map[string]T) []string {
	return slices.Compact(slices.Sorted(slices.Values(slices.AppendSeq(slices.Collect(maps.Keys(a)), maps.Keys(b)))))
}

// objects returns those that charts have, and the revisions of releases.
func (p *plane) objects(t *testing.T) objects {
	t.Helper()
	out, client := objects{}, must(dynamic.NewForConfig(p.config))(t)
	groups, _ := p.all.Discovery().ServerPreferredResources() // an API of a chart has no server
	for _, g := range groups {
		for _, r := range g.APIResources {
			if !slices.Contains(r.Verbs, "list") || r.Kind == "Event" {
				continue
			}
			list, err := client.Resource(must(schema.ParseGroupVersion(g.GroupVersion))(t).WithResource(r.Name)).List(t.Context(), metav1.ListOptions{})
			for i := 0; err == nil && i < len(list.Items); i++ {
				if obj := &list.Items[i]; isOfChart(obj) {
					name := r.Kind + " " + obj.GetNamespace() + "/" + obj.GetName()
					out[name] = map[string]string{}
					flatten("", obj.Object, out[name])
				}
			}
		}
	}
	return out
}

func isOfChart(obj *unstructured.Unstructured) bool {
	madeForIt := obj.GetKind() == "Namespace" && obj.GetAnnotations()["meta.helm.sh/release-name"] == ""
	return obj.GetLabels()["owner"] == "helm" || obj.GetDeletionTimestamp() == nil && !madeForIt &&
		slices.ContainsFunc(obj.GetManagedFields(), func(e metav1.ManagedFieldsEntry) bool { return e.Manager == "helm" })
}

func flatten(path string, value any, out map[string]string) {
	switch v := value.(type) {
	case map[string]any:
		for key, inner := range v {
			flatten(path+"."+key, inner, out)
		}
	case []any:
		for i, inner := range v {
			flatten(fmt.Sprintf("%s[%d]", path, i), inner, out)
		}
	default:
		if !assigned.MatchString(path) {
			out[path] = fmt.Sprintf("%#v", v)
		}
	}
}
