package cluster

import (
	"regexp"
	"strings"
)

// Gate is a health check of the user's own: a CEL expression over Kubernetes
// objects, an HTTP request, or a Prometheus query.
type Gate struct {
	// Name by which messages name the gate.
	Name string `json:"name"`
	// Resource selects objects, such as "apps/v1/deployments".
	Resource string `json:"resource,omitempty"`
	// Namespace of the objects; default all.
	Namespace string `json:"namespace,omitempty"`
	// ObjectName selects a single object.
	ObjectName string `json:"objectName,omitempty"`
	// Selector selects objects by their labels.
	Selector string `json:"selector,omitempty"`
	// Expression is CEL over the variable object and must be true for each of them.
	Expression string `json:"expression,omitempty" text:"free"`
	// URL must answer with Status.
	URL string `json:"url,omitempty"`
	// Status is the HTTP status that the URL must answer with; default 200.
	Status int `json:"status,omitempty"`
	// Prometheus is a query whose samples must lie within limits.
	Prometheus *PrometheusGate `json:"prometheus,omitempty"`
}

// PrometheusGate is an instant query. It holds if it has at least one sample, and all lie within Min and Max.
type PrometheusGate struct {
	// Service is a Prometheus in the cluster, as NAMESPACE/NAME:PORT and optionally a path prefix, for example
	// "monitoring/prometheus-operated:9090". It is reached through the API server's proxy.
	Service string `json:"service,omitempty"`
	// URL is a Prometheus that the worker reaches, without /api/v1/query. CLUSTER_NAME is replaced.
	URL string `json:"url,omitempty"`
	// Token is a reference to a bearer token for the URL.
	Token string `json:"token,omitempty"`
	// Query is PromQL that returns an instant vector or a scalar. CLUSTER_NAME is replaced.
	Query string `json:"query" text:"verbatim"`
	// Min is the lowest value that passes.
	Min *float64 `json:"min,omitempty"`
	// Max is the highest value that passes.
	Max *float64 `json:"max,omitempty"`
}

// PrometheusQueryPath is that of instant queries in Prometheus' HTTP API.
const PrometheusQueryPath = "/api/v1/query"

// For returns the gate for the cluster with a name. An expression stays as it is: it may look for a variable named CLUSTER_NAME.
func (g Gate) For(name string) Gate {
	replace := strings.NewReplacer("CLUSTER_NAME", name).Replace
	g.URL, g.Namespace, g.ObjectName, g.Selector = replace(g.URL), replace(g.Namespace), replace(g.ObjectName), replace(g.Selector)
	if g.Prometheus != nil {
		p := *g.Prometheus
		p.Service, p.URL, p.Query = replace(p.Service), replace(p.URL), replace(p.Query)
		g.Prometheus = &p
	}
	return g
}

// QueryURL returns where the query is sent; empty for a Service.
func (p PrometheusGate) QueryURL() string {
	if p.URL == "" {
		return ""
	}
	return strings.TrimSuffix(p.URL, "/") + PrometheusQueryPath
}

// prometheusService matches the namespace, the name with the port, and the path prefix.
var prometheusService = regexp.MustCompile(`^([a-z0-9][-a-z0-9]*)/([a-z0-9][-a-z0-9]*:[a-z0-9][-a-z0-9]*)((?:/\w[-.\w]*)*)/?$`)

// ProxyPath returns the path at the API server to which the query is sent; empty unless the Service is valid.
func (p PrometheusGate) ProxyPath() string {
	m := prometheusService.FindStringSubmatch(p.Service)
	if m == nil {
		return ""
	}
	return "/api/v1/namespaces/" + m[1] + "/services/" + m[2] + "/proxy" + m[3] + PrometheusQueryPath
}

// GateState says how the gates of a cluster have answered.
type GateState string

// States of gates. The zero value is none of them.
const (
	// GatesHold says that all gates hold.
	GatesHold GateState = "holds"
	// GatesUnanswered says that no gate fails, and that nothing is known of one: Prometheus or Ichor's own store gives no answer.
	GatesUnanswered GateState = "unanswered"
	// GatesFail says that a gate does not hold.
	GatesFail GateState = "fails"
	// GatesRefused says that a gate itself is wrong, as is a query that Prometheus rejects. Asking again cannot help.
	GatesRefused GateState = "refused"
)

// GateVerdict is the result of asking the gates of a cluster once.
type GateVerdict struct {
	State GateState `json:"state"`
	// Gate names the gate that decides; empty for the built-in one, and if all hold.
	Gate string `json:"gate,omitempty"`
	// Message names that gate and the cause, in one line without secrets; empty if all hold.
	Message string `json:"message,omitempty"`
	// Groups are those of RolloutCheck.
	Groups string `json:"groups,omitempty"`
	// Nodes has the group of each node that has been Ready.
	Nodes map[string]string `json:"nodes,omitempty"`
	// Faults are those that the groups know of their nodes. They are complete only if the built-in gate holds, which does not judge them.
	Faults []NodeFault `json:"faults,omitempty"`
}
