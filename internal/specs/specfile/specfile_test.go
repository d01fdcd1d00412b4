package specfile

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"testing/fstest"

	"github.com/google/go-cmp/cmp"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/input"
	"github.com/ichor-project/ichor/internal/secrets"
)

const manifest = "{apiVersion: v1, kind: Namespace, metadata: {name: a}}\n"

// spec is a valid spec with a manifest and a Secret.
func spec(document string) []byte {
	return []byte(`apiVersion: ichor.dev/v1alpha1
kind: Cluster
metadata: {name: demo}
spec:
  cloud: {provider: cloudscale, zone: lpg1, credentials: "env:FLEET_TOKEN"}
  talos: {version: v1.13.5}
  kubernetes: {version: v1.36.3}
  network: {cidr: 10.200.0.0/24, adminCIDRs: [192.0.2.0/24]}
  controlPlane: {replicas: 3, flavor: flex-4-2}
  manifests: [{name: ccm, ` + document + `}]
  secrets: [{namespace: kube-system, name: a, key: b, from: "file:/etc/ichor/fleet/key"}]
`)
}

func read(t *testing.T, policy *Policy, files fstest.MapFS, document string) (Loaded, input.Problems) {
	t.Helper()
	r := Reader{Files: Beside(files, "clusters/prod"), Policy: policy}
	l, err := r.Read(t.Context(), spec(document))
	var problems input.Problems
	if err != nil && !errors.As(err, &problems) {
		t.Fatal(err)
	}
	return l, problems
}

func TestPolicyLimitsReferences(t *testing.T) {
	for name, tc := range map[string]struct {
		allowed []string
		refused []int // lines
	}{
		"none":              {nil, []int{5, 11}},
		"exactly":           {[]string{"env:FLEET_TOKEN", "file:/etc/ichor/fleet/key"}, nil},
		"a folder":          {[]string{"env:FLEET_TOKEN", "file:/etc/ichor/fleet/"}, nil},
		"part of a name":    {[]string{"env:FLEET_", "file:/etc/ichor/fl"}, []int{5, 11}},
		"another scheme":    {[]string{"file:FLEET_TOKEN", "env:/etc/ichor/fleet/"}, []int{5, 11}},
		"only one of the 2": {[]string{"env:FLEET_TOKEN"}, []int{11}},
	} {
		_, problems := read(t, &Policy{References: tc.allowed}, nil, "inline: '"+strings.TrimSpace(manifest)+"'")
		var lines []int
		for _, p := range problems {
			lines = append(lines, p.Line)
			if strings.Contains(p.Reason, "FLEET") || strings.Contains(p.Reason, "etc") {
				t.Errorf("%s: the reference is repeated: %s", name, p)
			}
		}
		if diff := cmp.Diff(tc.refused, lines); diff != "" {
			t.Errorf("%s: lines with problems (-want +got):\n%s%v", name, diff, problems)
		}
	}
	p := Policy{References: []string{"file:/etc/ichor/fleet/", "kube:fleet/"}}
	for ref, want := range map[string]bool{
		"file:/etc/ichor/fleet/a/b": true, "file:/etc/ichor/fleet/../store.key": false, "file:/etc/ichor/fleet": false,
		"kube:fleet/a#b": true, "kube:fleet/../ichor/a#b": false, "kube:fleet2/a#b": false,
	} {
		if got := p.allowsReference(ref); got != want {
			t.Errorf("%s is allowed: %t, want %t", ref, got, want)
		}
	}
}

// everything allows the references of spec.
func everything(urls ...string) *Policy {
	return &Policy{References: []string{"env:FLEET_TOKEN", "file:/etc/ichor/fleet/"}, URLs: urls}
}

