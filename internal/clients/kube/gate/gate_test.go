package gate

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"strings"
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/clients/kube"
	"github.com/ichor-project/ichor/internal/model/gatecel"
	"github.com/ichor-project/ichor/internal/model/plan/upgradeplan"
	"github.com/ichor-project/ichor/internal/secrets"
	"github.com/ichor-project/ichor/testsuite/fixture/kubetest"
	"github.com/ichor-project/ichor/testsuite/proc"
)

const canary = "s3cr3t-c4n4ry"

func against(t *testing.T, kubeconfig secrets.Value) Checker {
	t.Helper()
	c, err := kube.New(kubeconfig, kube.Options{Timeout: 3 * time.Minute})
	if err != nil {
		t.Fatal(err)
	}
	return Checker{API: c}
}

// serving is an API with deployments, secrets and nodes.
func serving(t *testing.T) http.HandlerFunc {
	object := func(apiVersion, kind, namespace, name string, more map[string]any) map[string]any {
		meta := map[string]any{"name": name, "labels": map[string]any{"a.b/c": "d"}}
		if namespace != "" {
			meta["namespace"] = namespace
		}
		out := map[string]any{"apiVersion": apiVersion, "kind": kind, "metadata": meta}
		for k, v := range more {
			out[k] = v
		}
		return out
	}
	deployment := func(name string, want, ready int) map[string]any {
		status := map[string]any{}
		if ready > 0 {
			status["readyReplicas"] = ready
		}
		return object("apps/v1", "Deployment", "web", name, map[string]any{"spec": map[string]any{"replicas": want}, "status": status})
	}
	list := func(apiVersion, kind string, items ...any) map[string]any {
		return map[string]any{"apiVersion": apiVersion, "kind": kind, "items": items}
	}
	resources := func(gv string, r ...metav1.APIResource) any {
		return metav1.APIResourceList{TypeMeta: metav1.TypeMeta{Kind: "APIResourceList", APIVersion: "v1"}, GroupVersion: gv, APIResources: r}
	}
	return func(rw http.ResponseWriter, r *http.Request) {
		rw.Header().Set("Content-Type", "application/json")
		var body any
		switch r.URL.Path {
		case "/apis/apps/v1":
			body = resources("apps/v1", metav1.APIResource{Name: "deployments", Kind: "Deployment", Namespaced: true})
		case "/api/v1":
			body = resources("v1", metav1.APIResource{Name: "nodes", Kind: "Node"}, metav1.APIResource{Name: "secrets", Kind: "Secret", Namespaced: true})
		case "/apis/apps/v1/deployments":
			body = list("apps/v1", "DeploymentList", deployment("full", 2, 2), deployment("half", 2, 1), deployment("empty", 2, 0))
		case "/apis/apps/v1/namespaces/web/deployments":
			if r.URL.Query().Get("labelSelector") != "none=x" {
				t.Errorf("selector %q", r.URL.Query().Get("labelSelector"))
			}
			body = list("apps/v1", "DeploymentList")
		case "/apis/apps/v1/namespaces/web/deployments/full":
			body = deployment("full", 2, 2)
		case "/api/v1/namespaces/web/secrets/s":
			body = object("v1", "Secret", "web", "s", map[string]any{"data": map[string]any{"k": canary}})
		case "/api/v1/nodes":
			body = list("v1", "NodeList", object("v1", "Node", "", "n1", nil))
		case "/apis/metrics.k8s.io/v1":
			kubetest.Refusal(t, http.StatusServiceUnavailable, metav1.StatusReasonServiceUnavailable, "no backend")(rw, r)
			return
		default:
			kubetest.Refusal(t, http.StatusNotFound, metav1.StatusReasonNotFound, "not found")(rw, r)
			return
		}
		if err := json.NewEncoder(rw).Encode(body); err != nil {
			t.Error(err)
		}
	}
}

