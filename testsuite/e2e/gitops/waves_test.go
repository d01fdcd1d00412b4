//go:build systems

package gitops

import (
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"

	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/gitops"
	"github.com/ichor-project/ichor/testsuite/e2e"
	"github.com/ichor-project/ichor/testsuite/gitserver"
	"github.com/ichor-project/ichor/testsuite/prometheus"
	"github.com/ichor-project/ichor/testsuite/stack"
)

const wavesFile = `apiVersion: ichor.dev/v1alpha1
kind: Waves
waves:
  - {name: first, labels: {env: test}, soak: %s}
  - {name: rest, soak: 0s, approve: true}
gates:
  - {name: errors, prometheus: {url: %q, query: 'shop_errors{cluster="CLUSTER_NAME"}', max: 0.01}}
`

// waves is a source with the clusters test and prod, whose ConfigMap shop has an edition.
type waves struct {
	*fleet
	gate *prometheus.Server
	apis map[string]kubernetes.Interface
}

// wavesShown is the JSON of ichor fleet show.
type wavesShown struct {
	Commit gitops.GitCommit
	Since  time.Time
	Halt   gitops.Halt
	Waves  []gitops.WaveSummary
}

// TestWaves stops a bad commit at the canary by a real Prometheus, reverts it, and rolls a good one out. It waits five minutes for the halt.
func TestWaves(t *testing.T) {
	t.Parallel()
	s := e2e.Start(t, e2e.Options{Settings: map[string]string{"FLEET_TOKEN": gitToken}})
	git, err := gitserver.Start(t.Context(), t.TempDir(), gitToken)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = git.Close() })
	w := &waves{fleet: &fleet{System: s, git: git}, gate: prometheus.Start(t), apis: map[string]kubernetes.Interface{}}
	w.errors(0)

	files, shop := w.edition("old", "3s"), filepath.Join(t.TempDir(), "shop.yaml")
	if err := os.WriteFile(shop, []byte(files["shared/shop.yaml"]), 0o600); err != nil {
		t.Fatal(err)
	}
	var allowed []string
	for _, name := range []string{"test", "prod"} {
		c := w.gitSpec(name)
		c.Metadata.Labels, allowed = map[string]string{"env": name}, []string{c.Spec.Cloud.Credentials}
		for _, k := range c.Spec.Secrets {
			allowed = append(allowed, k.From)
		}
		c.Spec.Manifests = append(c.Spec.Manifests, cluster.Manifest{Name: "shop", Source: cluster.Source{File: shop}})
		maps.Copy(files, specFiles(t, c))
	}
	first := w.push(files)
	s.Ichor(e2e.OK, nil, "source", "add", "fleet", "--repository", git.URL, "--folder", "clusters", "--waves", "waves.yaml", "--every", "5s",
		"--login", "env:FLEET_TOKEN", "--allow", strings.Join(allowed, ","), "--allow-url", w.gate.URL+"/")
	w.follows(first, gitops.FollowApplied, "test", "prod")
	w.apis["test"], w.apis["prod"] = s.Kube("test"), s.Kube("prod")

	stack.Step(t, "halt", func(t *testing.T) { w.on(t).halt() })
	stack.Step(t, "revert", func(t *testing.T) { w.on(t).revert() })
	stack.Step(t, "rollout", func(t *testing.T) { w.on(t).rollOut() })
}

func (w *waves) on(t *testing.T) *waves {
	w.On(t)
	return w
}

// edition returns the files of a commit.
func (w *waves) edition(name, soak string) map[string]string {
	return map[string]string{
		"shared/shop.yaml": "{apiVersion: v1, kind: ConfigMap, metadata: {name: shop, namespace: default}, data: {edition: " + name + "}}",
		"waves.yaml":       fmt.Sprintf(wavesFile, soak, w.gate.URL),
	}
}

// errors sets the ratio of errors in the cluster test.
func (w *waves) errors(ratio float64) {
	w.gate.Set(map[string]float64{`shop_errors{cluster="test"}`: ratio, `shop_errors{cluster="prod"}`: 0})
}

