//go:build systems

package alerts

import (
	"math"
	"strings"
	"testing"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/clients/kube/gate"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/secrets"
	"github.com/ichor-project/ichor/testsuite/prometheus"
)

func TestGatesWithRealPrometheus(t *testing.T) {
	t.Parallel()
	server := prometheus.Start(t)
	ask := func(path, query string, kind fault.Kind, says string) {
		t.Helper()
		q := *cluster.Gate{Prometheus: &cluster.PrometheusGate{URL: server.URL + path, Query: query, Min: new(0.0), Max: new(0.01)}}.For("demo").Prometheus
		err := new(gate.Checker).PrometheusGate(t.Context(), cluster.Gate{Name: "errors", Prometheus: &q}, secrets.Value{})
		if fault.KindOf(err) != kind || err != nil && !strings.Contains(err.Error(), says) {
			t.Errorf("%s: %q: %v\nwant %q: %s", query, fault.KindOf(err), err, kind, says)
		}
	}
	const own = `errors{cluster="CLUSTER_NAME"}`
	server.Set(map[string]float64{`errors{cluster="demo"}`: 0.01, `errors{cluster="other"}`: 0.5, "idle": math.NaN()})
	for _, c := range []struct {
		query string
		kind  fault.Kind
		says  string
	}{
		{own, "", ""},
		{"scalar(" + own + ")", "", ""},
		{own + " # a comment & more\n + 0\n", "", ""},
		{"erors or vector(0)", "", ""},
		{"errors", fault.NotYet, `1 of 2 samples do not pass: errors{cluster="other", `},
		{"0 - 1", fault.NotYet, "the result is -1, below min 0"},
		{"1 / 0", fault.NotYet, "+Inf, above max 0.01"},
		{"idle", fault.NotYet, "is NaN"},
		{"scalar(erors)", fault.NotYet, "is NaN"},
		{"erors", fault.NotYet, "no sample"},
		{"up * on (job) errors", fault.NotYet, "cannot evaluate the query: found duplicate series"},
		{"sum(errors", fault.Invalid, "parse error"},
		{"errors[5m]", fault.Invalid, "range vector"},
		{`"text"`, fault.Invalid, "returns a string"},
	} {
		ask("", c.query, c.kind, c.says)
	}
	ask("/", own, "", "")
	ask("/prometheus", own, fault.Unavailable, "check its address and path prefix")
	server.Set(map[string]float64{`errors{cluster="demo"}`: 0.02})
	ask("", own, fault.NotYet, "is 0.02, above max 0.01")
	server.Stop()
	ask("", own, fault.Unavailable, "does not answer")
}
