package gate

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"unicode"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/secrets"
	"github.com/ichor-project/ichor/testsuite/fixture/kubetest"
	"github.com/ichor-project/ichor/testsuite/proc"
)

const askedQuery = `sum(errors{path=~"/a&b+c"}) # 100%`

func queryGate(service, url string) cluster.Gate {
	return cluster.Gate{Name: "g", Prometheus: &cluster.PrometheusGate{Service: service, URL: url, Query: askedQuery, Min: new(0.0), Max: new(1.0)}}
}

func promResult(kind, result string) string {
	return `{"status":"success","data":{"resultType":"` + kind + `","result":` + result + `}}`
}

func promVector(values ...string) string {
	var samples []string
	for i, v := range values {
		samples = append(samples, fmt.Sprintf(`{"metric":{"__name__":"errors","pod":"p%d"},"value":[1.5,%q]}`, i, v))
	}
	return promResult("vector", "["+strings.Join(samples, ",")+"]")
}

func promWarning(text, answer string) string { return `{"warnings":["` + text + `"],` + answer[1:] }

func promError(kind, text string) string {
	return `{"status":"error","errorType":"` + kind + `","error":"` + text + `"}`
}

// Each answer means the same, whether it comes from a URL or through the API server's proxy.
func TestPrometheusAnswers(t *testing.T) {
	elsewhere := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { t.Error("a redirect was followed") }))
	defer elsewhere.Close()
	for _, c := range []struct {
		status int
		body   string
		kind   fault.Kind
		says   string
	}{
		{200, promVector("0", "1", "5e-1"), "", ""},
		{200, promResult("scalar", `[1.5,"1"]`), "", ""},
		{200, promWarning("PromQL info: metric might not be a counter", promVector("0")), "", ""},
		{200, promVector("1.5"), fault.NotYet, `gate g: errors{pod="p0"} is 1.5, above max 1`},
		{200, promVector("0", "-Inf", "NaN"), fault.NotYet, `2 of 3 samples do not pass: errors{pod="p1"} is -Inf, below min 0; errors{pod="p2"} is NaN`},
		{200, promVector(strings.Fields(strings.Repeat("2 ", 1000))...), fault.NotYet, "1000 of 1000 samples"},
		{200, promResult("scalar", `[1.5,"NaN"]`), fault.NotYet, "the result is NaN"},
		{200, promVector(), fault.NotYet, "no sample"},
		{200, promResult("vector", "null"), fault.NotYet, "no sample"},
		{200, promResult("vector", `[{"metric":{"a":"\u001b[2J\n\u202e"},"value":[1,"2"]}]`), fault.NotYet, `{a=" [2J "} is 2`},
		{200, promWarning("remote read failed", promVector("2")), fault.NotYet, "above max"},
		{422, promError("execution", "found duplicate series"), fault.NotYet, "cannot evaluate the query: found duplicate series"},
		{400, promError("bad_data", "parse error "+strings.Repeat("x", 5000)), fault.Invalid, "rejects the query: parse error"},
		{200, promResult("matrix", "[]"), fault.Invalid, "range vector"},
		{200, promResult("string", `[1,"a"]`), fault.Invalid, "returns a string"},
		{200, promResult("vector", `[{"metric":{},"histogram":[1,{"count":"1"}]}]`), fault.Invalid, "histograms"},
		{200, promVector("0") + strings.Repeat(" ", prometheusAnswerSize), fault.Invalid, "larger than 4 MiB"},
		{200, promWarning("remote read failed", promVector("0")), fault.Unavailable, "may be incomplete: remote read failed"},
		{200, promWarning("remote read failed", promVector()), fault.Unavailable, "may be incomplete"},
		{200, `{"isPartial":true,` + promVector("0")[1:], fault.Unavailable, "as partial"},
		{200, `{"isPartial":true,` + promVector()[1:], fault.Unavailable, "as partial"},
		{200, `{"isPartial":false,` + promVector("0")[1:], "", ""},
		{200, promVector("many"), fault.Unavailable, "no number"},
		{200, promResult("vector", "{}"), fault.Unavailable, "cannot be read"},
		{200, `{"status":"success"}`, fault.Unavailable, "has no result"},
		{200, promVector("0")[:40], fault.Unavailable, "not as Prometheus' API"},
		{200, "<html>Sign in</html>", fault.Unavailable, "not as Prometheus' API"},
		{500, promVector("0"), fault.Unavailable, "answers 500"},
		{503, promError("timeout", "query timed out"), fault.Unavailable, "answers 503: query timed out"},
		{503, "Service Unavailable", fault.Unavailable, "answers 503"},
		{401, "", fault.Unavailable, "check the gate's token"},
		{302, "", fault.Unavailable, "redirects (HTTP 302)"},
		{503, `{"kind":"Status","status":"Failure","message":"no endpoints available"}`, fault.Unavailable, "no endpoints available"},
		{404, `{"kind":"Status","status":"Failure","message":"services \"prom\" not found"}`, fault.Unavailable, `services "prom" not found`},
	} {
		serve := func(path, authorization string) http.HandlerFunc {
			return func(rw http.ResponseWriter, r *http.Request) {
				if r.URL.Path != path || r.URL.Query().Get("query") != askedQuery || r.Header.Get("Authorization") != authorization {
					t.Errorf("asked %s with %q", r.URL, r.Header.Get("Authorization"))
				}
				rw.Header().Set("Location", elsewhere.URL)
				rw.WriteHeader(c.status)
				fmt.Fprint(rw, c.body)
			}
		}
		central := httptest.NewServer(serve("/prefix/api/v1/query", "Bearer "+canary))
		// Without TLS, client-go sends no credentials.
		health := against(t, kubetest.Serve(t, serve("/api/v1/namespaces/monitoring/services/prom:web/proxy/prefix/api/v1/query", "")))
		for _, g := range []cluster.Gate{queryGate("", central.URL+"/prefix/"), queryGate("monitoring/prom:web/prefix", "")} {
			err := health.PrometheusGate(t.Context(), g, secrets.NewValue([]byte(canary+"\n")))
			text := fmt.Sprint(err)
			if fault.KindOf(err) != c.kind || !strings.Contains(text, c.says) || len(text) > 400 ||
				strings.ContainsFunc(text, func(r rune) bool { return !unicode.IsPrint(r) }) {
				t.Errorf("%d %.100s: %q: %q\nwant %q: %s", c.status, c.body, fault.KindOf(err), text, c.kind, c.says)
			}
		}
		central.Close()
	}
}