// shop returns the edition that a cluster has, and the version of that object.
func (w *waves) shop(name string) (edition, version string) {
	w.T.Helper()
	shop, err := w.apis[name].CoreV1().ConfigMaps("default").Get(w.T.Context(), "shop", metav1.GetOptions{})
	if err != nil {
		w.T.Fatal(err)
	}
	return shop.Data["edition"], shop.ResourceVersion
}

func (w *waves) wantEditions(test, prod string) {
	w.T.Helper()
	for name, want := range map[string]string{"test": test, "prod": prod} {
		if got, _ := w.shop(name); got != want {
			w.T.Fatalf("%s has the edition %s, want %s", name, got, want)
		}
	}
}

// reaches waits until the fleet at a commit is as wanted.
func (w *waves) reaches(commit, what string, ok func(wavesShown) bool) (shown wavesShown) {
	w.T.Helper()
	var r stack.Result
	defer func() {
		if w.T.Failed() {
			w.T.Log(r)
		}
	}()
	w.Until(what, func() bool {
		time.Sleep(2 * time.Second) // some waits take minutes
		r, shown = w.Ichor(e2e.OK, nil, "fleet", "show", "fleet", "-o", "json"), wavesShown{}
		if err := json.Unmarshal([]byte(r.Stdout), &shown); err != nil {
			w.T.Fatal(err)
		}
		return shown.Commit.ID == commit && ok(shown)
	})
	return shown
}

// halt has a long soak, so that the canary cannot end it before Prometheus has seen its errors.
func (w *waves) halt() {
	bad := w.push(w.edition("bad", "1h"))
	w.reaches(bad, "the canary soaks", func(s wavesShown) bool { return s.Waves[0].State == gitops.WaveSoaking })
	w.wantEditions("bad", "old")
	w.errors(0.5)
	w.reaches(bad, "the source halts", func(s wavesShown) bool { return s.Halt.Active() })
	w.wantEditions("bad", "old")
	resume := string(remedy.FleetResume("fleet"))
	w.Ichor(e2e.OK, []string{"the canary test has failed", "is 0.5, above max 0.01", "revert or fix the change in Git", resume}, "fleet", "show", "fleet")
	w.Ichor(e2e.OK, []string{"its change is held: source fleet is halted", resume}, "status", "prod")
	w.Until("the worker's metrics tell of the halt", func() bool {
		answer, err := http.Get(w.MetricsURL())
		if err != nil {
			return false
		}
		defer answer.Body.Close()
		text, _ := io.ReadAll(answer.Body) // a part that has the line will do
		return strings.Contains(string(text), `ichor_fleet_wave_state{source="fleet",state="halted",wave="first"} 1`)
	})
}

// revert gets through while the gate still fails.
func (w *waves) revert() {
	_, before := w.shop("prod")
	revert := w.push(w.edition("old", "3s"))
	w.follows(revert, gitops.FollowApplied, "test", "prod")
	w.wantEditions("old", "old")
	w.errors(0)
	w.reaches(revert, "the halt and the rollout end", func(s wavesShown) bool { return !s.Halt.Active() && s.Since.IsZero() })
	if _, after := w.shop("prod"); after != before {
		w.T.Error("the shop of prod was written")
	}
}

func (w *waves) rollOut() {
	good := w.push(w.edition("good", "3s"))
	shown := w.reaches(good, "the last wave waits for its approval", func(s wavesShown) bool { return s.Waves[1].State == gitops.WaveApproval })
	w.Ichor(e2e.OK, []string{"Source fleet is halted"}, "fleet", "pause", "fleet", "--reason", "lunch")
	w.Ichor(e2e.OK, []string{"spec.manifests[shop]", "Approved: wave rest"}, "fleet", "approve", "fleet", "rest", "--digest", shown.Waves[1].Digest)
	w.wantEditions("good", "old")
	w.Ichor(e2e.OK, []string{"has ended"}, "fleet", "resume", "fleet")
	w.reaches(good, "the rollout ends", func(s wavesShown) bool { return s.Since.IsZero() })
	w.wantEditions("good", "good")
}