func TestGateExpressions(t *testing.T) {
	full := upgradeplan.Gate{Resource: "apps/v1/deployments", Namespace: "web", ObjectName: "full"}
	secret := upgradeplan.Gate{Resource: "v1/secrets", Namespace: "web", ObjectName: "s"}
	with := func(g upgradeplan.Gate, expression string) upgradeplan.Gate { g.Expression = expression; return g }
	all := upgradeplan.Gate{Resource: "apps/v1/deployments"}
	for _, tc := range []struct {
		name string
		gate upgradeplan.Gate
		kind fault.Kind
		says string
	}{
		{"holds", with(full, "object.status.readyReplicas == object.spec.replicas"), "", ""},
		{
			"with functions", with(full, `object.metadata.name.startsWith("fu") && has(object.status.readyReplicas) && object.metadata.labels["a.b/c"] == "d"`),
			"", "",
		},
		{"optional fields", with(full, `object.?status.?missing.orValue(1) == 1`), "", ""},
		{"of the cluster", upgradeplan.Gate{Resource: "v1/nodes", Expression: `object.kind == "Node"`}, "", ""},
		{"does not hold", with(full, "object.spec.replicas > 2"), fault.NotYet, "1 of 1 objects do not pass: web/full"},
		{
			"some do not, one lacks the field", with(all, "object.status.readyReplicas == object.spec.replicas"), fault.NotYet,
			"2 of 3 objects do not pass: web/empty (no such key: readyReplicas); web/half",
		},
		{
			"selects nothing",
			upgradeplan.Gate{Resource: "apps/v1/deployments", Namespace: "web", Selector: "none=x", Expression: "true"},
			fault.NotYet,
			"would guard nothing",
		},
		{
			"object absent",
			upgradeplan.Gate{Resource: "apps/v1/deployments", Namespace: "web", ObjectName: "gone", Expression: "true"},
			fault.NotYet,
			"gone does not exist",
		},
		{"does not compile", with(full, "object.spec.replicas ="), fault.Invalid, "does not compile"},
		{"unknown variable", with(full, "objekt.spec == 1"), fault.Invalid, "undeclared reference"},
		{"no condition", with(full, `"yes"`), fault.Invalid, "returns string"},
		{"no condition, as it turns out", with(full, "object.spec.replicas"), fault.Invalid, "returns int"},
		{"wrong types", with(full, `object.spec.replicas == 2 && object.spec + 1 > 0`), fault.Invalid, "fails for web/full: no such overload"},
		{
			"too expensive",
			with(full, "[1,2,3,4,5,6,7,8,9,10].all(a, "+strings.Repeat("[1,2,3,4,5,6,7,8,9,10].all(b, ", 7)+"a+b < 100"+strings.Repeat(")", 8)),
			fault.Invalid, "cost limit",
		},
		{"too long", with(full, strings.Repeat(" ", gatecel.MaxLength)+"true"), fault.Invalid, "longer than"},
		{"a secret in the reason", with(secret, "int(object.data.k) == 1"), fault.Invalid, "not repeated"},
		{"a secret not in the answer", with(secret, `object.data.k == ""`), fault.NotYet, "web/s"},
		{"no such resource", upgradeplan.Gate{Resource: "apps/v1/deployment", Expression: "true"}, fault.Invalid, "serves no deployment in apps/v1"},
		{"no such group", upgradeplan.Gate{Resource: "example.com/v1/things", Expression: "true"}, fault.Invalid, "does not serve example.com/v1"},
		{"an API that is down", upgradeplan.Gate{Resource: "metrics.k8s.io/v1/nodes", Expression: "true"}, fault.Unavailable, "no backend"},
		{"no resource", upgradeplan.Gate{Resource: "deployments", Expression: "true"}, fault.Invalid, "not of the form"},
		{"bad selector", upgradeplan.Gate{Resource: "v1/nodes", Selector: "a in", Expression: "true"}, fault.Invalid, "selector"},
		{"selector and name", upgradeplan.Gate{Resource: "v1/nodes", Selector: "a=b", ObjectName: "n1", Expression: "true"}, fault.Invalid, "both a selector"},
		{"namespace of nodes", upgradeplan.Gate{Resource: "v1/nodes", Namespace: "web", Expression: "true"}, fault.Invalid, "has no namespaces"},
		{"name without namespace", upgradeplan.Gate{Resource: "v1/secrets", ObjectName: "s", Expression: "true"}, fault.Invalid, "also needs a namespace"},
		{"nothing", upgradeplan.Gate{}, fault.Invalid, "needs a resource"},
		{"both", upgradeplan.Gate{URL: "http://x", Resource: "v1/nodes", Expression: "true"}, fault.Invalid, "both an expression and a URL"},
	} {
		t.Run(tc.name, func(t *testing.T) {
			tc.gate.Name = "g"
			err := against(t, kubetest.Serve(t, serving(t))).Gate(t.Context(), tc.gate)
			if fault.KindOf(err) != tc.kind {
				t.Fatalf("got %q, want %q: %v", fault.KindOf(err), tc.kind, err)
			}
			if err != nil && (!strings.Contains(err.Error(), tc.says) || strings.Contains(err.Error(), canary) || !strings.HasPrefix(err.Error(), "gate g: ")) {
				t.Errorf("says %v", err)
			}
		})
	}
}