// With all its slots taken, Prometheus keeps a query in its queue, and blames the query if a timeout in the request ends there.
func TestBusyPrometheusRefusesNoGate(t *testing.T) {
	ctx, giveUp := context.WithCancel(t.Context())
	defer giveUp()
	busy := httptest.NewServer(http.HandlerFunc(func(rw http.ResponseWriter, r *http.Request) {
		if r.URL.Query().Has("timeout") {
			rw.WriteHeader(http.StatusBadRequest)
			fmt.Fprint(rw, promError("bad_data", `invalid parameter \"query\": context deadline exceeded`))
			return
		}
		giveUp()
		<-r.Context().Done()
	}))
	defer busy.Close()
	if err := new(Checker).PrometheusGate(ctx, queryGate("", busy.URL), secrets.Value{}); !fault.Is(err, fault.Unavailable) {
		t.Errorf("%q: %v", fault.KindOf(err), err)
	}
}

func TestPrometheusTokenStaysOutOfMessages(t *testing.T) {
	echo := httptest.NewServer(http.HandlerFunc(func(rw http.ResponseWriter, r *http.Request) {
		rw.WriteHeader(http.StatusBadGateway)
		fmt.Fprint(rw, promError("internal", strings.Repeat("x", prometheusTextSize-20)+r.Header.Get("Authorization")))
	}))
	defer echo.Close()
	for _, c := range []struct{ url, token, says string }{
		{echo.URL, canary, "Bearer [redacted]"},
		{"http://" + proc.Refusing(t) + "/" + canary, "another", "refused"},
		{echo.URL, canary + "\nsecond line", "invalid header field value"},
		{"http://" + proc.Refusing(t), canary, "refused"},
	} {
		err := new(Checker).PrometheusGate(t.Context(), queryGate("", c.url), secrets.NewValue([]byte(c.token)))
		if text := fmt.Sprint(err); !fault.Is(err, fault.Unavailable) || !strings.Contains(text, c.says) || strings.Contains(text, canary[:8]) {
			t.Errorf("%q: %v, want %s", fault.KindOf(err), err, c.says)
		}
	}
}

// The request to a Service has the credentials of the cluster's client.
func TestPrometheusServiceIsAuthenticated(t *testing.T) {
	api := httptest.NewTLSServer(http.HandlerFunc(func(rw http.ResponseWriter, r *http.Request) {
		if r.Header.Get("Authorization") == "Bearer x" {
			fmt.Fprint(rw, promVector("0"))
		}
	}))
	defer api.Close()
	config := strings.Replace(kubetest.Kubeconfig(api.URL).RevealString(), "{server:", "{insecure-skip-tls-verify: true, server:", 1)
	c := against(t, secrets.NewValue([]byte(config)))
	if err := c.PrometheusGate(t.Context(), queryGate("monitoring/prom:9090", ""), secrets.Value{}); err != nil {
		t.Error(err)
	}
	if err := c.PrometheusGate(t.Context(), queryGate("monitoring/prom:9090/../..", ""), secrets.Value{}); !fault.Is(err, fault.Invalid) {
		t.Errorf("a path that leaves the Service: %v", err)
	}
}
