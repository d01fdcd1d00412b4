package gate

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"
	"unicode"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/clients/kube"
	"github.com/ichor-project/ichor/internal/model/plan/upgradeplan"
	"github.com/ichor-project/ichor/internal/secrets"
)

const (
	// prometheusAnswerSize bounds an answer, in bytes.
	prometheusAnswerSize = 4 << 20
	// prometheusTextSize bounds what a message repeats of one text of an answer, in bytes.
	prometheusTextSize = 200
)

// PrometheusGate is AskPrometheus at the gate's URL, or through the API server's proxy for its Service.
func (c Checker) PrometheusGate(ctx context.Context, g upgradeplan.Gate, token secrets.Value) error {
	op := "gate " + g.Name
	if g.Prometheus.URL != "" {
		target, err := gateURL(op, upgradeplan.Gate{URL: g.Prometheus.QueryURL()})
		if err != nil {
			return err
		}
		return AskPrometheus(ctx, gateTransport(), target, g, token)
	}
	path := g.Prometheus.ProxyPath()
	if path == "" {
		return fault.New(fault.Invalid, op, "it needs a URL, or a service as NAMESPACE/NAME:PORT")
	}
	return AskPrometheus(ctx, c.API.Transport, c.API.Clientset.Discovery().RESTClient().Get().AbsPath(path).URL(), g, secrets.Value{})
}

// AskPrometheus sends the query of a gate to a target once, and returns nil if it has samples and all lie within the gate's limits. It
// follows no redirect, so the token reaches only the target. Errors: NotYet when the gate does not hold; Invalid when Prometheus rejects
// the query, or its result cannot be compared with limits; Unavailable when there is no complete answer, also for a refused token.
func AskPrometheus(ctx context.Context, through http.RoundTripper, target *url.URL, g upgradeplan.Gate, token secrets.Value) error {
	q := prometheusQuery{gate: g, token: token.RevealString()}
	status, body, err := q.send(ctx, through, *target)
	if err != nil {
		return err
	}
	var answer prometheusAnswer
	if json.Unmarshal(body, &answer) != nil {
		answer = prometheusAnswer{}
	}
	if status == http.StatusOK && answer.Status == "success" {
		return q.judge(answer)
	}
	return q.failure(status, answer)
}

// prometheusAnswer is Response of Prometheus' web/api/v1, or the Status of an API server that could not pass the request on.
type prometheusAnswer struct {
	Status string `json:"status"`
	Data   struct {
		ResultType string          `json:"resultType"`
		Result     json.RawMessage `json:"result"`
	} `json:"data"`
	ErrorType string   `json:"errorType"`
	Error     string   `json:"error"`
	Warnings  []string `json:"warnings"`
	// IsPartial is set by a VictoriaMetrics cluster of which a storage node has not answered.
	IsPartial bool `json:"isPartial"`

	Kind    string `json:"kind"`
	Message string `json:"message"`
}

type prometheusQuery struct {
	gate  upgradeplan.Gate
	token string
}

func (q prometheusQuery) send(ctx context.Context, through http.RoundTripper, target url.URL) (status int, body []byte, err error) {
	ctx, cancel := context.WithTimeout(ctx, gateTimeout)
	defer cancel()
	// It has no parameter timeout: Prometheus reports one that ends in its queue as bad_data, like a syntax error. A query ends with its request.
	target.RawQuery = url.Values{"query": {q.gate.Prometheus.Query}}.Encode()
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, target.String(), http.NoBody)
	if err != nil {
		return 0, nil, q.fail(fault.Invalid, "%s cannot be requested", q.server())
	}
	req.Header.Set("User-Agent", kube.FieldManager)
	req.Header.Set("Accept", "application/json")
	if q.token != "" {
		req.Header.Set("Authorization", "Bearer "+q.token)
	}
	resp, err := through.RoundTrip(req)
	if errors.Is(err, errMetadata) {
		return 0, nil, q.fail(fault.Invalid, "%s was not requested: %s", q.server(), errMetadata)
	}
	if err != nil {
		return 0, nil, q.fail(fault.Unavailable, "%s does not answer: %s", q.server(), q.quote(err.Error()))
	}
	defer resp.Body.Close()
	switch body, err = io.ReadAll(io.LimitReader(resp.Body, prometheusAnswerSize+1)); {
	case err != nil:
		return 0, nil, q.fail(fault.Unavailable, "the answer of %s was cut off", q.server())
	case len(body) > prometheusAnswerSize && resp.StatusCode == http.StatusOK:
		return 0, nil, q.fail(fault.Invalid, "the result is larger than %d MiB; aggregate it, for example with max() or min()", prometheusAnswerSize>>20)
	}
	return resp.StatusCode, body, nil
}

// failure explains an answer without a result.
func (q prometheusQuery) failure(status int, answer prometheusAnswer) error {
	switch {
	case answer.ErrorType == "bad_data":
		return q.fail(fault.Invalid, "Prometheus rejects the query: %s", q.quote(answer.Error))
	case answer.ErrorType == "execution": // it depends on the data, such as a series that exists twice while a pod moves
		return q.fail(fault.NotYet, "Prometheus cannot evaluate the query: %s", q.quote(answer.Error))
	case answer.Kind == "Status":
		return q.fail(fault.Unavailable, "the Kubernetes API cannot reach %s: %s", q.server(), q.quote(answer.Message))
	case status == http.StatusUnauthorized || status == http.StatusForbidden:
		return q.fail(fault.Unavailable, "%s denies access (HTTP %d); check the gate's token", q.server(), status)
	case answer.Error != "":
		return q.fail(fault.Unavailable, "%s answers %d: %s", q.server(), status, q.quote(answer.Error))
	case status >= http.StatusMultipleChoices && status < http.StatusBadRequest:
		return q.fail(fault.Unavailable, "%s redirects (HTTP %d), which a Prometheus gate does not follow; check its address", q.server(), status)
	case status == http.StatusOK || status == http.StatusNotFound:
		return q.fail(fault.Unavailable, "%s answers %d, but not as Prometheus' API; check its address and path prefix", q.server(), status)
	}
	return q.fail(fault.Unavailable, "%s answers %d", q.server(), status)
}

func (q prometheusQuery) server() string {
	if u, err := url.Parse(q.gate.Prometheus.URL); err == nil && u.Host != "" {
		return u.Scheme + "://" + u.Host // the path may hold a token
	}
	return "service " + q.gate.Prometheus.Service
}

func (q prometheusQuery) fail(kind fault.Kind, format string, args ...any) error {
	return &fault.Error{Kind: kind, Op: "gate " + q.gate.Name, Message: fmt.Sprintf(format, args...)}
}

// quote makes a text of the server fit for a message: short, in one line, and without the token, which a proxy may repeat.
func (q prometheusQuery) quote(text string) string {
	if q.token != "" {
		text = strings.ReplaceAll(text, q.token, "[redacted]")
	}
	return fault.Clip(strings.Join(strings.FieldsFunc(text, func(r rune) bool { return r == ' ' || !unicode.IsPrint(r) }), " "), prometheusTextSize)
}
