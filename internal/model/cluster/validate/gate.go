package validate

import (
	"net/url"
	"regexp"
	"slices"
	"strings"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/input"
)

// MaxQuery is the longest query of a gate, in bytes. It is sent in the URL, of which proxies commonly take 8 KiB.
const MaxQuery = 2 << 10

var secretReference = regexp.MustCompile(`^(env:[^:/]+|file:/.+|kube:[^/]+/[^#]+#.+|store:secrets/.+)$`)

// Gates returns all problems of a list of gates, whose path is field. check.Gates adds expressions and selectors; Prometheus judges queries.
func Gates(field string, gates []cluster.Gate) input.Problems {
	var p input.Problems
	for i, g := range gates {
		at := input.Indexed(field, i)
		if g.Name == "" {
			p.Add(at+".name", "is required")
		} else if slices.ContainsFunc(gates[:i], func(o cluster.Gate) bool { return o.Name == g.Name }) {
			p.Add(at+".name", "is used twice: %q", g.Name)
		}
		objects, request := g.Resource+g.Expression+g.Namespace+g.ObjectName+g.Selector != "", g.URL != "" || g.Status != 0
		switch {
		case g.Prometheus != nil && (objects || request):
			p.Add(at, "has both prometheus and settings of another kind of gate; indent those of Prometheus under it, or write two gates")
		case g.Prometheus != nil:
			checkServer(*g.Prometheus, at+".prometheus", &p)
			checkQuery(*g.Prometheus, at+".prometheus", &p)
		case objects && request:
			p.Add(at, "has both a URL and settings for Kubernetes objects; write two gates")
		case objects:
			checkObjects(g, at, &p)
		case g.URL == "":
			p.Add(at, "needs resource and expression, or url, or prometheus")
		default:
			checkRequest(g, at, &p)
		}
	}
	return p
}

func checkObjects(g cluster.Gate, at string, p *input.Problems) {
	parts := strings.Split(g.Resource, "/")
	switch {
	case g.Resource == "":
		p.Add(at+".resource", "is required with expression, for example apps/v1/deployments")
	case len(parts) < 2 || len(parts) > 3 || slices.Contains(parts, ""):
		p.Add(at+".resource", "must be group/version/resource, for example apps/v1/deployments or v1/pods")
	}
	if g.Expression == "" {
		p.Add(at+".expression", "is required with resource, for example object.status.readyReplicas == object.spec.replicas")
	}
}

func checkRequest(g cluster.Gate, at string, p *input.Problems) {
	if why := badGateURL(g.URL); why != "" {
		p.Add(at+".url", "%s", why)
	}
	if g.Status != 0 && (g.Status < 100 || g.Status > 599) {
		p.Add(at+".status", "must be an HTTP status, from 100 to 599")
	}
}

func badGateURL(text string) string {
	switch u, err := url.Parse(text); {
	case err != nil || u.Host == "" || u.Scheme != "http" && u.Scheme != "https":
		return "must be an http or https URL"
	case u.User != nil:
		return "must not contain credentials: anyone who can see the upgrade can read it"
	}
	return ""
}

func checkServer(p cluster.PrometheusGate, at string, out *input.Problems) {
	switch {
	case p.Service == "" && p.URL == "":
		out.Add(at, "needs service, for example monitoring/prometheus-operated:9090, or url")
	case p.Service != "" && p.URL != "":
		out.Add(at, "has both service and url; remove one")
	case p.Service != "":
		if p.ProxyPath() == "" {
			out.Add(at+".service", "must be NAMESPACE/NAME:PORT, for example monitoring/prometheus-operated:9090")
		}
	case badGateURL(p.URL) != "":
		out.Add(at+".url", "%s", badGateURL(p.URL))
	case strings.ContainsAny(p.URL, "?#"), strings.HasSuffix(strings.TrimSuffix(p.URL, "/"), cluster.PrometheusQueryPath):
		out.Add(at+".url", "must end before %s and have no parameters, for example https://prometheus.example.com", cluster.PrometheusQueryPath)
	}
	switch {
	case p.Token == "":
	case !secretReference.MatchString(p.Token):
		out.Add(at+".token", "is not a reference (its value is not repeated here); use env:NAME, file:/path, kube:namespace/name#key or store:secrets/NAME")
	case p.Service != "" && p.URL == "":
		out.Add(at+".token", "cannot be sent through the API server's proxy; remove it, or use url instead of service")
	}
}

func checkQuery(p cluster.PrometheusGate, at string, out *input.Problems) {
	switch {
	case input.Trim(p.Query) == "":
		out.Add(at+".query", `is required, for example min(up{job="shop"})`)
	case len(p.Query) > MaxQuery:
		out.Add(at+".query", "has %d bytes; the limit is %d; move it into a recording rule", len(p.Query), MaxQuery)
	}
	switch {
	case p.Min == nil && p.Max == nil:
		out.Add(at, "needs min or max, for example max: 0.01")
	case p.Min != nil && p.Max != nil && *p.Min > *p.Max:
		out.Add(at+".min", "is greater than max, so the gate could never hold")
	}
}