func TestGateStopsWithItsCaller(t *testing.T) {
	program, err := gatecel.Compile(
		"[1,2,3,4,5,6,7,8,9,10].all(a, [1,2,3,4,5,6,7,8,9,10].all(b, [1,2,3,4,5,6,7,8,9,10].all(c, [1,2,3,4,5,6,7,8,9,10].all(d, a+b+c+d < 100))))")
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if _, err := evaluate(ctx, "gate g", program, &unstructured.Unstructured{Object: map[string]any{}}); fault.KindOf(err) != fault.Unavailable {
		t.Errorf("%s: %v", fault.KindOf(err), err)
	}
}

func TestGateURL(t *testing.T) {
	otherHost := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { t.Error("a redirect led to another host") }))
	defer otherHost.Close()
	s := httptest.NewServer(http.HandlerFunc(func(rw http.ResponseWriter, r *http.Request) {
		switch r.URL.Path {
		case "/ok":
		case "/other":
			rw.WriteHeader(http.StatusAccepted)
		case "/down":
			rw.WriteHeader(http.StatusServiceUnavailable)
		case "/moved":
			http.Redirect(rw, r, "/ok", http.StatusFound)
		case "/away":
			http.Redirect(rw, r, otherHost.URL, http.StatusFound)
		case "/loop":
			http.Redirect(rw, r, "/loop", http.StatusFound)
		}
	}))
	defer s.Close()
	c := against(t, kubetest.Serve(t, serving(t)))
	for _, tc := range []struct {
		url    string
		status int
		kind   fault.Kind
		says   string
	}{
		{s.URL + "/ok", 0, "", ""},
		{s.URL + "/other", 202, "", ""},
		{s.URL + "/moved", 0, "", ""},
		{s.URL + "/moved", 302, "", ""},
		{s.URL + "/other", 0, fault.NotYet, s.URL + " answers 202, not 200"},
		{s.URL + "/down?token=" + canary, 0, fault.NotYet, s.URL + " answers 503, not 200"},
		{s.URL + "/" + canary, 202, fault.NotYet, "answers 200, not 202"},
		{s.URL + "/away", 0, fault.NotYet, "redirects to another host"},
		{s.URL + "/loop", 0, fault.NotYet, "redirects too often"},
		{"http://" + proc.Refusing(t) + "/?token=" + canary, 0, fault.NotYet, "refused"},
		{"http://user:" + canary + "@" + strings.TrimPrefix(s.URL, "http://"), 0, fault.Invalid, "contains credentials"},
		{"http://" + canary + " x/", 0, fault.Invalid, "not one of http or https"},
		{"ftp://example.com/" + canary, 0, fault.Invalid, "not one of http or https"},
		{"file:///etc/passwd", 0, fault.Invalid, "not one of http or https"},
		{s.URL + "/ok", 100, fault.Invalid, "100 is not a final HTTP status"},
	} {
		err := c.Gate(t.Context(), upgradeplan.Gate{Name: "g", URL: tc.url, Status: tc.status})
		if fault.KindOf(err) != tc.kind || err != nil && (!strings.Contains(err.Error(), tc.says) || strings.Contains(err.Error(), canary)) {
			t.Errorf("%s: %q: %v", tc.url, fault.KindOf(err), err)
		}
	}
}

// TestMetadataAddresses asks the guard alone, so that no connection to these addresses is tried even if it is broken.
func TestMetadataAddresses(t *testing.T) {
	for address, want := range map[string]error{
		"169.254.169.254:80": errMetadata, "[fe80::1]:80": errMetadata, "[::ffff:169.254.169.254]:80": errMetadata, "[fd00:ec2::254]:80": errMetadata,
		"192.0.2.1:80": nil, "[fd00::1]:80": nil,
	} {
		if got := refuseMetadata("tcp", address, nil); !errors.Is(got, want) {
			t.Errorf("%s: %v, want %v", address, got, want)
		}
	}
}

// TestGateRefusesMetadata makes a server of the test the metadata service.
func TestGateRefusesMetadata(t *testing.T) {
	s := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { t.Error("the gate asked the metadata service") }))
	defer s.Close()
	defer func(before netip.Addr) { metadataIPv6 = before }(metadataIPv6)
	metadataIPv6 = netip.MustParseAddrPort(s.Listener.Addr().String()).Addr()
	err := httpGate(t.Context(), "gate", upgradeplan.Gate{Name: "g", URL: s.URL})
	if fault.KindOf(err) != fault.Invalid || !strings.Contains(err.Error(), "credentials of machines") {
		t.Errorf("%q: %v", fault.KindOf(err), err)
	}
}