func TestFilesComeOutOfTheRepository(t *testing.T) {
	files := fstest.MapFS{"clusters/prod/a.yaml": {Data: []byte(manifest)}, "shared/a.yaml": {Data: []byte(manifest)}}
	for path, want := range map[string]string{
		"a.yaml": "", "../../shared/a.yaml": "",
		"b.yaml":                    "file does not exist",
		"../../../etc/passwd":       "the path leads out of the repository",
		"/clusters/prod/a.yaml":     "the path leads out of the repository",
		"../../../../shared/a.yaml": "the path leads out of the repository",
	} {
		l, problems := read(t, everything(), files, "file: "+path)
		switch {
		case want == "" && (len(problems) > 0 || string(l.Documents["spec.manifests[0]"]) != manifest):
			t.Errorf("%s: %v, %q", path, problems, l.Documents)
		case want != "" && (len(problems) != 1 || problems[0].Line != 10 || !strings.Contains(problems[0].Reason, want)):
			t.Errorf("%s: %v, want %s", path, problems, want)
		}
	}
}

func TestPolicyLimitsURLs(t *testing.T) {
	other := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, manifest) }))
	defer other.Close()
	requests := 0
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		requests++
		if r.URL.Path == "/docs/away" {
			http.Redirect(w, r, other.URL+"/docs/a", http.StatusFound)
			return
		}
		fmt.Fprint(w, manifest)
	}))
	defer server.Close()
	pinned := fmt.Sprintf(", sha256: %x", sha256.Sum256([]byte(manifest)))
	for _, tc := range []struct {
		document, want string
		requests       int
	}{
		{"url: " + server.URL + "/docs/a" + pinned, "", 1},
		{"url: " + server.URL + "/docs/away" + pinned, "which is not allowed", 1},
		{"url: " + server.URL + "/docs/../a" + pinned, "may not refer to", 0},
		{"url: " + server.URL + "/other/a" + pinned, "may not refer to", 0},
		{"url: " + other.URL + "/docs/a" + pinned, "may not refer to", 0},
	} {
		requests = 0
		_, problems := read(t, everything(server.URL+"/docs/"), nil, tc.document)
		if tc.want == "" && len(problems) > 0 || tc.want != "" && (len(problems) != 1 || !strings.Contains(problems[0].Reason, tc.want)) {
			t.Errorf("%s: %v, want %q", tc.document, problems, tc.want)
		}
		if requests != tc.requests {
			t.Errorf("%s: %d requests, want %d", tc.document, requests, tc.requests)
		}
	}
	_, problems := read(t, everything("https://example.com/docs/"), nil, "url: https://example.com/docs/a")
	if len(problems) != 1 || !strings.Contains(problems[0].Reason, "needs sha256") {
		t.Errorf("without a digest: %v", problems)
	}
}

func TestPinnedDocumentsComeFromTheStore(t *testing.T) {
	var away atomic.Bool
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		if away.Load() {
			w.WriteHeader(http.StatusServiceUnavailable)
		}
		fmt.Fprint(w, manifest)
	}))
	defer server.Close()
	pinned := func(body string) string {
		return string(spec("url: '" + server.URL + "/a', sha256: " + cluster.Digest([]byte(body))))
	}
	r := withCluster(t, pinned(manifest))
	away.Store(true)
	if l, err := r.Read(t.Context(), []byte(pinned(manifest))); err != nil || string(l.Documents["spec.manifests[0]"]) != manifest {
		t.Errorf("the same document: %q, %v", l.Documents, err)
	}
	if l, err := r.Read(t.Context(), []byte(pinned("another"))); err == nil || !l.Unread {
		t.Errorf("another document: %v", err)
	}
}

// bodies is a store of objects, by their keys.
type bodies map[string][]byte

func (b bodies) GetBody(_ context.Context, key, sum string) (secrets.Value, error) {
	if cluster.Digest(b[key]) != sum {
		return secrets.Value{}, errors.New("there is no such document")
	}
	return secrets.NewValue(b[key]), nil
}

func (b bodies) PutObject(_ context.Context, key string, v secrets.Value) (string, error) {
	b[key] = v.Reveal()
	return cluster.Digest(b[key]), nil
}

func (b bodies) PutBody(ctx context.Context, name string, body secrets.Value) (ref, sum string, err error) {
	ref = cluster.BodyPrefix(name) + cluster.Digest(body.Reveal())
	sum, err = b.PutObject(ctx, ref, body)
	return ref, sum, err
}

