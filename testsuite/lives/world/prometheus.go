package world

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strconv"
	"time"

	"github.com/ichor-project/ichor/internal/clients/kube/gate"
	"github.com/ichor-project/ichor/internal/model/plan/upgradeplan"
	"github.com/ichor-project/ichor/internal/secrets"
)

// Answer is what Prometheus says to a query. The zero value has no sample, as for a metric that does not exist.
type Answer struct {
	values           []float64
	stopped, refuses bool
}

// Samples is an instant vector with these values, which may be none, or NaN.
func Samples(values ...float64) Answer { return Answer{values: values} }

// PrometheusStopped refuses the connection.
func PrometheusStopped() Answer { return Answer{stopped: true} }

// QueryRefused is the answer to a syntax error.
func QueryRefused() Answer { return Answer{refuses: true} }

// simulatedPrometheus has answers by the name of a cluster and a query.
type simulatedPrometheus map[[2]string]Answer

// SetPrometheus sets the answer that the gates of a cluster get to a query, in which CLUSTER_NAME is replaced. An empty name or query stands
// for all that have no answer of their own; that of the cluster counts before that of the query.
func (w *World) SetPrometheus(clusterName, query string, a Answer) {
	w.change(func() {
		if w.prometheus == nil {
			w.prometheus = simulatedPrometheus{}
		}
		w.prometheus[[2]string{clusterName, query}] = a
	})
}

func (p simulatedPrometheus) answer(clusterName, query string) Answer {
	for _, key := range [][2]string{{clusterName, query}, {clusterName, ""}, {"", query}} {
		if a, ok := p[key]; ok {
			return a
		}
	}
	return p[[2]string{}]
}

func (k kubeAPI) PrometheusGate(ctx context.Context, g upgradeplan.Gate, token secrets.Value) error {
	if g.Prometheus.Service != "" {
		if err := k.Ready(ctx); err != nil {
			return err
		}
	}
	return gate.AskPrometheus(ctx, prometheusOf{k}, &url.URL{Scheme: "http", Host: "prometheus.invalid"}, g, token)
}

// prometheusOf serves the queries of a cluster's gates without a socket.
type prometheusOf struct{ k kubeAPI }

func (p prometheusOf) RoundTrip(req *http.Request) (*http.Response, error) {
	var a Answer
	err := p.k.line().read(req.Context(), func() error {
		if a = p.k.w.prometheus.answer(p.k.of.Name, req.URL.Query().Get("query")); a.stopped {
			return errors.New("connection refused")
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	result := []any{}
	for i, v := range a.values {
		value := []any{time.Now().Unix(), strconv.FormatFloat(v, 'f', -1, 64)}
		result = append(result, map[string]any{"metric": map[string]string{"instance": strconv.Itoa(i)}, "value": value})
	}
	out, body := httptest.NewRecorder(), map[string]any{"status": "success", "data": map[string]any{"resultType": "vector", "result": result}}
	if a.refuses {
		out.WriteHeader(http.StatusBadRequest)
		body = map[string]any{"status": "error", "errorType": "bad_data", "error": `invalid parameter "query": 1:1: parse error: unexpected character`}
	}
	err = json.NewEncoder(out).Encode(body)
	return out.Result(), err
}
