//go:build systems

package releases

import (
	"context"
	"encoding/base64"
	"encoding/pem"
	"fmt"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"k8s.io/client-go/rest"

	"github.com/ichor-project/ichor/internal/clients/helm"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/secrets"
	"github.com/ichor-project/ichor/testsuite/charts"
)

// job is a hook that plane ends.
func job(name, events, policy string) string {
	return fmt.Sprintf(`---
apiVersion: batch/v1
kind: Job
metadata: {name: %s, annotations: {helm.sh/hook: %q, helm.sh/hook-delete-policy: %q}}
spec: {managedBy: example.com/test, template: {spec: {restartPolicy: Never, containers: [{name: c, image: "example.com/c:1"}]}}}
`, name, events, policy)
}

// hooked has a hook for each event, a key that only its installation makes, and an object that only one version has.
var hooked = charts.New("hooked", "1.0.0", map[string]string{
	"templates/hooks.yaml": `{apiVersion: v1, kind: Secret, metadata: {name: a-key, annotations: {helm.sh/hook: pre-install}},
  stringData: {key: k{{ randAlpha 9 }} }}
` + job("init", "pre-install", "hook-succeeded") + job("seed", "post-install", "before-hook-creation") +
		job("migrate", "pre-upgrade", "before-hook-creation,hook-succeeded") + job("announce", "post-upgrade", "hook-succeeded") +
		job("drain", "pre-delete", "hook-succeeded") + job("sweep", "post-delete", "hook-succeeded"),
	"templates/own.yaml": "{apiVersion: v1, kind: ConfigMap, metadata: {name: only-{{ .Values.version }} }, data: {a: b}}",
})

// killedAt runs an action, and kills its child when the API server has made its nth change, before the answer. It returns how many changes
// were made.
func (p *plane) killedAt(t *testing.T, n int, r cluster.Release, uninstall bool) (changes int) {
	t.Helper()
	ctx, kill := context.WithCancel(t.Context())
	defer kill()
	proxy := httputil.NewSingleHostReverseProxy(must(url.Parse(p.config.Host))(t))
	proxy.Transport, proxy.FlushInterval, proxy.ErrorLog = must(rest.TransportFor(p.config))(t), -1, log.New(io.Discard, "", 0)
	var one sync.Mutex
	server := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
		if req.Method == http.MethodGet || req.URL.Query().Has("dryRun") || strings.Contains(req.URL.Path, "/leases") {
			proxy.ServeHTTP(w, req)
			return
		}
		one.Lock()
		defer one.Unlock()
		if ctx.Err() == nil && changes+1 != n {
			changes++
			proxy.ServeHTTP(w, req)
			return
		}
		if ctx.Err() == nil {
			changes++
			proxy.ServeHTTP(httptest.NewRecorder(), req)
			kill()
		}
		_, _ = io.Copy(io.Discard, req.Body)
		<-req.Context().Done()
	}))
	defer server.Close()
	authority := base64.StdEncoding.EncodeToString(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw}))
	through := helm.Releases{API: p.API, Kubeconfig: secrets.NewValue(fmt.Appendf(nil, `{apiVersion: v1, kind: Config, current-context: a,
clusters: [{name: a, cluster: {server: %q, certificate-authority-data: %s}}], contexts: [{name: a, context: {cluster: a}}]}`, server.URL, authority))}
	do := through.InstallRelease
	if uninstall {
		do = through.UninstallRelease
	}
	if _, err := do(ctx, r, cluster.ReleaseOptions{}, nil); err != nil && ctx.Err() == nil {
		t.Fatal(err)
	}
	p.dropLease(t, r.Name)
	one.Lock()
	defer one.Unlock()
	return changes
}