func TestAnotherURLWithTheFormerDigest(t *testing.T) {
	var requests atomic.Int32
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		requests.Add(1)
		fmt.Fprint(w, manifest)
		if r.URL.Path == "/v2" {
			fmt.Fprint(w, "---\n", manifest)
		}
	}))
	defer server.Close()
	st := bodies{}
	r := Reader{Stored: func(ctx context.Context, s cluster.Source) ([]byte, error) {
		v, err := st.GetBody(ctx, s.Ref, s.SHA256)
		return v.Reveal(), err
	}}
	at := func(path string) []byte {
		return spec("url: '" + server.URL + path + "', sha256: " + cluster.Digest([]byte(manifest)))
	}
	for range 2 {
		l, err := r.Read(t.Context(), at("/v1"))
		if err == nil {
			_, err = l.Publish(t.Context(), cluster.Record{}, st)
		}
		if err != nil || requests.Load() != 1 {
			t.Fatalf("%v after %d requests", err, requests.Load())
		}
	}
	if _, err := r.Read(t.Context(), at("/v2")); err == nil || !strings.Contains(err.Error(), "sha256") {
		t.Errorf("the newer document has another digest: %v", err)
	}
}

func TestAHostThatHangsIsAskedOnce(t *testing.T) {
	ctx, giveUp := context.WithCancel(t.Context())
	var requests atomic.Int32
	server := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		if requests.Add(1) == 1 {
			giveUp()
			<-r.Context().Done()
		}
	}))
	defer server.Close()
	r := Reader{Shared: NewShared()}
	for _, ctx := range []context.Context{ctx, t.Context()} {
		if _, err := r.fetch(ctx, server.URL); err == nil || requests.Load() != 1 {
			t.Errorf("%v after %d requests", err, requests.Load())
		}
	}
}

func TestPolicyLimitsHealthGates(t *testing.T) {
	for address, allowed := range map[string]bool{
		"https://status.example.com/demo": true, "http://internal.example.com/": false,
		"https://example.com/": false,
	} {
		c := cluster.Cluster{Spec: cluster.Spec{Updates: &cluster.UpgradeStrategy{Gates: []cluster.Gate{{Name: "pods", Resource: "v1/pods"}, {URL: address}}}}}
		problems := everything("https://status.example.com/").check(c, nil)
		if allowed && len(problems) > 0 || !allowed && (len(problems) != 1 || problems[0].Field != "spec.updates.gates[1].url") {
			t.Errorf("%s: %v", address, problems)
		}
	}
}

func TestPolicyLimitsPrometheusGates(t *testing.T) {
	p := &Policy{URLs: []string{"https://metrics.example.com/", "https://shared.example.com/ours/"}, References: []string{"env:METRICS"}}
	for gate, want := range map[cluster.PrometheusGate]string{
		{Service: "monitoring/prometheus:9090"}:                    "",
		{URL: "https://metrics.example.com", Token: "env:METRICS"}: "",
		{URL: "https://shared.example.com/ours"}:                   "",
		{URL: "https://shared.example.com/ours/../theirs"}:         "gates[0].prometheus.url",
		{URL: "https://shared.example.com"}:                        "gates[0].prometheus.url",
		{URL: "https://metrics.example.com", Token: "env:CLOUD"}:   "gates[0].prometheus.token",
	} {
		var got string
		for _, problem := range p.CheckGates("gates", []cluster.Gate{{Prometheus: &gate}}) {
			got += problem.Field
		}
		if got != want {
			t.Errorf("%+v: %q is refused, want %q", gate, got, want)
		}
	}
}

func TestEmptyFileIsRefused(t *testing.T) {
	for _, content := range []string{"", "\ufeff", "\xff\xfe"} {
		_, problems := read(t, nil, fstest.MapFS{"clusters/prod/ccm.yaml": {Data: []byte(content)}}, "file: ccm.yaml")
		if len(problems) != 1 || problems[0].Reason != "is an empty document" {
			t.Errorf("%q has the problems %v", content, problems)
		}
	}
}