// life installs, upgrades and uninstalls a release. Each action is killed at its nth change, and then repeated. It returns the most changes
// that an action has made.
func (p *plane) life(t *testing.T, n int) (most int) {
	t.Helper()
	name, key := fmt.Sprint("killed-", n), ""
	for _, version := range []string{"1", "2"} {
		r := releaseOf(name, hooked, "version: "+version)
		most = max(most, p.killedAt(t, n, r, false))
		if history := p.history(t, name); key == "" && p.data(t, "ConfigMap", name, "only-1", "a") != "" && len(history) > 0 {
			key = p.data(t, "Secret", name, "a-key", "key") // from now on pods may use it
		}
		must(finish(t, p.InstallRelease, r))(t)
		history := p.history(t, name)
		if i := slices.Index(history, "deployed"); i < 0 || i != len(history)-1 || strings.Contains(strings.Join(history, " "), "pending") {
			t.Errorf("version %s has the revisions %v", version, history)
		}
		if now := p.data(t, "Secret", name, "a-key", "key"); now == "" || key != "" && now != key {
			t.Errorf("version %s has the key %q after %q", version, now, key)
		}
		got := p.data(t, "ConfigMap", name, "only-1", "a") + "|" + p.data(t, "ConfigMap", name, "only-2", "a")
		if got != map[string]string{"1": "b|", "2": "|b"}[version] {
			t.Errorf("version %s has the objects %s", version, got)
		}
	}
	r := cluster.Release{Name: name, Namespace: name}
	most = max(most, p.killedAt(t, n, r, true))
	must(finish(t, p.UninstallRelease, r))(t)
	if history := p.history(t, name); len(history) > 0 || p.data(t, "ConfigMap", name, "only-2", "a") != "" {
		t.Errorf("the removal has left objects, or the revisions %v", history)
	}
	p.wantRuns(t, name, map[string]int{"init": 1, "seed": 1, "migrate": 1, "announce": 1, "drain": 1, "sweep": 1})
	return most
}

// kills ends the child after each of its changes. There is one deployed revision afterwards, and no hook has run twice.
func kills(t *testing.T, p *plane) {
	most := p.life(t, 0)
	t.Logf("an action makes up to %d changes", most)
	for n := 1; n <= most; n++ {
		t.Run(fmt.Sprint(n), func(t *testing.T) {
			t.Parallel()
			p.life(t, n)
		})
	}
}

// twoAtOnce lets two workers do each action at the same time.
func twoAtOnce(t *testing.T, p *plane) {
	both := func(do action, values string) {
		t.Run(values, func(t *testing.T) {
			for _, worker := range []string{"one", "other"} {
				t.Run(worker, func(t *testing.T) {
					t.Parallel()
					must(finish(t, do, releaseOf("twice", hooked, values)))(t)
				})
			}
		})
	}
	both(p.InstallRelease, "version: 1")
	both(p.InstallRelease, "version: 2")
	if history := p.history(t, "twice"); !slices.Equal(history, []string{"superseded", "deployed"}) {
		t.Errorf("revisions %v", history)
	}
	both(p.UninstallRelease, "removed")
	p.wantRuns(t, "twice", map[string]int{"init": 1, "seed": 1, "migrate": 1, "announce": 1, "drain": 1, "sweep": 1})
}

// longHook is killed while a hook runs. The next child gets the Lease when that has expired, waits for the same hook, and leaves what the
// hook has written.
func longHook(t *testing.T, p *plane) {
	r := releaseOf("long", packed(t, "hook-edits", ""), "")
	p.setEnd("long/hook-edits", hangs)
	ctx, kill := context.WithCancel(t.Context())
	defer kill()
	go func() {
		for p.all.BatchV1().RESTClient().Get().Namespace("long").Resource("jobs").Name("hook-edits").Do(ctx).Error() != nil && ctx.Err() == nil {
			time.Sleep(100 * time.Millisecond)
		}
		kill()
	}()
	const runs = "hook Job long/hook-edits runs (see: kubectl -n long describe job.batch hook-edits)"
	said := ""
	if _, err := p.InstallRelease(ctx, r, cluster.ReleaseOptions{}, func(hook string) { said = hook }); err == nil || said != runs {
		t.Fatalf("%v, it has said %q", err, said)
	}
	eventually(t, func() error {
		if _, err := p.InstallRelease(t.Context(), r, cluster.ReleaseOptions{}, nil); err == nil || err.Error() != runs {
			return fmt.Errorf("the next child: %w", err)
		}
		return nil
	})
	p.setEnd("long/hook-edits", succeeds)
	must(finish(t, p.InstallRelease, r))(t)
	ca, history := p.data(t, "ConfigMap", "long", "hook-edits", "ca"), p.history(t, "long")
	if ca != "from-the-hook" || !slices.Equal(history, []string{"failed", "deployed"}) {
		t.Errorf("ca %q, revisions %v", ca, history)
	}
	p.wantRuns(t, "long", map[string]int{"hook-edits": 1})
}
